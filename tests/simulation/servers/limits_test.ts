/** Nodes with different configured limits enforce the committed ones, also across restarts and snapshots. */
import assert from "node:assert/strict";
import { DEFAULT_LIMITS } from "../../../src/protocol/limits.ts";
import { Harness } from "./harness.ts";
import type { SimulatedNode } from "./simulated_node.ts";

function limited(maxMessages: number, maxAge = 0n) {
  return { limits: { maxChannels: 0, channels: [{ ...DEFAULT_LIMITS.channels[0]!, maxMessages, maxAge }] } };
}

/** Runs three nodes with different message limits. The leader's limit is committed first. */
async function test(name: string, run: (sim: Harness) => Promise<void>, own: Record<string, number>): Promise<void> {
  await Deno.test(name, async () => {
    const sim = await Harness.start((name) => limited(own[name]!));
    try {
      assert.equal(await sim.connect("me"), "");
      await run(sim);
    } finally {
      sim.stop();
    }
  });
}

async function publish(sim: Harness, count: number): Promise<void> {
  for (let i = 0; i < count; i++) assert.equal(await sim.publish("me", "foo", `message ${i}`), "");
}

function range(node: SimulatedNode): string {
  const messages = node.server?.recorder.channels.get("foo")?.messages;
  return messages === undefined ? "none" : `${messages.first} to ${messages.last}, ${messages.count}`;
}

/** Returns the range that all nodes hold once idle. A failure names the node that does not converge. */
async function committedRange(sim: Harness): Promise<string> {
  await sim.pass(3_000);
  const ranges = [...sim.nodes.values()].filter(({ alive }) => alive).map((node) => `${node.name}: ${range(node)}`);
  assert.equal(new Set(ranges.map((each) => each.split(": ")[1])).size, 1, ranges.join("; "));
  await sim.converged((node) => node.server!.machine.state.digest);
  return ranges[0]!.split(": ")[1]!;
}

const OWN = { a: 10, b: 30, c: 0 };

for (const [what, count] of [["the log", 35], ["a snapshot", 150]] as const) {
  test(`each node is started again, by ${what}: all hold what the committed limits retain`, async (sim) => {
    await publish(sim, count);
    const before = await committedRange(sim);
    for (const follower of sim.followers) {
      sim.restart(follower);
      assert.equal(await committedRange(sim), before, `after the restart of ${follower.name}`);
    }
    await publish(sim, 1);
    await committedRange(sim);
  }, OWN);

  test(
    `all are started again, by ${what}, and others lead: the limits change, the ranges stay equal`,
    async (sim) => {
      await publish(sim, count);
      await committedRange(sim);
      for (let i = 0; i < 5; i++) {
        await sim.restartAll();
        await committedRange(sim);
        await publish(sim, 5);
        await committedRange(sim);
        (await sim.leader()).kill();
        await sim.leader();
        await publish(sim, 3);
        const away = [...sim.nodes.values()].find(({ alive }) => !alive)!;
        sim.restart(away);
        await committedRange(sim);
      }
    },
    OWN,
  );
}

test("a node that gets everything by a snapshot keeps all of it, whatever its own limits are", async (sim) => {
  await publish(sim, 150);
  const before = await committedRange(sim);
  for (const follower of sim.followers) {
    follower.kill();
    const files = follower.files.afterKill();
    files.removeTree("/raft");
    files.removeTree("/store");
    sim.begin(follower.name, files);
    await sim.clock.until(
      () => range(sim.nodes.get(follower.name)!) === before,
      20_000,
      `${before} on ${follower.name}`,
    );
    await sim.clock.until(
      () => [...sim.nodes.values()].every((node) => node.journal?.status().members.every(({ voter }) => voter)),
      20_000,
      "three voters",
    );
    assert.equal(await committedRange(sim), before);
  }
}, OWN);

test(
  "a node that was away and comes back by a snapshot forgets what the others forgot meanwhile",
  async (sim) => {
    await publish(sim, 90);
    const [away] = sim.followers;
    await sim.pass(500);
    away!.kill();
    await publish(sim, 70);
    const back = sim.restart(away!);
    await sim.clock.until(() => range(back).includes(" to 160,"), 20_000, "what it missed");
    assert.equal(await committedRange(sim), "61 to 160, 100");
    assert.ok(back.log.lines.some((line) => line.includes("installed snapshot")), back.log.lines.join("\n"));
  },
  { a: 100, b: 100, c: 100 },
);

Deno.test("what was evicted does not come back where the limits are raised, over kills and power cuts", async () => {
  let maxMessages = 10;
  const sim = await Harness.start(() => limited(maxMessages));
  try {
    await sim.connect("me");
    await publish(sim, 35);
    assert.equal(await committedRange(sim), "26 to 35, 10");
    maxMessages = 0;
    for (let round = 0; round < 3; round++) {
      await sim.restartAll();
      await publish(sim, 3);
      assert.equal(await committedRange(sim), `26 to ${38 + 3 * round}, ${13 + 3 * round}`);
    }
    const [one] = sim.followers;
    one!.kill();
    sim.begin(one!.name, one!.files.afterCrash(() => Infinity));
    assert.equal(await committedRange(sim), "26 to 44, 19");
  } finally {
    sim.stop();
  }
});

Deno.test("expiry is the same on all nodes, whatever a node's own maximum age is when it starts again", async () => {
  const second = 1_000_000_000n;
  let age = 60n * second;
  const sim = await Harness.start(() => limited(0, age));
  try {
    await sim.connect("me");
    await publish(sim, 10);
    await committedRange(sim);
    // One node's own limit would expire everything at once, and the other's would retain everything.
    const [one, other] = sim.followers;
    age = second;
    sim.restart(one!);
    assert.equal(await committedRange(sim), "1 to 10, 10");
    age = 0n;
    sim.restart(other!);
    assert.equal(await committedRange(sim), "1 to 10, 10");
    await sim.pass(30_000);
    await publish(sim, 5);
    await sim.pass(40_000);
    assert.equal(await committedRange(sim), "11 to 15, 5");
    sim.restart(sim.followers[0]!);
    assert.equal(await committedRange(sim), "11 to 15, 5");
  } finally {
    sim.stop();
  }
});
