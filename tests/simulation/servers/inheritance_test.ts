/**
 * Taking over a Go cluster under faults: power losses on all machines at any disk call, and missing, lagging or wiped
 * nodes. All committed data must survive, and the Go files must remain until it is taken over.
 */
import assert from "node:assert/strict";
import { goClusterNames } from "../../support/go_cluster_fixtures.ts";
import { MemoryFiles } from "../../support/memory_files.ts";
import { rounds } from "../../support/series.ts";
import { assertTakenOver, InheritingWorld } from "./inheriting_world.ts";

for (const [name, step] of [["single", rounds(2, 1)], ["deleted", rounds(5, 1)]] as const) {
  Deno.test(`${name}: power fails on all machines at every call`, async () => {
    const calls = await callsOf(name);
    assert.ok(calls > 30, `${calls} calls`);
    for (let at = 1; at <= calls; at += step) {
      const world = new InheritingWorld(name, at);
      let left = at;
      let failed = false;
      for (const files of world.disks.values()) {
        files.onCall = () => {
          if (--left === 0) {
            failed = true;
            world.losePower();
          }
          return undefined;
        };
      }
      world.start();
      await world.clock.until(() => failed, 60_000, `call ${at} of ${calls}`);
      world.start();
      await world.leader();
      await world.settled();
      for (const node of world.nodes.values()) assertTakenOver(node, world.fixture);
      world.stop();
    }
  });
}

/** Counts the writing and syncing disk calls of a takeover, on all disks together. */
async function callsOf(name: string): Promise<number> {
  const world = new InheritingWorld(name, 0);
  let calls = 0;
  for (const files of world.disks.values()) files.onCall = () => void calls++;
  world.start();
  await world.leader();
  await world.settled();
  world.stop();
  return calls;
}

Deno.test("a node that is started alone waits, says for whom, and leaves the Go files as they are", async () => {
  const world = new InheritingWorld("deleted", 1);
  world.start("b");
  const node = world.nodes.get("b")!;
  const before = world.disks.get("b")!.tree("/raft/test-cluster/raft.log");
  await world.clock.advance(30_000);
  assert.ok(!node.serving && node.alive);
  assert.ok(
    node.log.lines.some((line) => /taken over once a majority .* waiting for a, c, where/.test(line)),
    node.log.lines.join("\n"),
  );
  assert.deepEqual(world.disks.get("b")!.tree("/raft/test-cluster/raft.log"), before);
  world.start("a");
  await world.leader();
  world.start("c");
  await world.settled();
  for (const each of world.nodes.values()) assertTakenOver(each, world.fixture);
  world.stop();
});

Deno.test("a node without any files does not lead before the state is there, though it was started first", async () => {
  const world = new InheritingWorld("deleted", 2);
  world.disks.set("c", new MemoryFiles());
  world.start("c");
  await world.clock.advance(5000);
  world.start("a");
  await world.clock.advance(10_000);
  assert.ok([...world.nodes.values()].every((node) => !node.serving), "one of the three logs is not enough");
  world.start("b");
  await world.leader();
  await world.settled();
  for (const node of world.nodes.values()) assertTakenOver(node, world.fixture);
  world.stop();
});

Deno.test("stores that are lost beside their logs are filled again, from these and from other nodes", async () => {
  for (const lost of [["a"], ["a", "b"], ["a", "b", "c"]]) {
    const world = new InheritingWorld("deleted", 6);
    for (const name of lost) world.disks.get(name)!.removeTree("/store");
    world.start();
    await world.leader();
    await world.settled();
    for (const node of world.nodes.values()) assertTakenOver(node, world.fixture);
    world.stop();
  }
});

Deno.test("two nodes without any files start from scratch, and the third keeps its inherited data", async () => {
  const world = new InheritingWorld("deleted", 4);
  world.disks.set("a", new MemoryFiles());
  world.disks.set("c", new MemoryFiles());
  world.start("a", "c");
  await world.leader();
  world.start("b");
  const node = world.nodes.get("b")!;
  await world.clock.until(() => node.fatal !== undefined, 60_000, "b to stop");
  assert.match(
    node.fatal!,
    /leads a cluster with this ID that began without the state of the Go cluster, which this node/,
  );
  const files = node.files.afterKill();
  assert.ok(files.exists("/raft/test-cluster/raft.log") && files.exists("/store/foo/msgs.1.dat"));
  world.stop();
});

Deno.test("a wiped node and one that comes late go on without the leader that took the state over", async () => {
  const world = new InheritingWorld("deleted", 5);
  world.disks.set("c", new MemoryFiles());
  world.start("a", "b", "c");
  const first = await world.leader();
  await world.settled();
  first.kill();
  await world.clock.advance(1000);
  assertTakenOver(await world.leader(), world.fixture);
  world.stop();
});

for (
  const name of ["behind", "conflict", "killed", "snapshot-behind", "fresh"].filter((each) =>
    goClusterNames().includes(each)
  )
) {
  Deno.test(`${name}: a node that comes much later is brought up`, async () => {
    for (const late of ["a", "b", "c"]) {
      const world = new InheritingWorld(name, 3);
      const others = ["a", "b", "c"].filter((one) => one !== late);
      world.start(...others);
      await world.leader();
      await world.clock.advance(20_000);
      world.start(late);
      await world.settled();
      const lasts = [...world.nodes.values()].map((node) =>
        [...node.server!.machine.state.channels.values()].map((channel) => {
          const { messages } = node.server!.recorder.channels.get(channel.name)!;
          assert.equal(messages.last, channel.last);
          return [channel.name, channel.last];
        })
      );
      assert.deepEqual(lasts[1], lasts[0]);
      assert.deepEqual(lasts[2], lasts[0]);
      world.stop();
    }
  });
}
