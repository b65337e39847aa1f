/** A store that lacks what its snapshot names, where no other node could help. */
import assert from "node:assert/strict";
import { TestCluster } from "../../../tests/support/raft/raft_cluster.ts";

for (
  const [what, trailingLogs, kept, done] of [
    ["the log from its beginning", 1000, 30, /applied again from its beginning on/],
    ["the log after an older snapshot", 14, 30, /applied again from snapshot \d+ on/],
    ["nothing", 0, 0, /what the store lacks, it is lost: channel "m": messages 1 to \d+$/m],
  ] as const
) {
  Deno.test(`a single node whose store was reverted repairs it from ${what}`, async () => {
    const cluster = new TestCluster(90);
    const options = { bootstrap: true, snapshotEntries: 8, trailingLogs, logSnapshots: 3 };
    const alone = cluster.add("a", options);
    await cluster.untilLeader();
    for (let i = 0; i < 30; i++) await cluster.done(alone.propose(`m${i}`));
    await cluster.clock.advance(500);
    const before = alone.replica.messages.slice();
    const index = alone.journal.status().snapshotIndex;
    alone.kill();
    const back = cluster.restart(alone, options);
    back.replica.isCareful = true;
    // What an older backup of the store held.
    back.replica.messages = kept === 0 ? [] : before.slice(0, trailingLogs === 1000 ? 0 : index - 10);
    await cluster.untilLeader(60_000);
    assert.match(back.lines.join("\n"), /disagreed: the store lacks messages that snapshot \d+ names/);
    assert.match(back.lines.join("\n"), done);
    assert.equal(back.replica.applied.length, 30);
    if (kept > 0) assert.deepEqual(back.replica.messages, before);
    await cluster.done(back.propose("after"));
  });
}
