import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { Cancel } from "../../../ports/clock.ts";
import { RequestThrottle } from "./request_throttle.ts";

function setUp() {
  const clock = new VirtualClock();
  const timers = new Set<Cancel>();
  const throttle = new RequestThrottle(clock, timers);
  const runs: { id: number; at: number }[] = [];
  let next = 0;
  const add = (count: number) => {
    for (const end = next + count; next < end;) {
      const id = next++;
      throttle.run(() => runs.push({ id, at: clock.now() }) > 0);
      throttle.run(() => false);
    }
  };
  const countsByTime = () => [...Map.groupBy(runs, ({ at }) => at)].map(([at, { length }]) => [at, length]);
  return { clock, timers, runs, add, countsByTime };
}

Deno.test("tasks run in order and, unless obsolete, within the limit of each interval, and an idle throttle has no timer", async () => {
  const { clock, timers, runs, add, countsByTime } = setUp();
  add(24);
  await clock.advance(22);
  add(8);
  await clock.advance(78);
  add(1);
  assert.deepEqual(countsByTime(), [[0, 10], [10, 10], [20, 4], [22, 6], [30, 2], [100, 1]]);
  assert.ok(runs.every(({ id }, i) => id === i));
  assert.equal(timers.size, 0);
});

Deno.test("cancelling the timer drops the waiting tasks", async () => {
  const { clock, timers, runs, add } = setUp();
  add(24);
  for (const cancel of timers) cancel();
  await clock.advance(100);
  assert.equal(runs.length, 10);
});
