/** A stopped node holds no file, bus or repeating timer, so that a program that embeds it can end. */
import assert from "node:assert/strict";
import { TestCluster } from "../../support/raft/raft_cluster.ts";
import { Place } from "../../support/store/store_place.ts";

for (const isLinked of [false, true]) {
  Deno.test(`stopped nodes ${isLinked ? "with" : "without"} direct links have released everything`, async () => {
    const cluster = new TestCluster(3, isLinked);
    const options = { peers: ["a", "b", "c"], segmentBytes: 256, trailingLogs: 2, snapshotEntries: 10 };
    const places = [new Place(), new Place(), new Place()];
    const open = places.map((place) => place.watchOpen());
    const add = (i: number) => cluster.add(options.peers[i]!, options, places[i]!.files);
    for (const i of [0, 1, 2]) add(i);
    const leader = await cluster.untilLeader();
    const away = options.peers.findIndex((name) => name !== leader.name);
    await cluster.done(Promise.resolve(cluster.nodes.get(options.peers[away]!)!.journal.stop()));
    assert.deepEqual(open[away]!(), []);
    for (let i = 0; i < 30; i++) await cluster.done(leader.propose(`m${i}`));
    add(away);
    await cluster.untilEqual();
    for (const { journal } of cluster.alive) await cluster.done(Promise.resolve(journal.stop()));
    assert.deepEqual(open.flatMap((each) => each()), []);
    await cluster.clock.advance(1_000);
    assert.equal(cluster.clock.nextAt, undefined);
    assert.deepEqual(cluster.alive.flatMap(({ buses }) => buses.filter(({ connected }) => connected)), []);
  });
}

Deno.test("a node that has failed refuses commits as a stopped one does", async () => {
  const refusals = [];
  for (const fails of [true, false]) {
    const cluster = new TestCluster();
    const node = cluster.add("a", { bootstrap: true });
    await cluster.untilLeader();
    node.kill = () => {};
    node.replica.failure = new Error("a bug");
    await cluster.done(Promise.resolve<unknown>(fails ? node.propose("m").catch(() => {}) : node.journal.stop()));
    refusals.push(await cluster.done(node.propose("n").catch(String)));
  }
  assert.equal(refusals[0], refusals[1]);
});
