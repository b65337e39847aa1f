/** When a snapshot is taken and retried, and the steps of a recovery and of an installation. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { FileFailed } from "../../ports/files.ts";
import { diskBudget } from "../../protocol/disk_budget.ts";
import type { Entry } from "../core/mod.ts";
import { RECORD_HEADER } from "../log/mod.ts";
import { Abandoned, type Snapshot } from "../snapshots/mod.ts";
import { Snapshotter } from "./snapshotter.ts";

const KIB = 1024;

function snapshotOf(index: number, size = 3): Snapshot {
  const membership = { index: 0, membership: { members: [] } };
  return { mark: { index, term: 1, membership, identity: "x" }, state: new Uint8Array(size) };
}

/** A node whose own snapshot is at index 10. `calls` has the calls to its parts, with their simple arguments. */
function setUp(size = 3) {
  const [clock, log, calls] = [new VirtualClock(), new RecordingLog(), [] as string[]];
  const state = { stopped: false, size, failures: new Map<string, Error>() };
  const note = (name: string, ...values: unknown[]) => {
    calls.push([name, ...values.filter((each) => each !== undefined && typeof each !== "object")].join(" "));
    if (state.failures.has(name)) throw state.failures.get(name);
  };
  const noting = (...names: string[]) => Object.fromEntries(names.map((name) => [name, note.bind(undefined, name)]));
  const member = { isStoreUnverified: false, renewal: undefined as string | undefined };
  const raft = {
    ...noting("setElectable", "snapshotInstalled", "snapshotFailed"),
    ...{ livePeers: [], mayInstall: () => true },
    snapshotTaken: ({ index }: Entry, trailingAfter: number) => note("snapshotTaken", index, trailingAfter),
  };
  const lowSpace = {
    ...noting("snapshotBegun", "snapshotWritten", "snapshotFetched", "spend"),
    ...{ isAmple: true, isLow: false, lend: (_: number, write: () => void) => write() },
  };
  const directory = {
    ...noting("releaseSnapshotStates"),
    ...{ member, snapshot: snapshotOf(10, size), budget: { ...diskBudget(), slice: 5 }, report: noting("tell") },
    wal: { term: () => 1, baseIndex: 10, lastIndex: 20, lastTerm: 1, bytes: 0, bytesBetween: () => 10 },
    updateMember: (changes: object) => (note("member", ...Object.values(changes)), Object.assign(member, changes)),
    snapshots: { write: ({ mark }: Snapshot, _: never, __: never, keep?: number) => note("write", mark.index, keep) },
  };
  const parts = {
    ...{ clock, log, directory, ...noting("installed", "failed"), stopped: () => state.stopped },
    options: { snapshotEntries: 100, snapshotBytes: 1000, trailingBytes: 30, segmentBytes: 100 },
    node: { raft, lowSpace, update: (run: (raft: unknown) => unknown) => run(raft), ...noting("setDisk") },
    applier: { ...noting("hold", "release", "replaced"), idleAt: 20 as number | undefined, isHeld: false },
    replica: {
      ...noting("restore", "doubt", "endDoubt", "settle", "empty"),
      ...{ damages: [] as unknown[], digest: 7, snapshot: () => new Uint8Array(state.size) },
    },
    transfer: {
      ...noting("finish", "discard"),
      fetch: ({ index }: Entry): Snapshot | undefined => (note("fetch"), snapshotOf(index, 4)),
    },
    ...{ backfill: noting("interrupt"), digests: noting("clear", "record"), random: { below: () => 0 } },
  };
  const snapshotter = new Snapshotter(parts as never);
  const taken = (pattern = /./) => calls.splice(0).filter((call) => pattern.test(call)).join(", ");
  const apply = async (count: number, bytes: number) => {
    snapshotter.applied({ index: 20 } as Entry, count, bytes);
    await clock.settle();
    return taken(/^write/) !== "";
  };
  const install = () => snapshotter.install("b", snapshotOf(50).mark);
  return { ...parts, snapshotter, state, member, raft, lowSpace, taken, apply, install };
}

async function recovered() {
  const made = setUp();
  await made.snapshotter.recover();
  made.taken();
  return made;
}

const USABLE = "releaseSnapshotStates, setElectable true, tell, release";

Deno.test("a recovery restores the own snapshot once, records its digest and frees its state", async () => {
  const { snapshotter, taken } = setUp();
  assert.deepEqual([taken(), snapshotter.isUsable], ["snapshotWritten 3", false]);
  await snapshotter.recover();
  assert.equal(taken(), `setElectable false, restore, clear, record 10 7, ${USABLE}`);
  await snapshotter.recover();
  assert.deepEqual([taken(), snapshotter.isUsable, snapshotter.wantedIndex, snapshotter.lastIndex], ["", true, 10, 10]);
});

Deno.test("a recovery empties the store of a renewed node, and verifies an unverified one", async () => {
  const { snapshotter, member, taken } = setUp();
  Object.assign(member, { renewal: "begun", isStoreUnverified: true });
  await snapshotter.recover();
  assert.equal(taken(/empty|member|doubt|restore|settle/), "empty, member, doubt, restore, settle, member false");
});

Deno.test("a recovery names the remedies before it loads a state that exceeds the memory budget", async () => {
  const { snapshotter, replica, log } = setUp();
  Object.assign(replica, { omissions: { oversizedIn: () => "foo" } });
  await snapshotter.recover();
  assert.equal(log.count(/^ERR The state exceeds .* -cluster_force_delete foo .* term 1 with entry 20$/), 1);
});

Deno.test("an I/O error in a recovery or an installation is fatal, unless the node has stopped", async () => {
  for (const stopped of [false, true]) {
    const { snapshotter, state, taken, install } = setUp();
    state.stopped = stopped;
    for (const name of ["setElectable", "fetch"]) state.failures.set(name, new Error("broken"));
    await snapshotter.recover();
    await install();
    assert.equal(taken(/failed/), stopped ? "" : "failed, failed");
  }
  const { state, taken, install } = await recovered();
  state.failures.set("write", new FileFailed("other", "snapshot", "broken"));
  void install();
  await new VirtualClock().settle();
  assert.equal(taken(/failed|spend/), "failed");
});

Deno.test("only an intact, verified store may do without the messages of deleted channels", () => {
  const { snapshotter, member, replica, backfill } = setUp();
  assert.notEqual(snapshotter.ownSource, backfill);
  member.isStoreUnverified = true;
  assert.equal(snapshotter.ownSource, backfill);
  member.isStoreUnverified = false;
  replica.damages.push({});
  assert.equal(snapshotter.ownSource, backfill);
});

Deno.test("a snapshot is due at the threshold of entries or of bytes, counted from the last one", async () => {
  const { apply } = setUp();
  assert.deepEqual([await apply(99, 0), await apply(1, 0), await apply(1, 999)], [false, true, false]);
  assert.deepEqual([await apply(0, 1), await apply(0, 1)], [true, false]);
});

Deno.test("a snapshot of a large state waits until the log is as large", async () => {
  assert.equal(await setUp(256 * KIB - 1).apply(100, 0), true);
  const { apply } = setUp(256 * KIB);
  assert.deepEqual([await apply(100, 256 * KIB - 100 * RECORD_HEADER - 1), await apply(0, 1)], [false, true]);
});

Deno.test("a snapshot follows a flush of the store, and retains the entries that fit into the trailing bytes", async () => {
  const { snapshotter, taken, options, state, lowSpace } = await recovered();
  await Promise.all([snapshotter.take(19), snapshotter.take(20)]);
  assert.equal(taken(), "snapshotBegun, settle, write 19, snapshotWritten 3, snapshotTaken 19 17");
  assert.equal(snapshotter.lastIndex, 19);
  const take = (mayTrail?: boolean) => snapshotter.take(20, mayTrail).then(() => taken(/^write|Taken/));
  [options.trailingBytes, state.size] = [1000, 5];
  assert.equal(await take(), "write 20, snapshotTaken 20 10");
  state.size = 6;
  assert.equal(await take(false), "write 20 1, snapshotTaken 20 20");
  lowSpace.isLow = true;
  assert.equal(await take(), "write 20 1, snapshotTaken 20 20");
  state.stopped = true;
  assert.equal(await take(), "");
});

Deno.test("a failed snapshot is retried at doubling intervals, which are short and silent on a low disk", async () => {
  for (const [isLow, longest, logged] of [[false, 60, 8], [true, 5, 1]] as const) {
    const { snapshotter, state, lowSpace, clock, log, taken } = await recovered();
    lowSpace.isLow = isLow;
    state.failures.set("write", new Error("no space"));
    await snapshotter.take(20);
    for (const seconds of [1, 2, 4, 8, 16, 32, 64]) {
      assert.equal(taken(/spend/), "spend");
      assert.equal(clock.nextAt! - clock.now(), 1000 * Math.min(seconds, longest));
      await clock.advance(clock.nextAt! - clock.now());
    }
    assert.equal(log.count(/^ERR Unable to take a snapshot: no space$/), logged);
    state.failures.clear();
    await snapshotter.take(20);
    taken();
    await clock.advance(60_000);
    assert.equal(taken(), "");
    state.failures.set("write", new Error("no space"));
    await snapshotter.take(20);
    assert.equal(clock.nextAt! - clock.now(), 1000);
  }
});

Deno.test("a retry that finds the applier busy is made with the next entry, or when the applier is idle", async () => {
  for (const hasEntry of [true, false]) {
    const { snapshotter, state, applier, clock, taken, apply } = await recovered();
    state.failures.set("settle", new Error("no space"));
    await snapshotter.take(20);
    state.failures.clear();
    applier.idleAt = undefined;
    assert.equal(await apply(1, 1), false);
    await clock.advance(1000);
    if (hasEntry) assert.equal(await apply(1, 1), true);
    applier.idleAt = 21;
    await clock.advance(1000);
    assert.equal(taken(/^write/), hasEntry ? "" : "write 21");
  }
});

Deno.test("a low disk brings a snapshot without further entries, if any were applied since the last one", async () => {
  const { snapshotter, lowSpace, directory, applier, clock, taken } = await recovered();
  const tick = (idleAt: number) => {
    applier.idleAt = idleAt;
    snapshotter.tick();
    return clock.settle().then(() => taken(/^write/));
  };
  assert.equal(await tick(11), "");
  [lowSpace.isLow, directory.wal.bytes] = [true, 1000];
  assert.deepEqual([await tick(10), await tick(11)], ["", "write 11"]);
});

Deno.test("an installation marks the store unverified while it replaces the state, and restarts the thresholds", async () => {
  const { snapshotter, taken, install, apply, log } = await recovered();
  await apply(99, 0);
  await install();
  assert.equal(
    taken(),
    "fetch, hold, member true, doubt, snapshotFetched 4, restore, settle, finish, write 50, member false, " +
      `snapshotWritten 4, clear, record 50 7, replaced, snapshotInstalled, installed, ${USABLE}`,
  );
  assert.deepEqual(log.lines.slice(-2), ['INF fetching snapshot 50 from node "b"', "INF installed snapshot 50"]);
  assert.deepEqual([snapshotter.lastIndex, snapshotter.wantedIndex, await apply(1, 0)], [50, 50, false]);
});

Deno.test("a node goes on with its state if a snapshot is not needed, not fetched or abandoned", async () => {
  const { state, raft, transfer, taken, install } = await recovered();
  state.failures.set("restore", new Abandoned());
  await install();
  assert.match(taken(), /restore, snapshotFailed, release$/);
  raft.mayInstall = () => false;
  await install();
  assert.equal(taken(), "fetch, hold, release");
  transfer.fetch = () => undefined;
  await install();
  assert.equal(taken(), "snapshotFailed, release");
  state.stopped = true;
  await install();
  assert.equal(taken(), "");
});

Deno.test("a node without a state resumes its recovery if the fetched snapshot is not needed", async () => {
  const { snapshotter, raft, clock, taken, install } = setUp();
  raft.mayInstall = () => false;
  await install();
  await clock.settle();
  assert.deepEqual([taken(/interrupt|restore/), snapshotter.isUsable], ["interrupt, restore", true]);
});

Deno.test("an installation on a tight disk waits ten seconds at most for the applier, and not for a held one", async () => {
  for (const [idleAt, isHeld, waited] of [[undefined, false, 10_000], [undefined, true, 0], [10, false, 0]] as const) {
    const { snapshotter, lowSpace, applier, clock, taken, install } = await recovered();
    lowSpace.isAmple = false;
    Object.assign(applier, { idleAt, isHeld });
    void install();
    await clock.until(() => snapshotter.lastIndex === 50, 20_000);
    assert.deepEqual([clock.now(), taken(/^write/)], [waited, "write 50"]);
  }
});

Deno.test("unverified data is dropped once, while the applier is held", async () => {
  const { snapshotter, member, taken } = await recovered();
  member.isStoreUnverified = true;
  void snapshotter.dropUnverified();
  await snapshotter.dropUnverified();
  assert.ok(member.isStoreUnverified, "the second call does not wait");
  await new VirtualClock().settle();
  assert.equal(taken(), "hold, endDoubt, settle, member false, release");
});

Deno.test("each step of an installation that lacks space is repeated once a second", async () => {
  for (const step of ["member", "write"]) {
    const { snapshotter, state, clock, taken, install } = await recovered();
    state.failures.set(step, new FileFailed("full", step, "no space"));
    void install();
    await clock.advance(1500);
    state.failures.clear();
    await clock.until(() => snapshotter.lastIndex === 50, 1000);
    assert.deepEqual([clock.now(), taken(/failed/)], [2000, ""]);
  }
});
