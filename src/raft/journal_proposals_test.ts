/** How the journal turns operations, replies and reports into entries, and when it refuses them. */
import assert from "node:assert/strict";
import { TestCluster, TestNode } from "../../tests/support/raft/raft_cluster.ts";
import { MemoryFiles } from "../../tests/support/virtual/memory_files.ts";
import type { Operation } from "../protocol/operations/operations.ts";
import { readMember } from "./members/mod.ts";
import type { RaftOptions } from "./mod.ts";

const FACT = { channel: "foo", incarnation: 1, subscriptionId: 1, sent: [1], acknowledged: [] };

async function trio(options: Partial<RaftOptions> = {}) {
  const cluster = new TestCluster();
  cluster.trio(options);
  const leader = await cluster.untilLeader();
  await cluster.clock.advance(300);
  const [follower, other] = cluster.alive.filter((node) => node !== leader) as [TestNode, TestNode];
  return { cluster, clock: cluster.clock, leader, journal: leader.journal, follower, other };
}

function disconnects(count: number): Operation[] {
  return Array.from({ length: count }, () => ({ kind: "disconnect", clientId: "c" }));
}

Deno.test("a commit that exceeds one append is split into entries, and returns all outcomes", async () => {
  const { cluster, journal } = await trio();
  for (const [count, entries] of [[2048, 1], [2049, 2]] as const) {
    const { lastIndex } = journal.status();
    assert.equal((await cluster.done(journal.commit(disconnects(count)))).length, count);
    assert.equal(journal.status().lastIndex - lastIndex, entries);
  }
});

Deno.test("a follower refuses operations and replies", async () => {
  const { follower } = await trio();
  await assert.rejects(follower.propose("x"), { code: "not-leader" });
  await assert.rejects(follower.journal.commitReplies([1]), { code: "not-leader" });
});

Deno.test("a leader refuses operations while too many are uncommitted", async () => {
  const { leader, follower, other } = await trio({ limits: { uncommittedBytes: 1 } });
  for (const node of [follower, other]) node.kill();
  void leader.propose("x");
  await assert.rejects(leader.propose("y"), { code: "busy" });
});

Deno.test("a record of replies resolves when it is committed", async () => {
  const { cluster, journal } = await trio();
  const { commit } = journal.status();
  await cluster.done(journal.commitReplies([1]));
  assert.equal(journal.status().commit, commit + 1);
});

Deno.test("proposals during a transfer are refused if it succeeds, and proposed in order if it fails", async () => {
  for (const succeeds of [true, false]) {
    const { cluster, clock, leader, journal } = await trio();
    cluster.net.loses = (_, to) => !succeeds && to === `${leader.name}-raft_snap`;
    void journal.commitReplies([1]).catch(() => {});
    void journal.handOver();
    const results = Promise.all(["x", "y"].map((text) => leader.propose(text).then(() => "done", ({ code }) => code)));
    await clock.advance(succeeds ? 5 : 1050);
    cluster.net.loses = () => false;
    assert.deepEqual(await cluster.done(results, succeeds ? 5 : 800), Array(2).fill(succeeds ? "not-leader" : "done"));
    assert.deepEqual(leader.replica.applied.map((line) => line.at(-1)), succeeds ? [] : ["x", "y"]);
  }
});

Deno.test("a report leaves with a flush, a commit, a transfer or a stop, and its sender does not learn it", async () => {
  const triggers: ((leader: TestNode) => unknown)[] = [
    ({ journal }) => journal.flushReports(),
    (leader) => leader.propose("x"),
    ({ journal }) => journal.handOver(),
    ({ journal }) => journal.stop(),
  ];
  for (const trigger of triggers) {
    const { clock, leader, journal, follower } = await trio();
    const { lastIndex } = journal.status();
    journal.restate([FACT]);
    void trigger(leader);
    assert.ok(journal.status().lastIndex > lastIndex);
    await clock.advance(300);
    assert.deepEqual([leader, follower].map(({ replica }) => replica.learned.map(({ sent }) => sent)), [[], [[1]]]);
  }
});

Deno.test("the observer is told which operations were in the log before the start", async () => {
  const cluster = new TestCluster();
  const first = cluster.add("a", { bootstrap: true });
  await cluster.untilLeader();
  await cluster.done(first.journal.commitReplies([1]));
  await cluster.done(first.propose("old"));
  first.kill();
  const node = cluster.restart(first);
  const seen: unknown[] = [];
  node.journal.observe({
    applied: (_operations, _outcomes, isRecovered) => void seen.push(isRecovered),
    replied: () => void seen.push("replied"),
    mayMissReplies: () => void seen.push("missed"),
  });
  await cluster.untilLeader();
  await cluster.done(node.propose("new"));
  await cluster.done(node.journal.commitReplies([1]));
  assert.deepEqual(seen, [true, false, "replied"]);
});

Deno.test("the warnings about options are logged, and a node without fsync records the machine's boot", () => {
  const files = new MemoryFiles();
  for (const path of ["/proc", "/proc/sys", "/proc/sys/kernel", "/proc/sys/kernel/random"]) files.makeDirectory(path);
  const file = files.open("/proc/sys/kernel/random/boot_id", { mode: "empty" });
  file.writeAt(new TextEncoder().encode("boot\n"), 0);
  file.close();
  const { lines } = new TestNode(new TestCluster(), "a", files, { sync: false, peers: ["a"] });
  assert.match(lines.join(), /^WRN the cluster peers name only this node/);
  assert.equal(readMember(files, "/raft/test/member")!.machineBoot, "boot");
});

Deno.test("deliveries join a commit after 100 ms, and are dropped with the leadership", async () => {
  const { cluster, clock, leader, journal, follower } = await trio();
  const subscription = { channel: { name: "foo", incarnation: 1 }, id: 1, pending: new Map([[1, 0]]), lastSent: 1 };
  const report = () => journal.report(subscription as never, { sent: [1], acknowledged: [] });
  report();
  await clock.advance(101);
  void leader.propose("x");
  await clock.advance(200);
  assert.equal(follower.replica.learned.length, 1);
  report();
  journal.standsStill(-Infinity);
  await clock.advance(1);
  const next = await cluster.untilLeader();
  await cluster.done(next.journal.handOver(leader.name));
  await clock.advance(1500);
  assert.deepEqual([journal.mayServe, follower.replica.learned.length], [true, 1]);
});

Deno.test("the space of proposed messages is not promised twice", async () => {
  const cluster = new TestCluster();
  const files = Object.assign(new MemoryFiles(), { capacity: 4 * 1024 * 1024, reportsSpace: true });
  const { journal } = cluster.add("a", { bootstrap: true }, files);
  await cluster.untilLeader();
  await cluster.clock.advance(200);
  let room = 0;
  while (journal.hasSpaceFor(room + 10_000)) room += 10_000;
  const records = new Uint8Array(Math.ceil(room / 3));
  const load = {
    kind: "load messages",
    channel: "c",
    incarnation: 1,
    after: 0,
    idsSince: 0n,
    records,
    ids: "",
  } as const;
  const first = journal.commit([load]);
  assert.equal(journal.hasSpaceFor(room / 2), false);
  await assert.rejects(journal.commit([load]), { code: "store", message: /at node "a"/ });
  await cluster.done(first);
});

Deno.test("a full log refuses operations, and needs no record of replies if no other node could replay them", async () => {
  const cluster = new TestCluster();
  const node = cluster.add("a", { bootstrap: true });
  let missed = 0;
  node.journal.observe({ applied() {}, replied() {}, mayMissReplies: () => void missed++ });
  await cluster.untilLeader();
  node.files.onCall = ({ kind, path }) => kind === "write" && path.includes("/log/") ? { code: "full" } : undefined;
  node.propose("x").catch(() => {});
  await cluster.clock.advance(20);
  await assert.rejects(node.propose("y"), { code: "store", message: /^no space left for the cluster log/ });
  await node.journal.commitReplies([1]);
  assert.ok(missed > 0);
});
