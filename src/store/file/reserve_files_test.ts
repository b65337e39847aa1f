import assert from "node:assert/strict";
import { Place } from "../../../tests/support/store/store_place.ts";
import { readFile } from "../../../tests/support/store/store_fixtures.ts";
import { FileFailed } from "../../ports/files.ts";
import { ReserveFiles } from "./reserve_files.ts";
import { FileReserve } from "./space_reserve.ts";

Deno.test("the reserve's files hold exactly what was added and not released, also for the next run", () => {
  const place = new Place();
  const [lines, { ports }, open] = [place.recordLog(), place.context(), place.watchOpen()];
  const held = new ReserveFiles("/data", ports);
  held.addBytes(0);
  assert.deepEqual([place.names(), held.releaseBytes(1), held.releaseFiles(1)], [[], false, false]);
  held.addBytes(200_000);
  held.addFiles(3);
  assert.ok(new Set(readFile(place.files, "/data/.reserve").subarray(100_000, 101_000)).size > 200);
  assert.deepEqual([held.releaseBytes(0), held.releaseBytes(50_000), held.releaseFiles(1)], [false, true, true]);
  const next = new ReserveFiles("/data", ports);
  next.examine();
  assert.deepEqual([next.bytes, next.files, open()], [150_000, 2, []]);
  place.fail(/^(truncate|remove)/);
  assert.deepEqual([next.releaseBytes(1), next.releaseFiles(1), next.bytes], [false, false, 150_000]);
  assert.match(lines[0]!, /^ERR The reserved disk space cannot be released/);
  place.fail(/^truncate/);
  assert.deepEqual([next.releaseBytes(1), next.releaseFiles(9), place.names()], [true, true, []]);
});

const KIB = 1024, DISK = 4096 * KIB, MARGIN = DISK / 32, RECORDS = 2 * MARGIN, SLACK = 32 * KIB;
const FULL = new FileFailed("full", "/data/x", "no space left");

/** A reserve that is whole. `leave` sets how many bytes and inodes are free. */
function fixture() {
  const place = new Place();
  const free = { bytes: DISK, files: 1_000 };
  const held = () =>
    [place.sizeOf(".reserve") ?? 0, place.names().filter((name) => name !== ".reserve").length] as const;
  place.files.space = () => ({
    size: DISK,
    free: free.bytes - held()[0],
    freeFiles: free.files - held()[1],
    device: 7,
  });
  const [lines, context] = [place.recordLog(), place.context({ reserveBytes: DISK })];
  const reserve = new FileReserve(context, () => void lines.push("reclaim"));
  reserve.restore();
  const leave = (bytes: number, files = 900) =>
    Object.assign(free, { bytes: bytes + held()[0], files: files + held()[1] });
  return { place, clock: place.clock, context, reserve, held, leave, lines };
}

Deno.test("the room leaves out the reserve, the headroom, and what is unflushed", async () => {
  const { context, reserve, held, clock } = fixture();
  assert.deepEqual([held(), reserve.device, reserve.available], [[RECORDS, 56], 7, DISK - SLACK]);
  context.unflushed.add({ unflushed: 100, makesFiles: true }).add({ unflushed: 10, makesFiles: false });
  context.missingMarkers = 3;
  reserve.keepFree(1_000);
  const room = { bytes: DISK - RECORDS - 2 * MARGIN - 1_110, margin: MARGIN, headroom: 2 * MARGIN, files: 995 };
  await reserve.lend(5, async () => assert.deepEqual(reserve.room(), { ...room, headroom: room.headroom + 5 }));
  assert.deepEqual(reserve.room(), room);
  reserve.restore();
  assert.deepEqual(held(), [RECORDS + 1_000, 59]);
  reserve.keepFree(0);
  for (const [wait, surplus] of [[2_900, 1_000], [100, 0]] as const) {
    await clock.advance(wait);
    reserve.restore();
    assert.equal(held()[0], RECORDS + surplus);
  }
});

Deno.test("under steady writes a surplus stays for ten minutes after it was last needed", async () => {
  const { context, reserve, held, clock } = fixture();
  const steps = [[1_000, 100, 1_000], [1_000, 50_000, 1_000], [0, 599_900, 1_000], [0, 100, 0]] as const;
  for (const [wanted, wait, surplus] of steps) {
    await clock.advance(wait);
    context.writtenAt = clock.now();
    reserve.keepFree(wanted);
    reserve.restore();
    assert.equal(held()[0], RECORDS + surplus);
  }
});

Deno.test("only what a write lacks is released", async () => {
  const { reserve, held, leave } = fixture();
  leave(SLACK + 10, 4);
  assert.deepEqual([reserve.makeFree(10), reserve.makeFree(11, 5), held()], [false, true, [RECORDS - 1, 55]]);
  leave(SLACK, 4);
  await reserve.lend(9, async () => assert.equal(held()[0], RECORDS - 10 - RECORDS / 8));
  leave(SLACK, 4);
  reserve.room();
  reserve.take({ kind: "message", bytes: 90, files: 6 });
  assert.deepEqual(held(), [RECORDS - 100 - RECORDS / 8, 53]);
  const next = fixture();
  next.leave(SLACK, 0);
  new FileReserve(next.context, () => {}).open();
  assert.deepEqual(next.held(), [RECORDS - RECORDS / 8, 48]);
});

Deno.test("a full disk spends inodes or bytes, is logged once, and its end after ten calm seconds", async () => {
  const { reserve, held, leave, lines, clock } = fixture();
  assert.equal(reserve.spend(new FileFailed("other", "", "")), false);
  leave(0, 3);
  assert.deepEqual([reserve.spend(FULL), held()], [true, [RECORDS, 52]]);
  leave(0, 4);
  assert.deepEqual([reserve.spend(new Error("", { cause: FULL })), held()], [true, [RECORDS - SLACK, 52]]);
  for (let i = 0; i < 2; i++) {
    assert.equal(reserve.refusalOf({ kind: "message", bytes: 1 })?.message, "no space left on the disk of /data");
  }
  assert.deepEqual(lines.splice(0).map((line) => line.replace(/\..*/, "")).slice(0, 3), [
    "WRN The disk of /data is full",
    "WRN The disk of /data is almost full",
    "reclaim",
  ]);
  leave(DISK / 2);
  assert.equal(reserve.refusalOf({ kind: "message", bytes: 1 }), undefined);
  for (const [wait, notices] of [[9_999, 0], [1, 1], [1, 1]] as const) {
    await clock.advance(wait);
    reserve.room();
    assert.equal(lines.filter((line) => line.endsWith("has enough free space again")).length, notices);
  }
  leave(DISK / 2, 0);
  assert.match(reserve.refusalOf({ kind: "channel", bytes: DISK })?.message ?? "", /too few inodes are free$/);
  assert.match(lines.join(), /has almost no inodes left/);
});

Deno.test("admission relies on a measurement for 100 ms, less what it has admitted", async () => {
  const { reserve, leave, clock } = fixture();
  const admits = () => reserve.refusalOf({ kind: "message", bytes: 1 }) === undefined;
  leave(0);
  await clock.advance(99);
  assert.ok(admits());
  await clock.advance(1);
  assert.ok(!admits());
  leave(DISK / 2);
  assert.ok(admits());
  leave(0);
  reserve.take({ kind: "message", bytes: DISK / 2 });
  assert.ok(!admits());
});

Deno.test("a reserve that cannot be written is tried again after 5 s", async () => {
  const { place, reserve, held, clock } = fixture();
  reserve.keepFree(1_000);
  reserve.room();
  place.fail(/^write/);
  reserve.restore();
  place.fail();
  for (const [wait, added] of [[4_999, 0], [1, 1_000]] as const) {
    await clock.advance(wait);
    reserve.restore();
    assert.equal(held()[0], RECORDS + added);
  }
});
