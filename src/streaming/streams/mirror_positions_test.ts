import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { MessagePacker } from "../../protocol/operations/message_packer.ts";
import type { Publish } from "../../protocol/operations/operations.ts";
import { copyMark } from "./mirror_positions.ts";

const PLACE = "$JS.all";

/** A stream that sources messages from other streams. */
function withSourcingStream(): MachineDriver {
  const driver = new MachineDriver();
  driver.stream({ name: "all", subjects: [], sources: [{ name: "a" }, { name: "b" }] }, PLACE);
  return driver;
}

/** Copies messages, each given as its predecessor's sequence and its own. Returns which were not stored, and why. */
function copy(driver: MachineDriver, origin: string, ...messages: (readonly [after: number, sequence: number])[]) {
  const packer = new MessagePacker();
  const data = new TextEncoder().encode("data");
  for (const [after, sequence] of messages) {
    const mark = copyMark({ origin, after, sequence });
    packer.addPlain(new TextEncoder().encode(`from.${origin}`), data, 0, 0, 0, 0, data.length, mark);
  }
  const publish: Publish = {
    ...{ kind: "publish", channel: PLACE, time: driver.wall },
    ...{ messages: packer.packed(), conditional: true },
  };
  driver.machine.stage(publish, driver.channel(PLACE).last);
  const outcome = driver.machine.apply(publish, 1, driver.now);
  assert.ok(outcome.kind === "published");
  return (outcome.unstored ?? []).map(({ index, why }) => [index, "duplicateOf" in why ? "again" : why.description]);
}

Deno.test("a sourced message is stored once, and only after its predecessor", () => {
  const driver = withSourcingStream();
  // The source starts at its third message, and has lost the fifth.
  assert.deepEqual(copy(driver, "a", [0, 3], [3, 4], [4, 6]), []);
  assert.deepEqual(copy(driver, "b", [0, 1]), []);
  assert.deepEqual(copy(driver, "a", [3, 4], [4, 6], [6, 7]), [[0, "again"], [1, "again"]]);
  assert.deepEqual(copy(driver, "a", [8, 9]), [[0, "message 7 was the last one of a, not 8"]]);
  assert.deepEqual([...driver.channel(PLACE).stream!.origins], [["a", 7], ["b", 1]]);
  assert.equal(driver.channel(PLACE).last, 5);
});

Deno.test("source positions survive a restart, even after the messages were removed", () => {
  const driver = withSourcingStream();
  copy(driver, "a", [0, 1], [1, 2]);
  driver.settle();
  driver.restart();
  assert.deepEqual([...driver.channel(PLACE).stream!.origins], [["a", 2]]);
});

Deno.test("a position that recovery takes from a message survives the next restart, which does not read that message", () => {
  const driver = withSourcingStream();
  copy(driver, "a", [0, 1]);
  driver.perform();
  driver.restart();
  const replay = driver.machine.replay(PLACE, 1, undefined)!;
  driver.machine.restoreSourcePosition(PLACE, "a 7");
  replay.end();
  driver.perform();
  driver.restart();
  assert.equal(driver.channel(PLACE).stream!.origins.get("a"), 7);
});
