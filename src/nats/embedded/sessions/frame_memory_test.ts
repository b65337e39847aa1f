import assert from "node:assert/strict";
import { fixedBuffer } from "../../../protocol/memory_buffers.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { FrameMemory } from "./frame_memory.ts";

class Holder {
  progress: number | undefined = 0;
  isEvicted = false;
  granted = 0;
  isWaiting = false;

  constructor(readonly memory: FrameMemory, readonly accountName = "A") {}

  evict(): void {
    this.isEvicted = true;
  }

  reserve(bytes: number): this {
    const grant = () => void Object.assign(this, { granted: bytes, isWaiting: false });
    this.isWaiting = true;
    if (this.memory.reserve(this, bytes)?.then(grant) === undefined) grant();
    return this;
  }
}

function memoryOf(limit: number): [FrameMemory, VirtualClock] {
  const clock = new VirtualClock();
  return [new FrameMemory(fixedBuffer(limit), clock, () => {}), clock];
}

Deno.test("frames wait in order, and a small one does not overtake", async () => {
  const [memory, clock] = memoryOf(10);
  const holders = [4, 5, 4, 1].map((bytes) => new Holder(memory).reserve(bytes));
  assert.deepEqual(holders.map(({ granted }) => granted), [4, 5, 0, 0]);
  holders[0]!.reserve(0);
  await clock.advance(1);
  assert.deepEqual(holders.map(({ granted }) => granted), [0, 5, 4, 1]);
});

Deno.test("another account does not wait, and neither does a frame above the limit", () => {
  const [memory] = memoryOf(10);
  const holders = [..."AABB"].map((account) => new Holder(memory, account).reserve(12));
  assert.deepEqual(holders.map(({ granted }) => granted), [12, 0, 12, 0]);
});

Deno.test("only a stalled holder is closed, and only while another waits", async () => {
  const [memory, clock] = memoryOf(4);
  const [stalled, trickling, slow, paused] = [1, 1, 1, 1].map((bytes) => new Holder(memory).reserve(bytes));
  const evicted = () => [stalled!, trickling!, slow!, paused!].map(({ isEvicted }) => isEvicted);
  paused!.progress = undefined;
  await clock.advance(60_000);
  assert.deepEqual(evicted(), [false, false, false, false]);
  const waiting = new Holder(memory).reserve(9);
  for (let i = 0; i < 100; i++) {
    trickling!.progress! += 10;
    slow!.progress! += 300;
    await clock.advance(100);
  }
  assert.deepEqual(evicted(), [true, true, false, false]);
  assert.ok(waiting.isWaiting && !waiting.isEvicted);
});

Deno.test("slow senders delay a fast one only once, and only they wait for each other", async () => {
  const [memory, clock] = memoryOf(10);
  const slow = [4, 4, 2].map((bytes) => new Holder(memory).reserve(bytes));
  for (const holder of slow) holder.progress = undefined;
  const first = new Holder(memory).reserve(3);
  await clock.advance(500);
  assert.equal(first.granted, 3);
  first.reserve(0);
  assert.ok(slow[0]!.reserve(8).isWaiting);
  const [second, third] = [new Holder(memory).reserve(3), new Holder(memory).reserve(3)];
  assert.deepEqual([second.granted, third.granted], [3, 0]);
  second.reserve(0);
  await clock.advance(0);
  assert.equal(third.granted, 3);
  third.reserve(0);
  assert.ok(new Holder(memory).reserve(11).isWaiting);
});

Deno.test("holders that grow never wait for each other, and exceed the limit by one frame per account", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new SeededRandom(seed);
    const [memory, clock] = memoryOf(20);
    const all = Array.from({ length: 30 }, () => new Holder(memory, random.pick(["A", "B"])));
    const framesLeft = new Map(all.map((holder) => [holder, 3]));
    while (framesLeft.size > 0) {
      const ready = [...framesLeft.keys()].filter(({ isWaiting }) => !isWaiting);
      assert.ok(ready.length > 0, `seed ${seed}: all wait`);
      const holder = random.pick(ready);
      const isComplete = holder.granted === 8 || (holder.granted > 0 && random.pick([true, false, false]));
      holder.reserve(isComplete ? 0 : holder.granted + 2);
      if (isComplete) framesLeft.set(holder, framesLeft.get(holder)! - 1);
      if (framesLeft.get(holder) === 0) framesLeft.delete(holder);
      await clock.advance(0);
      assert.ok(all.reduce((sum, { granted }) => sum + granted, 0) <= 20 + 2 * 8, `seed ${seed}`);
    }
  }
});
