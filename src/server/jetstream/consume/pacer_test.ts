import assert from "node:assert/strict";
import { type Pace, Pacer } from "./pacer.ts";

/** Sends each message as early as allowed, and returns those times. */
function sendTimes(pacer: Pacer, pace: Pace, storedAt: readonly number[], size: number): number[] {
  let now = 0;
  return storedAt.map((millis, i) => {
    const message = { sequence: i + 1, timestamp: BigInt(millis) * 1_000_000n, size };
    now = Math.max(now, pacer.dueAt(pace, message));
    pacer.sent(pace, message, now);
    return now;
  });
}

Deno.test("replay policy original keeps the gaps between stored messages, but not between live ones", () => {
  const times = sendTimes(new Pacer(3, 1_000), { replay_policy: "original" }, [5_000, 5_200, 6_200, 9_000], 10);
  assert.deepEqual(times, [0, 200, 1_200, 1_200]);
});

Deno.test("a rate limit allows one burst, and then the configured bits per second", () => {
  const pace = { replay_policy: "instant", rate_limit_bps: 8_000 };
  assert.deepEqual(sendTimes(new Pacer(0, 1_000), pace, [0, 0, 0, 0], 500), [0, 0, 500, 1_000]);
});
