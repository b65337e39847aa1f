/**
 * Taking over a Go cluster under faults: power losses on all machines at any disk call, and missing, lagging or wiped
 * nodes. All committed data must survive, and the Go files must remain until it is taken over.
 */
import assert from "node:assert/strict";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { rounds } from "../../support/series.ts";
import { assertTakenOver, TakeoverSimulation } from "./takeover_simulation.ts";

for (const [name, step] of [["single", rounds(2, 1)], ["deleted", rounds(5, 1)]] as const) {
  Deno.test(`${name}: power fails on all machines at every call`, async () => {
    const calls = await callsOf(name);
    assert.ok(calls > 30, `${calls} calls`);
    for (let at = 1; at <= calls; at += step) {
      const sim = new TakeoverSimulation(name, at);
      let left = at;
      let failed = false;
      for (const files of sim.disks.values()) {
        files.onCall = () => {
          if (--left === 0) {
            failed = true;
            sim.losePower();
          }
          return undefined;
        };
      }
      sim.start();
      await sim.clock.until(() => failed, 60_000, `call ${at} of ${calls}`);
      sim.start();
      await sim.leader();
      await sim.settled();
      for (const node of sim.nodes.values()) assertTakenOver(node, sim.fixture);
      sim.stop();
    }
  });
}

/** Counts the writing and syncing disk calls of a takeover, on all disks together. */
async function callsOf(name: string): Promise<number> {
  const sim = new TakeoverSimulation(name, 0);
  let calls = 0;
  for (const files of sim.disks.values()) files.onCall = () => void calls++;
  sim.start();
  await sim.leader();
  await sim.settled();
  sim.stop();
  return calls;
}

Deno.test("a node that is started alone waits, says for whom, and leaves the Go files as they are", async () => {
  const sim = new TakeoverSimulation("deleted", 1);
  sim.start("b");
  const node = sim.nodes.get("b")!;
  const before = sim.disks.get("b")!.tree("/raft/test-cluster/raft.log");
  await sim.clock.advance(30_000);
  assert.ok(!node.serving && node.alive);
  assert.ok(
    node.log.lines.some((line) => /taken over once a majority .* waiting for a, c, where/.test(line)),
    node.log.lines.join("\n"),
  );
  assert.deepEqual(sim.disks.get("b")!.tree("/raft/test-cluster/raft.log"), before);
  sim.start("a");
  await sim.leader();
  sim.start("c");
  await sim.settled();
  for (const each of sim.nodes.values()) assertTakenOver(each, sim.fixture);
  sim.stop();
});

Deno.test("a node without any files does not lead before the state is there, though it was started first", async () => {
  const sim = new TakeoverSimulation("deleted", 2);
  sim.disks.set("c", new MemoryFiles());
  sim.start("c");
  await sim.clock.advance(5000);
  sim.start("a");
  await sim.clock.advance(10_000);
  assert.ok([...sim.nodes.values()].every((node) => !node.serving), "one of the three logs is not enough");
  sim.start("b");
  await sim.leader();
  await sim.settled();
  for (const node of sim.nodes.values()) assertTakenOver(node, sim.fixture);
  sim.stop();
});

Deno.test("stores that are lost beside their logs are filled again, from these and from other nodes", async () => {
  for (const lost of [["a"], ["a", "b"], ["a", "b", "c"]]) {
    const sim = new TakeoverSimulation("deleted", 6);
    for (const name of lost) sim.disks.get(name)!.removeTree("/store");
    sim.start();
    await sim.leader();
    await sim.settled();
    for (const node of sim.nodes.values()) assertTakenOver(node, sim.fixture);
    sim.stop();
  }
});

Deno.test("two nodes without any files start from scratch, and the third keeps its inherited data", async () => {
  const sim = new TakeoverSimulation("deleted", 4);
  sim.disks.set("a", new MemoryFiles());
  sim.disks.set("c", new MemoryFiles());
  sim.start("a", "c");
  await sim.leader();
  sim.start("b");
  const node = sim.nodes.get("b")!;
  await sim.clock.until(() => node.fatal !== undefined, 60_000, "b to stop");
  assert.match(
    node.fatal!,
    /leads a cluster with this ID that began without the state of the Go cluster, which this node/,
  );
  const files = node.files.afterKill();
  assert.ok(files.exists("/raft/test-cluster/raft.log") && files.exists("/store/foo/msgs.1.dat"));
  sim.stop();
});

Deno.test("a wiped node and one that comes late go on without the leader that took the state over", async () => {
  const sim = new TakeoverSimulation("deleted", 5);
  sim.disks.set("c", new MemoryFiles());
  sim.start("a", "b", "c");
  const first = await sim.leader();
  await sim.settled();
  first.kill();
  await sim.clock.advance(1000);
  assertTakenOver(await sim.leader(), sim.fixture);
  sim.stop();
});

for (
  const name of ["behind", "conflict", "killed", "snapshot-behind", "fresh"]
) {
  Deno.test(`${name}: a node that comes much later is brought up`, async () => {
    for (const late of ["a", "b", "c"]) {
      const sim = new TakeoverSimulation(name, 3);
      const others = ["a", "b", "c"].filter((one) => one !== late);
      sim.start(...others);
      await sim.leader();
      await sim.clock.advance(20_000);
      sim.start(late);
      await sim.settled();
      const lasts = [...sim.nodes.values()].map((node) =>
        [...node.server!.machine.state.channels.values()].map((channel) => {
          const { messages } = node.server!.recorder.channels.get(channel.name)!;
          assert.equal(messages.last, channel.last);
          return [channel.name, channel.last];
        })
      );
      assert.deepEqual(lasts[1], lasts[0]);
      assert.deepEqual(lasts[2], lasts[0]);
      sim.stop();
    }
  });
}
