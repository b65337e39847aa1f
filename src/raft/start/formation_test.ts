/**
 * Cluster formation: a founder that is wiped while few nodes know the cluster must not found a second one, and no
 * acknowledged entry may be lost.
 */
import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { TestCluster, type TestNode } from "../../../tests/support/raft/raft_cluster.ts";
import { rounds } from "../../../tests/support/series.ts";

const PEERS = ["a", "b", "c"];

/** The identity in a node's member file as a power loss would leave it. */
function identityOnDisk(node: TestNode): string {
  const files = node.files.afterCrash(() => 0);
  if (!files.exists("/raft/test/member")) return "";
  const file = files.open("/raft/test/member", { mode: "read" });
  const bytes = new Uint8Array(file.size());
  file.readAt(bytes, 0);
  return JSON.parse(new TextDecoder().decode(bytes).split("\n# crc32c")[0]!).identity;
}

/** Asserts that all nodes are alive, and that those with a cluster identity have the same one. */
function oneCluster(cluster: TestCluster, where: string): void {
  for (const node of cluster.nodes.values()) assert.equal(node.fatal, undefined, where);
  const identities = [...cluster.nodes.values()].map((node) => node.journal.status().identity);
  assert.ok(new Set(identities.filter((each) => each !== "")).size <= 1, `${where}: ${identities}`);
}

Deno.test("nothing is served before a majority of the founders knows the cluster's identity for certain", async () => {
  for (let seed = 0; seed < 20; seed++) {
    const cluster = new TestCluster(900 + seed);
    cluster.net.delay = () => 1 + cluster.random.below(20);
    const founders = seed % 2 === 0 ? PEERS : ["a", "b", "c", "d", "e"];
    const present = founders.slice(0, seed % 4 < 2 ? founders.length : Math.floor(founders.length / 2) + 1);
    for (const name of present) cluster.add(name, { peers: founders });
    await cluster.clock.until(() => cluster.leader !== undefined, 10_000, "a leader");
    const { identity } = cluster.leader!.journal.status();
    const knowing = cluster.alive.filter((node) => identityOnDisk(node) === identity);
    assert.notEqual(identity, "");
    assert.ok(knowing.length > founders.length / 2, `seed ${seed}: ${knowing.map(({ name }) => name)} know`);
  }
});

Deno.test("a leader of a new cluster that is wiped at any moment founds no second one with a node that is new", async () => {
  let [tried, acknowledged] = [0, 0];
  for (let moment = 0; moment < 30; moment += rounds(5, 1), tried++) {
    const cluster = new TestCluster(1_000 + moment);
    cluster.net.delay = () => 5 + cluster.random.below(20);
    for (const name of ["a", "b"]) cluster.add(name, { peers: PEERS });
    await cluster.clock.until(
      () => cluster.alive.some((node) => node.journal.role === "Leader"),
      10_000,
      "an election",
    );
    const first = cluster.alive.find((node) => node.journal.role === "Leader")!;
    let isAcknowledged = false;
    for (let passed = 0; passed < 9 * moment; passed++) {
      if (first.replica.leading && !isAcknowledged) {
        first.propose("precious").then(() => isAcknowledged = true, () => {});
      }
      await cluster.clock.advance(1);
    }
    if (isAcknowledged) acknowledged++;
    first.kill();
    cluster.add(first.name, { peers: PEERS }, new MemoryFiles());
    cluster.add("c", { peers: PEERS });
    await cluster.clock.advance(10_000);
    const where = `wiped after ${9 * moment} ms`;
    oneCluster(cluster, where);
    // The new nodes cannot tell whether they may vote for the only node with history, so there may be no leader.
    const { leader } = cluster;
    if (leader !== undefined && isAcknowledged) {
      assert.ok(leader.replica.applied.some((line) => line.endsWith(":precious")), `${where}: it is lost`);
    }
  }
  assert.ok(acknowledged > tried / 6 && acknowledged < tried, `${acknowledged} of ${tried}`);
});

Deno.test("nodes with arbitrary names form a cluster, and one that lost its disk rejoins", async () => {
  const names = ['"stan-1"', "a", "a=b,c", "../ü 100%2C", ">"];
  const cluster = new TestCluster(77);
  for (const name of names) cluster.add(name, { peers: names });
  await cluster.clock.until(() => cluster.leader !== undefined, 10_000, "a leader");
  cluster.leader!.propose("one").catch(() => {});
  await cluster.clock.advance(1_000);
  const lost = cluster.nodes.get("a=b,c")!;
  lost.kill();
  const again = cluster.add(lost.name, { peers: names }, new MemoryFiles());
  const isVoter = () => again.journal.status().members.some(({ id, voter }) => id === lost.name && voter);
  await cluster.clock.until(() => isVoter() && again.replica.applied.length > 0, 20_000, "its return");
  oneCluster(cluster, "odd names");
});

Deno.test("new nodes wait a while for a missing third node before they found a cluster", async () => {
  for (const routed of [300, 900, 1_700]) {
    const cluster = new TestCluster(1_100 + routed);
    for (const name of ["a", "b"]) cluster.add(name, { peers: PEERS });
    const first = await cluster.untilLeader();
    await cluster.done(first.propose("precious"));
    await cluster.clock.advance(500);
    const other = cluster.alive.find((node) => node !== first)!;
    const { identity } = other.journal.status();
    first.kill();
    const started = cluster.clock.now();
    // The NATS servers of the new nodes find the third one's a little later than each other's.
    const isOther = (name: string) => name.startsWith(`${other.name}-`);
    cluster.net.loses = (from, to) => isOther(from) !== isOther(to) && cluster.clock.now() < started + routed;
    cluster.add(first.name, { peers: PEERS }, new MemoryFiles());
    cluster.add("c", { peers: PEERS });
    await cluster.clock.advance(10_000);
    oneCluster(cluster, `${routed} ms`);
    assert.equal(other.journal.status().identity, identity);
  }
});

Deno.test("a list of peers that was corrected counts at once, while other founders are there", async () => {
  const cluster = new TestCluster(1_200);
  const mistaken = cluster.add("c", { peers: ["b", "c"] });
  await cluster.clock.advance(3_000);
  mistaken.kill();
  cluster.add("a", { peers: PEERS });
  await cluster.clock.advance(3_000);
  cluster.restart(mistaken, { peers: PEERS });
  await cluster.untilLeader(5_000);
  oneCluster(cluster, "corrected");
});

Deno.test("one node of three waits, says so, and leads with the second", async () => {
  const cluster = new TestCluster(83);
  const peers = ["a", "b", "c"];
  const a = cluster.add("a", { peers });
  await cluster.clock.advance(30_000);
  assert.ok(a.lines.filter((line) => line.includes("no leader: waiting for a majority")).length >= 2);
  cluster.add("b", { peers });
  await cluster.untilLeader();
  const c = cluster.add("c", { peers });
  await cluster.done(cluster.leader!.propose("x"));
  await cluster.clock.advance(2000);
  assert.equal(c.replica.applied.length, 1);
});

Deno.test("a fresh node that is given the peers of a live cluster joins it", async () => {
  const cluster = new TestCluster(84);
  cluster.trio();
  const leader = await cluster.untilLeader();
  await cluster.done(leader.propose("x"));
  const fresh = cluster.add("d", { peers: ["a", "b", "c", "d"] });
  await cluster.clock.advance(3000);
  assert.equal(fresh.replica.applied.length, 1);
  assert.equal(leader.journal.status().members.find((member) => member.id === "d")?.voter, true);
});

Deno.test("a start that was killed at any write can be repeated", async () => {
  for (let moment = 0; moment < 40; moment += rounds(5, 1)) {
    const cluster = new TestCluster(300 + moment);
    const peers = ["a", "b", "c"];
    const files = new MemoryFiles();
    let calls = 0;
    files.onCall = () => {
      if (calls++ === moment) cluster.nodes.get("a")?.kill();
      return calls > moment ? { code: "other" } : undefined;
    };
    try {
      cluster.add("a", { peers }, files);
    } catch {
      // killed while opening
    }
    cluster.add("b", { peers });
    cluster.add("c", { peers });
    await cluster.clock.advance(2000);
    cluster.nodes.get("a")?.kill();
    const again = cluster.add("a", { peers }, files.afterCrash(() => moment % 2));
    await cluster.clock.advance(4000);
    await cluster.done(cluster.leader!.propose("x"));
    await cluster.clock.until(
      () => again.replica.applied.length === 1,
      10_000,
      `start after a crash at write ${moment}`,
    );
  }
});

Deno.test("cold start: three nodes have a leader within a second, whatever the seed", async () => {
  for (let seed = 0; seed < 50; seed++) {
    const cluster = new TestCluster(1000 + seed);
    cluster.trio();
    await cluster.untilLeader(1000);
  }
});
