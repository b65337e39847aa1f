import fc from "fast-check";
import assert from "node:assert/strict";
import { DeadlineHeap } from "./deadline_heap.ts";

Deno.test("the deadline heap returns exactly the pending messages whose latest deadline has passed", () => {
  const step = fc.record({
    kind: fc.constantFrom("set", "set", "ack", "expire"),
    sequence: fc.nat(20),
    at: fc.nat(50),
  });
  const property = fc.property(fc.array(step, { maxLength: 80, size: "max" }), (steps) => {
    const pending = new Map<number, number>();
    const heap = new DeadlineHeap(pending);
    for (const { kind, sequence, at } of steps) {
      if (kind === "set") {
        pending.set(sequence, at);
        heap.add(sequence, at);
      } else if (kind === "ack") pending.delete(sequence);
      else {
        const expired = [...pending].filter(([, deadline]) => deadline <= at).map(([each]) => each);
        assert.deepEqual(heap.takeExpired(at, 100), expired.sort((a, b) => a - b));
        for (const each of expired) pending.delete(each);
      }
      assert.equal(heap.next, Math.min(...pending.values()));
    }
  });
  fc.assert(property, { seed: 1, numRuns: 200 });
});

Deno.test("acknowledged messages do not accumulate in the deadline heap", () => {
  const pending = new Map([[0, 5]]);
  const heap = new DeadlineHeap(pending);
  heap.add(0, 5);
  for (let sequence = 1; sequence <= 20_000; sequence++) {
    pending.set(sequence, 1_000 + sequence);
    heap.add(sequence, 1_000 + sequence);
    pending.delete(sequence);
  }
  assert.ok(heap.size < 2_000, `${heap.size} entries`);
  assert.deepEqual(heap.takeExpired(Number.MAX_VALUE, 10), [0]);
});

Deno.test("stale entries stay bounded, are dropped 2,048 at a time, and a shift or a clear applies to all", () => {
  const pending = new Map<number, number>();
  const heap = new DeadlineHeap(pending);
  const set = (sequence: number, at: number) => (pending.set(sequence, at), heap.add(sequence, at));
  for (let at = 1; at <= 5_000; at++) set(0, at);
  assert.ok(heap.size >= 1_020 && heap.size <= 1_030);
  heap.clear();
  for (let sequence = 1; sequence <= 3_000; sequence++) set(sequence, sequence);
  for (let sequence = 1; sequence < 2_998; sequence++) pending.delete(sequence);
  assert.deepEqual([heap.next, heap.next], [2_049, 2_998]);
  pending.forEach((at, sequence) => pending.set(sequence, at + 5));
  heap.shift(5);
  assert.deepEqual([heap.takeExpired(3_005, 2), heap.next], [[2_998, 2_999], 3_005]);
});
