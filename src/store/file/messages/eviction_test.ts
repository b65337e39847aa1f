/** Evictions and their markers, also where files are large, corrupt or cannot be written. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "../../../../tests/support/store/store_fixtures.ts";
import { limitsWith, put, putMany, sequencesOf, start } from "../../../../tests/support/store/store_messages.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";
import type { OpenFileStoreOptions } from "../file_store.ts";
import { recoverChannel } from "../recovery/mod.ts";
import { GapMarker } from "./gap_marker.ts";
import { FileMessageLog } from "./message_log.ts";

const UNLIMITED = limitsWith({}).global;

function fixture(options: Partial<OpenFileStoreOptions> = {}) {
  const place = new Place();
  const [lines, open, context] = [place.recordLog(), place.watchOpen(), place.context(options)];
  const log = new FileMessageLog("foo", "/data/foo", UNLIMITED, context);
  const again = () => recoverChannel("foo", "/data/foo", () => UNLIMITED, context).messages;
  const add = (from: number, to: number) => (putMany(log, "foo", from, to), log.flushNow());
  const compact = (isLive: (sequence: number) => boolean) => log.compact({ isLive, pause: async () => {} });
  return { place, lines, open, context, log, again, add, compact };
}

Deno.test("an eviction of most of a slice counts exactly, from the entries of the rest alone", async () => {
  const { place, log, add, again } = fixture();
  await add(1, 3_100);
  const [stepwise, atOnce] = [log, again()];
  for (let first = 500; first <= 3_000; first += 500) stepwise.evictBefore(first);
  let reads = 0;
  place.files.failsRead = (path) => (reads += Number(path.endsWith(".idx")), false);
  atOnce.evictBefore(3_000);
  assert.ok(reads <= 2, `${reads} reads`);
  for (const first of [3_000, 3_050, 3_101]) {
    for (const each of [stepwise, atOnce]) each.evictBefore(first);
    assert.deepEqual([atOnce.first, atOnce.count, atOnce.bytes], [first, 3_101 - first, stepwise.bytes]);
  }
});

Deno.test("an eviction goes on when the index cannot be read", async () => {
  for (const isCompacted of [false, true]) {
    const { place, add, again, compact } = fixture();
    await add(1, 1_100);
    if (isCompacted) await compact((sequence) => sequence % 2 === 0);
    const log = again();
    place.files.failsRead = (path) => path.endsWith(".idx");
    log.evictBefore(1_091);
    assert.deepEqual([log.first, log.count], [1_091, isCompacted ? 551 : 10]);
    log.evictBefore(1_101);
    assert.deepEqual([log.count, log.bytes], [0, 0]);
  }
});

Deno.test("in a compacted slice, an eviction and a truncation end at the messages beside a gap", async () => {
  const { log, add, compact, again } = fixture();
  await add(1, 12);
  await compact((sequence) => sequence % 3 === 0);
  log.evictBefore(5);
  await log.forgetAfter(10);
  assert.deepEqual([log.first, log.count, await sequencesOf(log)], [6, 2, [6, 9]]);
  assert.equal(again().last, 9);
  assert.equal(log.mend(7, 0n, new Uint8Array(0), 0, 0), false);
});

Deno.test("a compaction repairs the size in a record's header", async () => {
  const { place, add, compact, log } = fixture();
  await add(1, 4);
  await log.erase(4);
  const size = readFile(place.files, "/data/foo/msgs.1.dat")[4];
  place.files.rot("/data/foo/msgs.1.dat", 4);
  assert.ok(await compact((sequence) => sequence === 1));
  assert.deepEqual([log.count, readFile(place.files, "/data/foo/msgs.1.dat")[4]], [2, size]);
});

Deno.test("a compaction gives up slices that are evicted at any of its pauses", async () => {
  for (let at = 1; at <= 4; at++) {
    const { place, log, add } = fixture({ sliceMaxMessages: 4 });
    await add(1, 8);
    let pauses = 0;
    const pause = async () => {
      if (++pauses !== at) return;
      await add(9, 9);
      log.evictBefore(9);
    };
    assert.ok(await log.compact({ isLive: (sequence) => sequence % 2 === 0, pause }));
    assert.deepEqual([log.count, place.names("foo").filter((name) => name.startsWith("msgs")).sort()], [1, [
      "msgs.3.dat",
      "msgs.3.idx",
    ]]);
  }
});

Deno.test("a compaction that fails between its renames ends the store", async () => {
  const { place, add, compact, context } = fixture();
  await add(1, 8);
  place.fail(/rename .*idx/, "denied");
  assert.equal(await compact(() => false), false);
  assert.equal(context.writer.failure?.code, "io");
});

Deno.test("an emptied log forgets a skip, and waits for a flush in flight", async () => {
  const { place, log, add } = fixture();
  await add(1, 2);
  assert.ok(await log.skipRemoved(5));
  await log.empty();
  put(log, "foo", 3);
  put(log, "foo", 5);
  assert.deepEqual(await sequencesOf(log), [3, 4, 5]);
  const syncs = place.holdSyncs();
  const ended = Promise.all([log.flush(), log.empty(9)]);
  assert.equal(log.last, 5);
  while (await syncs.release() > 0);
  await ended;
  assert.deepEqual([log.last, place.names("foo").filter((name) => name.startsWith("msgs"))], [8, []]);
});

Deno.test("a cluster node that may lack a channel's beginning sets the rest aside when it empties it", async () => {
  const { place, add, again } = fixture({ replicated: true });
  await add(5, 6);
  place.files.remove("/data/foo/.first");
  const log = again();
  assert.ok(log.mayLackBeginning);
  await log.empty(5);
  assert.deepEqual([log.mayLackBeginning, place.names("foo/damaged").sort()], [false, ["msgs.1.dat", "msgs.1.idx"]]);
});

Deno.test("a cluster node names the messages that are missing before its first slice", async () => {
  const place = new Place();
  const options = { replicated: true, sliceMaxMessages: 2 };
  const { store, foo } = await place.withChannel(options);
  putMany(foo.messages, "foo", 1, 4);
  await store.close();
  for (const end of ["dat", "idx"]) place.files.remove(`/data/foo/msgs.1.${end}`);
  const { damages } = await start(place.open(options));
  assert.match(damages![0]!.text, /messages 1 to 2 are missing before file "\/data\/foo\/msgs\.2\.dat"$/);
});

Deno.test("a marker that cannot follow removed slices is removed, and a single server writes it later", async () => {
  for (const replicated of [false, true]) {
    const { place, log, add, lines, again } = fixture({ replicated, sliceMaxMessages: 2 });
    await add(1, 6);
    log.evictBefore(2, true);
    place.fail(/write .*first/, "denied");
    log.evictBefore(4);
    assert.deepEqual([place.sizeOf("foo/.first"), place.sizeOf("foo/msgs.1.dat")], [undefined, undefined]);
    assert.deepEqual([lines.length, log.isBusy], replicated ? [0, false] : [1, true]);
    place.fail();
    log.maintain(0);
    assert.deepEqual([log.firstMarker.exists, log.isBusy, again().first], [!replicated, false, 3]);
  }
});

Deno.test("a purge's marker uses the reserve, and a skip on a full disk is refused", async () => {
  const { place, log, add, context, again, lines } = fixture();
  await add(1, 3);
  place.fail(/first|sparse/, "full");
  await assert.rejects(log.skipRemoved(9), { name: "StoreFailed", code: "full" });
  context.reserve = { ...context.reserve, makeFree: () => (place.fail(), true) };
  log.evictBefore(3, true);
  assert.deepEqual([again().first, lines], [3, []]);
});

Deno.test("a short or foreign gap marker counts as absent, and one that cannot be written is left out", () => {
  const { place, context, open } = fixture({ replicated: true });
  const marker = () => new GapMarker("/data/foo", context);
  marker().write({ from: 2, to: 3 });
  const whole = readFile(place.files, "/data/foo/.gap");
  for (const bytes of [whole.subarray(0, -1), whole.with(0, 9), whole]) {
    writeFile(place.files, "/data/foo/.gap", bytes);
    assert.deepEqual([marker().read(), open()], [bytes === whole ? { from: 2, to: 3 } : undefined, []]);
  }
  place.fail(/gap/, "full");
  marker().writeAfterEvicted(4, 6);
  place.fail();
  assert.deepEqual(marker().read(), { from: 2, to: 3 });
});

Deno.test("an I/O error in the removal of a slice ends a cluster node's store, and a lack of permission does not", async () => {
  for (const code of ["other", "denied"] as const) {
    const { place, log, add, context } = fixture({ replicated: true, sliceMaxMessages: 1 });
    await add(1, 2);
    place.fail(/remove .*msgs/, code);
    log.evictBefore(2);
    assert.equal(context.writer.failure?.code, code === "other" ? "io" : undefined);
  }
});

Deno.test("a slice that cannot be archived is removed", async () => {
  for (const hasCommands of [false, true]) {
    const place = new Place();
    if (hasCommands) place.commands = { run: () => assert.fail("nothing was renamed") };
    const { foo } = await place.withChannel({ sliceMaxMessages: 1, sliceArchiveScript: "archive" });
    putMany(foo.messages, "foo", 1, 2);
    await foo.messages.flush();
    if (hasCommands) place.fail(/rename/, "denied");
    foo.messages.evictBefore(2);
    assert.deepEqual(place.names("foo").filter((name) => name.startsWith("msgs.1")), []);
  }
});

Deno.test("adjacent corrupt index entries are repaired together", async () => {
  const { place, add, again, lines } = fixture();
  await add(1, 6);
  const [log, before] = [again(), readFile(place.files, "/data/foo/msgs.1.idx")];
  for (const record of [1, 2, 3]) place.files.rot("/data/foo/msgs.1.idx", 4 + 32 * record);
  assert.deepEqual(await sequencesOf(log, 4), [4, 5, 6]);
  assert.deepEqual([lines.length, readFile(place.files, "/data/foo/msgs.1.idx")], [3, before]);
});

Deno.test("a rollback drops whole blocks of the tail, and the log goes on from the last flush", async () => {
  const { place, log, add, again } = fixture();
  await add(1, 1);
  for (const sequence of [2, 3, 4]) put(log, "foo", sequence, new Uint8Array(300_000));
  place.fail(/write .*dat$/, "full");
  await assert.rejects(async () => await log.flush(), { code: "full" });
  place.fail();
  await add(2, 3);
  for (const each of [log, again()]) assert.deepEqual([await sequencesOf(each), each.bytes < 1_000], [[1, 2, 3], true]);
});

Deno.test("a summary is not read if it does not fit", () => {
  const { log: { summary }, open } = fixture();
  summary.write([Uint8Array.of(1)]);
  assert.deepEqual([12, 13].map((most) => [...summary.read((bytes) => bytes <= most)].length), [0, 1]);
  assert.deepEqual(open(), []);
});
