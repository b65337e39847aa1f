import assert from "node:assert/strict";
import { ListReplica, TestCluster } from "../../../tests/support/raft/raft_cluster.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { readMember } from "../members/mod.ts";
import type { RaftOptions } from "../raft_options.ts";
import { openStoppedNode, type StoppedNode } from "./stopped_node.ts";

/** Opens the disk of a single node that was killed after it had committed x, y and z. */
async function setUp(running: Partial<RaftOptions> = {}, apart = false) {
  const cluster = new TestCluster();
  const node = cluster.add("a", { bootstrap: true, ...running });
  await cluster.untilLeader();
  for (const text of "xyz") await cluster.done(node.propose(text));
  await cluster.clock.advance(300);
  const status = node.journal.status();
  node.kill();
  const [files, log, used] = [node.files.afterKill(), new RecordingLog(), [] as StoppedNode[]];
  const journal = openStoppedNode(
    { clusterId: "test", logPath: "/raft", reserveBytes: 0, store: { recovered: true, nodeId: "a", apart } },
    { files, log, clock: cluster.clock, random: cluster.random },
    (stopped) => void used.push(stopped),
  );
  const replica = Object.assign(new ListReplica(), { records: () => "records" as never });
  return { node, status, files, log, used, journal, replica, start: () => cluster.done(journal.start(replica)) };
}

Deno.test("a stopped node applies its whole log, syncs its store, and is described once", async () => {
  const { node, status: { term, lastIndex }, files, used, journal, replica, start } = await setUp();
  let settled = 0;
  replica.settle = () => void (settled = replica.applied.length);
  await start();
  assert.deepEqual([replica.applied, settled], [node.replica.applied, 3]);
  assert.deepEqual(used, [{
    ...{ nodeId: "a", directory: "/raft/test", members: ["a"], learners: [], term, last: { index: lastIndex, term } },
    ...{ state: "records", isGo: false },
  }]);
  await assert.rejects(async () => await journal.commit([]), { code: "not-leader" });
  await journal.stop();
  assert.equal(readMember(files, "/raft/test/member")!.stopped, true);
  assert.notEqual(files.lock("/raft/test/lock"), undefined);
});

Deno.test("the messages of a snapshot that the store lacks are logged as lost, unless the log still has them", async () => {
  for (const isCareful of [false, true]) {
    const { node, log, replica, start } = await setUp({ snapshotEntries: 2 });
    replica.isCareful = isCareful;
    await start();
    assert.deepEqual(replica.applied, node.replica.applied);
    assert.equal(log.count(/^WRN channel "m": messages 1 to \d are lost$/), isCareful ? 0 : 1);
  }
});

Deno.test("a node is not described if an entry cannot be applied, or if its store has standalone messages", async () => {
  const { used, replica, start } = await setUp();
  replica.failure = new Error("broken");
  await assert.rejects(start(), /broken/);
  assert.deepEqual(used, []);
  await assert.rejects((await setUp({}, true)).start(), /node a has stored messages while it ran without -clustered/);
});

Deno.test("a Go server's state is restored into a store whose messages are in doubt, and is described", async () => {
  const [{ clock, random }, calls] = [new TestCluster(), [] as unknown[]];
  const log = { term: 3, last: { index: 5, term: 2 }, members: ["a", "b"] };
  const predecessors = { isIn: () => true, open: () => ({ ...log, state: { channels: [] } }) } as never;
  const journal = openStoppedNode(
    { clusterId: "test", logPath: "/raft", store: { recovered: true, nodeId: "a" }, predecessors },
    { files: new MemoryFiles(), log: new RecordingLog(), clock, random },
    (stopped) => void calls.push(stopped),
  );
  await journal.start({
    ...{ snapshotOf: () => "state", records: () => "records" },
    ...{ doubt: () => calls.push("doubt"), restore: (state: string) => calls.push(state) },
  } as never);
  const described = { ...log, nodeId: "a", directory: "/raft/test", learners: [], state: "records", isGo: true };
  assert.deepEqual(calls, ["doubt", "state", described]);
});
