import assert from "node:assert/strict";
import { TestCluster } from "../../tests/support/raft/raft_cluster.ts";
import { mayYetCommit } from "../ports/journal.ts";

Deno.test("three nodes with the same list of peers elect one leader within a second and agree", async () => {
  const cluster = new TestCluster();
  cluster.trio();
  const leader = await cluster.untilLeader(1000);
  await cluster.clock.advance(500);
  assert.equal(cluster.alive.filter((node) => node.replica.leading).length, 1);
  const results = ["x", "y", "z"].map((text) => leader.propose(text));
  await cluster.clock.advance(200);
  for (const outcomes of await Promise.all(results)) assert.deepEqual(outcomes, [{ kind: "done" }]);
  await cluster.untilEqual();
  assert.equal(leader.replica.applied.length, 3);
  const identity = leader.journal.status().identity;
  assert.match(identity, /^[0-9a-f]{32}$/);
  for (const node of cluster.alive) assert.equal(node.journal.status().identity, identity);
});

/** A publisher without retries: commits on the current leader every `pause` ms, and records what was acknowledged. */
class Publisher {
  acked: string[] = [];
  sent = 0;
  #stopped = false;

  constructor(readonly cluster: TestCluster, pause: number) {
    const next = () => {
      if (this.#stopped) return;
      const leader = cluster.leader;
      if (leader?.journal.mayServe) {
        const text = `p${++this.sent}`;
        leader.propose(text).then(() => this.acked.push(text), () => {});
      }
      cluster.clock.wakeAt(cluster.clock.now() + pause, next);
    };
    next();
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Every acknowledged text was applied exactly once on every living node. */
  check(): void {
    for (const node of this.cluster.alive) {
      const applied = node.replica.applied.map((line) => line.slice(line.indexOf(":") + 1));
      const once = new Set(applied);
      assert.equal(once.size, applied.length, `node ${node.name} applied something twice`);
      for (const text of this.acked) assert.ok(once.has(text), `node ${node.name} lacks ${text}`);
    }
  }
}

Deno.test("the leader is killed under load, a new one leads, and the old one comes back with everything", async () => {
  const cluster = new TestCluster(3);
  cluster.trio();
  const first = await cluster.untilLeader();
  const publisher = new Publisher(cluster, 3);
  await cluster.clock.advance(300);
  first.kill();
  const killedAt = cluster.clock.now();
  const second = await cluster.untilLeader();
  const gap = cluster.clock.now() - killedAt;
  assert.ok(gap < 1500, `${gap} ms without a leader`);
  assert.notEqual(second, first);
  await cluster.clock.advance(200);
  const back = cluster.restart(first);
  await cluster.clock.advance(1000);
  publisher.stop();
  await cluster.untilEqual();
  publisher.check();
  assert.ok(publisher.acked.length > 200);
  assert.ok(back.replica.applied.length > 0);
});

Deno.test("a power loss of all nodes at once loses nothing that was acknowledged", async () => {
  const cluster = new TestCluster(4);
  const nodes = cluster.trio();
  await cluster.untilLeader();
  const publisher = new Publisher(cluster, 2);
  await cluster.clock.advance(300);
  publisher.stop();
  for (const node of nodes) node.kill();
  for (const node of nodes) cluster.restart(node, {}, node.files.afterCrash(() => 0));
  await cluster.untilLeader(3000);
  await cluster.clock.advance(500);
  await cluster.untilEqual();
  publisher.check();
  assert.ok(publisher.acked.length > 100);
});

Deno.test("a node without id and peers joins by itself, also before there is a cluster, and keeps its id", async () => {
  const cluster = new TestCluster(5);
  const joiner = cluster.add("", { logPath: "/raft-d" });
  const id = joiner.journal.nodeId;
  assert.match(id, /^[0-9A-Za-z]{22}$/);
  await cluster.clock.advance(60_000);
  assert.ok(joiner.lines.some((line) => line.includes("still trying to join")), joiner.lines.join("\n"));
  cluster.trio();
  const leader = await cluster.untilLeader();
  await cluster.done(leader.propose("x"));
  await cluster.clock.advance(3000);
  await cluster.untilEqual();
  const members = leader.journal.status().members;
  assert.deepEqual(
    members.filter((member) => member.voter).map((member) => member.id).sort(),
    ["a", "b", "c", id].sort(),
  );
  joiner.kill();
  const again = cluster.restart(joiner, { logPath: "/raft-d" });
  assert.equal(again.journal.nodeId, id);
  await cluster.clock.advance(2000);
  assert.deepEqual(again.replica.applied.length, 1);
});

Deno.test("a leader that is stopped transfers its leadership first", async () => {
  const cluster = new TestCluster(6);
  cluster.trio();
  const first = await cluster.untilLeader();
  const publisher = new Publisher(cluster, 2);
  await cluster.clock.advance(200);
  const stoppedAt = cluster.clock.now();
  let stopped = false;
  first.journal.stop().then(() => {
    stopped = true;
    first.alive = false;
  });
  await cluster.clock.until(
    () => cluster.leader !== undefined && cluster.leader !== first && cluster.leader.journal.mayServe,
    2000,
  );
  const gap = cluster.clock.now() - stoppedAt;
  assert.ok(gap <= 300, `${gap} ms until another node serves`);
  await cluster.clock.advance(1000);
  assert.ok(stopped, "the old leader has stopped");
  assert.equal(first.fatal, undefined);
  publisher.stop();
  await cluster.untilEqual();
  publisher.check();
});

Deno.test("a stopping node leaves its requests to the other nodes instead of failing them", async () => {
  const cluster = new TestCluster(6);
  const nodes = cluster.trio();
  const leader = await cluster.untilLeader();
  for (const node of nodes) if (node !== leader) node.kill();
  const error = (promise: Promise<unknown>) => promise.then(() => undefined, (error) => error);
  const inFlight = error(leader.propose("in flight"));
  const stopped = leader.journal.stop();
  await cluster.clock.advance(700);
  await cluster.done(stopped);
  leader.alive = false;
  assert.ok(mayYetCommit(await inFlight));
  assert.ok(mayYetCommit(await error(leader.propose("late"))));
});

Deno.test("a leader without a quorum steps down and sends no replies; service resumes with the quorum", async () => {
  const cluster = new TestCluster(7);
  const nodes = cluster.trio();
  const leader = await cluster.untilLeader();
  const others = nodes.filter((node) => node !== leader);
  for (const node of others) node.kill();
  const result = leader.propose("in flight").then(() => "agreed", (error) => error.code);
  await cluster.clock.advance(1500);
  assert.equal(await result, "unknown");
  assert.equal(leader.replica.leading, false);
  assert.equal(leader.journal.mayServe, false);
  await assert.rejects(leader.propose("nobody leads"), { code: "not-leader", message: "node is not the leader" });
  cluster.restart(others[0]!);
  const next = await cluster.untilLeader();
  await cluster.done(next.propose("after"));
  await cluster.untilEqual();
  assert.ok(next.replica.applied.some((line) => line.endsWith(":after")));
});

Deno.test("a follower that lost its disk rejoins and catches up", async () => {
  const cluster = new TestCluster(13);
  cluster.trio();
  const leader = await cluster.untilLeader();
  for (let i = 0; i < 20; i++) leader.propose(`m${i}`);
  await cluster.clock.advance(500);
  const victim = cluster.alive.find((node) => node !== leader)!;
  victim.kill();
  await cluster.clock.advance(200);
  const blank = cluster.add(victim.name, { peers: ["a", "b", "c"] });
  await cluster.clock.advance(4000);
  assert.equal(blank.fatal, undefined);
  await cluster.untilEqual();
  assert.equal(blank.replica.applied.length, 20);
  const member = leader.journal.status().members.find((one) => one.id === victim.name);
  assert.equal(member?.voter, true);
});

Deno.test("equal seeds give equal traces", async () => {
  const trace = async () => {
    const cluster = new TestCluster(77);
    const lines: string[] = [];
    const publish = cluster.net.route.bind(cluster.net);
    cluster.net.route = (from, parcel) => {
      lines.push(`${cluster.clock.now()} ${from.name} ${parcel.subject} ${parcel.payload.length}`);
      return publish(from, parcel);
    };
    cluster.trio();
    const leader = await cluster.untilLeader();
    const publisher = new Publisher(cluster, 7);
    await cluster.clock.advance(300);
    leader.kill();
    await cluster.clock.advance(2000);
    cluster.restart(leader);
    await cluster.clock.advance(1000);
    publisher.stop();
    return lines.join("\n");
  };
  const first = await trace();
  assert.ok(first.length > 10_000);
  assert.equal(await trace(), first);
});

Deno.test("under light load a commit is sent at once, and later commits of the turn share the next append", async () => {
  const cluster = new TestCluster();
  cluster.trio();
  const leader = await cluster.untilLeader(1000);
  // Between two iterations of the leader's loop.
  await cluster.clock.advance(105.7);
  const outstanding = () => leader.journal.status().peers.map((peer) => peer.messagesInFlight);
  assert.deepEqual(outstanding(), [0, 0]);
  const first = leader.propose("calm");
  assert.deepEqual(outstanding(), [1, 1]);
  const others = [leader.propose("soon"), leader.propose("after")];
  assert.deepEqual(outstanding(), [1, 1]);
  await cluster.clock.advance(100);
  await Promise.all([first, ...others]);
});

Deno.test("a stopping leader transfers its leadership to the follower that has kept up longest", async () => {
  for (const seed of [1, 2, 3, 4]) {
    const cluster = new TestCluster(seed);
    cluster.trio();
    const leader = await cluster.untilLeader(1000);
    await cluster.clock.advance(500);
    const [first, second] = cluster.alive.filter((node) => node !== leader);
    const young = seed % 2 === 0 ? first! : second!;
    const old = young === first ? second! : first!;
    young.kill();
    const meanwhile = leader.propose("meanwhile");
    await cluster.clock.advance(500);
    await meanwhile;
    cluster.restart(young);
    await cluster.untilEqual();
    await cluster.clock.advance(500);
    void leader.journal.stop();
    await cluster.clock.advance(20);
    const next = await cluster.untilLeader(1000);
    assert.equal(next.name, old.name, `seed ${seed}`);
  }
});
