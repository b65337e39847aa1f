/** Flipped bits and a lost file on cluster nodes: subscribers notice nothing, and the nodes repair their stores. */
import assert from "node:assert/strict";
import { Cluster, type ClusterNode } from "../../support/processes/cluster.ts";
import { spoil } from "../../support/store/corruption.ts";
import { eventually } from "../../support/deadline.ts";
import { scenario } from "../../support/scenario.ts";

const SEQUENCES = Array.from({ length: 12 }, (_, i) => i + 1);

/** Counts the messages that are present in a channel's files. */
function countIn(folder: string): number {
  const files = [...Deno.readDirSync(folder)].filter(({ name }) => name.endsWith(".dat"));
  const text = files.map(({ name }) => new TextDecoder("latin1").decode(Deno.readFileSync(`${folder}/${name}`))).join();
  return SEQUENCES.filter((sequence) => text.includes(`message ${sequence};`)).length;
}

scenario("nodes with flipped bits or a lost file fetch the messages from each other", async (fixture) => {
  const cluster = await Cluster.over(fixture, "embedded");
  const args = (id: string) => ["-cluster_node_id", id, "-file_slice_max_msgs", "5"];
  const founder = cluster.start("a", "-cluster_bootstrap", ...args("a"));
  await cluster.leader();
  const client = await fixture.client(cluster.url, "me");
  for (const sequence of SEQUENCES) await client.publish("foo", `message ${sequence};`);
  await client.close();
  await founder.process.terminate("SIGTERM");
  // This discards the Raft log, so from now on only the stores have the messages.
  const forced = fixture.launch(["-cluster_force_members", "a", ...founder.process.args]);
  assert.equal(await forced.exit(), 0, forced.tail());
  cluster.start("a");
  for (const id of ["b", "c"]) cluster.start(id, ...args(id));
  const folderOf = ({ id }: { readonly id: string }) => `${fixture.folder}/store-${id}/foo`;
  const has = (node: ClusterNode, count: number) =>
    eventually(
      async () => (await node.page())?.total_msgs === 12 && countIn(folderOf(node)) === count || undefined,
      `${count} sound messages on node ${node.id}`,
    );
  for (const node of cluster.nodes.values()) await has(node, 12);

  for (const [id, sequence] of [["a", 2], ["b", 3], ["c", 4]] as const) {
    const { process } = cluster.nodes.get(id)!;
    await process.terminate("SIGTERM");
    spoil(`${folderOf({ id })}/msgs.1.dat`, `message ${sequence};`);
  }
  for (const id of ["a", "b", "c"]) cluster.start(id);
  await cluster.leader();
  const again = await fixture.client(cluster.url, "me");
  const received = await (await again.subscribe("foo", { start: "first" })).takeDistinct(12);
  assert.deepEqual(
    received.map(({ sequence, text }) => `${sequence} ${text}`),
    SEQUENCES.map((sequence) => `${sequence} message ${sequence};`),
  );
  const repaired = /ERR.* channel "foo": message \d cannot be read: .*Another node has it/;
  const reader = await eventually(
    () => [...cluster.nodes.values()].find(({ process }) => process.lines.some((line) => repaired.test(line))),
    "a node that names its message",
  );
  await has(reader, 12);

  const [follower] = await cluster.followers();
  await follower!.process.terminate("SIGTERM");
  const sound = countIn(folderOf(follower!));
  Deno.removeSync(`${folderOf(follower!)}/msgs.2.dat`);
  const back = cluster.start(follower!.id);
  await back.process.line(/disagreed: channel "foo": messages 6 to 10 are missing/);
  await has(back, sound);
});
