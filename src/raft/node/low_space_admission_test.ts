/** What a leader admits, from the room that it measures and that its members report. */
import assert from "node:assert/strict";
import { StoreFailed } from "../../ports/store.ts";
import { LowSpace } from "./low_space.ts";

const MIB = 1024 * 1024;

/** Leader a of three voters. Its store and its log share a disk whose margin is a mebibyte. */
function setUp(bytes: number, ...ofPeers: number[]) {
  const peers = ofPeers.map((bytes, i) => ({
    ...{ id: "bc"[i], voter: true, state: "replicate", match: 5, reportedDisk: "ok", hasReportedRoom: true },
    room: { bytes, margin: MIB, headroom: MIB, index: 5, memory: i === 0 ? { capacity: 1, clients: 0 } : undefined },
  }));
  const seen = { now: 0, bytes, reports: [] as Record<string, unknown>[], events: [] as unknown[], spared: [""] };
  const raft = {
    ...{ role: "leader", term: 1, lastIndex: 5, quorum: 2, voters: 3, peers, livePeers: peers },
    setRoom: (room: Record<string, unknown>) => seen.reports.push(room),
    spare: (ids: string[]) => seen.spared = ids,
  };
  const reserve = {
    device: 1,
    room: () => ({ bytes: seen.bytes, margin: MIB, headroom: MIB }),
    restore: (): StoreFailed | undefined => undefined,
    spend: () => true,
    keepFree: (bytes: number) => seen.events.push(bytes),
  };
  const wal = { baseIndex: 5, lastIndex: 5, bytesBetween: (from: number, to: number) => 10 * (to - from + 1) };
  const space = { device: 1, size: 32 * MIB, free: 10 * MIB };
  const lowSpace = new LowSpace({
    ...{ raft, reserve, clock: { now: () => seen.now }, applied: () => 0, memory: { capacity: 9, clients: 1.5 } },
    directory: { wal, space: () => space, logPath: "/raft", member: { nodeId: "a" } },
    changed: (isLow: boolean) => seen.events.push(isLow),
    handOver: (to: string) => seen.events.push(to),
  } as never);
  lowSpace.tick();
  const refusal = (bytes: number) => lowSpace.refusalOf({ kind: "message", bytes })?.message.replace(/^.*? of /, "");
  return { lowSpace, seen, raft, reserve, wal, space, refusal };
}

Deno.test("both copies of a message must fit on the leader and on a quorum, after those that were proposed", () => {
  const own = setUp(4 * MIB, 9 * MIB, 0);
  assert.deepEqual([own.refusal(2 * MIB), own.refusal(2 * MIB + 1)], [undefined, '/raft at node "a"']);
  const { lowSpace, refusal, seen } = setUp(9 * MIB, 4 * MIB, 3 * MIB);
  lowSpace.proposed(6, { kind: "message", bytes: MIB }, []);
  assert.deepEqual([refusal(MIB), refusal(MIB + 1)], [undefined, 'node "b", which a quorum needs']);
  assert.deepEqual([seen.spared, setUp(9 * MIB, 9 * MIB, -MIB).seen.spared], [[], ["c"]]);
  assert.deepEqual([...lowSpace.memberMemory], [["b", { capacity: 1, clients: 0 }]]);
});

Deno.test("what certainly fits everywhere needs no measurement", () => {
  const { lowSpace, seen, refusal } = setUp(9 * MIB, 4 * MIB, 6 * MIB);
  const measures = (bytes: number) => (seen.reports.length = 0, refusal(bytes), seen.reports.length);
  assert.deepEqual([measures(2 * MIB - 1), measures(2 * MIB)], [0, 1]);
  lowSpace.proposed(6, { kind: "message", bytes: MIB }, []);
  assert.deepEqual([measures(MIB - 1), measures(MIB)], [0, 1]);
  assert.equal(lowSpace.spend(new Error("full")), true);
  assert.deepEqual([lowSpace.isLow, measures(0), seen.events], [true, 1, [true, false]]);
});

Deno.test("a leader without room hands over to the member with the most, unless nobody has enough", () => {
  assert.deepEqual(setUp(-1, 8 * MIB, 9 * MIB).seen.events, [true, "c"]);
  assert.deepEqual([setUp(0, 8 * MIB, 9 * MIB).seen.events, setUp(-1, 8 * MIB, 0).seen.events], [[true], [true]]);
});

Deno.test("a node measures every 100 ms, or every second with a gibibyte of room", () => {
  for (const [bytes, interval] of [[1024 * MIB - 1, 100], [1024 * MIB, 1000]] as const) {
    const { lowSpace, seen } = setUp(bytes);
    const reportsAt = (now: number) => (seen.now = now, lowSpace.tick(), seen.reports.length);
    assert.deepEqual([reportsAt(interval - 1), reportsAt(interval)], [1, 2]);
  }
});

Deno.test("the report has the least room of the disks, with the log's later entries and the next snapshot", () => {
  const { lowSpace, seen, reserve, wal, space, refusal } = setUp(20 * MIB);
  const report = () => (seen.now += 100, lowSpace.tick(), seen.reports.at(-1)!);
  wal.lastIndex = 7;
  const memory = { capacity: 9, clients: 2 };
  assert.deepEqual(report(), { bytes: 20 * MIB + 20, margin: MIB, headroom: MIB, files: Infinity, index: 5, memory });
  space.device = 2;
  lowSpace.stateGrew(5);
  lowSpace.snapshotBegun();
  for (const bytes of [0, 7]) lowSpace.stateGrew(bytes);
  lowSpace.snapshotWritten(100);
  assert.equal(report().bytes, 6 * MIB + 20 - 107);
  lowSpace.snapshotFetched(50);
  assert.deepEqual(seen.events, [5, 12, 107, 50]);
  reserve.restore = () => new StoreFailed("full", "no reserve");
  assert.deepEqual([report().bytes, refusal(0)], [-1, 'no reserve at node "a"']);
});

Deno.test("a written snapshot and a spent reserve bring a measurement at the next tick", () => {
  const { lowSpace, seen, reserve } = setUp(9 * MIB);
  const measures = () => (seen.reports.length = 0, lowSpace.tick(), seen.reports.length);
  assert.deepEqual([measures(), (lowSpace.snapshotWritten(1), measures())], [0, 1]);
  assert.deepEqual([lowSpace.spend(new Error("full")), measures()], [true, 1]);
  reserve.spend = () => false;
  assert.deepEqual([lowSpace.spend(new Error("full")), measures()], [false, 0]);
});

Deno.test("a snapshot that fails with the lent space is written again only if the reserve is spent", async () => {
  const { lowSpace, reserve } = setUp(9 * MIB);
  Object.assign(reserve, { lend: (_: number, write: () => Promise<void>) => write() });
  let writes = 0;
  const write = () => ++writes % 2 === 1 ? Promise.reject(new Error("full")) : Promise.resolve();
  await lowSpace.lend(1, write);
  reserve.spend = () => false;
  await assert.rejects(lowSpace.lend(1, write), /full/);
  assert.equal(writes, 3);
});

Deno.test("nothing fits for certain while a member is low, short of files or has not reported, or in a new term", () => {
  const measures = (ofB: object, files = Infinity, term = 1) => {
    const { lowSpace, seen, raft, refusal } = setUp(9 * MIB, 9 * MIB, 9 * MIB);
    Object.assign(Object.assign(raft.peers[0]!, ofB).room, { files });
    lowSpace.tick();
    raft.term = term;
    refusal(1);
    return seen.reports.length > 1;
  };
  assert.deepEqual([measures({}), measures({}, 8192), measures({}, 8191), measures({}, 8192, 2)], [
    false,
    false,
    true,
    true,
  ]);
  for (const ofB of [{ reportedDisk: "low" }, { reportedDisk: "full" }, { hasReportedRoom: false }]) {
    assert.ok(measures(ofB));
  }
});

Deno.test("a member is spared as soon as proposals have used up its room, and a follower refuses nothing", () => {
  const { lowSpace, seen, raft, refusal } = setUp(9 * MIB, 9 * MIB, 2 * MIB);
  lowSpace.proposed(6, { kind: "message", bytes: 2 * MIB }, []);
  assert.deepEqual(seen.spared, ["c"]);
  raft.peers[1]!.state = "snapshot";
  lowSpace.tick();
  assert.deepEqual(seen.spared, [], "a snapshot replaces those entries");
  raft.role = "follower";
  assert.equal(refusal(99 * MIB), undefined);
});

Deno.test("the members are reviewed when proposals reach what certainly fits, and not before", () => {
  const { lowSpace, raft } = setUp(9 * MIB, 9 * MIB, 2 * MIB);
  let reviews = 0;
  raft.spare = (ids) => (reviews++, ids);
  const reviewsAfter = (
    index: number,
    bytes: number,
  ) => (lowSpace.proposed(index, { kind: "message", bytes }, []), reviews);
  assert.deepEqual([reviewsAfter(6, MIB - 1), reviewsAfter(7, 1)], [0, 1]);
});
