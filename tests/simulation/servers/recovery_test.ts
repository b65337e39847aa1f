/** Servers that lost their log or part of their store: the remaining data is compared and repaired, never mixed. */
import assert from "node:assert/strict";
import { DEFAULT_LIMITS } from "../../../src/protocol/limits.ts";
import type { ServerSettings } from "../../../src/server/mod.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { copyTree } from "./faults/disk_copies.ts";
import { Harness, stored } from "./harness.ts";
import type { SimulatedNode } from "./simulated_node.ts";

function test(
  name: string,
  run: (sim: Harness) => Promise<void>,
  settings: Partial<ServerSettings> = {},
): void {
  Deno.test(name, async () => {
    const sim = await Harness.start(settings);
    try {
      await sim.connect("me");
      await run(sim);
    } finally {
      sim.stop();
    }
  });
}

async function publish(sim: Harness, count: number, text = "message", channel = "foo"): Promise<void> {
  for (let i = 0; i < count; i++) assert.equal(await sim.publish("me", channel, `${text} ${i}`), "");
}

/** Kills a node, changes its disk, and starts it again. */
function restartWith(sim: Harness, node: SimulatedNode, change: (files: MemoryFiles) => void): SimulatedNode {
  node.kill();
  const files = node.files.afterKill();
  change(files);
  return sim.begin(node.name, files);
}

/** Waits until a node that lost its log has started as a new incarnation. */
async function untilNewIncarnation(sim: Harness, node: SimulatedNode): Promise<void> {
  const line = /this node starts empty as incarnation/;
  await sim.clock.until(() => node.log.lines.some((each) => line.test(each)), 20_000, "the node that lost its log");
}

const threeVoters = async (sim: Harness) => {
  const leader = await sim.leader();
  await sim.clock.until(
    () => leader.journal!.status().members.every(({ voter }) => voter),
    20_000,
    "three voters",
  );
};

function tells(node: SimulatedNode, text: RegExp): void {
  assert.match(node.log.lines.join("\n"), text);
}

for (const [path, count] of [["the log", 10], ["a snapshot", 150]] as const) {
  test(`the log is lost, the store is not: the node comes back by ${path}, and all hold the same`, async (sim) => {
    await publish(sim, count);
    const back = restartWith(sim, sim.followers[0]!, (files) => files.removeTree("/raft"));
    await untilNewIncarnation(sim, back);
    await threeVoters(sim);
    assert.equal((await sim.converged(stored)).length, count);
    tells(back, /disagreed: streaming state was recovered but cluster log path "\/raft" is empty/);
    if (count > 100) tells(back, /what the store holds, 1 to 1\d\d, is kept: other nodes hold the same/);
    assert.doesNotMatch(back.log.lines.join("\n"), /is dropped/);
    await publish(sim, 5, "after");
    assert.equal((await sim.converged(stored)).length, count + 5);
  });
}

const IDLE = { ...DEFAULT_LIMITS, channels: [{ ...DEFAULT_LIMITS.channels[0]!, maxInactivity: 3_000_000_000n }] };

for (const [path, count] of [["the log", 3], ["a snapshot", 150]] as const) {
  test(
    `the channel was recreated meanwhile: what the store holds is dropped, by ${path}; nothing is mixed`,
    async (sim) => {
      await publish(sim, 5, "old");
      assert.equal((await sim.converged(stored)).length, 5);
      // Stores lag a little behind the log.
      await sim.pass(2_000);
      const away = sim.followers[0]!;
      away.kill();
      await sim.clock.until(
        () => [...sim.nodes.values()].every((node) => !node.alive || !node.server!.machine.state.channels.has("foo")),
        30_000,
        "the deletion",
      );
      await publish(sim, count, "new");
      const back = restartWith(sim, away, (files) => files.removeTree("/raft"));
      await untilNewIncarnation(sim, back);
      if (count > 100) await threeVoters(sim);
      const texts = await sim.converged(stored);
      assert.equal(texts.length, count);
      assert.ok(texts.every((text) => text.includes("new")), texts.join());
      if (count > 100) tells(back, /what the store holds, 1 to 5, is dropped: no other node holds the same/);
      await threeVoters(sim);
    },
    { limits: IDLE },
  );
}

for (const [path, count] of [["the log", 5], ["a snapshot", 150]] as const) {
  test(`somebody else's messages are in the store: they are gone when the node has come back by ${path}`, async (sim) => {
    const elsewhere = await Harness.start({}, 2);
    await elsewhere.connect("me");
    await publish(elsewhere, 9, "alien");
    await elsewhere.pass(2_000);
    const alien = elsewhere.followers[0]!.files.afterKill();
    elsewhere.stop();
    await publish(sim, count);
    const back = restartWith(sim, sim.followers[0]!, (files) => {
      files.removeTree("/raft");
      files.removeTree("/store/foo");
      copyTree(alien, files, "/store/foo");
    });
    await untilNewIncarnation(sim, back);
    await threeVoters(sim);
    await publish(sim, 2);
    const texts = await sim.converged(stored);
    assert.equal(texts.length, count + 2);
    assert.ok(texts.every((text) => text.includes("message")), texts.join());
  });
}

test("a flipped bit in the log of a whole server: the node comes back, the operator finds the log", async (sim) => {
  await publish(sim, 20);
  const back = restartWith(sim, sim.followers[0]!, (files) => {
    const file = files.open("/raft/sim/log/00000001.wal", { mode: "existing" });
    file.writeAt(Uint8Array.of(0xff, 0xff), 400);
    file.close();
  });
  await untilNewIncarnation(sim, back);
  await threeVoters(sim);
  assert.equal((await sim.converged(stored)).length, 20);
  assert.ok(back.files.exists("/raft/sim/damaged/log/00000001.wal"));
});

test("a channel's directory is lost: it is filled from other nodes before its node may lead", async (sim) => {
  await publish(sim, 150);
  await publish(sim, 10, "message", "bar");
  await sim.converged((node) => stored(node, "bar"));
  const [one, other] = sim.followers;
  const back = restartWith(sim, one!, (files) => files.removeTree("/store/foo"));
  // An election can proceed during the repair, but this node is not elected.
  other!.kill();
  (await sim.leader()).kill();
  sim.restart(other!);
  await sim.clock.until(() => stored(back).length === 150, 20_000, "the lost channel");
  tells(back, /disagreed: the store lacks messages that snapshot \d+ names: channel "foo": messages 1 to \d+/);
  tells(back, /done: what the store lacks is fetched from other nodes before this one may lead/);
  await sim.leader();
  assert.equal((await sim.converged(stored)).length, 150);
  assert.equal((await sim.converged((node) => stored(node, "bar"))).length, 10);
});

test("a node that lost everything gets all from the cluster's members, whatever peers it is told", async (sim) => {
  await publish(sim, 150);
  const [one] = sim.followers;
  one!.kill();
  // The node hears no peer at first, so it has only this list.
  const isBack = (bus: string) => bus.startsWith(`${one!.name}-`);
  sim.net.reaches = (from, to) => isBack(from) === isBack(to);
  const back = sim.begin(one!.name, new MemoryFiles(), ["x", "y"]);
  await sim.pass(3000);
  sim.net.heal();
  await sim.clock.until(() => stored(back).length === 150, 20_000, "the messages");
  assert.equal((await sim.converged(stored)).length, 150);
});

test("a store from an old backup is filled up, from the log where that holds it", async (sim) => {
  await publish(sim, 5);
  const victim = sim.followers[0]!;
  await sim.pass(500);
  const backup = victim.files.afterKill();
  await publish(sim, 10);
  const back = restartWith(sim, victim, (files) => {
    files.removeTree("/store");
    copyTree(backup, files, "/store");
  });
  assert.equal((await sim.converged(stored)).length, 15);
  assert.ok(back.alive);
});

test("a majority lost its messages: everybody starts, and gets them from the one that has them", async (sim) => {
  await publish(sim, 150);
  const left = [...sim.nodes.values()].map((node) => [node.name, node.files.afterKill()] as const);
  for (const node of sim.nodes.values()) node.kill();
  for (const [name, files] of left) {
    if (name !== "a") files.removeTree("/store/foo");
    sim.begin(name, files);
  }
  await sim.leader();
  assert.equal((await sim.converged(stored)).length, 150);
  for (const node of sim.nodes.values()) assert.equal(node.fatal, undefined);
});

test("all lost their messages: the cluster starts from what exists, says so, and numbers go on", async (sim) => {
  await publish(sim, 150);
  await publish(sim, 3, "message", "bar");
  const left = [...sim.nodes.values()].map((node) => [node.name, node.files.afterKill()] as const);
  for (const node of sim.nodes.values()) node.kill();
  for (const [name, files] of left) {
    files.removeTree("/store/foo");
    sim.begin(name, files);
  }
  const leader = await sim.leader();
  tells(leader, /channel "foo": no node holds messages \d+ to \d+ any more/);
  await publish(sim, 1, "after");
  // How much of the tail each node finds in its log depends on its last snapshot.
  assert.match((await sim.converged((node) => stored(node).slice(-1)))[0]!, /^151 .*after/s);
  assert.equal((await sim.converged((node) => stored(node, "bar"))).length, 3);
});

test("a node that lost its disk and is given another list of peers gets everything from the cluster it is in", async (sim) => {
  await publish(sim, 150);
  const [lost] = sim.followers;
  lost!.kill();
  await publish(sim, 5, "later");
  // No peer replies while the node decides which cluster to form.
  sim.net.reaches = (from, to) => from.startsWith(`${lost!.name}-`) === to.startsWith(`${lost!.name}-`);
  const node = sim.begin(lost!.name, new MemoryFiles(), ["x", "y"]);
  await sim.pass(600);
  sim.net.reaches = () => true;
  await sim.clock.until(() => stored(node).length === 155, 20_000, "everything on the node that lost its disk");
  await threeVoters(sim);
});
