/** What a cluster reports when a majority of its nodes return with empty disks. */
import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { TestCluster, type TestNode } from "../../../tests/support/raft/raft_cluster.ts";

const PEERS = ["a", "b", "c"];

/** Returns a cluster that has stored three entries on every node. */
async function filled(seed: number, names: readonly string[] = PEERS): Promise<TestCluster> {
  const cluster = new TestCluster(seed);
  for (const name of names) cluster.add(name, { peers: names });
  const leader = await cluster.untilLeader();
  for (const text of ["x", "y", "z"]) await cluster.done(leader.propose(text));
  await cluster.clock.advance(1_000);
  return cluster;
}

/** Kills nodes, and waits until the remaining ones have no leader. */
async function lose(cluster: TestCluster, ...names: string[]): Promise<void> {
  for (const name of names) cluster.nodes.get(name)!.kill();
  await cluster.clock.advance(3_000);
}

function replace(cluster: TestCluster, name: string, peers: readonly string[] = PEERS): TestNode {
  return cluster.add(name, { peers }, new MemoryFiles());
}

function warnings(node: TestNode): string[] {
  return node.lines.filter((line) => line.startsWith("WRN no leader"));
}

Deno.test("when two of three nodes return empty, all report them, the surviving log and the remedy", async () => {
  const cluster = await filled(2_100);
  const left = cluster.nodes.get("b")!;
  const { lastIndex } = left.journal.status();
  await lose(cluster, "a", "c");
  const [a, c] = [replace(cluster, "a"), replace(cluster, "c")];
  await cluster.clock.advance(6_000);
  const text = "a and c respond, but came with empty disks. " +
    `What is left is on node b (term 1, log up to entry ${lastIndex}, 3 messages). ` +
    "If the other disks are gone for good, go on with what is left: stop b, run its command line once with " +
    "-cluster_force_members b in front, and start it as usual; the others join by themselves";
  assert.deepEqual(warnings(left), [`WRN no leader: waiting for a majority of a, b, c. ${text}`]);
  assert.deepEqual(left.journal.describe().alarms, ["no leader", text]);
  for (const node of [a, c]) {
    assert.deepEqual(warnings(node), [`WRN no leader: waiting for a majority of the cluster. ${text}`]);
    assert.deepEqual(node.journal.describe().alarms, ["no leader", text]);
  }
});

Deno.test("a leader that accepted one of the two empty nodes before it stepped down reports the other", async () => {
  const cluster = await filled(2_104);
  const left = cluster.leader!;
  const lost = PEERS.filter((name) => name !== left.name);
  for (const name of lost) cluster.nodes.get(name)!.kill();
  for (const name of lost) replace(cluster, name);
  await cluster.clock.advance(8_000);
  assert.equal(cluster.leader, undefined);
  const { members, alarms } = left.journal.describe();
  const [joined] = members.filter(({ voter }) => !voter).map(({ id }) => id);
  const [waiting] = lost.filter((name) => name !== joined);
  assert.match(alarms.join("\n"), new RegExp(`^${waiting} responds, but came with an empty disk`, "m"));
  assert.match(warnings(left).join("\n"), new RegExp(`-cluster_force_members ${left.name},${joined} in front`));
});

Deno.test("replaced nodes with new names and silent nodes are reported too", async () => {
  const cluster = await filled(2_101);
  const left = cluster.nodes.get("b")!;
  await lose(cluster, "a", "c");
  replace(cluster, "new-1");
  await cluster.clock.advance(12_000);
  const [warning = ""] = warnings(left);
  assert.match(
    warning,
    /^WRN no leader: waiting for a majority of a, b, c\. new-1 responds, but came with an empty disk/,
  );
  assert.match(warning, /a and c are silent: start what has its disk\./);
});

Deno.test("of several nodes that are left the one with the longest log comes first", async () => {
  const names = ["a", "b", "c", "d", "e"];
  const cluster = await filled(2_102, names);
  const [behind, ahead] = cluster.alive.filter((node) => node !== cluster.leader);
  behind!.kill();
  await cluster.done(cluster.leader!.propose("more"));
  await cluster.clock.advance(1_000);
  const lost = names.filter((name) => name !== behind!.name && name !== ahead!.name);
  await lose(cluster, ...lost);
  for (const name of lost) replace(cluster, name, names);
  const back = cluster.restart(behind!, { peers: names });
  await cluster.clock.advance(12_000);
  for (const node of [back, ahead!]) {
    assert.match(
      warnings(node).join("\n"),
      new RegExp(
        `run the command line of each once with -cluster_force_members ${ahead!.name},${back.name} in front, ` +
          `and start them as usual, ${ahead!.name} first`,
      ),
    );
  }
});

Deno.test("a node that is merely absent, or replaced while the others serve, is not reported as lost", async () => {
  const cluster = await filled(2_103);
  const b = cluster.nodes.get("b")!;
  cluster.nodes.get("a")!.kill();
  const replaced = replace(cluster, "a");
  await cluster.clock.advance(5_000);
  assert.deepEqual([b, replaced].map((node) => node.journal.describe().alarms), [[], []]);
  cluster.nodes.get("a")!.kill();
  cluster.nodes.get("c")!.kill();
  await cluster.clock.advance(12_000);
  assert.deepEqual(warnings(b), ["WRN no leader: waiting for a majority of a, b, c"]);
  assert.deepEqual(b.journal.describe().alarms, ["no leader"]);
});
