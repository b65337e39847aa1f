import assert from "node:assert/strict";
import { UrgentSnapshots } from "./urgent_snapshots.ts";

const MIB = 1024 * 1024;

function setUp() {
  const lowSpace = { isLow: false, snapshotBegun() {}, snapshotWritten() {} };
  const [wal, memory, peer] = [{ bytes: 0 }, { lasting: 0 }, { disk: "ok", match: 8 }];
  let now = 0;
  const urgent = new UrgentSnapshots({
    options: { segmentBytes: 100 },
    directory: { wal, budget: { logSegment: 200, slice: 1000 } },
    node: { lowSpace, raft: { lastIndex: 9, livePeers: [peer] } },
    replica: { memory },
    clock: { now: () => now },
  } as never);
  const isDueAt = (at: number, logBytes = 0) => ([now, wal.bytes] = [at, logBytes], urgent.check(), urgent.isDue);
  const take = (stateBytes: number) => (urgent.begun(), urgent.written(stateBytes));
  return { urgent, lowSpace, memory, peer, isDueAt, take };
}

Deno.test("on a low disk a snapshot is due once it frees more than a segment and than it writes", () => {
  const { urgent, lowSpace, isDueAt, take } = setUp();
  assert.deepEqual([isDueAt(0, 101), urgent.allowsTrailingLog], [false, true]);
  lowSpace.isLow = true;
  assert.deepEqual([isDueAt(0, 100), isDueAt(0, 101), urgent.allowsTrailingLog], [false, true, false]);
  take(300);
  assert.equal(urgent.isDue, false);
  // What the snapshot could not free does not count for five seconds.
  assert.deepEqual([isDueAt(1, 900), isDueAt(2, 400), isDueAt(3, 700), isDueAt(4, 701)], [false, false, false, true]);
  assert.deepEqual([isDueAt(4999, 400), isDueAt(5000, 301), isDueAt(5000, 300)], [false, true, false]);
});

Deno.test("on a low disk a large snapshot is replaced every 15 seconds", () => {
  for (const size of [1000, 1001]) {
    const { lowSpace, isDueAt, take } = setUp();
    lowSpace.isLow = true;
    take(size);
    assert.deepEqual([isDueAt(14_999), isDueAt(15_000)], [false, size > 1000]);
  }
});

Deno.test("a lagging member with a full disk gets a snapshot every five seconds", () => {
  const { urgent, peer, isDueAt, take } = setUp();
  peer.disk = "full";
  assert.deepEqual([isDueAt(0), urgent.allowsTrailingLog], [true, false]);
  take(1);
  assert.deepEqual([isDueAt(4999), isDueAt(5000)], [false, true]);
  peer.match = 9;
  assert.equal(isDueAt(5000), false);
});

Deno.test("a state that has shrunk by half and by 16 MiB calls for one snapshot without a trailing log", () => {
  for (const [peak, left] of [[17 * MIB, MIB], [40 * MIB, 20 * MIB]] as const) {
    const { urgent, memory, isDueAt, take } = setUp();
    const isDueWith = (lasting: number) => (memory.lasting = lasting, isDueAt(0));
    assert.deepEqual([isDueWith(peak), isDueWith(left), isDueWith(left - 1)], [false, false, true]);
    take(1);
    assert.deepEqual([urgent.allowsTrailingLog, isDueAt(5000)], [false, false]);
    take(1);
    assert.equal(urgent.allowsTrailingLog, true);
  }
});
