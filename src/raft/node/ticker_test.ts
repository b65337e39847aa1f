/** How often a node reads the clock. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { type Activity, Ticker } from "./ticker.ts";

Deno.test("the ticker is fast without a leader and slow while idle", async () => {
  const clock = new VirtualClock();
  let activity: Activity = "leaderless";
  let ticks = 0;
  const ticker = new Ticker(clock, 1_000, 400, () => {
    ticks++;
    return activity;
  });
  const ticksIn = async (millis: number) => {
    ticks = 0;
    await clock.advance(millis);
    return ticks;
  };
  ticker.start();
  assert.equal(await ticksIn(600), 60);
  activity = "busy";
  await clock.advance(10);
  assert.equal(await ticksIn(600), 20);
  activity = "idle";
  await clock.advance(30);
  assert.equal(await ticksIn(600), 6);
  ticker.hurry();
  assert.equal(await ticksIn(30), 1);
  ticker.alert();
  assert.equal(await ticksIn(100), 10);
  ticker.stop();
  assert.equal(await ticksIn(600), 0);
});

Deno.test("the tick interval stays below the pause that counts as a stall", async () => {
  const clock = new VirtualClock();
  let ticks = 0;
  const ticker = new Ticker(clock, 1_000, 200, () => {
    ticks++;
    return "idle";
  });
  ticker.start();
  ticks = 0;
  await clock.advance(500);
  assert.equal(ticks, 10);
  ticker.stop();
});

Deno.test("an alert lasts 500 ms, and neither an alert nor work postpones a tick or starts a second timer", async () => {
  const [clock, ticks] = [new VirtualClock(), [] as number[]];
  const ticker = new Ticker(clock, 1_000, 400, () => (ticks.push(clock.now()), "idle"));
  ticker.alert();
  assert.equal(clock.nextAt, undefined);
  ticker.start();
  await clock.advance(600);
  assert.deepEqual(ticks.splice(0).slice(-3), [490, 500, 600]);
  for (const raise of ["hurry", "hurry", "alert", "alert"] as const) {
    ticker[raise]();
    await clock.advance(raise === "hurry" ? 20 : 5);
  }
  assert.deepEqual(ticks.splice(0), [630, 650]);
  await clock.advance(600);
  assert.deepEqual([ticks.length, ticks.at(-1)], [51, 1250]);
  ticker.stop();
  ticker.hurry();
  assert.equal(clock.nextAt, undefined);
});
