import assert from "node:assert/strict";
import type { Inbound } from "../../../ports/message_bus.ts";
import { runAtOnce } from "../../../protocol/steps.ts";
import { HeldAcks } from "./held_acks.ts";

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

function released(acks: HeldAcks, now: number): string[] {
  const texts: string[] = [];
  runAtOnce(acks.release(now, ({ buffer, ...at }, time) => {
    const text = (from: number, to: number) => new TextDecoder().decode(buffer.subarray(from, to));
    const parts = [[at.subjectStart, at.subjectEnd], [at.replyStart, at.replyEnd], [at.payloadStart, at.payloadEnd]];
    texts.push([...parts.map(([from, to]) => text(from!, to!)), time].join());
  }));
  return texts;
}

Deno.test("acks are released once, in order and intact, and old ones are dropped", () => {
  const acks = new HeldAcks();
  acks.keep(inbound("a.1", "in", "+ACK"), 1);
  acks.keep(inbound("a.2", "", ""), 2);
  assert.deepEqual(released(acks, 3), ["a.1,in,+ACK,1", "a.2,,,2"]);
  assert.deepEqual(released(acks, 3), []);
  // These messages exceed one slab.
  for (let i = 0; i < 10_000; i++) acks.keep(inbound(`a.${i}`, "in", "+ACK"), i);
  const left = released(acks, 10_000);
  assert.equal(left.at(-1), "a.9999,in,+ACK,9999");
  assert.ok(left.length >= 4_000 && left.length < 10_000, `${left.length}`);
});
