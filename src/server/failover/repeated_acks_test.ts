/** Acks repeated by a new leader, in virtual time. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { MARKS, type PackedMessages } from "../../protocol/operations/operations.ts";
import { repeatAcks } from "./repeated_acks.ts";

/** Messages that are identified by their start offsets. */
function numbered(first: number, count: number): PackedMessages {
  const bounds = Int32Array.from({ length: count * MARKS }, (_, i) => first + Math.floor(i / MARKS));
  return { count, bytes: new Uint8Array(0), bounds };
}

const WAITING = [numbered(0, 4_000), numbered(4_000, 4_000), numbered(8_000, 5)];

/** Which messages were acknowledged, in order. */
function setUp(replied: Promise<void> | undefined) {
  const clock = new VirtualClock();
  const acknowledged: number[] = [];
  let isOver = false;
  const acknowledge = ({ count, bounds }: PackedMessages) => {
    for (let i = 0; i < count; i++) acknowledged.push(bounds[i * MARKS]!);
  };
  const done = repeatAcks(WAITING, acknowledge, { clock, replied, isOver: () => isOver });
  return { clock, acknowledged, done, end: () => isOver = true };
}

Deno.test("each publish is acknowledged once, newest first", async () => {
  const { clock, acknowledged, done } = setUp(undefined);
  assert.deepEqual(acknowledged.slice(0, 5), [8_000, 8_001, 8_002, 8_003, 8_004]);
  assert.ok(acknowledged.slice(5).every((each) => each >= 7_400));
  await clock.settle();
  await done;
  assert.deepEqual([...acknowledged].sort((a, b) => a - b), Array.from({ length: 8_005 }, (_, i) => i));
});

Deno.test("only a few acks are repeated before the replayed publishes have their replies", async () => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const { clock, acknowledged, done } = setUp(promise);
  await clock.settle();
  assert.ok(acknowledged.length > 5 && acknowledged.length <= 600, `${acknowledged.length} at once`);
  resolve();
  await clock.settle();
  await done;
  assert.equal(acknowledged.length, 8_005);
});

Deno.test("no ack is repeated after the leadership is lost", async () => {
  const { clock, acknowledged, done, end } = setUp(undefined);
  const { length } = acknowledged;
  end();
  await clock.settle();
  await done;
  assert.equal(acknowledged.length, length);
});
