import assert from "node:assert/strict";
import { BUSY_PIECE_BYTES, BUSY_RATE, Pace } from "./pace.ts";

/** Returns the bytes sent in `millis` if each chunk is requested as soon as the previous one is sent. */
function sent(pace: Pace, millis: number, each: () => void): number {
  let now = 1000;
  let bytes = 0;
  for (const end = now + millis; now < end;) {
    each();
    const wait = pace.wait(now);
    if (wait > 0) {
      now += wait;
      continue;
    }
    pace.left(now, BUSY_PIECE_BYTES);
    bytes += BUSY_PIECE_BYTES;
    // Time for reading and sending it.
    now += 0.1;
  }
  return bytes;
}

Deno.test("an idle node sends at full speed, and one that serves clients is throttled", () => {
  let work = 0;
  const idle = sent(new Pace(() => work), 1000, () => {});
  assert.ok(idle > 600 * 1024 * 1024, `${idle} bytes a second`);
  const busy = sent(new Pace(() => work), 1000, () => work++);
  assert.ok(busy <= BUSY_RATE + 2 * BUSY_PIECE_BYTES && busy > BUSY_RATE * 0.9, `${busy} bytes a second`);
});

Deno.test("throttling ends 100 ms after the last client request", () => {
  let work = 0;
  const pace = new Pace(() => work);
  work++;
  assert.equal(pace.busy(1000), true);
  pace.left(1000, BUSY_RATE);
  assert.ok(pace.wait(1050) > 900);
  assert.equal(pace.wait(1101), 0);
});
