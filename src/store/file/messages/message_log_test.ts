/** What a message log does with its files, its memory and the figures that the store shares. */
import assert from "node:assert/strict";
import {
  fieldsOf,
  limitsWith,
  lookup,
  messagesOf,
  put,
  putMany,
  SECOND,
  sequencesOf,
  START,
  textOf,
} from "../../../../tests/support/store/store_messages.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import type { OpenFileStoreOptions } from "../file_store.ts";
import { recoverChannel } from "../recovery/mod.ts";
import { FileMessageLog } from "./message_log.ts";
import { sliceLimits } from "./slice_limits.ts";

const UNLIMITED = limitsWith({}).global;

function fixture(options: Partial<OpenFileStoreOptions> = {}) {
  const place = new Place();
  const [lines, open, context] = [place.recordLog(), place.watchOpen(), place.context(options)];
  const log = new FileMessageLog("foo", "/data/foo", UNLIMITED, context);
  const again = () => recoverChannel("foo", "/data/foo", () => UNLIMITED, context).messages;
  const add = (from: number, to: number) => (putMany(log, "foo", from, to), log.flushNow());
  /** Returns the bytes that `act` reads from data files. */
  const readBytes = (() => {
    let bytes = 0;
    const open = place.files.open.bind(place.files);
    place.files.open = (path, mode) => {
      const file = open(path, mode), readAt = file.readAt.bind(file);
      if (path.includes(".dat")) file.readAt = (into, at) => (bytes += at > 0 ? into.length : 0, readAt(into, at));
      return file;
    };
    return async (act: () => unknown) => (bytes = 0, await act(), bytes);
  })();
  const compact = (isLive: (sequence: number) => boolean) => log.compact({ isLive, pause: async () => {} });
  return { place, lines, open, context, log, again, add, readBytes, compact };
}

Deno.test("a slice ends at each of its limits, which default to a quarter of the channel's", () => {
  const none = { sliceMaxMessages: 0, sliceMaxBytes: 0, sliceMaxAge: 0 };
  const derived = (limits: object, options = none) => {
    const { maxMessages, maxBytes, maxAge } = sliceLimits(options, { ...UNLIMITED, ...limits });
    return [maxMessages, maxBytes, maxAge];
  };
  assert.deepEqual(derived({}), [0, 0, 0n]);
  assert.deepEqual(derived({ maxMessages: 1, maxBytes: 1, maxAge: 1n }), [1, 1, SECOND]);
  assert.deepEqual(derived({ maxMessages: 9, maxBytes: 12, maxAge: 8n * SECOND }), [2, 3, 2n * SECOND]);
  assert.deepEqual(derived({ maxMessages: 9 }, { ...none, sliceMaxAge: 1 }), [0, 0, 1_000_000n]);
  const { reached } = sliceLimits({ sliceMaxMessages: 3, sliceMaxBytes: 10, sliceMaxAge: 1 }, UNLIMITED);
  const below = { records: 2, bytes: 9, firstTime: 1n };
  const changes = [{}, { records: 3 }, { bytes: 10 }, { firstTime: 0n }, { records: 0, bytes: 10 }];
  assert.deepEqual(changes.map((each) => reached({ ...below, ...each }, 1_000_000n)), [false, true, true, true, false]);
});

Deno.test("a slice also ends when the clock is set back a minute, and follows new limits", async () => {
  const { log, place } = fixture({ sliceMaxBytes: 0 });
  for (const [i, second] of [100n, 41n, -19n].entries()) put(log, "foo", i + 1, "", START + second * SECOND);
  log.setLimits({ ...UNLIMITED, maxMessages: 8 });
  putMany(log, "foo", 4, 5);
  await log.flush();
  assert.deepEqual(log.contents.map(({ first, last }) => [first, last]), [[1, 2], [3, 4], [5, 5]]);
  assert.deepEqual([place.sizeOf("foo/msgs.1.idx"), place.sizeOf("foo/msgs.2.idx")], [68, 68]);
});

Deno.test("a gap is filled with empty messages of the channel, up to a million", async () => {
  const { log } = fixture();
  for (const sequence of [1, 3, 3]) put(log, "foo", sequence, "x");
  const read = await messagesOf(log);
  assert.deepEqual(read.map(({ subject, data }) => [subject, data.length]), [["foo", 1], ["foo", 0], ["foo", 1]]);
  assert.throws(() => put(log, "foo", 1_000_004), /too far beyond 3/);
});

Deno.test("files are extended ahead of small writes, except on a full disk, and trimmed when space is short", async () => {
  const { log, place, context, add } = fixture();
  const sizes = () => [place.sizeOf("foo/msgs.1.idx"), place.sizeOf("foo/msgs.1.dat")! - (log.bytes - 32 * log.count)];
  await add(1, 1);
  assert.deepEqual(sizes(), [4 + 32 + 4_096, 4 + 4_096]);
  const [data, index] = ["foo/msgs.1.dat", "foo/msgs.1.idx"];
  assert.deepEqual(await place.callsOf(() => add(2, 2)), [
    `write ${data}`,
    `sync ${data}`,
    `write ${index}`,
    `sync ${index}`,
  ]);
  log.maintain(0);
  assert.equal(sizes()[0], 4 + 32 + 4_096);
  context.isLowOnSpace = true;
  log.maintain(0);
  assert.deepEqual(sizes(), [4 + 64, 4]);
  await add(3, 3);
  assert.deepEqual(sizes(), [4 + 96, 4]);
  [context.isLowOnSpace, place.files.capacity] = [false, place.files.used + 200];
  await add(4, 4);
  assert.deepEqual(sizes(), [4 + 128, 4]);
  place.files.capacity = Infinity;
  await add(5, 5);
  assert.ok(sizes()[1]! > 4_096);
  log.finish();
  assert.deepEqual(sizes(), [4 + 160, 4]);
});

Deno.test("the shared figures follow appends, flushes, rollbacks and the release", async () => {
  const { log, place, context, add, open, lines } = fixture({ sliceMaxMessages: 2 });
  const figures =
    () => [context.writer.dirty.messages, [...context.unflushed].map(({ unflushed }) => unflushed), log.isBusy];
  await place.clock.advance(7);
  putMany(log, "foo", 1, 3);
  const bytes = log.bytes / 3;
  assert.deepEqual([...figures(), context.writtenAt], [1, [3 * (bytes - 32)], true, place.clock.now()]);
  await log.flush();
  assert.deepEqual([...figures(), context.largestSlice, log.footprint], [0, [], false, 2 * bytes, 3 * bytes]);
  log.evictBefore(2);
  place.fail(/^write/, "full");
  await assert.rejects(async () => await add(4, 6));
  assert.deepEqual([...figures(), log.first, log.last, log.lastTimestamp], [0, [], false, 2, 3, START + 3n * SECOND]);
  assert.match(lines.join(), /messages 4 to 6 were not stored/);
  place.fail();
  await add(4, 5);
  for (const now of [0, 1_000, 2_000]) [...context.openFiles.maintain(now)];
  assert.deepEqual(open(), []);
  await add(6, 6);
  for (const now of [3_000, 4_000, 5_000]) [...context.openFiles.maintain(now)];
  assert.deepEqual(open(), ["foo/msgs.3.dat", "foo/msgs.3.idx"]);
  log.evictBefore(3, true);
  log.evictBefore(4, true);
  putMany(log, "foo", 7, 7);
  log.release();
  assert.deepEqual([...figures(), open(), context.cacheBudget.bytes], [0, [], false, [], 0]);
});

Deno.test("every use of a log puts it on the list of the next maintenance", async () => {
  const { log, context, add, compact } = fixture();
  const fields = fieldsOf("foo", "");
  const uses = [
    () => add(1, 5),
    () => lookup(log, 1),
    () => log.sequenceAt(0n),
    () => log.evictBefore(2),
    () => log.mend(2, 0n, fields, 0, fields.length),
    () => log.erase(2),
    () => log.forgetAfter(4),
    () => log.skipRemoved(9),
    () => compact(() => true),
  ];
  for (const use of uses) {
    context.used.clear();
    await use();
    assert.deepEqual([...context.used], ["/data/foo"], String(use));
  }
});

Deno.test("written messages stay in memory up to 1 MiB, and for a second after their last use", async () => {
  const { log, context, readBytes } = fixture({ readBufferSize: 0 });
  for (let i = 1; i <= 8; i++) put(log, "foo", i, "x".repeat(250_000));
  await log.flush();
  const isRead = async (sequence: number) => await readBytes(() => lookup(log, sequence)) > 0;
  assert.deepEqual([await isRead(5), await isRead(4), await isRead(4)], [false, true, false]);
  for (const now of [0, 5_000]) {
    for (const later of [0, 999]) log.maintain(now + later);
    assert.deepEqual([await isRead(8), await isRead(4)], [false, false]);
  }
  for (const now of [10_000, 11_000]) log.maintain(now);
  assert.deepEqual([context.cacheBudget.bytes, context.cacheBudget.all.size, await isRead(8)], [0, 0, true]);
});

Deno.test("the tails of all channels share one budget, and so do their cached index entries", async () => {
  const { place, context, readBytes } = fixture({ readCacheBytes: 100_000, readBufferSize: 0 });
  const logs = Array.from({ length: 8 }, (_, i) => {
    place.files.makeDirectory(`/data/c${i}`);
    return new FileMessageLog("foo", `/data/c${i}`, UNLIMITED, context);
  });
  const isKept = [];
  for (const log of logs) {
    putMany(log, "foo", 1, 1_000);
    await log.flush();
    isKept.push(await readBytes(() => lookup(log, 1_000)) === 0);
  }
  assert.deepEqual(isKept, [true, true, false, false, false, false, false, false]);
  for (const log of logs) log.evictBefore(2);
  assert.ok(context.cacheBudget.bytes >= 32_000 && context.cacheBudget.bytes <= 100_000);
  for (const log of logs) log.release();
  assert.deepEqual([context.tailBudget.bytes, context.cacheBudget.bytes], [0, 0]);
});

Deno.test("flushes are deferred only while the tails of all channels fit their budget", async () => {
  const { place, context } = fixture({ readCacheBytes: 100_000, flushLag: 1_000 });
  for (let i = 0; i < 20; i++) {
    place.files.makeDirectory(`/data/c${i}`);
    const log = new FileMessageLog("foo", `/data/c${i}`, UNLIMITED, context);
    put(log, "foo", 1, "x".repeat(500_000));
    await log.flush();
  }
  assert.equal(context.unflushed.size, 12);
});

Deno.test("the read-ahead grows for a sequential reader and shrinks for a random one, within four blocks", async () => {
  const { log: first, again, context, readBytes } = fixture({ readBufferSize: 256 * 1024 });
  for (let i = 1; i <= 2_000; i++) put(first, "foo", i, "x".repeat(1_000));
  await first.flush();
  const log = again();
  const loads = async (sequences: number[]) => {
    const sizes = [];
    for (const each of sequences) sizes.push(Math.round(await readBytes(() => lookup(log, each)) / 1_030));
    return sizes.filter((size) => size > 0).map((size) => Math.round(Math.log2(size)));
  };
  assert.deepEqual(await loads(Array.from({ length: 600 }, (_, i) => i + 1)), [6, 7, 8, 8]);
  assert.deepEqual(await loads([1_900, 1_800, 1_700, 1_600, 1_500, 1_400, 1_300]), [6, 5, 4, 3, 2, 0, 0]);
  assert.deepEqual(await loads([1_600, 1_200, 1_600, 1_400, 1_300]), [2]);
  assert.equal((await loads([1_500])).length, 1);
  assert.ok(context.cacheBudget.bytes < 32 * 1024);
  log.release();
  assert.equal(context.cacheBudget.bytes, 0);
});

Deno.test("above their shared budget, the caches of the other channels are cleared", async () => {
  for (const [readCacheBytes, kept] of [[1_000, 2], [50, 1]]) {
    const { again, add, context } = fixture({ readCacheBytes: readCacheBytes! });
    await add(1, 1);
    for (const log of [again(), again()]) await lookup(log, 1);
    assert.equal(context.cacheBudget.all.size, kept);
  }
});

Deno.test("one channel's cache of large messages stays within the shared budget", async () => {
  const { log, again, context } = fixture({ readCacheBytes: 150_000, readBufferSize: 1_000 });
  for (let i = 1; i <= 4; i++) put(log, "foo", i, "x".repeat(100_000), START);
  await log.flush();
  const reopened = again();
  for (let i = 1; i <= 4; i++) await lookup(reopened, i);
  assert.equal(Math.round(context.cacheBudget.bytes / 100_000), 1);
});

Deno.test("a search by time agrees with the messages, before and after a restart, a truncation and a compaction", async () => {
  const random = new SeededRandom(1);
  for (const step of [0, 3]) {
    const { log, again, compact } = fixture({ sliceMaxMessages: 7 });
    for (let i = 1; i <= 30; i++) put(log, "foo", i, "", START + BigInt((i >> 1) - random.below(step + 1)) * 2n ** 31n);
    const check = async (log: FileMessageLog) => {
      const all = await messagesOf(log);
      for (const from of [0, 10, 31]) {
        for (const time of all.flatMap(({ timestamp }) => [timestamp, timestamp + 1n])) {
          const expected = all.find(({ sequence, timestamp }) => sequence >= from && timestamp >= time)?.sequence;
          assert.equal(log.searchFrom(from, time), expected ?? log.last + 1);
        }
      }
      assert.equal(log.lastTimestamp, all.at(-1)!.timestamp);
    };
    for (const change of [() => log.flush(), () => log.forgetAfter(26), () => compact((each) => each % 3 === 0)]) {
      await change();
      await check(log);
      await check(again());
    }
  }
});

Deno.test("a compacted slice is read from any sequence, within the reader's limits, and evicted exactly", async () => {
  const { log, add, compact, open, place } = fixture({ sliceMaxMessages: 600 });
  await add(1, 1_800);
  assert.deepEqual([await compact((each) => each % 3 === 0), open(), log.missingMarkers], [true, [], 1]);
  assert.deepEqual(place.names("foo"), [".sparse", "msgs.3.dat", "msgs.3.idx"]);
  for (const from of [2, 384, 385, 767, 768, 769, 1_152, 1_799]) {
    const next = 3 * Math.ceil(from / 3);
    assert.deepEqual(await sequencesOf(log, from, next + 2), [next]);
  }
  const visited = (maxBytes: number, goesOn: boolean) => {
    let count = 0;
    return [log.read(1_000, 1_100, maxBytes, () => (count++, goesOn)), count];
  };
  assert.deepEqual([visited(0, true), visited(64, true), visited(999, false)], [[1_005, 1], [1_008, 2], [1_003, 1]]);
  log.evictBefore(1_792);
  assert.deepEqual([log.first, log.count, log.bytes, log.wasCompacted(1_795)], [1_794, 3, 3 * 72, true]);
});

Deno.test("a compaction rewrites a lone slice from a dead quarter on, and logs a repeated failure once", async () => {
  const { log, add, compact, lines, place, context } = fixture();
  await add(10, 17);
  await compact((each) => each !== 12);
  assert.equal(log.count, 8);
  const isLive = (each: number) => each !== 12 && each !== 13;
  const { reserve } = context;
  context.reserve = { ...reserve, available: log.bytes * 6 / 8 - 1 };
  assert.equal(await compact(isLive), false);
  context.reserve = { ...reserve, available: log.bytes * 6 / 8 };
  place.fail(/^sync/, "denied");
  assert.deepEqual([await compact(isLive), await compact(isLive), lines.length], [false, false, 1]);
  assert.deepEqual(place.names("foo"), ["msgs.1.dat", "msgs.1.idx"]);
  const calls = await place.callsOf(() => compact(isLive));
  assert.deepEqual(calls.filter((each) => !each.startsWith("write")).map((each) => each.replace("foo/", "")), [
    ...["sync msgs.1.dat.new", "sync msgs.1.idx.new", "sync .sparse.new", "rename .sparse.new", "sync foo"],
    ...["remove msgs.1.idx", "sync foo", "rename msgs.1.dat.new", "sync foo", "rename msgs.1.idx.new", "sync foo"],
  ]);
  assert.deepEqual([log.count, log.unsynced], [6, false]);
});

Deno.test("a truncation, an emptying and a stop end a running compaction first", async () => {
  const acts = [[(log) => log.forgetAfter(4), 4], [(log) => log.empty(), 0], [(log) => log.stopCompacting(), 9]] as [
    (log: FileMessageLog) => unknown,
    number,
  ][];
  for (const [act, count] of acts) {
    const { log, add, compact, place } = fixture();
    await add(1, 9);
    const compacted = compact(() => false);
    assert.ok(log.isBusy);
    await act(log);
    assert.deepEqual([log.isBusy, log.count, place.names("foo").length], [false, count, count && 2]);
    await compacted;
  }
});

Deno.test("a truncation is durable, newest slice first, and forgets what was cached", async () => {
  const { log, add, place, open } = fixture({ sliceMaxMessages: 2, sync: false });
  await add(1, 6);
  const calls = await place.callsOf(() => log.forgetAfter(1));
  assert.deepEqual(calls.map((each) => each.replace("foo/msgs.", "")), [
    ...["remove 3.idx", "remove 3.dat", "sync foo", "remove 2.idx", "remove 2.dat", "sync foo"],
    ...["truncate 1.dat", "truncate 1.idx", "sync 1.dat", "sync 1.idx", "sync foo"],
  ]);
  assert.equal(open().length, 2);
  for (const text of ["second", "third"]) {
    put(log, "foo", 2, text);
    await log.erase(0);
    assert.equal(textOf(await lookup(log, 2)), text);
    await log.forgetAfter(1);
  }
  log.evictBefore(2, true);
  await log.empty(7);
  assert.deepEqual([log.first, log.last, place.names("foo")], [7, 6, []]);
});

Deno.test("removed sequences are skipped only inside a slice, and only until a truncation", async () => {
  const { log, add, again } = fixture({ sliceMaxMessages: 1 });
  assert.equal(await log.skipRemoved(5), false);
  putMany(log, "foo", 1, 1);
  assert.equal(await log.skipRemoved(5), true);
  await add(5, 6);
  assert.deepEqual([await sequencesOf(again()), log.wasCompacted(3), log.wasCompacted(7)], [[1, 5, 6], true, false]);
  await log.skipRemoved(8);
  await log.forgetAfter(5);
  await add(8, 8);
  assert.deepEqual(await sequencesOf(log), [1, 5, 6, 7, 8]);
});

Deno.test("an erasure is durable and visible at once, or its failure is logged", async () => {
  const { log, place, lines } = fixture();
  putMany(log, "foo", 1, 3);
  await log.erase(1);
  await lookup(log, 2);
  assert.deepEqual(await place.callsOf(() => log.erase(2)), ["write foo/msgs.1.dat", "sync foo/msgs.1.dat"]);
  place.fail(/^write/);
  await log.erase(3);
  assert.deepEqual((await messagesOf(log)).map((each) => textOf(each)!.includes("message")), [false, false, true]);
  assert.match(lines.join(), /^ERR The content of message 3 of channel foo, which was deleted, stays in/);
});

Deno.test("a message is repaired only on disk and at its own length", async () => {
  const { log, add, again, place } = fixture();
  const mend = (log: FileMessageLog, sequence: number, text: string) => {
    const fields = fieldsOf("foo", text);
    return log.mend(sequence, START + BigInt(sequence) * SECOND, fields, 0, fields.length);
  };
  await add(1, 2);
  assert.equal(mend(log, 1, "MESSAGE 1"), false);
  const next = again();
  await lookup(next, 1);
  assert.deepEqual([mend(next, 1, "short"), mend(next, 3, "MESSAGE 3"), next.unsynced], [false, false, false]);
  assert.deepEqual([mend(next, 1, "MESSAGE 1"), textOf(await lookup(next, 1)), next.unsynced], [
    true,
    "MESSAGE 1",
    true,
  ]);
  assert.deepEqual([...next.syncSteps()].length, 1);
  place.fail(/^write/);
  assert.equal(mend(next, 2, "MESSAGE 2"), false);
});

Deno.test("an unreadable message names its cause and how far it reaches", async () => {
  const outcome = async (options: object, damage: (place: Place, size: number) => void) => {
    const { again, add, place, log: first } = fixture(options);
    await add(1, 3);
    const log = again();
    damage(place, first.bytes / 3 - 32);
    return await lookup(log, 2).then(() => "read", ({ from, to, message }) => `${from}-${to} ${message}`);
  };
  const cut = (more: number) => (place: Place, size: number) =>
    place.files.open("/data/foo/msgs.1.dat", { mode: "existing" }).truncate(4 + size + more);
  const overwrite = (at: number, byte: number) => (place: Place, size: number) =>
    place.files.open("/data/foo/msgs.1.dat", { mode: "existing" }).writeAt(Uint8Array.of(byte), 4 + size + at);
  const cases = [
    [{}, cut(0), /^2-3 EOF/],
    [{}, cut(9), /^2-3 unexpected EOF/],
    [{}, overwrite(0, 1), /^read$/],
    [{}, overwrite(9, 7), /^2-2 corrupted data/],
    [{ crc: false }, overwrite(0, 1), /^2-2 expected size to be \d+, got 1 /],
    [{ crc: false }, overwrite(9, 7), /^2-2 expected message 2, got 7/],
    [{ crc: false }, overwrite(8, 1), /^2-2 no message/],
    [{ crc: false }, overwrite(10, 0x10), /^2-2 no message/],
    [{}, (place: Place) => place.files.remove("/data/foo/msgs.1.dat"), /^2-3 /],
    [{}, (place: Place) => place.fail(/^open/), /^2-2 /],
  ] as const;
  for (const [options, damage, expected] of cases) assert.match(await outcome(options, damage), expected);
});

Deno.test("a failure to remove old slices is logged again only after a success", async () => {
  const { log, add, place, lines } = fixture({ sliceMaxMessages: 1 });
  await add(1, 5);
  for (const [i, fails] of [true, true, false, true].entries()) {
    place.fail(fails ? /^remove/ : undefined, "denied");
    log.evictBefore(i + 2);
    assert.equal(log.isBusy, fails);
  }
  assert.equal(lines.filter((line) => line.includes("old files stay as they are")).length, 2);
});
