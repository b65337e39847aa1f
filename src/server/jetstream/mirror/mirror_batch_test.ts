import assert from "node:assert/strict";
import type { StreamConfig } from "../../../protocol/jetstream/mod.ts";
import type { OriginMessage } from "./message_sink.ts";
import { BatchBuilder } from "./mirror_batch.ts";

const MIRROR = { mirror: { name: "O" }, max_msg_size: -1 } as StreamConfig;

function message(sequence: number, time = sequence, size = 1): OriginMessage {
  const content = { subject: Uint8Array.of(111), payload: new Uint8Array(size), data: 0 };
  return { sequence, time: BigInt(time), ...content } as OriginMessage;
}

/** Returns the time and the number of messages of each operation. */
function built(messages: OriginMessage[], { config = MIRROR, isExact = true } = {}): string {
  const { operations, oversized } = new BatchBuilder("c", { name: "O" }, config, isExact).build(messages, 0, 99n, 1n);
  return [...operations.map(({ time, messages }) => `${time}:${messages.count}`), ...oversized ? ["oversized"] : []]
    .join(" ");
}

Deno.test("a mirror begins an operation at a gap or another time, and a source has one at its own time", () => {
  const messages = [message(1), message(2), message(4, 3), message(5, 7)];
  assert.equal(built(messages), "1:2 3:1 7:1");
  assert.equal(built(messages, { isExact: false }), "1:2 3:1 3:1 7:1");
  assert.equal(built(messages, { config: { max_msg_size: -1 } as StreamConfig }), "99:4");
});

Deno.test("a batch ends at 256 KiB, at 10,000 entries, and before a message above the stream's limit", () => {
  assert.equal(built([1, 2, 3].map((each) => message(each, each, 128 * 1024))), "1:2");
  assert.equal(built([message(10_003, 1)], { isExact: false }), "1:10000");
  assert.equal(built([message(10_000, 1), message(10_001, 2)], { isExact: false }), "1:9999 1:1");
  const sizes = [message(1, 1, 5), message(2, 2, 6), message(3)];
  assert.equal(built(sizes, { config: { ...MIRROR, max_msg_size: 5 } }), "1:1 oversized");
  assert.equal(built(sizes, { config: { ...MIRROR, max_msg_size: 0 } }), "1:3");
});
