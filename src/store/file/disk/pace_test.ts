/** Event loop latency while thousands of files are created, on a clock that each piece of work advances. */
import assert from "node:assert/strict";
import type { Clock } from "../../../ports/clock.ts";
import { Pace } from "./pace.ts";

/** Records the times at which the event loop was free to poll for input. */
class BusyClock implements Clock {
  time = 0;
  readonly looked: number[] = [];
  readonly now = () => this.time;
  readonly wall = () => 0n;
  readonly soon = (run: () => void) => void this.wakeAt(this.time, run);
  readonly wakeAt = (at: number, wake: () => void) => {
    void Promise.resolve().then(() => {
      this.time = Math.max(this.time, at);
      this.looked.push(this.time);
      wake();
    });
    return () => {};
  };
}

Deno.test("input is polled during long file work, whether queued at once or gradually", async () => {
  for (const atOnce of [1, 32, 1_000]) {
    const clock = new BusyClock();
    const pace = new Pace(clock);
    const done: number[] = [];
    let next = 0;
    const maker = async () => {
      while (next < 1_000) {
        const work = next++;
        await pace.run(() => {
          clock.time++;
          done.push(work);
        });
      }
    };
    await Promise.all(Array.from({ length: atOnce }, maker));
    assert.deepEqual(done, Array.from({ length: 1_000 }, (_, i) => i));
    const waits = [0, ...clock.looked].map((time, i, all) => (all[i + 1] ?? clock.time) - time);
    assert.ok(Math.max(...waits) <= 30, `${atOnce} at once: somebody waited for ${Math.max(...waits)} ms`);
  }
});

Deno.test("occasional small work never waits for a timer", async () => {
  const clock = new BusyClock();
  const pace = new Pace(clock);
  for (let i = 0; i < 1_000; i++) {
    await pace.run(() => clock.time++);
    clock.time += 30;
  }
  assert.equal(clock.time, 31_000);
});
