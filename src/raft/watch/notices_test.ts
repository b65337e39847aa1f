/** What a node reports, and when it exits: foreign clusters, different peer lists, and a duplicate of its name. */
import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { TestCluster } from "../../../tests/support/raft/raft_cluster.ts";

Deno.test("an even number of voters is warned of at each start, and shown", async () => {
  const cluster = new TestCluster(63);
  const peers = ["a", "b"];
  for (const name of peers) cluster.add(name, { peers });
  const leader = await cluster.untilLeader();
  const warning = "The cluster has 2 voters: an odd number survives as many failures with one node less";
  assert.ok(leader.journal.status().alarms.includes(warning));
  for (const node of [...cluster.nodes.values()]) {
    assert.equal(node.lines.filter((line) => line === `WRN ${warning}`).length, 1, node.name);
    node.kill();
    const again = cluster.restart(node);
    await cluster.clock.advance(200);
    assert.equal(again.lines.filter((line) => line === `WRN ${warning}`).length, 1, node.name);
  }
});

Deno.test("a rejoining node causes no warning about the number of voters", async () => {
  const cluster = new TestCluster(64);
  const nodes = cluster.trio();
  const leader = await cluster.untilLeader();
  const lost = nodes.find((node) => node !== leader)!;
  lost.kill();
  const again = cluster.add(lost.name, { peers: nodes.map(({ name }) => name) }, new MemoryFiles());
  const isVoter = () => again.journal.status().members.some(({ id, voter }) => id === lost.name && voter);
  const isLearner = () =>
    leader.lines.some((line) => line.endsWith(`${lost.name} (learner)`) || line.includes("(learner),"));
  await cluster.clock.until(() => isLearner() && isVoter(), 20_000, "its return");
  for (const { name, lines } of cluster.nodes.values()) {
    assert.deepEqual(lines.filter((line) => line.includes("odd number")), [], name);
  }
});

Deno.test("of two clusters with one name that meet late, the younger stops and the older continues", async () => {
  const cluster = new TestCluster(10);
  cluster.net.reaches = (from, to) => from[0] === to[0];
  cluster.add("a", { bootstrap: true });
  await cluster.clock.advance(100);
  cluster.add("b", { bootstrap: true });
  await cluster.clock.advance(4000);
  assert.ok(cluster.nodes.get("a")!.replica.leading && cluster.nodes.get("b")!.replica.leading);
  cluster.net.heal();
  await cluster.clock.advance(2000);
  assert.match(cluster.nodes.get("b")!.fatal ?? "", /belongs to another cluster .* which is older/);
  assert.ok(cluster.nodes.get("a")!.replica.leading);
});

Deno.test("nodes with different lists of peers name the difference and stop", async () => {
  const cluster = new TestCluster(11);
  cluster.add("a", { peers: ["a", "b", "c"] });
  cluster.add("b", { peers: ["a", "b"] });
  await cluster.clock.advance(3000);
  for (const name of ["a", "b"]) {
    const text = cluster.nodes.get(name)!.fatal ?? cluster.failed.get(name)?.message ?? "";
    assert.match(text, /a,b,c/);
    assert.match(text, /a,b[ ,]/);
  }
});

Deno.test("a second process with a node's name exits, the first one is not disturbed", async () => {
  const cluster = new TestCluster(12);
  cluster.trio();
  const leader = await cluster.untilLeader();
  const follower = cluster.alive.find((node) => node !== leader)!;
  await cluster.clock.advance(1000);
  const twin = cluster.add(follower.name, { peers: ["a", "b", "c"], logPath: "/elsewhere" });
  cluster.nodes.set("twin", twin);
  cluster.nodes.set(follower.name, follower);
  await cluster.clock.advance(3000);
  const text = twin.fatal ?? cluster.failed.get(follower.name)?.message ?? "";
  assert.match(text, /in use by another process .*: if that is another node, start this one with an ID of its own and/);
  assert.equal(follower.fatal, undefined);
  assert.ok(leader.replica.leading, "the leader still leads");
});

Deno.test("the second process exits even if the first one is the last to reply", async () => {
  const cluster = new TestCluster(12);
  cluster.trio();
  const leader = await cluster.untilLeader();
  const follower = cluster.alive.find((node) => node !== leader)!;
  await cluster.clock.advance(1000);
  cluster.net.delay = (from) => from.startsWith(follower.name) ? 20 : 0.2;
  const twin = cluster.add(follower.name, { peers: ["a", "b", "c"], logPath: "/elsewhere" });
  cluster.nodes.set("twin", twin);
  cluster.nodes.set(follower.name, follower);
  await cluster.clock.advance(3000);
  assert.match(twin.fatal ?? cluster.failed.get(follower.name)?.message ?? "", /in use by another process/);
  assert.equal(follower.fatal, undefined);
});

Deno.test("a majority that was wiped and formed a new cluster yields to the old one's data", async () => {
  const cluster = new TestCluster(14);
  const [a, b, c] = cluster.trio();
  const leader = await cluster.untilLeader();
  leader.propose("precious");
  await cluster.clock.advance(500);
  for (const node of [a!, b!, c!]) node.kill();
  cluster.add("a", { peers: ["a", "b", "c"] });
  cluster.add("b", { peers: ["a", "b", "c"] });
  await cluster.untilLeader();
  await cluster.clock.advance(1000);
  const third = cluster.restart(c!);
  await cluster.clock.advance(3000);
  assert.match(cluster.nodes.get("a")!.fatal ?? "", /belongs to another cluster/);
  assert.match(cluster.nodes.get("b")!.fatal ?? "", /belongs to another cluster/);
  assert.equal(third.fatal, undefined);
});
