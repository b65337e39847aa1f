import assert from "node:assert/strict";
import { BackupThrottle } from "./backup_throttle.ts";

const bytes = new Uint8Array(256 * 1024);

/** Returns the time that 100 reads of `millis` each take with their pauses. */
function timeOf(millis: number, batchesAt: (read: number) => number | undefined): number {
  const throttle = new BackupThrottle(0);
  let now = 0;
  for (let i = 0; i < 100; i++) {
    const batches = batchesAt(i);
    const asked = now;
    now += millis;
    now += throttle.pauseAfter({ bytes, busy: millis / 2, ...batches !== undefined && { batches } }, asked, now);
  }
  return now;
}

Deno.test("a backup does not pause while nobody publishes", () => {
  assert.equal(timeOf(4, () => 7), 400);
});

Deno.test("a backup keeps its duty cycle beside publishers, also on a server that does not report them", () => {
  for (const batchesAt of [(i: number) => i, () => undefined]) {
    const share = 50 / timeOf(0.5, batchesAt);
    assert.ok(share >= 0.05 && share < 0.052, String(share));
  }
});

Deno.test("pauses do not lower a backup's rate below 10 MB/s", () => {
  for (const millis of [2, 10, 25]) assert.ok(100 * bytes.length / timeOf(millis, (i) => i) >= 10_000);
  assert.equal(timeOf(100, (i) => i), 10_000);
});
