import assert from "node:assert/strict";
import { CHANNEL, StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { MessagePacker } from "../../protocol/operations/message_packer.ts";
import type { Publish } from "../../protocol/operations/operations.ts";
import { counterBefore, forgetRemovedCounters } from "./counters.ts";

const encoder = new TextEncoder();

function counting(config: object = {}) {
  const driver = new StreamDriver({ allow_msg_counter: true, ...config });
  /** Returns the new value, or the refusal. */
  const add = (line: string, data = "") => {
    const bytes = encoder.encode(`NATS/1.0\r\n${line}\r\n\r\n${data}`);
    const packer = new MessagePacker();
    packer.addPlain(encoder.encode("a.x"), bytes, 0, 0, 0, bytes.length - data.length, bytes.length);
    const publish: Publish = {
      kind: "publish",
      channel: CHANNEL,
      time: 1n,
      messages: packer.packed(),
      conditional: true,
    };
    driver.machine.stage(publish, driver.own.last);
    const outcome = driver.commit(publish);
    assert.ok(outcome.kind === "published");
    const why = outcome.unstored?.[0]?.why;
    return why !== undefined && "description" in why ? why.description : outcome.details?.[0]?.value;
  };
  return { driver, stream: driver.own.stream, add };
}

Deno.test("an increment needs its header and no payload, and its result must fit into a message", () => {
  const { add } = counting({ max_msg_size: 37 });
  assert.match(`${add("Other: 1")}`, /increment is missing/);
  assert.match(`${add("Nats-Incr: 1", "x")}`, /has payload/);
  assert.deepEqual([add("Nats-Incr: 4"), add("Nats-Incr: 5")], ["4", "9"]);
  assert.match(`${add("Nats-Incr: 1")}`, /size exceeds maximum/);
});

Deno.test("deleting a counter's last message needs the counter of the one before it", () => {
  const { driver, stream, add } = counting();
  for (let i = 0; i < 3; i++) add("Nats-Incr: 2");
  assert.deepEqual([[...stream.counters.keys()], counterBefore(stream, 3), counterBefore(stream, 2)], [[3], 2, 0]);
  const remove = (sequence: number, before?: number) => {
    const counter = before && JSON.stringify([before, { value: "4", sources: "" }]);
    return driver.change({ kind: "delete message", sequence, counter }).kind;
  };
  assert.deepEqual([remove(3), remove(3, 1), remove(3, 2), add("Nats-Incr: 1")], ["refused", "refused", "done", "5"]);
  assert.deepEqual([remove(1), remove(2), remove(4), add("Nats-Incr: 1")], ["done", "done", "done", "1"]);
});

Deno.test("the counters of removed messages are dropped once they are 1,024 more than twice the others", () => {
  const { stream, add } = counting();
  add("Nats-Incr: 2");
  const sizeAfter = (count: number) => {
    for (let sequence = 2; sequence <= count; sequence++) stream.counters.set(sequence, stream.counters.get(1)!);
    forgetRemovedCounters(stream);
    return stream.counters.size;
  };
  assert.deepEqual([sizeAfter(1026), sizeAfter(1027)], [1026, 1]);
});
