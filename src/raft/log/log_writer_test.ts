/** What is fsynced, and when a write counts as durable. */
import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Entry } from "../core/mod.ts";
import { HardStateFile } from "./hard_state.ts";
import { LogWriter } from "./log_writer.ts";
import { Wal } from "./wal.ts";

const MEMBERSHIP = { members: [{ id: "a", incarnation: "a0", voter: true }] };

function operations(index: number): Entry {
  return { kind: "operations", index, term: 1, payload: new Uint8Array(10) };
}

/** Each fsync takes `syncTakes`, whether it blocks or not. */
class DiskClock extends VirtualClock {
  syncTakes = 0;
  #passed = 0;

  override now(): number {
    return this.#passed;
  }

  synced(): void {
    this.#passed += this.syncTakes;
  }
}

function setUp(sync: boolean) {
  const files = new MemoryFiles();
  files.makeDirectory("/raft");
  const wal = new Wal(files, "/raft/log", { identity: new Uint8Array(16) });
  const told: number[] = [];
  let tell = () => {};
  const stored = (ticket: number) => {
    told.push(ticket);
    tell();
  };
  const events = { stored, disk() {}, slow() {}, failed() {} };
  const clock = new DiskClock();
  const storing = new LogWriter(wal, new HardStateFile(files, "/raft/vote"), clock, sync, events);
  let syncs = 0;
  files.onCall = ({ kind, path }) => {
    if (kind !== "sync" || !path.startsWith("/raft/log/")) return undefined;
    syncs++;
    clock.synced();
    return undefined;
  };
  let ticket = 0;
  const writeAndWait = (synced: boolean, ...entries: Entry[]) => {
    storing.write({ ticket: ++ticket, hardState: undefined, restartLogAt: undefined, entries, cutThrough: 0 }, synced);
  };
  const write = (...entries: Entry[]) => writeAndWait(false, ...entries);
  // The first write creates the file.
  write(operations(1));
  storing.sync(true);
  syncs = 0;
  told.length = 0;
  /** Resolves when `count` tickets have been reported as durable. */
  const tellsOf = async (count: number) => {
    while (told.length < count) await new Promise<void>((resolve) => tell = resolve);
  };
  return { clock, storing, write, writeAndWait, told, tellsOf, syncs: () => syncs };
}

Deno.test("writes are durable after the fsync, or at once if sync is off", () => {
  for (const sync of [true, false]) {
    const { storing, write, told, syncs } = setUp(sync);
    write(operations(2));
    write(operations(3));
    storing.sync(true);
    assert.deepEqual([told, syncs()], [[3], sync ? 1 : 0]);
  }
});

Deno.test("an awaited write is combined with its fsync unless the disk is slow", () => {
  const { clock, storing, writeAndWait, told, syncs } = setUp(true);
  writeAndWait(true, operations(2));
  assert.deepEqual([told, syncs()], [[], 1]);
  storing.sync(true);
  assert.deepEqual([told, syncs()], [[2], 1]);
  clock.syncTakes = 100;
  writeAndWait(true, operations(3));
  storing.sync(true);
  writeAndWait(true, operations(4));
  assert.deepEqual([told, syncs()], [[2, 3], 2]);
});

for (const blocking of [true, false]) {
  Deno.test(`a change of the members is synced also where nothing else is, ${blocking ? "at once" : "beside"}`, async () => {
    const { storing, write, told, tellsOf, syncs } = setUp(false);
    write(operations(2), { kind: "membership", index: 3, term: 1, membership: MEMBERSHIP });
    storing.sync(blocking);
    assert.deepEqual([told, syncs()], blocking ? [[2], 1] : [[], 1]);
    write(operations(4));
    storing.sync(blocking);
    await tellsOf(2);
    assert.deepEqual([told, syncs()], [[2, 3], 1]);
  });
}

Deno.test("a slow disk is synced in the background until it is fast again", async () => {
  const { clock, storing, write, told, tellsOf } = setUp(true);
  let index = 1;
  /** Returns whether the writer blocked on an fsync. */
  const blocks = async () => {
    const before = told.length;
    write(operations(++index));
    storing.sync(true);
    const blocked = told.length > before;
    await tellsOf(before + 1);
    return blocked;
  };
  const blocked = async (syncs: number) => {
    let count = 0;
    for (let i = 0; i < syncs; i++) if (await blocks()) count++;
    return count;
  };
  assert.equal(await blocked(20), 20);
  clock.syncTakes = 5;
  await blocked(20);
  assert.ok(await blocked(100) < 10, "hardly any while it is slow");
  clock.syncTakes = 0.2;
  await blocked(100);
  assert.equal(await blocked(20), 20);
  clock.syncTakes = 50;
  await blocked(20);
  assert.equal(await blocked(100), 0, "none while it is very slow");
});

function faultySetUp() {
  const [files, clock, events] = [new MemoryFiles(), new DiskClock(), [] as string[]];
  files.makeDirectory("/raft");
  const wal = new Wal(files, "/raft/log", { identity: new Uint8Array(16) });
  const writer = new LogWriter(wal, new HardStateFile(files, "/raft/vote"), clock, true, {
    stored: (ticket) => events.push(`stored ${ticket}`),
    disk: (state) => events.push(state),
    slow: (took) => events.push(`took ${took}`),
    failed: () => events.push("failed"),
  });
  const write = (index: number) => {
    const entries = [operations(index)];
    writer.write({ ticket: index, hardState: undefined, restartLogAt: undefined, entries, cutThrough: 0 });
  };
  write(1);
  return { files, clock, events, wal, writer, write };
}

Deno.test("an fsync of more than 300 ms marks the disk as slow until a faster one", async () => {
  const { files, clock, events, writer, write } = faultySetUp();
  files.onCall = ({ kind }) => void (kind === "sync" && clock.synced());
  for (const [i, takes] of [300, 301, 300].entries()) {
    clock.syncTakes = takes;
    write(i + 2);
    writer.sync(true);
    await clock.settle();
  }
  assert.deepEqual(events, ["stored 2", "took 301", "slow", "stored 3", "ok", "stored 4"]);
});

Deno.test("writes wait in order on a full disk, and no later commit is recorded meanwhile", async () => {
  const { files, clock, events, wal, writer, write } = faultySetUp();
  assert.equal(writer.writtenThrough, Infinity);
  files.onCall = ({ kind }) => kind === "write" ? { code: "full" } : undefined;
  write(2);
  files.onCall = undefined;
  write(3);
  writer.maintain(3);
  assert.deepEqual([events, writer.writtenThrough, wal.commitHint, clock.nextAt], [["full"], 1, 1, 250]);
  await clock.advance(250);
  assert.deepEqual([events, wal.lastIndex], [["full", "ok", "stored 3"], 3]);
});

Deno.test("a failed write or fsync is reported once and ends all writing", async () => {
  for (const [failing, blocking] of [["write", true], ["sync", true], ["sync", false]] as const) {
    const { files, clock, events, wal, writer, write } = faultySetUp();
    files.onCall = ({ kind }) => kind === failing ? { code: "other" } : undefined;
    write(2);
    writer.sync(blocking);
    await clock.settle();
    files.onCall = undefined;
    write(3);
    writer.sync(true);
    writer.finish();
    assert.deepEqual([events, wal.lastIndex], [["failed"], failing === "write" ? 1 : 2]);
  }
});

Deno.test("a finished writer has synced its entries, an abandoned one has not, and neither writes again", () => {
  for (const end of ["finish", "abandon"] as const) {
    const { files, clock, wal, writer, write } = faultySetUp();
    files.onCall = ({ kind }) => kind === "write" ? { code: "full" } : undefined;
    write(2);
    files.onCall = undefined;
    writer[end]();
    write(3);
    assert.deepEqual([wal.unsynced, wal.lastIndex, clock.nextAt], [end === "abandon", 1, undefined]);
  }
});
