/** A node whose state has diverged is detected, stops, and is rebuilt from its peers. */
import assert from "node:assert/strict";
import { Harness } from "./harness.ts";
import type { SimulatedNode } from "./simulated_node.ts";

function test(name: string, run: (sim: Harness) => Promise<void>): void {
  Deno.test(name, async () => {
    const sim = await Harness.start();
    try {
      await sim.connect("me");
      await publish(sim, 5);
      await sim.converged(stored);
      await run(sim);
    } finally {
      sim.stop();
    }
  });
}

async function publish(sim: Harness, count: number): Promise<void> {
  for (let i = 0; i < count; i++) assert.equal(await sim.publish("me", "foo", `message ${i}`), "");
}

/** Flips a bit of the state. */
function spoil(node: SimulatedNode): void {
  node.server!.machine.state.channels.get("foo")!.lastSubscriptionId += 7;
}

function stored(node: SimulatedNode): string[] {
  const texts: string[] = [];
  const messages = node.server?.recorder.channels.get("foo")?.messages;
  messages?.read(1, messages.last, 1_000_000, (sequence, buffer, start, end) => {
    texts.push(`${sequence} ${new TextDecoder("latin1").decode(buffer.subarray(start, end))}`);
    return true;
  });
  return texts;
}

test("a follower whose state differs is reported, stops, and is rebuilt", async (sim) => {
  const leader = await sim.leader();
  const [victim] = sim.followers;
  spoil(victim!);
  await publish(sim, 3);
  await sim.clock.until(() => !victim!.alive, 10_000, "the end of the spoiled node");
  assert.match(victim!.fatal!, /the state of this node differs from that of the leader, node "\w": this node stops/);
  assert.ok(
    leader.log.lines.some((line) =>
      line.startsWith(`ERR the state of node "${victim!.name}" differs from this leader's`)
    ),
    leader.log.lines.join("\n"),
  );
  await publish(sim, 3);
  const again = sim.restart(victim!);
  await sim.clock.until(
    () => again.journal?.status().members.every((member) => member.voter) === true,
    20_000,
    "three voters",
  );
  assert.equal((await sim.converged(stored)).length, 11);
  await sim.converged((node) => node.server!.machine.state.digest);
  assert.equal(await sim.converged((node) => node.server!.machine.state.channels.get("foo")!.lastSubscriptionId), 0);
  await sim.pass(10_000);
  assert.ok([...sim.nodes.values()].every((node) => node.alive));
  assert.ok(again.log.lines.some((line) => line.includes("the former state was moved to /raft/sim/damaged")));
});

test("a leader whose state differs from the majority's is the one that stops", async (sim) => {
  const leader = await sim.leader();
  spoil(leader);
  await publish(sim, 3);
  await sim.clock.until(() => !leader.alive, 10_000, "the end of the spoiled leader");
  assert.match(leader.fatal!, /the state of this leader differs from that of a majority/);
  await sim.leader();
  await publish(sim, 3);
  sim.restart(leader);
  assert.equal((await sim.converged(stored)).length, 11);
  await sim.converged((node) => node.server!.machine.state.digest);
});

test("without a majority digest no node stops, but the divergence is reported", async (sim) => {
  const leader = await sim.leader();
  const [one, other] = sim.followers;
  spoil(one!);
  other!.kill();
  await publish(sim, 3);
  await sim.pass(10_000);
  assert.ok(one!.alive && leader.alive);
  assert.ok(leader.log.lines.some((line) => line.includes("differs from this leader's")));
  assert.deepEqual(leader.journal!.status().different, [one!.name]);
});

test("members that report no digest are left alone", async (sim) => {
  const leader = await sim.leader();
  for (const follower of sim.followers) follower.server!.machine.state.digest = 0;
  await publish(sim, 600);
  await sim.pass(5_000);
  assert.ok([...sim.nodes.values()].every((node) => node.alive));
  assert.deepEqual(leader.journal!.status().different, []);
});
