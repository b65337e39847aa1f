import assert from "node:assert/strict";
import { ReplyDelays } from "./reply_delays.ts";

Deno.test("a survey waits twice as long as the slowest node took lately, within a limit", () => {
  const delays = new ReplyDelays();
  assert.equal(delays.patience(0), 0);
  delays.add("a", 0, 100);
  delays.add("b", 100, 2100);
  assert.deepEqual([delays.patience(62_100), delays.patience(62_101)], [3000, 0]);
  delays.add("b", 2100, 2110);
  delays.add("a", 2100, 2200);
  for (let i = 0; i < 255; i++) delays.add(`${i}`, 2200, 2200);
  assert.equal(delays.patience(2200), 200);
  delays.add("c", 2200, 2200);
  assert.equal(delays.patience(2200), 0);
});
