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
