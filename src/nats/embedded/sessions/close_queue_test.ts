import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { CloseQueue } from "./close_queue.ts";

Deno.test("a few sessions close at once, and many close in order, a few at a time", async () => {
  const clock = new VirtualClock();
  const queue = new CloseQueue(clock);
  const closed: number[] = [];
  const all = Array.from({ length: 200 }, (_, i) => i);
  for (const i of all) queue.add(() => closed.push(i));
  const counts = new Set([closed.length]);
  for (let i = 0; i < 10; i++) {
    await clock.advance(1);
    counts.add(closed.length);
  }
  assert.deepEqual([[...counts], closed], [[32, 64, 96, 128, 160, 192, 200], all]);
});

Deno.test("a steady stream of disconnects does not postpone closing for ever", async () => {
  const clock = new VirtualClock();
  const queue = new CloseQueue(clock);
  let open = 0;
  for (let i = 0; i < 2_000; i++) {
    for (let left = i === 0 ? 1_000 : 20; left > 0; left--, open++) queue.add(() => open--);
    await clock.advance(1);
    assert.ok(open < 6_000, `${open} are still open`);
  }
});

Deno.test("slow closes run one at a time", async () => {
  const clock = new VirtualClock();
  const queue = new CloseQueue(clock);
  let closed = 0;
  // Each close takes longer than the period of a burst.
  const close = () => {
    closed++;
    const at = clock.now() + 30;
    clock.now = () => at;
  };
  for (let i = 0; i < 10; i++) queue.add(close);
  const counts = new Set([closed]);
  for (let i = 0; i < 400 && closed < 10; i++) {
    await clock.advance(1);
    counts.add(closed);
  }
  assert.deepEqual([...counts], [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
});
