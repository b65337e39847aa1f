/** The exact limits of the log, and the file operations that it makes and avoids. */
import assert from "node:assert/strict";
import { Place } from "../../../tests/support/store/store_place.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import type { FileFailure } from "../../ports/files.ts";
import { kindNumber } from "../wire/mod.ts";
import { makeDurableDirectory } from "./durable_directory.ts";
import { Wal, type WalEntry, type WalOptions } from "./wal.ts";
import { recordSize, SEGMENT_HEADER } from "./wal_format.ts";
import { identityInLog } from "./wal_identity.ts";

const KIB = 1024, EMPTY = recordSize(0), FIRST = "/log/00000001.wal";
const identity = new Uint8Array(16);

/** Returns an entry whose record has `size` bytes. */
function entry(index: number, size = EMPTY + 8, term = 1): WalEntry {
  return { index, term, kind: 0, payload: new Uint8Array(size - EMPTY).fill(term) };
}

function setUp(options: Partial<WalOptions> = {}, files = new MemoryFiles()) {
  const wal = new Wal(files, "/log", { identity, ...options });
  /** Returns the operations of `act`, except for those on the watermark. */
  const callsOf = (act: () => unknown) => {
    const calls: string[] = [];
    files.onCall = ({ kind, path }) => void (path.includes("synced") || calls.push(`${kind} ${path.slice(12, 13)}`));
    act();
    files.onCall = undefined;
    return calls.map((call) => call.trim()).join(", ");
  };
  const readsOf = (from: number, to: number, maxBytes = Infinity) => {
    let reads = 0;
    files.failsRead = () => ++reads < 0;
    return [wal.read(from, to, maxBytes).length, reads];
  };
  const fail = (kind: string, code: FileFailure, written = 0) => {
    files.onCall = (call) => call.kind === kind ? { code, written } : undefined;
  };
  return { files, wal, callsOf, readsOf, fail, size: () => files.tree(FIRST)[0]!.size };
}

Deno.test("a read ends at its limit of bytes, on disk, in the cache and across both", () => {
  for (const cacheEntries of [0, 2, 4]) {
    const { wal, readsOf } = setUp({ cacheEntries });
    wal.append([1, 2, 3, 4].map((index) => entry(index, 48)));
    const reads = cacheEntries === 4 ? 0 : 1;
    for (const [maxBytes, count] of [[0, 1], [95, 1], [96, 2], [143, 2], [144, 3], [192, 4]]) {
      assert.deepEqual(readsOf(1, 5, maxBytes), [count, reads]);
    }
    assert.deepEqual(readsOf(1, 2), [1, reads]);
    assert.deepEqual([wal.bytesBetween(0, 9), wal.bytesBetween(2, 3), wal.bytesBetween(3, 2)], [32, 16, 0]);
  }
});

Deno.test("cached entries are not read from disk until the cache is released", () => {
  const { wal, readsOf } = setUp({ cacheEntries: 1 });
  const second = entry(2);
  wal.append([entry(1), second]);
  assert.equal(wal.read(1, 3, Infinity)[1], second);
  wal.forgetCached();
  assert.deepEqual(readsOf(2, 3), [1, 1]);
});

Deno.test("one read spans a gap of a kibibyte and 256 KiB in all", () => {
  for (const [more, reads] of [[0, 1], [8, 2]] as const) {
    const gapped = setUp({ cacheEntries: 0 });
    gapped.wal.append([entry(1), entry(2, KIB + more)]);
    gapped.wal.append([entry(2, 48, 2)]);
    const large = setUp({ cacheEntries: 0 });
    large.wal.append([entry(1, 128 * KIB), entry(2, 128 * KIB + more)]);
    assert.deepEqual([gapped.readsOf(1, 3), large.readsOf(1, 3)], [[2, reads], [2, reads]]);
  }
  const { wal, readsOf } = setUp({ cacheEntries: 0 });
  wal.append([1, 2, 3, 4].map((index) => entry(index, 2 * KIB)));
  assert.deepEqual(readsOf(1, 5), [4, 1]);
});

Deno.test("a segment is filled to its size, and is trimmed and synced before the next one begins", () => {
  const { wal, callsOf } = setUp({ segmentBytes: SEGMENT_HEADER + 96 });
  wal.append([entry(1, 48)]);
  assert.equal(callsOf(() => wal.append([entry(2, 48)], true)), "write 1, sync 1");
  wal.preallocate();
  assert.equal(callsOf(() => wal.append([entry(3)])), "truncate 1, sync 1, open 2, write 2, sync 2, sync, write 2");
  assert.throws(() => wal.append([entry(5)]), /cannot append entry 5 to the log \(0, 3]/);
});

Deno.test("a sync or a mark that would add nothing makes no call", async () => {
  const { wal, files, callsOf } = setUp();
  const [sync, mark] = [() => callsOf(() => wal.syncNow()), (commit: number) => callsOf(() => wal.mark(commit))];
  assert.equal(mark(1), "");
  wal.append([entry(1), entry(2)]);
  assert.deepEqual([wal.unsynced, mark(0), sync(), wal.unsynced, sync()], [true, "", "sync 1", false, ""]);
  assert.deepEqual([mark(0), mark(0), mark(2), mark(2), mark(1)], ["write 1", "", "write 1", "", ""]);
  assert.deepEqual([wal.unsynced, wal.commitHint], [false, 2]);
  wal.append([entry(3)]);
  const syncing = wal.sync();
  assert.equal(wal.sync(), syncing);
  wal.append([entry(4)]);
  await syncing;
  assert.equal(wal.unsynced, true);
  await wal.sync();
  assert.equal(wal.unsynced, false);
  wal.append([entry(5)]);
  const left = files.afterKill();
  const again = setUp({}, left);
  assert.equal(setUp({}, left.afterCrash(() => 0)).wal.lastIndex, 5);
  assert.deepEqual([again.callsOf(() => again.wal.syncNow()), again.callsOf(() => again.wal.mark(0))], ["", "write 1"]);
});

Deno.test("the truncation of a failed write is synced once", () => {
  for (const durably of [false, true]) {
    const { wal, callsOf, fail, size } = setUp();
    wal.append([entry(1, 48)], true);
    wal.preallocate();
    fail("write", "full", 9);
    assert.throws(() => wal.append([entry(2)]), { code: "full" });
    assert.deepEqual([size(), callsOf(() => wal.trimPreallocation())], [SEGMENT_HEADER + 48, ""]);
    if (durably) wal.append([entry(2)], true);
    assert.deepEqual([callsOf(() => wal.syncNow()), callsOf(() => wal.syncNow())], [durably ? "" : "sync 1", ""]);
  }
});

Deno.test("after an I/O error or a failed truncation the log touches its files no more", () => {
  for (const kinds of [["write"], ["sync"], ["write", "truncate"]]) {
    const { wal, files, callsOf } = setUp();
    wal.append([entry(1)]);
    wal.preallocate();
    files.onCall = ({ kind }) => kinds.includes(kind) ? { code: kinds.length > 1 ? "full" : "other" } : undefined;
    assert.throws(() => (wal.append([entry(2)]), wal.syncNow()), /injected/);
    assert.equal(callsOf(() => (wal.mark(1), wal.preallocate(), wal.trimPreallocation())), "");
    assert.throws(() => wal.append([entry(2)]), /log failed before/);
  }
});

Deno.test("a mark, a preallocation and a deletion ignore a full disk, but no other error", () => {
  const acts = [["write", (wal: Wal) => wal.mark(2)], ["write", (wal: Wal) => wal.preallocate()], [
    "remove",
    (wal: Wal) => assert.equal(wal.tidy(), false),
  ]] as const;
  for (const [kind, act] of acts) {
    for (const code of ["full", "other"] as const) {
      const { wal, fail } = setUp({ segmentBytes: 100 });
      for (const index of [1, 2]) wal.append([entry(index)]);
      wal.cut(1);
      fail(kind, code);
      if (code === "full") act(wal);
      else assert.throws(() => act(wal), { code });
    }
  }
});

Deno.test("space is preallocated after a growth of less than 64 KiB, once less than that is left", () => {
  for (const [growth, added] of [[64 * KIB - 8, 256 * KIB], [64 * KIB, 0]] as const) {
    const { wal, size } = setUp();
    wal.append([entry(1, 64 * KIB)]);
    wal.preallocate();
    wal.preallocate();
    wal.append([entry(2, growth)]);
    wal.preallocate();
    assert.equal(size() - wal.bytes, added);
  }
  const { wal, size } = setUp();
  const left = [48, 48 * KIB, 48 * KIB, 48 * KIB, 48 * KIB, KIB].map((growth, i) => {
    wal.append([entry(i + 1, growth)]);
    wal.preallocate();
    return (size() - wal.bytes) / KIB;
  });
  assert.deepEqual(left, [256, 208, 160, 112, 64, 319]);
});

Deno.test("obsolete segments are closed and durably deleted one at a time, and a closed log has no open file", () => {
  const place = new Place();
  const open = place.watchOpen();
  const { wal, callsOf } = setUp({ segmentBytes: 100 }, place.files);
  for (const index of [1, 2, 3, 4]) wal.append([entry(index)]);
  wal.cut(2);
  assert.equal(callsOf(() => (wal.cut(2), wal.cut(5))), "");
  assert.equal(callsOf(() => assert.equal(wal.tidy(), true)), "remove 1, sync");
  assert.equal(callsOf(() => assert.equal(wal.tidy(), false)), "remove 2, sync");
  assert.deepEqual(open(), ["/log/00000003.wal", "/log/00000004.wal", "/log/synced"]);
  place.files.onCall = ({ kind, path }) => kind === "write" && path.includes("5") ? { code: "full" } : undefined;
  assert.throws(() => wal.append([entry(5)]), { code: "full" });
  assert.deepEqual([callsOf(() => wal.mark(3)), callsOf(() => wal.mark(4))], ["sync, write 4", "write 4"]);
  wal.close();
  assert.deepEqual(open(), []);
});

Deno.test("a restart drops later entries from the cache too", () => {
  const { wal } = setUp();
  wal.append([entry(1), entry(2), entry(3)]);
  wal.restart(1, 2);
  assert.deepEqual([wal.lastIndex, wal.lastTerm, wal.unsynced], [1, 2, false]);
  wal.append([entry(2, 48, 2)]);
  assert.deepEqual(wal.read(2, 3, 0), [entry(2, 48, 2)]);
});

Deno.test("the write buffer is reused up to 4 MiB, and a small write releases one above a mebibyte", () => {
  const { wal, files } = setUp({ segmentBytes: Infinity });
  wal.append([entry(1)]);
  const buffers: ArrayBufferLike[] = [];
  files.watcher = { wrote: (_, bytes) => buffers.push(bytes.buffer), syncing: () => () => {} };
  for (const size of [64, 65, 1024, 1, 4096, 65, 64]) wal.append([entry(wal.lastIndex + 1, size * KIB)]);
  assert.deepEqual(buffers.map(({ byteLength }) => byteLength / KIB), [64, 128, 1024, 1024, 4096, 4096, 64]);
  assert.equal(buffers[2], buffers[3]);
});

Deno.test("recovery durably removes a torn write and an unfinished segment, and closes what it reads", () => {
  const place = new Place();
  const { files } = place;
  setUp({}, files).wal.append([entry(1, 48)], true);
  for (const [path, at] of [[FIRST, SEGMENT_HEADER + 48], ["/log/00000002.wal", 0]] as const) {
    files.open(path, { mode: "create" }).writeAt(Uint8Array.of(1), at);
  }
  files.settle();
  const open = place.watchOpen();
  setUp({}, files).wal.close();
  assert.deepEqual([open(), setUp({}, files.afterCrash(() => 0)).wal.torn], [[], 0]);
});

Deno.test("the identity is the last one in the first segment until a later segment's header has it", () => {
  const { wal, files } = setUp({ segmentBytes: 300 });
  const named = (index: number, byte: number) => ({ ...entry(index, 48, byte), kind: kindNumber("identity") });
  wal.append([named(1, 0x61), named(2, 0x62), entry(3, 48, 0x63)]);
  assert.equal(identityInLog(files, "/log", undefined), "b".repeat(8));
  const seal = { seal: assert.fail as never, open: () => assert.fail("wrong key") };
  assert.throws(() => identityInLog(files, "/log", seal), /StartFailed: .* entry 1 cannot be decrypted: wrong key/);
  wal.setIdentity(new Uint8Array(16).fill(0xab));
  wal.append([entry(4, 200, 0x63)]);
  assert.equal(identityInLog(files, "/log", undefined), "ab".repeat(16));
});

Deno.test("a new directory is synced into each of its parents, and an existing one is left alone", () => {
  for (const [path, parents] of [["/a/b/c", ["/a/b", "/a", "/"]], ["a/b", ["a", "."]]] as const) {
    const [files, synced] = [new MemoryFiles(), [] as string[]];
    files.onCall = ({ kind, path }) => void (kind === "sync" && synced.push(path));
    makeDurableDirectory(files, path);
    makeDurableDirectory(files, path);
    assert.deepEqual(synced, parents);
  }
});
