/** Real nodes that lost their cluster log, or find it corrupt. */
import assert from "node:assert/strict";
import { Cluster, type ClusterNode } from "../../support/processes/cluster.ts";
import { eventually } from "../../support/deadline.ts";
import { scenario } from "../../support/scenario.ts";

/** Waits until a node holds `count` messages. */
async function holds(node: ClusterNode, count: number): Promise<void> {
  await eventually(
    async () => (await node.page())?.total_msgs === count || undefined,
    `${count} messages on ${node.id}`,
  );
}

scenario(
  "a node without its log, then one with a corrupt one, come back to the living cluster",
  async (fixture) => {
    const cluster = await Cluster.ofThree(fixture, "embedded");
    const client = await fixture.client(cluster.url, "me");
    await client.publishMany("foo", 50);
    const [lost, damaged] = await cluster.followers();
    await Promise.all([...cluster.nodes.values()].map((node) => holds(node, 50)));

    await lost!.process.kill();
    Deno.removeSync(`${fixture.folder}/log-${lost!.id}`, { recursive: true });
    const back = cluster.start(lost!.id);
    await back.process.line(/done: this node starts empty as incarnation/);
    await back.process.line(/cluster members: a, b, c$/);
    await holds(back, 50);

    await damaged!.process.kill();
    flipBit(`${fixture.folder}/log-${damaged!.id}/test-cluster/log/00000001.wal`, 400);
    const repaired = cluster.start(damaged!.id);
    await repaired.process.line(/disagreed: cluster log .*00000001\.wal is corrupt at offset \d+/);
    await repaired.process.line(/cluster members: a, b, c$/);
    await client.publishMany("foo", 10);
    for (const node of cluster.nodes.values()) await holds(node, 60);

    // Both are voters again, and count towards the quorum.
    await (await cluster.leader()).process.kill();
    await cluster.leader();
    await client.publish("foo", "after");
  },
);

scenario(
  "without its cluster a node that lost its log ends with the Go server's text and a remedy",
  async (fixture) => {
    const cluster = await Cluster.over(fixture, "embedded");
    const node = cluster.start("a", "-cluster_bootstrap", "-cluster_node_id", "a");
    await cluster.leader();
    await (await fixture.client(cluster.url, "me")).publish("foo", "1");
    await node.process.kill();
    Deno.removeSync(`${fixture.folder}/log-a`, { recursive: true });
    const again = cluster.start("a");
    assert.equal(await again.process.exit(), 1);
    const text = again.process.lines.join("\n");
    assert.match(
      text,
      /streaming state was recovered but cluster log path "log-a" is empty; no other node of its cluster responds\. Give the log path/,
    );
  },
);

scenario(
  "a bit turns in the log of a cluster's only node: the refusal says how to go on with what its store has, and that works",
  async (fixture) => {
    const cluster = await Cluster.over(fixture, "embedded");
    const only = cluster.start("a", "-cluster_bootstrap", "-cluster_node_id", "a");
    await cluster.leader();
    const client = await fixture.client(cluster.url, "me");
    await client.publishMany("foo", 12);
    await client.close();
    await only.process.terminate("SIGTERM");
    flipBit(`${fixture.folder}/log-a/test-cluster/log/00000001.wal`, 400);
    const refused = cluster.start("a");
    assert.equal(await refused.process.exit(), 1);
    assert.match(
      refused.process.lines.join("\n"),
      /00000001\.wal is corrupt at offset \d+: .*; no other node .*keep both: started without -clustered, and with server\.dat removed/,
    );
    Deno.removeSync(`${fixture.folder}/store-a/server.dat`);
    const alone = fixture.launch(["-store", "file", "-dir", "store-a", "-nats_server", cluster.url]);
    await alone.line(/Streaming Server is ready/);
    const again = await fixture.client(cluster.url, "me");
    assert.equal((await (await again.subscribe("foo", { start: "first" })).take(12)).at(-1)!.sequence, 12);
  },
);

function flipBit(path: string, at: number): void {
  const file = Deno.openSync(path, { read: true, write: true });
  const byte = new Uint8Array(1);
  file.seekSync(at, Deno.SeekMode.Start);
  file.readSync(byte);
  byte[0]! ^= 1;
  file.seekSync(at, Deno.SeekMode.Start);
  file.writeSync(byte);
  file.close();
}
