/** Logs that may lack acknowledged entries, after a power loss with `sync` off or a disk rollback. */
import assert from "node:assert/strict";
import { TestCluster, type TestNode } from "../../../tests/support/raft/raft_cluster.ts";

Deno.test("a rolled-back disk is detected, and its node catches up before it votes", async () => {
  const cluster = new TestCluster(82);
  cluster.trio();
  const leader = await cluster.untilLeader();
  const victim = cluster.alive.find((node) => node !== leader)!;
  await cluster.clock.advance(500);
  const backup = victim.files.afterKill();
  for (let i = 0; i < 10; i++) await cluster.done(leader.propose(`m${i}`));
  await cluster.clock.advance(500);
  victim.kill();
  const back = cluster.restart(victim, {}, backup);
  await cluster.clock.advance(2000);
  assert.ok([...back.lines, ...leader.lines].some((line) => line.includes("went back in time")), back.lines.join("\n"));
  await cluster.untilEqual();
});

Deno.test("a node whose machine rebooted with an unsynced log votes only after it has caught up", async () => {
  const cluster = new TestCluster(85);
  const options = { sync: false, machineBoot: "first" };
  cluster.trio(options);
  const leader = await cluster.untilLeader();
  for (let i = 0; i < 10; i++) await cluster.done(leader.propose(`m${i}`));
  const victim = cluster.alive.find((node) => node !== leader)!;
  victim.kill();
  const back = cluster.restart(victim, { ...options, machineBoot: "second" }, victim.files.afterCrash(() => 0));
  await cluster.untilEqual();
  assert.equal(back.replica.applied.length, 10);
  // With the next heartbeat the node asks for what it may still lack.
  await cluster.clock.advance(500);
  leader.kill();
  await cluster.untilLeader(10_000);
});

Deno.test("an unsynced log that is truncated at a corrupt record may lack acknowledged entries", async () => {
  for (const [seed, sync] of [[1, false], [2, false], [3, false], [4, true]] as const) {
    const cluster = new TestCluster(seed);
    const options = { sync, machineBoot: "first" };
    cluster.trio(options);
    const leader = await cluster.untilLeader();
    for (let i = 0; i < 10; i++) await cluster.done(leader.propose(`m${i}`));
    await cluster.untilEqual();
    const victim = cluster.alive.find((node) => node !== leader)!;
    victim.kill();
    leader.kill();
    // With fsync, only unacknowledged bytes at the tail can be truncated.
    const left = victim.files.afterKill();
    const file = left.open("/raft/test/log/00000001.wal", { mode: "existing" });
    file.writeAt(new Uint8Array(8).fill(0x5a), sync ? file.size() : file.size() / 2);
    file.close();
    const back = cluster.restart(victim, options, left);
    await cluster.clock.advance(3_000);
    assert.ok(back.lines.some((line) => line.includes("unfinished write")), back.lines.join("\n"));
    assert.equal(cluster.leader !== undefined, sync, `sync ${sync}`);
    cluster.restart(leader, options);
    await cluster.untilLeader(5_000);
    await cluster.untilEqual();
    assert.equal(back.replica.applied.length, 10);
  }
});

Deno.test("a log that is not trusted stays so when the process alone is restarted, also with sync switched on", async () => {
  const cluster = new TestCluster(86);
  const options = { sync: false, machineBoot: "first" };
  cluster.trio(options);
  const leader = await cluster.untilLeader();
  await cluster.done(leader.propose("m"));
  const [one, other] = cluster.alive.filter((node) => node !== leader);
  // The leader and one more node are down. The third lost its tail, and no node can tell it what it lacks.
  leader.kill();
  one!.kill();
  other!.kill();
  const lost = other!.files.afterCrash(() => 0);
  const second = cluster.restart(other!, { ...options, machineBoot: "second" }, lost);
  await cluster.clock.advance(100);
  second.kill();
  cluster.restart(second, { sync: true, machineBoot: "second" });
  cluster.restart(one!, options);
  await cluster.untilLeader(60_000);
  assert.ok(cluster.alive.some((node) => node.lines.some((line) => line.includes("may be lost"))));
});

Deno.test("after all machines rebooted with unsynced logs, the longest log wins and the loss is logged", async () => {
  for (let seed = 0; seed < 10; seed++) {
    const cluster = new TestCluster(400 + seed);
    const options = { sync: false, machineBoot: "first" };
    const nodes = cluster.trio(options);
    const leader = await cluster.untilLeader();
    for (let i = 0; i < 10; i++) await cluster.done(leader.propose(`m${i}`));
    await cluster.clock.advance(500);
    for (const node of nodes) node.kill();
    const keeps = nodes[seed % 3]!;
    for (const node of nodes) {
      const lost = node.files.afterCrash((change) =>
        node === keeps && change.kind === "write" ? change.bytes.length : 0
      );
      cluster.restart(node, { ...options, machineBoot: "second" }, lost);
    }
    const next = await cluster.untilLeader(60_000);
    await cluster.clock.advance(2000);
    assert.equal(next.name, keeps.name, `seed ${seed}`);
    assert.equal(next.replica.applied.length, 10);
    assert.ok(next.lines.some((line) => line.includes("may be lost")));
    await cluster.untilEqual();
  }
});

Deno.test("where all machines were restarted, the longest log leads, though its node compared last", async () => {
  const cluster = new TestCluster(500);
  const options = { sync: false, machineBoot: "first" };
  const nodes = cluster.trio(options);
  await cluster.untilLeader();
  await cluster.done(cluster.leader!.propose("m"));
  await cluster.untilEqual();
  for (const node of nodes) node.kill();
  const again = { ...options, machineBoot: "second" };
  const [keeps, ...others] = nodes as [TestNode, TestNode, TestNode];
  cluster.restart(keeps, again, keeps.files.afterCrash(() => Infinity));
  // The node checks once per second; the others compare their logs in between.
  await cluster.clock.advance(600);
  for (const node of others) cluster.restart(node, again, node.files.afterCrash(() => 0));
  assert.equal((await cluster.untilLeader(5_000)).name, keeps.name);
});

Deno.test("a repaired node counts as trusted at once for another node that loses power", async () => {
  const cluster = new TestCluster(88);
  const options = { sync: false, machineBoot: "first" };
  cluster.trio(options);
  const leader = await cluster.untilLeader();
  await cluster.done(leader.propose("m"));
  const lose = (node: TestNode) => {
    node.kill();
    return cluster.restart(node, { ...options, machineBoot: "second" }, node.files.afterCrash(() => 0));
  };
  const first = lose(cluster.alive.find((node) => node !== leader)!);
  const isInStep = () => first.replica.applied.length === 1 && first.journal.status().alarms.length === 0;
  await cluster.clock.until(isInStep, 500, "one in step");
  const second = lose(leader);
  await cluster.untilLeader(5_000);
  assert.ok(!second.lines.some((line) => line.includes("may be lost")), second.lines.join("\n"));
});

Deno.test("where one founder was never there, and another one lost its log, the third leads once all are there", async () => {
  const cluster = new TestCluster(89);
  const options = { sync: false, machineBoot: "first", peers: ["a", "b", "c"] };
  const nodes = ["a", "b"].map((name) => cluster.add(name, options));
  const leader = await cluster.untilLeader(5_000);
  await cluster.done(leader.propose("m"));
  await cluster.untilEqual();
  const [keeps, loses] = leader === nodes[0] ? [nodes[0]!, nodes[1]!] : [nodes[1]!, nodes[0]!];
  for (const node of nodes) node.kill();
  cluster.add("c", options);
  cluster.restart(keeps, options);
  cluster.restart(loses, { ...options, machineBoot: "second" }, loses.files.afterCrash(() => 0));
  assert.equal((await cluster.untilLeader(5_000)).name, keeps.name);
  await cluster.untilEqual();
});
