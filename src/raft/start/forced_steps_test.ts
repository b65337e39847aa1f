/** What forcing the membership does to the store, and what it tells the operator. */
import assert from "node:assert/strict";
import { mock } from "node:test";
import { ListReplica, TestCluster } from "../../../tests/support/raft/raft_cluster.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { readMember } from "../members/mod.ts";
import type { RaftOptions } from "../raft_options.ts";
import { forcedIdentity, openForcedMembership } from "./forced_membership.ts";

const GO_LOG = { term: 3, last: { index: 5, term: 3 }, members: ["a", "b"], state: { channels: [] }, close() {} };

/** Forces the membership on the disk of node a, whose store has the channel foo and records the calls. */
function forcing(files: MemoryFiles, options: Partial<RaftOptions> = {}) {
  const [{ clock, random }, log, calls, channels] = [
    new TestCluster(),
    new RecordingLog(),
    [] as string[],
    new Set(["foo"]),
  ];
  const record = (name: string) => () => void calls.push(name);
  const force = async (members: string[], deleted = "", damages: object[] = []) => {
    const replica = Object.assign(new ListReplica(), {
      ...{ settle: record("settle"), belongTo: record("belong"), doubt: record("doubt"), damages },
      snapshotOf: () => new TextEncoder().encode("[]"),
      omissions: { isStored: (name: string) => channels.has(name), delete: (name: string) => channels.delete(name) },
    });
    const common = { clusterId: "test", nodeId: "a", logPath: "/raft", store: { recovered: true, nodeId: "a" } };
    const journal = openForcedMembership(
      { ...common, ...options },
      members,
      { files, clock, random, log },
      deleted.match(/\w+/g) ?? [],
    );
    const started = journal.start(replica as never).finally(() => journal.stop());
    await Promise.all([started, clock.advance(100)]);
  };
  return { log, calls, channels, force, member: () => readMember(files, "/raft/test/member")! };
}

async function ofKilledNode(options: Partial<RaftOptions> = {}) {
  const cluster = new TestCluster();
  const node = cluster.add("a", { bootstrap: true });
  await cluster.untilLeader();
  await cluster.done(node.propose("x"));
  node.kill();
  return { status: node.journal.status(), ...forcing(node.files.afterKill(), options) };
}

function ofGoNode(store = { recovered: true, nodeId: "a", apart: false }) {
  const predecessors = { isIn: () => true, open: () => GO_LOG, setAside: () => "/aside", placeAside() {} };
  return forcing(new MemoryFiles(), { store, predecessors: predecessors as never });
}

Deno.test("the store is synced and given the new identity, and a repetition changes nothing", async () => {
  const { status: { identity: old, lastIndex, term }, log, calls, force, member } = await ofKilledNode();
  const identity = forcedIdentity(old, ["a", "b"]);
  for (let i = 0; i < 2; i++) await force(["a", "b"]);
  assert.deepEqual([calls, member().identity, member().stopped], [["settle", "belong", "belong"], identity, true]);
  assert.deepEqual(log.lines, [
    `INF applied the log up to entry ${lastIndex} of term ${term}`,
    `INF the cluster's identity is ${identity} from now on: start node a first, the others join it`,
    "INF the membership was forced with this list before: nothing to do",
  ]);
});

Deno.test("a channel is deleted only if it exists, and once with one list", async () => {
  const { log, channels, force } = await ofKilledNode();
  await assert.rejects(force(["a"], "bar"), /this node has no channel "bar"/);
  for (let i = 0; i < 2; i++) await force(["a"], "foo");
  assert.deepEqual([channels.size, log.count(/^INF deleted channel "foo"$/)], [0, 1]);
  channels.add("foo");
  await assert.rejects(force(["a"], "foo"), /this list was forced before: to delete "foo"/);
});

Deno.test("an interrupted deletion is repeated with further channels, and gives the identity of the other nodes", async () => {
  const [interrupted, direct] = [await ofKilledNode(), await ofKilledNode()];
  await assert.rejects(direct.force(["a"], "foo,bar"), /this node has no channel "bar"/);
  assert.equal(direct.channels.size, 1);
  const { log, calls, force } = interrupted;
  mock.method(calls as { push(): number }, "push", () => assert.fail("killed"), { times: 1 });
  await assert.rejects(force(["a"], "foo"), /killed/);
  for (const other of ["", "bar", "bar,foo"]) await assert.rejects(force(["a"], other), /begin the list with foo$/);
  for (const { channels, force } of [interrupted, direct]) {
    channels.add("bar");
    await force(["a"], "foo,bar");
    assert.equal(channels.size, 0);
  }
  assert.equal(interrupted.member().identity, direct.member().identity);
  assert.deepEqual([log.count(/deleted channel/), log.count(/the store has no channel "foo"/)], [2, 1]);
  await force(["a", "b"]);
  assert.notEqual(interrupted.member().identity, direct.member().identity);
});

Deno.test("a corrupt store is refused before anything changes", async () => {
  for (const { force, member } of [await ofKilledNode(), ofGoNode()]) {
    await assert.rejects(force(["a"], "", [{ refusal: new Error("corrupt store") }]), /corrupt store/);
    assert.equal(member().forcing, false);
  }
});

Deno.test("a Go node goes on alone, and only without a deletion or standalone messages", async () => {
  const { log, calls, force, member } = ofGoNode();
  await assert.rejects(force(["a"], "foo"), /cluster_force_delete is not for the state of a Go cluster/);
  for (const members of [["a", "b"], ["b"]]) await assert.rejects(force(members), /from one node alone/);
  await assert.rejects(ofGoNode({ recovered: true, nodeId: "a", apart: true }).force(["a"]), /without -clustered/);
  await force(["a"]);
  const { inheritance, stopped, forcing, identity } = member();
  assert.deepEqual([inheritance, stopped, forcing, calls], ["settled", true, false, ["doubt", "settle", "belong"]]);
  assert.match(identity, /^[\da-f]{12}(?!0{20})[\da-f]{20}$/);
  assert.match(log.lines.join(), /^INF node a goes on with the Go cluster's state alone: .* \/aside has the old log$/);
});

Deno.test("a deletion that is added to an interrupted run does not change the identity", async () => {
  const { status, calls, channels, force, member } = await ofKilledNode();
  mock.method(calls as { push(): number }, "push", () => assert.fail("killed"), { times: 1 });
  await assert.rejects(force(["a", "b"]), /killed/);
  const direct = await ofKilledNode();
  for (const run of [force, direct.force]) await run(["a", "b"], "foo");
  assert.equal(member().identity, direct.member().identity);
  assert.deepEqual([member().identity, channels.size], [forcedIdentity(status.identity, ["a", "b"]), 0]);
});
