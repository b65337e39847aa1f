/** Clusters with direct links: which traffic takes which path, and what links must not do. */
import assert from "node:assert/strict";
import { TestCluster, type TestNode } from "../../../tests/support/raft/raft_cluster.ts";

/** The subjects of the nodes' second lane, which carries entries and their acknowledgements. */
const ENTRIES = /^_STAN\.raft\.test\.n\..*\.d$/;

class LinkedCluster extends TestCluster {
  /** Entries and acknowledgements that went over NATS since the last check. */
  overNats = 0;
  /** Writes on links, including handshakes. */
  direct = 0;

  constructor(seed = 1) {
    super(seed, true);
    this.net.onSend = (_, subject) => void (this.overNats += ENTRIES.test(subject) ? 1 : 0);
    this.sockets!.onWrite = () => void this.direct++;
  }

  /** Waits for a leader and for the links to connect. */
  async settled(): Promise<TestNode> {
    await this.untilLeader();
    await this.clock.advance(2000);
    return this.leader!;
  }

  async agree(leader: TestNode, text: string): Promise<void> {
    await this.done(leader.propose(text));
    await this.untilEqual();
  }

  async seen(run: () => Promise<void>): Promise<{ overNats: number; direct: number }> {
    this.overNats = this.direct = 0;
    await run();
    return { overNats: this.overNats, direct: this.direct };
  }
}

Deno.test("entries and their acknowledgements go directly where nodes reach each other", async () => {
  const cluster = new LinkedCluster();
  cluster.trio();
  const leader = await cluster.settled();
  const { overNats, direct } = await cluster.seen(() => cluster.agree(leader, "one"));
  assert.equal(overNats, 0);
  assert.ok(direct >= 4, `${direct} writes for two appends and two answers`);
});

/** Reads on every node, and returns how long that took. */
async function readEverywhere(cluster: LinkedCluster): Promise<number> {
  const begun = cluster.clock.now();
  const reads = cluster.alive.map(({ journal, replica }) =>
    replica.leading ? journal.confirm() : journal.followerReads.catchUp()
  );
  assert.deepEqual(await cluster.done(Promise.all(reads)), reads.map(() => true));
  return cluster.clock.now() - begun;
}

Deno.test("reads need no NATS message where nodes reach each other", async () => {
  const cluster = new LinkedCluster();
  cluster.trio();
  await cluster.settled();
  cluster.net.loses = () => true;
  assert.ok(await readEverywhere(cluster) < 5);
});

Deno.test("reads wait for no heartbeat where only one link of each pair exists", async () => {
  for (const isFromLeader of [true, false]) {
    const cluster = new LinkedCluster();
    cluster.trio();
    const leader = await cluster.settled();
    for (const [address, listener] of [...cluster.sockets!.listeners]) {
      if ((listener.owner.name === leader.name) === isFromLeader) cluster.sockets!.listeners.delete(address);
    }
    cluster.sockets!.break();
    await cluster.clock.advance(2000);
    for (let i = 0; i < 5; i++) assert.ok(await readEverywhere(cluster) < 5);
  }
});

Deno.test("a read whose follower is paused is confirmed by the next heartbeats, and later reads ask another", async () => {
  for (const place of [0, 1]) {
    const cluster = new LinkedCluster();
    cluster.trio();
    const leader = await cluster.settled();
    cluster.alive.filter((node) => node !== leader)[place]!.clock.freeze();
    assert.equal(await cluster.done(leader.journal.confirm(), 120), true);
    assert.equal(await cluster.done(leader.journal.confirm(), 5), true);
  }
});

Deno.test("followers have links to each other for the next leader to use", async () => {
  const cluster = new LinkedCluster(9);
  cluster.trio();
  const leader = await cluster.settled();
  leader.kill();
  const next = await cluster.untilLeader();
  assert.equal((await cluster.seen(() => cluster.agree(next, "one"))).overNats, 0);
  cluster.restart(leader);
  await cluster.clock.advance(2000);
  assert.equal((await cluster.seen(() => cluster.agree(next, "two"))).overNats, 0);
});

Deno.test("where a link cannot be made or breaks, entries go over NATS", async () => {
  const cluster = new LinkedCluster(2);
  cluster.sockets!.reaches = () => false;
  cluster.trio();
  const leader = await cluster.settled();
  assert.ok((await cluster.seen(() => cluster.agree(leader, "one"))).overNats >= 4);
  cluster.sockets!.reaches = () => true;
  await cluster.clock.advance(20_000);
  assert.equal((await cluster.seen(() => cluster.agree(leader, "two"))).overNats, 0);
  cluster.sockets!.break();
  await cluster.clock.advance(1);
  assert.ok((await cluster.seen(() => cluster.agree(leader, "three"))).overNats >= 4);
  assert.ok(leader.replica.leading, "links that break unseat nobody");
});

Deno.test("links recover soon after a partition of any length", async () => {
  const cluster = new LinkedCluster(8);
  cluster.sockets!.backsOff = true;
  cluster.trio();
  const leader = await cluster.settled();
  const away = cluster.alive.find((node) => node !== leader)!.name;
  for (const duration of [1_200, 7_000, 90_000]) {
    cluster.sockets!.reaches = (from, to) => from !== away && to !== away;
    cluster.net.reaches = (from, to) => from.startsWith(`${away}-`) === to.startsWith(`${away}-`);
    await cluster.clock.advance(duration);
    cluster.sockets!.reaches = cluster.net.reaches = () => true;
    await cluster.clock.advance(1_500);
    assert.equal((await cluster.seen(() => cluster.agree(leader, `after ${duration}`))).overNats, 0, `${duration} ms`);
  }
});

Deno.test("a link that drops everything is closed soon", async () => {
  const cluster = new LinkedCluster(3);
  cluster.trio();
  const leader = await cluster.settled();
  cluster.sockets!.reaches = () => false;
  const before = cluster.clock.now();
  await cluster.agree(leader, "one");
  assert.ok(cluster.clock.now() - before < 2000);
  assert.ok(leader.replica.leading);
});

Deno.test("nodes with links and nodes without make one cluster", async () => {
  const cluster = new LinkedCluster(4);
  const peers = ["a", "b", "c"];
  for (const name of peers) cluster.add(name, { peers, links: name !== "c" });
  const leader = await cluster.settled();
  const { overNats, direct } = await cluster.seen(() => cluster.agree(leader, "one"));
  assert.ok(overNats > 0);
  assert.ok(leader.name === "c" ? direct === 0 : direct > 0);
});

Deno.test("a leader that is unreachable over NATS is replaced despite working links", async () => {
  const cluster = new LinkedCluster(5);
  cluster.trio();
  const leader = await cluster.settled();
  const busesOf = (name: string) => (bus: string) => bus.startsWith(`${name}-`);
  const isLeaders = busesOf(leader.name);
  cluster.net.reaches = (from, to) => isLeaders(from) === isLeaders(to);
  // The node sends continuously.
  const talk = () => {
    leader.propose("more").catch(() => {});
    leader.clock.wakeAt(leader.clock.now() + 20, talk);
  };
  talk();
  const isReplaced = () => cluster.alive.some((node) => node !== leader && node.journal.mayServe);
  await cluster.clock.until(isReplaced, 5000, "another leader");
  assert.equal(leader.journal.mayServe, false);
});

Deno.test("with a secret nothing on a link can be read", async () => {
  const cluster = new LinkedCluster(6);
  const written: string[] = [];
  cluster.sockets!.onWrite = (_, bytes) => void written.push(new TextDecoder("latin1").decode(bytes));
  cluster.trio({ secret: "a secret of the cluster" });
  const leader = await cluster.settled();
  await cluster.agree(leader, "precious");
  assert.ok(written.length > 12);
  assert.ok(written.every((text) => !text.includes("precious")));
});

Deno.test("a follower knows from its broken link that the leader is gone", async () => {
  const cluster = new LinkedCluster(7);
  cluster.trio();
  const gaps: number[] = [];
  for (let round = 0; round < 5; round++) {
    const leader = await cluster.settled();
    const killedAt = cluster.clock.now();
    leader.kill();
    await cluster.clock.until(() => cluster.leader !== undefined, 5000, "another leader");
    gaps.push(cluster.clock.now() - killedAt);
    cluster.restart(leader);
  }
  assert.ok(gaps.every((gap) => gap < 250), gaps.join(" "));
});

Deno.test("a paused leader is replaced once its lease has expired", async () => {
  const cluster = new LinkedCluster(8);
  cluster.trio();
  const gaps: number[] = [];
  for (let round = 0; round < 5; round++) {
    const leader = await cluster.settled();
    const frozenAt = cluster.clock.now();
    leader.clock.freeze();
    const isReplaced = () => cluster.alive.some((node) => node !== leader && node.replica.leading);
    await cluster.clock.until(isReplaced, 5000, "another leader");
    gaps.push(cluster.clock.now() - frozenAt);
    leader.clock.thaw();
  }
  assert.ok(gaps.every((gap) => gap > 600 && gap < 900), gaps.join(" "));
});
