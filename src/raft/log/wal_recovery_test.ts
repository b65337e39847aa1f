/** The damage that recovery finds, and how it names it. */
import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { checksumOf } from "../wire/mod.ts";
import { SyncWatermark } from "./sync_watermark.ts";
import { Wal } from "./wal.ts";
import { encodeSegmentHeader, ENTRY, writeRecord } from "./wal_format.ts";
import { identityInLog } from "./wal_identity.ts";
import { recoverWal, segmentPath } from "./wal_recovery.ts";

const identity = new Uint8Array(16);
const path = (number: number) => segmentPath("/log", number);

/** Three segments with two entries each, at the offsets 48 and 96. */
function written(): MemoryFiles {
  const files = new MemoryFiles();
  const wal = new Wal(files, "/log", { identity, segmentBytes: 144 });
  for (let index = 1; index <= 6; index++) wal.append([{ index, term: 1, kind: 0, payload: Uint8Array.of(7) }], true);
  wal.close();
  return files;
}

function overwrite(files: MemoryFiles, path: string, at: number, bytes: ArrayLike<number>): void {
  const file = files.open(path, { mode: "create" });
  file.writeAt(Uint8Array.from(bytes), at);
  file.close();
}

/** Returns a first segment with empty records of these types and indexes. */
function withRecords(...records: [type: number, index: number][]): MemoryFiles {
  const files = new MemoryFiles();
  files.makeDirectory("/log");
  const [bytes, empty] = [new Uint8Array(48 + 40 * records.length), new Uint8Array(0)];
  bytes.set(encodeSegmentHeader({ number: 1, identity, chain: 0 }));
  records.reduce(
    (chain, [type, index], i) =>
      writeRecord(bytes, 48 + 40 * i, { type, index, term: 1, synced: 0 }, empty, checksumOf(empty), chain),
    0,
  );
  overwrite(files, path(1), 0, bytes);
  return files;
}

Deno.test("corruption is reported with its file, its offset and its reason", () => {
  const header = (number: number) => encodeSegmentHeader({ number, identity, chain: 1 });
  const cases: [(files: MemoryFiles) => void, number, number, string][] = [
    [(files) => files.remove(path(1)), 2, 0, "entries before 3 are missing"],
    [(files) => files.remove(path(2)), 3, 0, "the segment before this one is missing"],
    [(files) => overwrite(files, path(2), 0, [0]), 2, 0, "not a log segment"],
    [(files) => overwrite(files, path(3), 20, [1]), 3, 0, "segment header corrupt"],
    [(files) => overwrite(files, path(4), 0, header(4).with(8, 2)), 4, 0, "log format 2, this server reads 1"],
    [(files) => overwrite(files, path(2), 0, header(7)), 2, 12, "holds segment 7"],
    [(files) => overwrite(files, path(2), 0, header(2)), 2, 32, "does not follow the segment before it"],
    [(files) => overwrite(files, path(2), 136, [8]), 2, 96, "record corrupt, and the log goes on after it"],
    [
      (files) => overwrite(files, path(3), 88, [8]),
      ...[3, 48, "record corrupt: the record at offset 96 was written after it was safe on the disk"] as const,
    ],
  ];
  for (const [damage, number, offset, reason] of cases) {
    const files = written();
    damage(files);
    const before = files.tree("/log");
    const wal = new Wal(files, "/log", { identity });
    assert.deepEqual(wal.corruption, { path: path(number), offset, reason });
    assert.throws(() => wal.syncNow(), /log corrupt/);
    wal.preallocate();
    assert.deepEqual(files.tree("/log"), before, reason);
  }
});

Deno.test("a record with a valid checksum must have a known type and the next index", () => {
  const reason = (...records: [number, number][]) => recoverWal(withRecords(...records), "/log").corruption?.reason;
  assert.equal(reason([ENTRY, 1], [ENTRY + 15, 2]), undefined);
  assert.equal(reason([ENTRY + 16, 1]), "record type 32 is unknown");
  assert.equal(reason([ENTRY - 1, 1], [ENTRY, 5]), "record type 15 is unknown");
  assert.equal(reason([ENTRY, 1], [ENTRY, 3]), "entry 3 follows entry 1");
  assert.equal(reason([ENTRY, 0]), "entry 0 follows entry 0");
});

Deno.test("a torn write is measured and removed, and one of synced records is a loss", () => {
  const reopened = (damage: (files: MemoryFiles) => void) => {
    const files = written();
    damage(files);
    const { torn, loss, lastIndex, bytes, endedInZeros } = new Wal(files, "/log", { identity });
    assert.equal(recoverWal(files, "/log").torn, 0);
    return [torn, loss?.replace("/log/", ""), lastIndex, bytes, endedInZeros];
  };
  assert.deepEqual(reopened((files) => overwrite(files, path(3), 144, [1, 2, 3, 0])), [3, undefined, 6, 432, false]);
  assert.deepEqual(reopened((files) => overwrite(files, path(3), 144, [0])), [0, undefined, 6, 432, true]);
  assert.deepEqual(reopened((files) => overwrite(files, path(4), 0, [1, 2])), [2, undefined, 6, 432, false]);
  const synced = "00000003.wal was synced up to offset 144, but";
  assert.deepEqual(
    reopened((files) => overwrite(files, path(3), 136, [8])),
    [41, `${synced} is readable only up to offset 96`, 5, 384, false],
  );
  assert.deepEqual(reopened((files) => files.remove(path(3))), [0, `${synced} is missing or empty`, 4, 288, false]);
  assert.deepEqual(reopened((files) => files.remove("/log/synced")), [
    0,
    "synced is missing or corrupt",
    6,
    432,
    false,
  ]);
});

Deno.test("the watermark survives one torn copy, and is fsynced only when it moves back", () => {
  const recovered = (...damaged: number[]) => {
    const files = written();
    for (const at of damaged) overwrite(files, "/log/synced", at, [0xff]);
    return new SyncWatermark(files, "/log").recovered;
  };
  for (const at of [8, 20]) assert.deepEqual(recovered(at), { segment: 3, offset: 144 });
  assert.deepEqual([recovered(8, 20), recovered(0)], [{ segment: 0, offset: 0 }, undefined]);

  const files = written();
  const watermark = new SyncWatermark(files, "/log");
  const callsOf = (segment: number, offset: number) => {
    const calls: string[] = [];
    files.onCall = ({ kind }) => void (kind !== "open" && calls.push(kind));
    watermark.record(segment, offset);
    return calls.join();
  };
  assert.deepEqual([callsOf(3, 144), callsOf(3, 145), callsOf(4, 48)], ["", "write", "write"]);
  assert.deepEqual([callsOf(4, 47), callsOf(3, 144)], ["write,sync", "write,sync"]);
  files.onCall = () => ({ code: "full" });
  watermark.record(5, 48);
  files.onCall = () => ({ code: "other" });
  assert.throws(() => watermark.record(6, 48), { code: "other" });
});

Deno.test("a log's identity is that of its newest segment header that has one", () => {
  const files = written();
  assert.deepEqual([identityInLog(files, "/log", undefined), identityInLog(files, "/other", undefined)], ["", ""]);
  for (const number of [1, 2]) {
    overwrite(files, path(number), 0, encodeSegmentHeader({ number, identity: identity.with(15, number), chain: 0 }));
  }
  overwrite(files, path(4), 0, [1]);
  assert.equal(identityInLog(files, "/log", undefined), "2".padStart(32, "0"));
});
