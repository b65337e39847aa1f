import assert from "node:assert/strict";
import { PollingQueue } from "./polling_queue.ts";

/** An event loop that polls for I/O when it is idle and after 61 turns, as Tokio does. */
class Loop {
  time = 0;
  turns = 0;
  /** The longest time between two polls. */
  longestGap = 0;
  #polledAt = 0;
  #next: (() => void)[] = [];
  readonly queue = new PollingQueue({ soon: (run) => this.#next.push(run), now: () => this.time, turnsPerPoll: 61 });

  runUntilIdle(): void {
    for (let turn = 1; this.#next.length > 0; turn++) {
      this.turns++;
      for (const run of this.#next.splice(0)) run();
      if (turn % 61 === 0 || this.#next.length === 0) this.#poll();
    }
  }

  #poll(): void {
    this.longestGap = Math.max(this.longestGap, this.time - this.#polledAt);
    this.#polledAt = this.time;
  }

  /** Starts work of `count` slices, each of which takes `millis`. */
  work(count: number, millis: number, onSlice: () => void = () => {}): void {
    this.queue.soon(() => {
      this.time += millis;
      onSlice();
      if (count > 1) this.work(count - 1, millis, onSlice);
    });
  }
}

Deno.test("I/O is polled between the slices of long work", () => {
  for (const millis of [0.01, 0.3, 2, 5, 12]) {
    const loop = new Loop();
    loop.work(500, millis);
    loop.runUntilIdle();
    assert.equal(Math.round(loop.time), Math.round(500 * millis));
    assert.ok(loop.longestGap <= 2 * (5 + millis), `${loop.longestGap} ms with slices of ${millis} ms`);
  }
});

Deno.test("concurrent work keeps its order across the empty turns", () => {
  const loop = new Loop();
  let order = "";
  for (const name of "abc") loop.work(50, 1, () => order += name);
  loop.runUntilIdle();
  assert.equal(order, "abc".repeat(50));
});

Deno.test("a callback that is queued during the empty turns runs after the earlier ones", () => {
  const turns: (() => void)[] = [];
  let time = 0;
  const queue = new PollingQueue({ soon: (run) => turns.push(run), now: () => time, turnsPerPoll: 61 });
  const order: number[] = [];
  for (let i = 0; i < 200 || turns.length > 0; i++, time++) {
    if (i < 200) queue.soon(() => order.push(i));
    for (const run of turns.splice(0)) run();
  }
  assert.deepEqual(order, Array.from({ length: 200 }, (_, i) => i));
});

Deno.test("short work between idle times costs no empty turns", () => {
  const loop = new Loop();
  for (let i = 0; i < 100; i++) {
    loop.time += 20;
    loop.work(1, 0.1);
    loop.runUntilIdle();
  }
  assert.equal(loop.turns, 200);
});
