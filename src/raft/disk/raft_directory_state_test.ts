/** How a directory judges the state that it finds, and how it replaces that state. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import type { MemberRecord } from "../members/mod.ts";
import { checkOptions, type RaftOptions } from "../raft_options.ts";
import { identityInLog } from "../log/mod.ts";
import { kindNumber } from "../wire/mod.ts";
import { RaftDirectory } from "./raft_directory.ts";

const [OURS, OTHER] = ["ab".repeat(16), "cd".repeat(16)];
const SEGMENT = "/raft/t/log/00000001.wal";
const NOBODY = { index: 0, membership: { members: [] } };

function open(files: MemoryFiles, more: Partial<RaftOptions> = {}): RaftDirectory {
  const options = { clusterId: "t", nodeId: "a", logPath: "/raft", store: { recovered: false, nodeId: "" } };
  return new RaftDirectory(files, new SeededRandom(1), checkOptions({ ...options, reserveBytes: 0, ...more }));
}

/** Returns the files of a member in term 2 whose log has three entries, after `change`. */
async function used(change: (directory: RaftDirectory) => unknown = () => {}, more: Partial<RaftOptions> = {}) {
  const place = new Place();
  const directory = open(place.files, more);
  directory.beginCluster({ founders: ["a", "b"], term: 2 });
  directory.updateMember({ identity: OURS });
  const payload = new Uint8Array(0);
  directory.wal.append([1, 2, 3].map((index) => ({ index, term: 1, kind: kindNumber("no-op"), payload })), true);
  await change(directory);
  directory.close();
  return { files: place.files, openFiles: place.watchOpen() };
}

function snapshot({ snapshots }: RaftDirectory, index: number, term = 1, identity = OURS): Promise<void> {
  const mark = { index, term, membership: NOBODY, identity };
  return snapshots.write({ mark, state: Uint8Array.of(index) }, () => undefined);
}

function reportOf({ report }: RaftDirectory): string {
  const log = new RecordingLog();
  report.tell(log);
  return log.lines.slice(1).map((line) => line.slice(6)).join("\n");
}

function write(files: MemoryFiles, path: string, at: number, ...bytes: number[]): void {
  const file = files.open(path, { mode: "create" });
  file.writeAt(Uint8Array.from(bytes), at);
  file.close();
}

const storeOf = (identity: string) => ({ store: { recovered: true, nodeId: "a", identity } });

Deno.test("a start reports the state that it resumes, and an unchanged member record is not written", async () => {
  const { files } = await used((directory) => (directory.wal.mark(2), snapshot(directory, 1)));
  const directory = open(files);
  assert.deepEqual(reportOf(directory).split("\n").slice(0, 3), [
    `read: /raft/t: node a, incarnation ${directory.member.incarnation}, cluster ${OURS}`,
    "read: term 2, log (0, 3], the last of term 1, snapshot 1, committed at least 2",
    "disagreed: nothing",
  ]);
  assert.equal(identityInLog(files, "/raft/t/log", undefined), OURS);
  files.onCall = () => assert.fail("written");
  directory.beginCluster({ founders: ["a", "b"], term: 2 });
  directory.releaseSnapshotStates();
  assert.deepEqual([directory.snapshot?.mark.index, directory.snapshot?.state.length], [1, 0]);
  directory.chooseSnapshot(() => assert.fail("a state is retained"), true);
});

Deno.test("unusable files are a loss of the state, which names the cause and the cluster and leaves no file open", async () => {
  const cases: [(directory: RaftDirectory) => unknown, (files: MemoryFiles) => unknown, RegExp][] = [
    [() => {}, (files) => files.removeTree("/raft/t/log"), /log is empty, although this node is a member/],
    [() => {}, (files) => files.remove("/raft/t/vote"), /vote, which holds term and vote, is missing/],
    [() => {}, (files) => files.remove("/raft/t/member"), /holds vote, log.*, but the file member is missing/],
    [() => {}, (files) => files.rot("/raft/t/member", 20), /member/],
    [() => {}, (files) => files.rot(SEGMENT, 0), /1.wal is corrupt at offset 0: not a log segment/],
    [() => {}, (files) => files.failsRead = (path) => path.endsWith("vote"), /cannot read .*vote/],
    [({ wal }) => wal.cut(1), () => {}, /begins after entry 1, but no snapshot/],
    [(each) => (each.wal.mark(4), snapshot(each, 4)), () => {}, /ends at entry 3 although entry 4 was committed/],
    [(each) => each.updateMember({ renewal: "due" }), () => {}, /has diverged/],
  ];
  for (const [change, damage, text] of cases) {
    const { files, openFiles } = await used(change);
    damage(files);
    const directory = open(files);
    assert.match(directory.stateLoss?.text ?? "", text);
    directory.markStopped();
    assert.deepEqual([directory.stateLoss?.identity, openFiles()], [OURS, []], `${text}`);
  }
  const { files } = await used((directory) => snapshot(directory, 1, 1, OTHER));
  files.remove("/raft/t/member");
  assert.throws(() => open(files, { nodeId: "" }), /StartFailed: .* member is missing\. Where other nodes/);
  assert.equal(open(files).stateLoss?.identity, OTHER);
  assert.equal(open(new MemoryFiles(), storeOf(OURS)).stateLoss?.identity, OURS);
});

Deno.test("a start that fails releases its files and its lock", async () => {
  for (const denied of ["member", "vote", "1.wal"]) {
    const { files, openFiles } = await used();
    files.onCall = ({ path }) => path.endsWith(denied) ? { code: "denied" } : undefined;
    assert.throws(() => open(files), { code: "denied" });
    files.onCall = undefined;
    assert.deepEqual([openFiles(), open(files).stateLoss], [[], undefined]);
  }
  const { files, openFiles } = await used();
  files.remove("/raft/t/log/synced");
  files.onCall = ({ path }) => path.includes("member.") ? { code: "denied" } : undefined;
  assert.throws(() => open(files), { code: "denied" });
  assert.deepEqual(openFiles(), []);
});

Deno.test("a log is distrusted if it has lost synced entries, or may have lost acknowledged ones", async () => {
  const torn = (files: MemoryFiles) => write(files, SEGMENT, files.tree(SEGMENT)[0]!.size, 1, 1);
  const zeros = (files: MemoryFiles) => write(files, SEGMENT, files.tree(SEGMENT)[0]!.size, 0);
  const cases: [(files: MemoryFiles) => unknown, boolean, unknown[], RegExp][] = [
    [torn, true, [false, undefined], /ended in an unfinished write of 2 bytes\n.*: it was never acknowledged$/],
    [torn, false, [true, undefined], /off the log\n.*may lack what this node had acknowledged\n.*does not vote/],
    [zeros, true, [false, undefined], /disagreed: nothing/],
    [zeros, false, [true, undefined], /does not vote/],
    [() => {}, false, [false, undefined], /disagreed: nothing/],
    [(files) => files.remove("/raft/t/log/synced"), true, [true, true], /may have lost synced entries: .*synced is/],
    [(files) => files.removeTree("/raft/t/log"), true, [true, true], /log holds no segment/],
  ];
  for (const [damage, sync, expected, text] of cases) {
    const { files } = await used((directory) => snapshot(directory, 1));
    damage(files);
    const directory = open(files, { sync });
    assert.match(reportOf(directory), text);
    for (const { member } of [directory, open(files.afterKill())]) {
      assert.deepEqual([member.isLogDistrusted, member.lostSynced], expected, `${text}`);
    }
  }
});

Deno.test("without fsync, a reboot distrusts the log unless the node had stopped", async () => {
  const cases = [
    [false, false, "2", true],
    [false, false, "1", false],
    [false, false, "", false],
    [false, true, "2", false],
    [true, false, "2", false],
  ] as const;
  for (const [sync, stopped, machineBoot, expected] of cases) {
    const { files } = await used((each) => stopped && each.markStopped(), { sync, machineBoot: "1" });
    const { member } = open(files, { machineBoot });
    assert.deepEqual([member.isLogDistrusted, member.stopped], [expected, false]);
  }
});

Deno.test("a log restarts at a snapshot that it does not continue, whose identity the node adopts", async () => {
  for (const [index, term, range] of [[3, 1, [0, 3]], [3, 2, [3, 3]], [5, 2, [5, 5]]] as const) {
    const { files } = await used((each) => (each.updateMember({ identity: "" }), snapshot(each, index, term)));
    const directory = open(files);
    const { baseIndex, lastIndex } = directory.summary();
    assert.deepEqual([baseIndex, lastIndex, directory.member.identity], [...range, OURS]);
  }
});

Deno.test("a node starts from an older snapshot if the store lacks messages, and reports those that are lost", async () => {
  const { files } = await used(async (each) => (await snapshot(each, 1), await snapshot(each, 2), each.wal.cut(1)));
  const lack = { channel: "foo", incarnation: 1, from: 1, to: 2 } as never;
  for (const [lackingFrom, index, losses] of [[3, 2, 0], [2, 1, 0], [1, 1, 1]] as const) {
    const directory = open(files.afterKill());
    directory.chooseSnapshot((state) => state[0]! >= lackingFrom ? [lack] : [], true);
    assert.deepEqual([directory.snapshot?.mark.index, directory.report.losses.length], [index, losses]);
    assert.equal(/disagreed: the store lacks .*\ndone: (the log|neither)/.test(reportOf(directory)), index === 1);
  }
});

Deno.test("a renewal durably sets the old state aside, and starts an empty incarnation", async () => {
  const { files, openFiles } = await used((directory) => snapshot(directory, 1));
  files.makeDirectory("/raft/t/damaged/earlier");
  const directory = open(files, storeOf(OURS));
  const size = files.tree("/raft/t/member")[0]!.size;
  directory.renew("a1", OTHER);
  assert.deepEqual(reportOf(directory).split("\n").slice(-3), [
    "done: the former state was moved to /raft/t/damaged",
    "done: this node starts empty as incarnation a1, without a vote until it has caught up",
    "done: messages in the store are kept where they agree with those of other nodes",
  ]);
  directory.close();
  assert.deepEqual([openFiles(), files.tree("/raft/t/damaged/member")[0]!.size], [[], size]);
  const left = files.afterCrash(() => 0);
  assert.deepEqual(left.list("/raft/t/damaged").map(({ name }) => name), ["log", "member", "snapshots", "vote"]);
  const { member, wal, vote, stateLoss } = open(left, storeOf(OURS));
  assert.deepEqual([wal.lastIndex, vote.state.term, stateLoss], [0, 0, undefined]);
  const { incarnation, identity, former, isStoreUnverified, settingAside, isLogDistrusted } = member;
  assert.deepEqual([incarnation, identity, former], ["a1", OTHER, [OURS]]);
  assert.deepEqual([isStoreUnverified, settingAside, isLogDistrusted], [true, false, false]);
});

Deno.test("a diverged node empties its store after a renewal, and a node without state sets nothing aside", async () => {
  const { files } = await used((each) => each.updateMember({ renewal: "due" }));
  const diverged = open(files, storeOf(OURS));
  diverged.renew("a1", OURS);
  const { renewal, isStoreUnverified, former } = diverged.member;
  assert.deepEqual([renewal, isStoreUnverified, former, diverged.stateLoss], ["begun", false, [], undefined]);
  const blank = open(new MemoryFiles(), storeOf(OURS));
  blank.renew("a1", OURS);
  assert.deepEqual([blank.member.renewal, blank.member.former], [undefined, []]);
  assert.doesNotMatch(reportOf(blank), /former state/);
});

Deno.test("an interrupted renewal is completed, also if a file is in both places", async () => {
  const { files } = await used((each) => each.updateMember({ settingAside: true }));
  files.makeDirectory("/raft/t/damaged/log");
  const directory = open(files);
  assert.deepEqual([directory.wal.lastIndex, directory.vote.state.term, directory.member.settingAside], [0, 0, false]);
  assert.match(reportOf(directory), /was set aside; that had been interrupted\n(?![^]*does not vote)/);
  assert.equal(open(files.afterKill()).stateLoss, undefined);
});

Deno.test("forcing gives the cluster a new identity, and replaces the log with a snapshot in a later term", async () => {
  const { files } = await used(async (directory) => {
    directory.beginForcing(OTHER);
    assert.deepEqual([directory.member.forcing, directory.member.founders], [true, []]);
    await directory.replacePast(OTHER, Uint8Array.of(9));
  });
  const { member, wal, vote, snapshot } = open(files, storeOf(OURS));
  assert.deepEqual([member.forcing, member.former, wal.baseIndex, vote.state.term], [false, [OURS], 3, 3]);
  assert.deepEqual([snapshot?.mark.identity, snapshot?.mark.membership.membership.members.length], [OTHER, 1]);
  assert.throws(() => open(files.afterKill(), storeOf("e".repeat(32))), /the store belongs to cluster e+, but/);
});

/** Returns the files of a Go server with these members, and counts how many are open. */
function goServer(...members: string[]) {
  const state = { isThere: true, open: 0 };
  const predecessors = {
    isIn: () => state.isThere,
    open: () => (state.open++, { members, term: 4, last: { index: 9, term: 3 }, close: () => state.open-- }),
    setAside: () => (state.isThere = false, "aside"),
    placeAside: () => state.isThere ? undefined : "aside",
  };
  return { state, options: { predecessors } as unknown as Partial<RaftOptions> };
}

Deno.test("a Go server's log stays open until the inheritance ends, which a later start completes", () => {
  for (const isInterrupted of [false, true]) {
    const [files, { state, options }] = [new MemoryFiles(), goServer("a", "b")];
    const first = open(files, options);
    assert.match(reportOf(first), /a Go server up to entry 9 of term 3, in term 4, as a member of a, b\n/);
    assert.throws(() => open(files, options), /in use/);
    assert.deepEqual([first.member.inheritance, state.open], ["open", 1]);
    if (isInterrupted) first.updateMember({ inheritance: "ended" });
    else assert.deepEqual([first.endInheritance(), first.predecessor, state.open], ["aside", undefined, 0]);
    first.close();
    const next = open(files, options);
    assert.deepEqual([next.member.inheritance, state], ["settled", { isThere: false, open: 0 }]);
    assert.match(reportOf(next), /^read: aside: the log of the Go server/);
  }
});

Deno.test("the end of an inheritance is recorded before the Go server's files are moved", () => {
  const { state, options } = goServer("a");
  const files = new MemoryFiles();
  const directory = open(files, options);
  options.predecessors!.setAside = () => (state.isThere = false, assert.fail("interrupted"));
  assert.throws(() => directory.endInheritance(), /interrupted/);
  assert.equal(directory.member.inheritance, "ended");
});

Deno.test("a Go server's log is refused if it is another node's, newer than this state, or gone", async () => {
  for (const [members, text] of [[[], /never was part of a cluster/], [["b"], /knows the nodes b, not "a"/]] as const) {
    const { state, options } = goServer(...members);
    assert.throws(() => open(new MemoryFiles(), options), text);
    assert.equal(state.open, 0);
  }
  const start = async (inheritance: MemberRecord["inheritance"], options: Partial<RaftOptions>) =>
    open((await used((each) => each.updateMember({ inheritance }))).files, options);
  await assert.rejects(start("settled", goServer("a").options), /was started here after this server/);
  await assert.rejects(start("open", {}), /has begun to take over, is gone/);
  assert.ok((await start("open", { ...goServer("a").options, ...storeOf(OTHER) })).predecessor);
});

Deno.test("a repaired vote is reported, and a log may end at its commit index or at the snapshot", async () => {
  for (const [commit, index] of [[3, 4], [4, 3]] as const) {
    const { files } = await used((each) => (each.wal.mark(commit), snapshot(each, index)));
    files.rot("/raft/t/vote", 0);
    const directory = open(files);
    assert.equal(directory.stateLoss, undefined);
    assert.match(reportOf(directory), /disagreed: one of the two copies in \/raft\/t\/vote was corrupt/);
  }
});

Deno.test("a node without state reports whether it founds or joins a cluster, and a report retains 100 losses", () => {
  const directory = open(new MemoryFiles());
  directory.reportBeginning();
  directory.beginCluster({ founders: ["a", "b"], term: 0 });
  directory.reportBeginning();
  assert.match(reportOf(directory), /asks to join its cluster\ndone: this node founds a cluster of a, b$/);
  for (let i = 0; i < 101; i++) directory.report.lost(`${i}`);
  assert.deepEqual([directory.report.losses.length, reportOf(directory)], [100, ""]);
});

Deno.test("the default path escapes a node ID that is not a portable name, unless its log is there already", () => {
  const files = new MemoryFiles();
  assert.notEqual(open(files, { logPath: "", nodeId: "a:1" }).logPath, "t/a:1");
  files.makeDirectory("t/b:1/t");
  assert.equal(open(files, { logPath: "", nodeId: "b:1" }).logPath, "t/b:1");
});
