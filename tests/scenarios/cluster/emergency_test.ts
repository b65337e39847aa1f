/** A cluster node that is started without -clustered after a crash, as operators do in an emergency. */
import assert from "node:assert/strict";
import { Cluster } from "../../support/processes/cluster.ts";
import { scenario } from "../../support/scenario.ts";

const COUNT = 300;

scenario(
  "a killed node that is started standalone has every acknowledged message, and none is lost on the way back",
  async (fixture) => {
    // Only the last leader is sure to have every message.
    const cluster = await Cluster.ofThree(fixture, "embedded", {}, ...Cluster.steady(fixture));
    const client = await fixture.client(cluster.url, "me");
    const durable = await client.subscribe("foo", { durable: "d", start: "first", manualAcks: true });
    await client.publish("foo", "1");
    (await durable.next()).ack();
    const leader = await cluster.leader();
    await client.publishMany("foo", COUNT - 1, 2);
    for (const { process } of cluster.nodes.values()) process.signal("SIGKILL");
    await Promise.all([...cluster.nodes.values()].map(({ process }) => process.ended));
    client.abandon();

    const { id } = leader;
    const place = ["-store", "file", "-dir", `store-${id}`];
    const unfound = fixture.launch(["-a", "127.0.0.1", "-p", "-1", ...place]);
    assert.equal(await unfound.exit(), 1);
    assert.match(unfound.tail(), /the store of node \w of a cluster, .* Give the log path that this node had/);

    const alone = [...place, "-cluster_log_path", `log-${id}`];
    const first = await fixture.server(alone);
    await first.server.line(new RegExp(`This store was left by node ${id} of a cluster: it has all`));
    const reader = await fixture.client(first.url, "reader");
    const all = await (await reader.subscribe("foo", { start: "first" })).take(COUNT);
    assert.deepEqual(all.map(({ text }) => text), Array.from({ length: COUNT }, (_, i) => String(i + 1)));
    const again = await fixture.client(first.url, "me");
    const resumed = await again.subscribe("foo", { durable: "d", manualAcks: true });
    assert.equal((await resumed.next()).sequence, 2, "the durable subscription goes on where it was");
    await reader.publish("foo", String(COUNT + 1));
    assert.equal((await (await reader.subscribe("foo", { start: "last" })).next()).sequence, COUNT + 1);
    await first.server.kill();

    // Rejoining the cluster would lose the data that the other nodes do not have.
    const refused = fixture.launch(leader.process.args);
    assert.equal(await refused.exit(), 1);
    assert.match(
      refused.tail(),
      new RegExp(`run this command line once with -cluster_force_members ${id}, then start`),
    );
    const forced = fixture.launch(["-cluster_force_members", id, ...leader.process.args]);
    assert.equal(await forced.exit(), 0, forced.tail());
    cluster.nodes.clear();
    cluster.start(id, "-cluster_node_id", id);
    await cluster.leader();
    const last = await fixture.client(cluster.url, "last");
    const kept = await (await last.subscribe("foo", { start: "first" })).take(COUNT + 1);
    assert.deepEqual(kept.map(({ text }) => text), Array.from({ length: COUNT + 1 }, (_, i) => String(i + 1)));
  },
);

scenario("a node that was started standalone by mistake, and stored nothing, rejoins its cluster", async (fixture) => {
  const cluster = await Cluster.ofThree(fixture, "embedded");
  const client = await fixture.client(cluster.url, "me");
  await client.publishMany("foo", 10);
  const [node] = await cluster.followers();
  await node!.process.kill();
  const { id } = node!;
  const alone = await fixture.server(["-store", "file", "-dir", `store-${id}`, "-cluster_log_path", `log-${id}`]);
  await alone.server.terminate();
  await client.publishMany("foo", 10, 11);
  const back = cluster.start(id);
  await back.process.line(/cluster members: a, b, c$/);
  await client.publish("foo", "21");
  const messages = await (await client.subscribe("foo", { start: "first" })).takeDistinct(21);
  assert.deepEqual(messages.map(({ text }) => text), Array.from({ length: 21 }, (_, i) => String(i + 1)));
});
