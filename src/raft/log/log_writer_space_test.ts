/** The writer's use of the reserve and of preallocated space, and the limits of its blocking fsyncs. */
import assert from "node:assert/strict";
import { Place } from "../../../tests/support/store/store_place.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { FileFailed } from "../../ports/files.ts";
import type { Ready } from "../core/mod.ts";
import { HardStateFile } from "./hard_state.ts";
import { LogWriter } from "./log_writer.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { Reserve } from "./reserve.ts";
import { Wal } from "./wal.ts";

const entries = (index: number) => ({ entries: [{ kind: "no-op", index, term: 1 } as const] });

/** A writer with one durable entry and a reserve of 1000 bytes. */
function setUp(sync = true) {
  const [{ files }, clock, events] = [new Place(), new VirtualClock(), [] as string[]];
  const wal = new Wal(files, "/raft/log", { identity: new Uint8Array(16) });
  const [vote, reserve] = [
    new HardStateFile(files, "/raft/vote"),
    new Reserve(files, new SeededRandom(1), "/raft/reserve", 1000),
  ];
  reserve.grow();
  const state = { ticket: 0, freeSpace: () => false };
  const writer = new LogWriter(wal, vote, clock, sync, {
    ...{ freeSpace: () => state.freeSpace(), slow() {}, failed: assert.ifError },
    stored: (ticket) => events.push(`stored ${ticket}`),
    disk: (disk) => events.push(disk),
  }, reserve);
  const write = (parts: Partial<Ready>) => {
    const nothing = { hardState: undefined, restartLogAt: undefined, entries: [], cutThrough: 0 };
    writer.write({ ticket: ++state.ticket, ...nothing, ...parts });
    writer.sync(true);
  };
  write(entries(1));
  events.length = 0;
  return { files, clock, events, wal, vote, reserve, state, writer, write };
}

Deno.test("entries do not use the reserve, and the disk is full until the reserve is back", async () => {
  const { files, clock, events, write, wal, reserve } = setUp();
  files.capacity = files.used;
  write(entries(2));
  files.capacity -= 1;
  await clock.advance(500);
  assert.deepEqual([wal.lastIndex, reserve.isWhole, clock.nextAt], [1, false, 750]);
  files.capacity = Infinity;
  await clock.advance(250);
  assert.deepEqual([events, reserve.isWhole, clock.nextAt], [["full", "ok", "stored 2"], true, undefined]);
});

Deno.test("a vote uses the reserve for the entries before it", () => {
  const { files, events, write, vote } = setUp();
  files.capacity = files.used;
  write({ ...entries(2), hardState: { term: 2, vote: "b" } });
  assert.deepEqual([events, vote.state.term], [["stored 2"], 2]);
});

Deno.test("a write is repeated at once if space was released, and a lack of descriptors spends no reserve", () => {
  for (const code of ["full", "too-many-open"] as const) {
    const { wal, events, state, write, reserve } = setUp();
    wal.append = () => assert.fail(new FileFailed(code, "log", code));
    state.freeSpace = () => Reflect.deleteProperty(wal, "append");
    write(entries(2));
    assert.deepEqual([events, reserve.isWhole], [[code === "full" ? "stored 2" : "full"], true]);
  }
});

Deno.test("a compaction that finds no space is repeated without the rest of its write, by one timer", async () => {
  const { clock, wal, writer, write } = setUp();
  const [cut, append] = [wal.cut.bind(wal), wal.append.bind(wal)];
  let appends = 0;
  wal.append = (records) => (appends++, append(records));
  wal.cut = () => assert.fail(new FileFailed("full", "log", "no space"));
  write({ ...entries(2), cutThrough: 1 });
  assert.equal(writer.writtenThrough, Infinity);
  await clock.advance(100);
  write({ hardState: { term: 2, vote: "" }, restartLogAt: { index: 9, term: 2 } });
  assert.deepEqual([writer.writtenThrough, clock.nextAt], [0, 350]);
  wal.cut = cut;
  await clock.advance(250);
  assert.deepEqual([appends, wal.baseIndex, writer.durable], [1, 9, 3]);
});

Deno.test("space is preallocated only for fsyncs, and a finished log has a mark and no such space", () => {
  for (const [sync, may] of [[true, true], [true, false], [false, true]] as const) {
    const { files, wal, writer, write } = setUp(sync);
    const spare = () => files.tree("/raft/log/00000001.wal")[0]!.size - wal.bytes;
    writer.maintain(1, may);
    assert.equal(spare() > 0, sync && may);
    write(entries(2));
    const { bytes } = wal;
    writer.finish();
    assert.deepEqual([spare(), wal.bytes > bytes], [0, true]);
  }
});

Deno.test("on a slow disk every sixteenth fsync blocks, unless the last one took more than 20 ms", async () => {
  for (const [takes, expected] of [[20, [1, 2, 18, 34]], [21, [1, 2]]] as const) {
    const { files, clock, write, writer } = setUp();
    let now = 0;
    clock.now = () => now;
    files.onCall = ({ kind }) => void (kind === "sync" && (now += takes));
    const blocked: number[] = [];
    for (let i = 1; i <= 34; i++) {
      write(entries(i + 1));
      if (writer.durable === i + 1) blocked.push(i);
      await clock.settle();
    }
    assert.deepEqual(blocked, expected);
  }
});

Deno.test("an abandoned writer does not report the fsync that was running", async () => {
  const { clock, writer, events } = setUp();
  writer.write({ ticket: 2, ...entries(2), cutThrough: 0 } as unknown as Ready);
  writer.sync(false);
  writer.abandon();
  await clock.settle();
  assert.deepEqual(events, []);
});

Deno.test("the reserve and the vote leave no file open, and a reserve of the right size is kept", () => {
  const place = new Place();
  const [{ files }, open] = [place, place.watchOpen()];
  new Reserve(files, new SeededRandom(1), "/reserve", 1000).grow();
  assert.equal(new Reserve(files, new SeededRandom(1), "/reserve", 1000).isWhole, true);
  new HardStateFile(files, "/vote").close();
  for (const at of [0, 4096]) files.rot("/vote", at);
  assert.throws(() => new HardStateFile(files, "/vote"), /both copies/);
  assert.deepEqual(open(), []);
});
