import assert from "node:assert/strict";
import { fixedBuffer } from "../../protocol/memory_buffers.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { EvictableMemory } from "../../protocol/evictable_memory.ts";
import { runAtOnce } from "../../protocol/steps.ts";
import { type Buffered, RequestBuffer } from "./request_buffer.ts";

/** A message as the bus delivers it: inside a buffer with other messages. */
function inbound(subject: string, reply: string, payload: string): Inbound {
  const buffer = new TextEncoder().encode(`before ${subject} ${reply} ${payload} after`);
  const replyStart = 8 + subject.length;
  const payloadStart = replyStart + reply.length + 1;
  return {
    ...{ buffer, subjectStart: 7, subjectEnd: 7 + subject.length, replyStart, replyEnd: replyStart + reply.length },
    ...{ headersStart: payloadStart, payloadStart, payloadEnd: payloadStart + payload.length, noResponders: false },
  };
}

function shown({ message: m, at, tag, key }: Buffered<string>): string {
  const text = (from: number, to: number) => new TextDecoder().decode(m.buffer.subarray(from, to));
  const parts = [
    text(m.subjectStart, m.subjectEnd),
    text(m.replyStart, m.replyEnd),
    text(m.payloadStart, m.payloadEnd),
  ];
  return [...parts, at, tag, key].join();
}

Deno.test("requests are taken once, in order and intact", () => {
  const buffer = new RequestBuffer<string>(1_000, 1 << 20);
  const large = "x".repeat(100_000);
  buffer.keep(inbound("a.0", "in", "old"), "", 0);
  buffer.keep(inbound("a.1", "in", "+ACK"), "one", 1, 7);
  buffer.keep(inbound("a.2", "", large), "two", 2);
  buffer.keep(inbound("a.3", "in", ""), "three", 3, 0, false);
  assert.deepEqual(buffer.take(1).map(shown), ["a.1,in,+ACK,1,one,7", `a.2,,${large},2,two,0`, ",in,,3,three,0"]);
  assert.deepEqual(buffer.take(0), []);
});

Deno.test("the oldest requests are dropped by age and by size, and reused slabs keep the others intact", () => {
  for (
    const [maxAge, maxBytes, shared] of [[4_000, Infinity, Infinity], [Infinity, 512 * 1024, Infinity], [
      Infinity,
      Infinity,
      750_000,
    ]] as const
  ) {
    const buffer = new RequestBuffer<string>(maxAge, maxBytes, new EvictableMemory(fixedBuffer(shared)));
    for (let i = 0; i < 20_000; i++) buffer.keep(inbound(`a.${i}`, "in", "+ACK"), "", i);
    const left = buffer.peek(0).map(shown);
    assert.ok(left.length >= 4_000 && left.length <= 5_120, `${left.length}`);
    assert.deepEqual(left, left.map((_, i) => 20_000 - left.length + i).map((i) => `a.${i},in,+ACK,${i},,0`));
    buffer.maintain(30_000);
    assert.equal(buffer.isEmpty, maxAge < Infinity);
  }
});

Deno.test("a slab is not reused while it holds requests", () => {
  const buffer = new RequestBuffer<string>(Infinity, Infinity);
  for (const tag of "abc") buffer.keepParsed(tag, 0, 64 * 1024);
  assert.deepEqual(buffer.take(0).map(({ tag }) => tag), [..."abc"]);
});

Deno.test("dropping decided requests keeps every undecided one", () => {
  const buffer = new RequestBuffer<string>(Infinity, Infinity);
  for (let i = 0; i < 5_000; i++) buffer.keepParsed(i === 2_500 ? "open" : "decided", i, 10);
  runAtOnce(buffer.dropDecided(({ tag }) => tag === "decided"));
  const left = buffer.take(0);
  assert.ok(left.length <= 512 && left.some(({ tag }) => tag === "open"));
});
