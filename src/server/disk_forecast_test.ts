import assert from "node:assert/strict";
import { DiskForecast } from "./disk_forecast.ts";

/** Returns the predicted minutes after `minutes`, for a disk whose free megabytes `freeAt` gives. */
function predicted(minutes: number, freeAt: (minute: number) => number): number {
  const forecast = new DiskForecast();
  for (let at = 0; at <= minutes; at++) forecast.observe(freeAt(at) * 2 ** 20, at * 60_000);
  return Math.round(forecast.timeLeft / 60_000);
}

Deno.test("steady growth is predicted after 15 minutes, also after a quiet time or a purge", () => {
  assert.equal(predicted(14, (at) => 1_000 - 10 * at), Infinity);
  assert.equal(predicted(15, (at) => 1_000 - 10 * at), 85);
  assert.equal(predicted(115, (at) => 1_000 - 10 * Math.max(0, at - 100)), 85);
  assert.equal(predicted(45, (at) => (at < 30 ? 1_000 : 4_000) - 10 * at), 355);
  assert.equal(predicted(50, (at) => 200 - at), 150);
});

Deno.test("a burst, a first slice, a compacted log and growth that has ended predict nothing", () => {
  assert.equal(predicted(20, (at) => at < 18 ? 1_000 : 300), Infinity);
  assert.equal(predicted(49, (at) => 200 - at), Infinity);
  assert.equal(predicted(110, (at) => 1_000 - 4 * (at % 64)), Infinity);
  assert.equal(predicted(35, (at) => 1_000 - 10 * Math.min(at, 30)), Infinity);
  assert.equal(predicted(31, (at) => at < 31 ? 1_000 - 10 * at : 1_900), Infinity);
});
