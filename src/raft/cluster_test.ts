/** The life cycle of a node: its start, its orderly stop and its failure. */
import assert from "node:assert/strict";
import { TestCluster, TestNode } from "../../tests/support/raft/raft_cluster.ts";
import { MemoryFiles } from "../../tests/support/virtual/memory_files.ts";
import { FileFailed } from "../ports/files.ts";
import { Text } from "../protocol/errors.ts";
import { OPERATIONS_VERSION } from "../protocol/features.ts";
import { readMember } from "./members/mod.ts";
import type { RaftOptions } from "./mod.ts";
import { nodeSubject } from "./wire/mod.ts";

/** A cluster of one node that has not started yet. `subjects` are its open subscriptions. */
function single(options: Partial<RaftOptions> = {}) {
  const cluster = new TestCluster();
  const subjects: string[] = [];
  const connect = cluster.net.connect.bind(cluster.net);
  cluster.net.connect = (name, clock) => {
    const bus = connect(name, clock);
    const subscribe = bus.subscribe.bind(bus);
    bus.subscribe = (subject, handler) => {
      const subscription = subscribe(subject, handler);
      subjects.push(subject);
      return { unsubscribe: () => (subscription.unsubscribe(), void subjects.splice(subjects.indexOf(subject), 1)) };
    };
    return bus;
  };
  const node = new TestNode(cluster, "a", new MemoryFiles(), { bootstrap: true, ...options });
  cluster.nodes.set("a", node);
  const lead = async () => {
    await cluster.done(node.start());
    await cluster.untilLeader();
    await cluster.clock.advance(1730);
  };
  const member = () => readMember(node.files.afterKill(), "/raft/test/member")!;
  return { cluster, clock: cluster.clock, node, journal: node.journal, subjects, lead, member };
}

Deno.test("a node that has not started serves nothing and knows nothing", async () => {
  const { journal, node } = single();
  assert.deepEqual([journal.role, journal.mayServe, await journal.confirm()], ["Follower", false, false]);
  assert.deepEqual([journal.followerReads.isAvailable, await journal.followerReads.catchUp()], [false, false]);
  assert.deepEqual([journal.agreedTime, journal.timeReports, journal.memberMemory()], [undefined, [], undefined]);
  assert.deepEqual([await journal.unresponsiveMembers(), journal.hasSpaceFor(1)], [[], true]);
  assert.deepEqual(await journal.recall("m", 1, 1, 1, () => true), { kind: "unknown" });
  assert.equal(await journal.changeMembers("adding", "b", false), Text.notLeader);
  await assert.rejects(node.propose("x"), { code: "not-leader" });
  assert.deepEqual(journal.describe(), {
    ...{ node_id: "a", role: "Follower", term: 0, elections: 0, leader: "", identity: "", members: [], alarms: [] },
    ...{ last_index: 0, commit: 0, applied: 0, snapshot_index: 0, log_bytes: 0 },
  });
});

Deno.test("a stop ends the leadership, the subscriptions and the periodic work, and releases the directory", async () => {
  const { cluster, clock, node, journal, subjects, lead, member } = single({ allowAddRemoveNode: true });
  await lead();
  assert.deepEqual([member().stopped, journal.followerReads.isAvailable], [false, false]);
  await cluster.done(journal.stop());
  assert.deepEqual([journal.role, node.replica.leading, member().stopped], ["Shutdown", false, true]);
  assert.deepEqual([subjects, node.buses.map(({ connected }) => connected)], [[], [false, false]]);
  assert.notEqual(node.files.lock("/raft/test/lock"), undefined);
  const [stoppedAt, timers] = [clock.now(), [] as number[]];
  for (let at = clock.nextAt; at !== undefined && timers.length < 5; at = clock.nextAt) {
    timers.push(Math.round(at - stoppedAt));
    await clock.advance(at - clock.now());
  }
  assert.deepEqual(timers, [200, 1000], "only the stop's own time limits remain");
});

Deno.test("a stop waits 200 ms for NATS, and one second for the entry that is being applied", async () => {
  for (const [isNatsStuck, duration] of [[true, 200], [false, 1000]] as const) {
    const { cluster, clock, node, journal, lead } = single();
    await lead();
    const never = () => new Promise<never>(() => {});
    if (isNatsStuck) node.buses[0]!.flush = never;
    else Object.assign(node.replica, { apply: never });
    const proposal = node.propose("x").catch(({ code }) => code);
    await clock.advance(20);
    const begun = clock.now();
    await cluster.done(journal.stop());
    assert.equal(Math.round(clock.now() - begun), duration);
    assert.deepEqual(await proposal, isNatsStuck ? [{ kind: "done" }] : "unknown");
  }
});

Deno.test("a stop that cannot be recorded is logged", async () => {
  const { cluster, node, journal, lead, member } = single();
  await lead();
  node.files.onCall = ({ path }) => path.includes("member") ? { code: "other" } : undefined;
  await cluster.done(journal.stop());
  assert.match(node.lines.at(-1)!, /^ERR cluster log: this stop is not an orderly one: .*injected failure/);
  assert.equal(member().stopped, false);
});

Deno.test("a follower that stops serves no reads, and syncs its log although fsync is off", async () => {
  const cluster = new TestCluster();
  cluster.trio({ sync: false });
  const leader = await cluster.untilLeader();
  await cluster.clock.advance(300);
  const follower = cluster.alive.find((node) => node !== leader)!;
  await cluster.done(leader.propose("x"));
  await cluster.untilEqual();
  assert.equal(follower.journal.followerReads.isAvailable, true);
  const { lastIndex } = follower.journal.status();
  await cluster.done(follower.journal.stop());
  assert.equal(follower.journal.followerReads.isAvailable, false);
  const restarted = new TestNode(cluster, follower.name, follower.files.afterCrash(() => 0), {});
  assert.equal(restarted.journal.status().lastIndex, lastIndex);
});

Deno.test("a leader whose transfer has failed says goodbye, so that another leads long before the timeout", async () => {
  const cluster = new TestCluster();
  cluster.trio({ heartbeatTimeout: 5000 });
  const leader = await cluster.untilLeader();
  await cluster.clock.advance(300);
  cluster.net.tellsNoResponders = () => false;
  // Without its acknowledgements, no follower can take over.
  cluster.net.loses = (_, to) => to === `${leader.name}-raft_snap`;
  leader.propose("x").catch(() => {});
  await cluster.done(leader.journal.stop());
  assert.notEqual(await cluster.untilLeader(1500), leader);
});

Deno.test("a failure ends the service at once, and the process when NATS has had 100 ms", async () => {
  const cases = [
    [new FileFailed("other", "/f", "broken"), /^cluster log: broken$/],
    [new TypeError("bug"), /^cluster log: TypeError: bug\n +at /],
  ] as const;
  for (const [failure, reason] of cases) {
    const { clock, node, journal, subjects, lead, member } = single();
    await lead();
    node.buses[0]!.flush = () => new Promise(() => {});
    node.replica.failure = failure;
    const refused = assert.rejects(node.propose("x"), { code: "unknown" });
    await clock.until(() => journal.role === "Shutdown", 50);
    assert.deepEqual([node.replica.leading, journal.mayServe], [false, false]);
    await refused;
    await assert.rejects(node.propose("y"), { code: "not-leader" });
    await journal.stop();
    await clock.advance(99);
    assert.equal(node.alive, true);
    await clock.advance(1);
    assert.match(node.fatal!, reason);
    assert.deepEqual([node.exitCode, subjects, member().stopped], [1, [], false]);
  }
});

Deno.test("a failed start logs what was found, and releases the connections and the directory", async () => {
  const { cluster, node, journal } = single();
  cluster.net.maxPayload = 8191;
  await assert.rejects(node.start(), /NATS takes messages of 8191 bytes at most; clustering needs 8192/);
  assert.match(node.lines.join(), /nothing, this node is new/);
  assert.deepEqual([journal.role, node.buses.map(({ connected }) => connected)], ["Shutdown", [false]]);
  assert.notEqual(node.files.lock("/raft/test/lock"), undefined);
});

Deno.test("the store learns the cluster's identity when it is drawn and at each start, or the node fails", async () => {
  const { cluster, node, journal, lead } = single();
  const told: string[] = [];
  Object.assign(node.replica, { belongTo: (identity: string) => void told.push(identity) });
  await lead();
  assert.deepEqual(told, [journal.status().identity]);
  node.kill();
  const restarted = cluster.restart(node);
  Object.assign(restarted.replica, { belongTo: (identity: string) => Promise.reject(identity) });
  await cluster.clock.advance(200);
  assert.equal(restarted.fatal, `cluster log: ${told[0]}`);
});

Deno.test("the elections are counted from the start of the process, and are logged on request", async () => {
  const { cluster, node, journal, lead } = single();
  await lead();
  const { term } = journal.status();
  node.kill();
  const restarted = cluster.restart(node, { raftLogging: true });
  await cluster.untilLeader();
  assert.deepEqual([restarted.journal.status().term, restarted.journal.status().elections], [term + 1, 1]);
  assert.ok(restarted.lines.includes(`INF raft: leader in term ${term + 1}, leader "a"`));
  assert.doesNotMatch(node.lines.join("\n"), /^INF raft: leader in/m);
});

Deno.test("the members learn each other's release, status page and start, and agree on the time", async () => {
  const cluster = new TestCluster();
  const peers = ["a", "b", "c"];
  for (const name of peers) cluster.add(name, { peers, statusPage: name === "b" ? "http://b" : "" });
  await cluster.untilLeader();
  await cluster.clock.advance(1500);
  const { journal } = cluster.nodes.get("a")!;
  assert.deepEqual([journal.operationsVersion, journal.outdatedMembers], [OPERATIONS_VERSION, []]);
  assert.deepEqual(journal.describe().members.map((each) => each.status_page), [undefined, "http://b", undefined]);
  assert.deepEqual([journal.knownSince("b")! < 100, journal.knownSince("x")], [true, undefined]);
  assert.notEqual(journal.agreedTime, undefined);
});

Deno.test("a leader steps down once its disk has stalled for 300 ms, or for half of a shorter lease", async () => {
  for (const [leaseTimeout, limit] of [[800, 300], [400, 200]] as const) {
    const cluster = new TestCluster();
    cluster.net.delay = () => 1;
    cluster.trio({ leaseTimeout });
    const leader = await cluster.untilLeader();
    await cluster.clock.advance(500);
    for (const [stall, leads] of [[limit - 1, true], [limit, false]] as const) {
      leader.journal.standsStill(cluster.clock.now() - stall);
      await cluster.clock.advance(50);
      assert.equal(leader.journal.mayServe, leads);
    }
  }
});

Deno.test("a leader prepares its state before it answers a follower's read, and names the silent members", async () => {
  const cluster = new TestCluster();
  cluster.trio();
  const leader = await cluster.untilLeader();
  await cluster.clock.advance(300);
  const [follower, gone] = cluster.alive.filter((node) => node !== leader);
  let prepared = 0;
  leader.journal.followerReads.beforeRead(() => void prepared++);
  assert.deepEqual([await cluster.done(follower!.journal.followerReads.catchUp()), prepared], [true, 1]);
  gone!.kill();
  assert.deepEqual(await cluster.done(leader.journal.unresponsiveMembers()), [gone!.name]);
  follower!.kill();
  const confirmed = leader.journal.confirm();
  await cluster.clock.until(() => leader.journal.role !== "Leader", 2000);
  assert.equal(await cluster.done(confirmed, 0), false);
  await cluster.clock.until(() => leader.journal.role === "Candidate", 5000);
});

Deno.test("a member whose state differs from the others' stops, and is renewed at its next start", async () => {
  const cluster = new TestCluster();
  for (const { name, replica } of cluster.trio()) Object.assign(replica, { digest: name === "c" ? 2 : 1 });
  const { files } = cluster.nodes.get("c")!;
  await cluster.clock.until(() => cluster.alive.length < 3, 5000);
  assert.match(cluster.nodes.get("c")!.fatal!, /^the state of this .*: this node stops\. Started again, it sets/);
  assert.equal(readMember(files.afterKill(), "/raft/test/member")!.renewal, "due");
});

Deno.test("the members are logged at the start and with each change, and so is a clock that differs", async () => {
  const cluster = new TestCluster();
  const first = cluster.add("a", { bootstrap: true });
  await cluster.untilLeader();
  const second = cluster.add("b");
  second.clock.shiftWall(3_600_000_000_000n);
  await cluster.clock.advance(2000);
  const logged = ({ lines }: TestNode) => lines.flatMap((line) => /cluster members: (.*)/.exec(line)?.[1] ?? []);
  assert.deepEqual(logged(first), ["a", "a, b (learner)", "a, b"]);
  assert.match(first.journal.status().alarms.join(), /clock/);
  first.kill();
  const restarted = cluster.restart(first);
  await cluster.clock.advance(1);
  assert.deepEqual(logged(restarted), ["a, b"]);
});

Deno.test("a message that cannot be read is logged once, and a replica that cannot lead ends the process", async () => {
  const { cluster, clock, node } = single();
  Object.assign(node.replica, {
    lead: () => new Promise((_, fail) => clock.wakeAt(clock.now() + 50, () => fail("no"))),
  });
  await cluster.done(node.start());
  const subject = new TextEncoder().encode(nodeSubject("test", "a", "c"));
  for (let i = 0; i < 2; i++) cluster.net.connect("other").publish(subject, new Uint8Array(20));
  await clock.until(() => !node.alive, 2000);
  assert.equal(node.lines.filter((line) => line.startsWith("WRN dropped a message: ")).length, 1);
  assert.equal(node.fatal, "cluster log: no");
});

Deno.test("a follower that stops applies the committed entries that it was batching", async () => {
  const cluster = new TestCluster();
  cluster.trio();
  const leader = await cluster.untilLeader();
  await cluster.clock.advance(300);
  const { journal, replica } = cluster.alive.find((node) => node !== leader)!;
  await cluster.done(leader.propose("x"));
  await cluster.clock.until(() => journal.status().commit === leader.journal.status().commit, 500);
  assert.deepEqual(replica.applied, []);
  await cluster.done(journal.stop());
  assert.deepEqual(replica.applied, leader.replica.applied);
});
