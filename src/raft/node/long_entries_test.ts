import assert from "node:assert/strict";
import { TestCluster, type TestNode } from "../../../tests/support/raft/raft_cluster.ts";
import type { Operation } from "../../protocol/operations/operations.ts";

const PURGE: Operation = { kind: "purge", channel: "m", incarnation: 1, filter: ">", before: 0, keep: 0 };

/** A purge blocks the node: its clock jumps ahead, and nothing of it runs until the others have caught up. */
function blockInPurges({ replica, clock, cluster }: TestNode, duration: number): void {
  replica.messages.length = 1_000_000;
  const apply = replica.apply.bind(replica);
  replica.apply = (operations, index) => {
    if (operations[0]?.kind === "purge") {
      clock.pace(1, clock.now() + duration);
      clock.freeze();
      cluster.clock.wakeAt(cluster.clock.now() + duration, () => {
        clock.pace(1, clock.now() - duration);
        clock.thaw();
      });
    }
    return apply(operations, index);
  };
}

for (const [own, others] of [[3_000, 2_000], [2_000, 3_500]] as const) {
  Deno.test(`a purge that blocks the leader for ${own} ms and the others for ${others} ms causes no election`, async () => {
    const cluster = new TestCluster(63, true);
    cluster.trio();
    const leader = await cluster.untilLeader();
    await cluster.clock.advance(3_000);
    for (const node of cluster.nodes.values()) blockInPurges(node, node === leader ? own : others);
    await cluster.done(leader.journal.commit([PURGE]));
    await cluster.clock.advance(10_000);
    assert.deepEqual([cluster.leader?.name, leader.replica.terms], [leader.name, 1]);
    leader.kill();
    assert.notEqual(await cluster.untilLeader(), leader);
  });
}
