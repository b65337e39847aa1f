import assert from "node:assert/strict";
import { readFile } from "../../../../tests/support/store/store_fixtures.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";
import { encodeRecord } from "../format/mod.ts";
import { FrameBuffer, readSegment } from "./frame.ts";
import { syncPathNow, syncPaths } from "./path_sync.ts";
import { replayLog } from "./replay.ts";

const FILE = "/data/foo/subs.dat";

function fixture(walSegmentSize = 2 ** 20) {
  const place = new Place();
  const [lines, open, context] = [place.recordLog(), place.watchOpen(), place.context({ walSegmentSize })];
  const [wal, handle] = [context.wal!, context.openFiles.handle(FILE)];
  context.openFiles.create(FILE, true);
  place.files.settle();
  const append = (size = 1, isOnlyFlush = true) => {
    const [bytes, at] = [encodeRecord(1, new Uint8Array(size).fill(7), context.checksum), handle.file.size()];
    assert.ok(wal.accepts(bytes.length));
    handle.file.writeAt(bytes, at);
    wal.add({ handle, bytes, at });
    return wal.commit(isOnlyFlush);
  };
  /** The kinds of the entries that are in force in each segment, after a power loss. */
  const durable = () =>
    [0, 1].map((i) =>
      readSegment(place.files.durableBytes(`/data/.wal.${i}`))?.entries.map(({ kind }) => kind[0]).join("")
    );
  const maintain = (now: number) => (wal.maintain(now), place.clock.settle());
  return { place, lines, open, context, wal, handle, append, durable, maintain };
}

Deno.test("a segment yields its own generation's frames, and the places of unreadable ones between them", () => {
  const [buffer, name] = [new FrameBuffer(), new TextEncoder().encode("a")];
  const frame = (number: number, salt: number, size = 1) => {
    buffer.append(name, 2 ** 40, new Uint8Array(size), 9);
    buffer.shrink();
    return [...buffer.take({ number, salt })];
  };
  const read = (...frames: number[][]) => readSegment(Uint8Array.from(frames.flat()));
  const entry = { kind: "append", name: "a", at: 2 ** 40, anchor: 9, bytes: new Uint8Array(5_000) };
  assert.deepEqual(read(frame(3, 1, 5_000)), { generation: 3, entries: [entry], corrupt: [] });
  const { entries, corrupt } = read(frame(3, 1), frame(2, 1), frame(3, 1), frame(3, 2), frame(3, 1).slice(0, -1))!;
  assert.deepEqual([entries.length, corrupt], [2, [42]]);
});

Deno.test("the log takes appends up to 128 KiB that fit its segment, and the flushes of one turn share a commit", async () => {
  assert.deepEqual([0, 1].map((more) => fixture().wal.accepts(128 * 1024 + more)), [true, false]);
  const { place, wal, append } = fixture(1_000);
  assert.deepEqual([1_000, 1_001].map((size) => wal.accepts(size)), [true, false]);
  await append();
  const calls = await place.callsOf(() => Promise.all([append(1, false), append(1, true), append(1, false)]));
  assert.deepEqual(calls.filter((each) => each.includes("wal")), ["write .wal.0", "sync .wal.0"]);
  assert.equal(append(), undefined);
});

Deno.test("a checkpoint follows after ten seconds or at three quarters of a segment, and frees it", async () => {
  const { place, wal, append, durable, maintain } = fixture(1_000);
  await maintain(1_000);
  for (
    const [now, states] of [[11_000, [["a", undefined], [undefined, undefined]]], [21_000, [[undefined, "a"], [
      undefined,
      undefined,
    ]]]] as const
  ) {
    await append();
    for (const [i, state] of states.entries()) {
      await maintain(now - 1 + i);
      assert.deepEqual(durable(), state);
    }
    assert.deepEqual([place.files.durableBytes(FILE).length, wal.loggedEnd(FILE)], [place.sizeOf("foo/subs.dat"), 0]);
  }
  assert.deepEqual(await place.callsOf(() => maintain(60_000)), []);
  const { append: add, durable: kept, place: { clock } } = fixture(1_000);
  for (const [size, state] of [[600, "a"], [29, "aa"], [0, undefined]] as const) {
    await add(size);
    await clock.settle();
    assert.equal(kept()[0], state);
  }
});

Deno.test("logged bytes are revoked before they change, or their file is replaced", async () => {
  type Act = (it: ReturnType<typeof fixture>) => unknown;
  const acts: [Act, string][] = [
    [({ handle }) => handle.file.writeAt(Uint8Array.of(1), 13), "a"],
    [({ handle }) => handle.file.truncate(13), "a"],
    [({ context }) => context.ports.files.open(FILE, { mode: "read" }), "a"],
    [({ handle }) => handle.file.writeAt(Uint8Array.of(1), 12), "ar"],
    [({ handle }) => handle.file.truncate(12), "ar"],
    [({ context }) => context.ports.files.open(FILE, { mode: "empty" }), "ar"],
    [({ context }) => context.ports.files.rename(FILE, "/data/other"), "ar"],
    [({ context }) => context.openFiles.create(FILE, true), "ar"],
  ];
  for (const [act, kinds] of acts) {
    const it = fixture();
    await it.append();
    const calls = await it.place.callsOf(() => act(it));
    const isRevoked = kinds === "ar";
    assert.deepEqual([it.durable()[0], calls.includes("sync foo/subs.dat")], [kinds, isRevoked], String(act));
    assert.equal(it.wal.loggedEnd(FILE), isRevoked ? 0 : 13);
  }
});

Deno.test("a failed fsync ends the store only if the file has logged bytes", async () => {
  for (const isLogged of [true, false]) {
    for (const kind of ["sync", "syncNow", "durably"] as const) {
      const { place, context, handle: { file }, append } = fixture();
      if (isLogged) await append();
      place.fail(/^sync/);
      await assert.rejects(async () =>
        await (kind === "durably" ? file.writeAt(Uint8Array.of(1), 13, true) : file[kind]())
      );
      assert.equal(context.writer.failure !== undefined, isLogged);
    }
  }
});

Deno.test("a failed log is removed after its files are durable, and resumes a minute later", async () => {
  const { place, wal, append, maintain, lines, open } = fixture();
  await maintain(5_000);
  await append();
  place.fail(/^write .*wal/);
  await append();
  place.fail();
  assert.deepEqual([place.files.durableBytes(FILE).length, place.names(), open(), lines.length], [22, [], [
    "foo/subs.dat",
  ], 1]);
  for (const [now, accepts] of [[64_999, false], [65_000, true]] as const) {
    await maintain(now);
    assert.equal(wal.accepts(1), accepts);
  }
  await append();
  assert.deepEqual(await place.callsOf(() => wal.close()), ["sync foo/subs.dat", "remove .wal.0", "sync "]);
  assert.deepEqual([wal.accepts(1), open()], [false, ["foo/subs.dat"]]);
});

Deno.test("a delayed checkpoint is logged once for each episode", async () => {
  const { place, append, maintain, lines, durable } = fixture();
  for (let round = 1, now = 0; round <= 2; round++) {
    await append();
    place.fail(/^open .*subs/, "too-many-open");
    for (let i = 0; i < 4; i++) await maintain(now += 10_000);
    place.fail();
    await maintain(++now);
    assert.deepEqual([lines.length, durable()], [round, [undefined, undefined]]);
  }
});

Deno.test("on a slow disk commits do not block, and follow each other", async () => {
  const { place, context, wal, append, durable, open } = fixture();
  wal.accepts(1);
  context.writer.mayBlock = () => false;
  const syncs = place.holdSyncs();
  const commits = [append(), append(), append()];
  assert.deepEqual([await syncs.release(), durable()[0], await syncs.release(), durable()[0]], [1, "a", 1, "aaa"]);
  await Promise.all(commits);
  void append();
  const closed = wal.close();
  while (await syncs.release() > 0);
  await closed;
  assert.deepEqual([place.names(), open()], [[], ["foo/subs.dat"]]);
});

Deno.test("a replay reports the files that it has restored or left alone, and then removes the log durably", async () => {
  const { place, context: { checksum }, append } = fixture();
  for (let i = 0; i < 3; i++) await append();
  const replayed = async (next: Place, change = () => {}) => {
    change();
    const [lines, open] = [next.recordLog(), next.watchOpen()];
    const calls = await next.callsOf(() => replayLog({ files: next.files, log: next.log, checksum, root: "/data/" }));
    assert.deepEqual([calls.slice(-3), open()], [["sync foo/subs.dat", "remove .wal.0", "sync "], []]);
    return [readFile(next.files, FILE).length, lines.join()] as const;
  };
  assert.deepEqual(await replayed(new Place(place.files.afterKill())), [31, ""]);
  const restored = "INF Store files restored from the write-ahead log: 1";
  assert.deepEqual(await replayed(new Place(place.files.afterCrash(() => 0))), [31, restored]);
  const [changed, rotten] = [new Place(place.files.afterKill()), new Place(place.files.afterKill())];
  changed.files.rot(FILE, 0);
  assert.match((await replayed(changed))[1], /^WRN File ".*subs.dat" has changed since[^,]*, and stays as it is$/);
  rotten.files.rot("/data/.wal.0", 90);
  assert.match((await replayed(rotten))[1], /^WRN File ".*wal.0" is corrupt at offset 61:/);
});

Deno.test("for a removed file the nearest directory is fsynced, and a failed fsync takes precedence", async () => {
  const { place, open } = fixture();
  const paths = ["/data/foo/gone", "/data/bar/gone", FILE];
  assert.deepEqual(await place.callsOf(() => paths.forEach((path) => syncPathNow(place.files, path))), [
    "sync foo",
    "sync /data",
    "sync foo/subs.dat",
  ]);
  assert.deepEqual(await place.callsOf(() => syncPaths(place.files, paths)), [
    "sync foo/subs.dat",
    "sync foo",
    "sync /data",
  ]);
  place.files.onCall = ({ kind, path }) => kind === "sync" || path.endsWith("gone") ? { code: "denied" } : undefined;
  await assert.rejects(syncPaths(place.files, [FILE, ...paths]), { code: "other" });
  assert.throws(() => syncPathNow(place.files, FILE), { code: "other" });
  assert.deepEqual(open(), []);
});

Deno.test("an erasure empties both segments once, and they grow again afterwards", async () => {
  const { place, wal, append, maintain } = fixture();
  await append();
  const size = place.sizeOf(".wal.0");
  wal.erase();
  for (const now of [0, 1, 2]) await maintain(now);
  assert.deepEqual([place.sizeOf(".wal.0"), place.sizeOf(".wal.1") ?? 0], [0, 0]);
  assert.deepEqual(await place.callsOf(() => maintain(3)), []);
  await append();
  assert.equal(Math.max(place.sizeOf(".wal.0")!, place.sizeOf(".wal.1") ?? 0), size);
});

Deno.test("a segment on a full disk holds its frames without growing ahead", async () => {
  const { place, append, durable, lines } = fixture();
  place.files.capacity = place.files.used + 200;
  await append();
  assert.deepEqual([durable()[0], place.sizeOf(".wal.0"), lines], ["a", 61, []]);
});

Deno.test("a segment that cannot be opened turns the log off, unless descriptors are short", () => {
  for (const code of ["too-many-open", "denied"] as const) {
    const { place, wal, lines } = fixture();
    place.fail(/open .*wal/, code);
    assert.ok(!wal.accepts(1));
    place.fail();
    assert.deepEqual([wal.accepts(1), lines.length], code === "denied" ? [false, 1] : [true, 0]);
  }
});

Deno.test("a failed background commit or checkpoint turns the log off, and a failed fallback ends the store", async () => {
  for (const step of ["commit", "checkpoint"]) {
    for (const failing of [/sync .*wal/, /sync .*(wal|subs)/]) {
      const { place, context, append, maintain, lines, open } = fixture();
      await maintain(0);
      await append();
      context.writer.mayBlock = () => false;
      place.fail(failing);
      await Promise.resolve(step === "commit" ? append() : maintain(10_000)).catch(() => {});
      if (failing.test("sync subs")) assert.equal(context.writer.failure?.code, "io");
      else {
        assert.match(lines.join(), /is off for a minute/);
        assert.deepEqual([place.files.durableBytes(FILE), open()], [readFile(place.files, FILE), ["foo/subs.dat"]]);
      }
    }
  }
});

Deno.test("a revoke that cannot open its file may be repeated, and a failed fsync there ends the store", async () => {
  const { place, context, wal, append } = fixture();
  await append();
  place.fail(/open .*subs/, "too-many-open");
  assert.throws(() => wal.revoke(FILE), { name: "FileFailed" });
  assert.deepEqual([context.writer.failure, wal.loggedEnd(FILE)], [undefined, 13]);
  place.fail(/sync .*subs/);
  assert.throws(() => wal.revoke(FILE), { name: "StoreFailed", code: "io" });
});

Deno.test("a segment that is removed during its fsync is closed after it", async () => {
  const { place, context, wal, append, open } = fixture();
  context.writer.mayBlock = () => false;
  const syncs = place.holdSyncs();
  const committed = append();
  place.files.remove("/data/.wal.0");
  wal.maintain(0);
  assert.ok(open().includes(".wal.0"));
  await syncs.release();
  await committed;
  assert.ok(!open().includes(".wal.0"));
});

Deno.test("a replay leaves a file alone if a later record of a run was replaced, and skips a removed one", async () => {
  for (const isRemoved of [false, true]) {
    const { place, context: { checksum }, append, lines } = fixture();
    for (const size of [1, 2, 3]) await append(size);
    const other = encodeRecord(1, Uint8Array.of(1, 2, 3), checksum);
    place.files.open(FILE, { mode: "existing" }).writeAt(other, 23);
    if (isRemoved) place.files.remove(FILE);
    await replayLog({ files: place.files, log: place.log, checksum, root: "/data/" });
    if (isRemoved) assert.deepEqual([place.files.exists(FILE), lines], [false, []]);
    else assert.deepEqual([readFile(place.files, FILE).subarray(23), lines.length], [other, 1]);
  }
});
