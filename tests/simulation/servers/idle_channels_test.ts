/** Channels that are deleted after inactivity, and returning nodes that still have them. */
import assert from "node:assert/strict";
import { DEFAULT_LIMITS } from "../../../src/protocol/limits.ts";
import { Harness, stored } from "./harness.ts";
import type { SimulatedNode } from "./simulated_node.ts";

const [USUAL] = DEFAULT_LIMITS.channels;
const IDLE = { ...USUAL!, pattern: "idle", maxMessages: 50, maxInactivity: 2_000_000_000n };

function test(name: string, run: (sim: Harness) => Promise<void>): void {
  Deno.test(name, async () => {
    const sim = await Harness.start({ limits: { ...DEFAULT_LIMITS, channels: [USUAL!, IDLE] } });
    try {
      await sim.connect("me");
      await run(sim);
    } finally {
      sim.stop();
    }
  });
}

async function publish(sim: Harness, count: number, channel: string): Promise<void> {
  for (let i = 0; i < count; i++) assert.equal(await sim.publish("me", channel, `message ${i}`), "");
}

const alive = (sim: Harness): SimulatedNode[] => [...sim.nodes.values()].filter((node) => node.alive);

async function deleted(sim: Harness): Promise<void> {
  const isGone = (node: SimulatedNode) => !node.server!.machine.state.channels.has("idle");
  await sim.clock.until(() => alive(sim).every(isGone), 30_000, "the deletion");
}

test("a node installs a snapshot that names a channel deleted since, though the third node is away", async (sim) => {
  await publish(sim, 3, "foo");
  const [back, away] = sim.followers;
  back!.kill();
  await publish(sim, 80, "idle");
  await deleted(sim);
  away!.kill();
  const again = sim.restart(back!);
  await sim.clock.until(
    () => sim.nodes.get(again.name)!.server?.machine.state.channels.has("foo") === true,
    20_000,
    "the snapshot",
  );
  await publish(sim, 1, "foo");
  assert.equal((await sim.converged(stored)).length, 4);
});

test("two of three nodes are started with snapshots that name a channel deleted since, and serve", async (sim) => {
  await publish(sim, 3, "foo");
  await publish(sim, 80, "idle");
  await deleted(sim);
  // The commit index is persisted a little later.
  await sim.pass(200);
  const left = [...sim.nodes.values()].map((node) => [node.name, node.files.afterKill()] as const);
  sim.stop();
  for (const [name, files] of left.slice(1)) sim.begin(name, files);
  await sim.leader();
  await publish(sim, 1, "foo");
  assert.equal((await sim.converged(stored)).length, 4);
});

test("all nodes lose power just when they have deleted a channel that their snapshots name: two of them serve again", async (sim) => {
  await publish(sim, 3, "foo");
  await publish(sim, 80, "idle");
  const holdsNothing = (node: SimulatedNode) => !node.server!.recorder.channels.has("idle");
  await sim.clock.until(() => alive(sim).every(holdsNothing), 30_000, "the deletion");
  const left = [...sim.nodes.values()].map((node) => [node.name, node.files.afterCrash(() => 0)] as const);
  sim.stop();
  for (const [name, files] of left.slice(1)) sim.begin(name, files);
  await sim.leader();
  await publish(sim, 1, "foo");
  assert.equal((await sim.converged(stored)).length, 4);
});

test("a client that subscribes while the channel is being deleted gets all of the next one, whatever the old one still held", async (sim) => {
  await publish(sim, 60, "idle");
  const leader = await sim.leader();
  // Long enough for requests to arrive while the deletion is in flight.
  sim.net.delay = (from) => from.includes("-raft") ? 5 : 0.2;
  const channel = leader.server!.machine.state.channels.get("idle")!;
  await sim.clock.until(() => channel.deleting, 10_000, "the deletion's proposal");
  const after = <T>(time: number, run: () => Promise<T>) =>
    new Promise<T>((resolve) => sim.clock.wakeAt(sim.clock.now() + time, () => resolve(run())));
  const [one, refusal, other] = await Promise.all([
    sim.subscribe("me", "idle"),
    after(1, () => sim.publish("me", "idle", "new")),
    after(2, () => sim.subscribe("me", "idle")),
  ]);
  assert.equal(refusal, "");
  assert.notEqual(leader.server!.machine.state.channels.get("idle"), channel);
  for (const held of [one, other]) {
    assert.deepEqual((await sim.received(held, 1)).map(({ sequence, payload }) => [sequence, payload]), [[1, "new"]]);
  }
});
