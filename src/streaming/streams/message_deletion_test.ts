import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";
import { recoverState } from "../recovery/recovery.ts";

function erase(driver: MachineDriver, sequence: number): Outcome {
  const { incarnation } = driver.channel();
  return driver.commit({ kind: "delete message", channel: "foo", incarnation, sequence });
}

function streaming(messages: number): MachineDriver {
  const driver = new MachineDriver();
  driver.stream();
  driver.publish(messages);
  return driver;
}

function deletions(driver: MachineDriver): readonly number[] {
  return driver.channel().stream!.deletions.sorted;
}

Deno.test("a message is deleted once, and deleting a missing one is refused", () => {
  const driver = streaming(3);
  assert.equal(erase(driver, 2).kind, "done");
  for (const sequence of [0, 2, 4]) {
    assert.deepEqual(erase(driver, sequence), { kind: "refused", text: `sequence ${sequence} not found` });
  }
  assert.deepEqual(deletions(driver), [2]);
  assert.deepEqual([1, 2, 3].map((from) => driver.channel().stream!.deletions.countFrom(from)), [1, 1, 0]);
});

Deno.test("deleted sequences survive a snapshot and a restart", () => {
  const driver = streaming(2_005);
  for (const sequence of [2_001, 999, 1_000, 2_002]) erase(driver, sequence);
  const stored = driver.channels.get("foo")!;
  const snapshot = driver.machine.snapshot();
  driver.replaceMachine().restore(snapshot);
  assert.deepEqual(deletions(driver), [999, 1_000, 2_001, 2_002]);
  const metadata = stored.notes;
  const channel = {
    name: "foo",
    last: 2_005,
    lastTimestamp: 1n,
    subscriptions: [],
    highestSubscriptionId: 0,
    notes: metadata,
  };
  const { state } = recoverState([], [channel]);
  assert.deepEqual(state.channels.get("foo")!.stream!.deletions.sorted, [999, 1_000, 2_001, 2_002]);
});

Deno.test("deleted sequences are dropped when their range expires", () => {
  const driver = streaming(10);
  for (const sequence of [2, 5, 8]) erase(driver, sequence);
  const { incarnation } = driver.channel();
  driver.commit({ kind: "expire", channel: "foo", incarnation, first: 6 });
  assert.deepEqual(deletions(driver), [8]);
  assert.deepEqual([...driver.channels.get("foo")!.notes].filter(([key]) => key.startsWith("holes")), [[
    "holes/0",
    "8 8",
  ]]);
});
