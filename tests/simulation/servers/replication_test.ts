/** Followers, queue groups, channels and snapshots in a cluster. */
import assert from "node:assert/strict";
import { DEFAULT_LIMITS } from "../../../src/protocol/limits.ts";
import type { ServerSettings } from "../../../src/server/mod.ts";
import { Harness } from "./harness.ts";
import type { SimulatedNode } from "./simulated_node.ts";

function test(name: string, run: (sim: Harness) => Promise<void>, settings: Partial<ServerSettings> = {}): void {
  Deno.test(name, async () => {
    const sim = await Harness.start(settings);
    try {
      assert.equal(await sim.connect("me"), "");
      await run(sim);
    } finally {
      sim.stop();
    }
  });
}

async function publish(sim: Harness, channel: string, count: number, from = 1): Promise<void> {
  for (let i = from; i < from + count; i++) assert.equal(await sim.publish("me", channel, `message ${i}`), "");
}

function bounds(node: SimulatedNode, channel = "foo"): (number | undefined)[] {
  const messages = node.server?.recorder.channels.get(channel)?.messages;
  return [messages?.first, messages?.last, messages?.count];
}

function texts(node: SimulatedNode, channel = "foo"): string[] {
  const found: string[] = [];
  const messages = node.server?.recorder.channels.get(channel)?.messages;
  messages?.read(messages.first, messages.last, 10_000_000, (sequence, buffer, start, end) => {
    const text = new TextDecoder("latin1").decode(buffer.subarray(start, end));
    found.push(`${sequence} ${/message \d+/.exec(text)?.[0]}`);
    return true;
  });
  return found;
}

test("a follower that is stopped under load loses nothing and comes back", async (sim) => {
  const victim = sim.followers[0]!;
  for (let i = 1; i <= 60; i++) {
    if (i === 20) void victim.server!.stop();
    if (i === 30) {
      assert.equal(victim.fatal, undefined);
      sim.restart(victim);
    }
    assert.equal(await sim.publish("me", "foo", `message ${i}`), "");
  }
  const expected = Array.from({ length: 60 }, (_, i) => `${i + 1} message ${i + 1}`);
  assert.deepEqual(await sim.converged(texts), expected);
});

test("a message that a queue group reassigns is pending only at its new member, on every node", async (sim) => {
  await sim.connect("other");
  const deaf = await sim.subscribe("me", "foo", { queueGroup: "q", ackWaitInSecs: 1, maxInFlight: 10 });
  deaf.auto = false;
  await publish(sim, "foo", 3);
  await sim.received(deaf, 3);
  const successor = await sim.subscribe("other", "foo", { queueGroup: "q", ackWaitInSecs: 1, maxInFlight: 10 });
  await sim.received(successor, 1);
  // The new member receives and acks these within one report, which also clears the silent member's share on followers.
  await sim.clock.until(
    () => new Set(successor.received.map(({ sequence }) => sequence)).size === 3,
    20_000,
    "all three",
  );
  await sim.pass(3_000);
  const pending = (node: SimulatedNode) =>
    [...node.server!.machine.state.channels.get("foo")!.subscriptions.values()].map((each) => [...each.pending.keys()]);
  assert.deepEqual(await sim.converged(pending), [[], []]);
  const before = [deaf.received.length, successor.received.length];
  await sim.failOver();
  await sim.pass(5_000);
  assert.deepEqual([deaf.received.length, successor.received.length], before, "nothing comes again");
});

test("a store that fails ends its node, and the others go on", async (sim) => {
  const victim = sim.followers[0]!;
  victim.files.onCall = ({ kind, path }) =>
    kind === "write" && path.includes("/store/") ? { code: "other" } : undefined;
  await publish(sim, "foo", 5);
  await sim.clock.until(() => !victim.alive, 5_000, "the end of the node");
  assert.notEqual(victim.fatal, undefined);
  await publish(sim, "foo", 5, 6);
  victim.files.onCall = undefined;
  sim.restart(victim);
  assert.equal((await sim.converged(texts)).length, 10);
});

const IDLE = { ...DEFAULT_LIMITS, channels: [{ ...DEFAULT_LIMITS.channels[0]!, maxInactivity: 3_000_000_000n }] };

for (const what of ["a subscription", "a publish"]) {
  test(
    `${what} that races with the deletion of an idle channel keeps it, or finds it recreated`,
    async (sim) => {
      const exists = (node: SimulatedNode) => node.server!.machine.state.channels.has("foo");
      for (let early = 0; early < 2; early += 0.25) {
        await publish(sim, "foo", 1);
        const end = sim.clock.now() + 3_000;
        await sim.pass(end - early - 0.5 - sim.clock.now());
        if (what === "a publish") {
          assert.equal(await sim.publish("me", "foo", "message 2"), "");
          await sim.pass(1_000);
          assert.equal(await sim.converged(exists), true);
        } else {
          const held = await sim.subscribe("me", "foo");
          await sim.pass(8_000);
          assert.equal(await sim.converged(exists), true);
          assert.equal(await sim.publish("me", "foo", "message 2"), "");
          await sim.received(held, 1);
          assert.equal(await sim.end("unsub", "me", held), "");
        }
        await sim.clock.until(() => [...sim.nodes.values()].every((node) => !exists(node)), 20_000, "the deletion");
      }
    },
    { limits: IDLE },
  );
}

test("a deletion that is not committed is proposed again", async (sim) => {
  await publish(sim, "foo", 1);
  const followers = sim.followers;
  await sim.pass(2_700);
  for (const follower of followers) follower.freeze();
  await sim.pass(700);
  for (const follower of followers) follower.thaw();
  await sim.leader();
  const exists = (node: SimulatedNode) => node.server!.machine.state.channels.has("foo");
  await sim.clock.until(() => [...sim.nodes.values()].every((node) => !exists(node)), 20_000, "the deletion");
  await publish(sim, "foo", 1);
}, { limits: IDLE });

const WINDOW = { ...DEFAULT_LIMITS, channels: [{ ...DEFAULT_LIMITS.channels[0]!, maxMessages: 234 }] };

test("a follower that was away for many batches has exactly the window of 234 messages", async (sim) => {
  await publish(sim, "foo", 100);
  const away = sim.followers[0]!;
  away.kill();
  await publish(sim, "foo", 600, 101);
  sim.restart(away);
  assert.deepEqual(await sim.converged(bounds), [467, 700, 234]);
  const expected = Array.from({ length: 234 }, (_, i) => `${467 + i} message ${467 + i}`);
  assert.deepEqual(await sim.converged(texts), expected);
  await sim.failOver();
  await publish(sim, "foo", 1, 701);
  assert.deepEqual(await sim.converged(bounds), [468, 701, 234]);
}, { limits: WINDOW });

test("the position of a durable queue group outlives its members, snapshots and all nodes", async (sim) => {
  const options = { queueGroup: "q", durableName: "d" };
  const first = await sim.subscribe("me", "foo", options);
  await publish(sim, "foo", 10);
  await sim.received(first, 10);
  assert.equal(await sim.end("subclose", "me", first), "");
  // Enough for every node to take snapshots.
  await publish(sim, "bar", 150);
  await publish(sim, "foo", 3, 11);
  await sim.restartAll();
  for (const node of sim.nodes.values()) assert.ok(node.journal!.status().snapshotIndex > 0, node.name);
  const second = await sim.subscribe("me", "foo", options);
  await sim.received(second, 3);
  await sim.pass(2_000);
  assert.deepEqual(second.received.map(({ sequence }) => sequence), [11, 12, 13]);
});

test("a quorum that is lost in the middle of a batch: no gap, and what was acknowledged stands where it was", async (sim) => {
  await publish(sim, "foo", 3);
  const followers = sim.followers;
  const inFlight = Array.from({ length: 20 }, (_, i) => sim.publish("me", "foo", `message ${i + 4}`));
  await sim.pass(0.3);
  for (const follower of followers) follower.kill();
  await sim.pass(4_000);
  const outcomes = await Promise.all(inFlight);
  for (const follower of followers) sim.restart(follower);
  await sim.leader();
  await publish(sim, "foo", 5, 24);
  const all = await sim.converged(texts);
  const sequences = all.map((line) => Number(line.split(" ")[0]));
  assert.deepEqual(sequences, sequences.map((_, i) => i + 1));
  assert.equal(new Set(all.map((line) => line.replace(/^\d+ /, ""))).size, all.length, "nothing is stored twice");
  outcomes.forEach((error, i) => {
    if (error === "") assert.ok(all.some((line) => line.endsWith(` message ${i + 4}`)), `message ${i + 4}`);
  });
});

for (const way of ["by its log", "by a snapshot"]) {
  test(`a channel that was deleted while a follower was away is gone there, ${way}`, async (sim) => {
    await publish(sim, "gone", 3);
    await publish(sim, "foo", 1);
    const away = sim.followers[0]!;
    away.kill();
    const exists = (node: SimulatedNode) => node.server!.machine.state.channels.has("gone");
    for (let i = 0; i < 12 && [...sim.nodes.values()].some((node) => node.alive && exists(node)); i++) {
      await sim.pass(500);
      await publish(sim, "foo", 1, 2 + i);
    }
    await publish(sim, "foo", way === "by a snapshot" ? 150 : 1, 100);
    const back = sim.restart(away);
    const stored = (node: SimulatedNode) => [...node.server?.recorder.channels.keys() ?? []].sort();
    assert.deepEqual(await sim.converged(stored), ["foo"]);
    await sim.converged(bounds);
    await sim.pass(100);
    assert.equal(back.log.lines.some((line) => line.includes("installed snapshot")), way === "by a snapshot");
    assert.ok(!back.files.list("/store").some(({ name }) => name === "gone"), "its files are gone too");
  }, { limits: IDLE });
}

test("a replay of the log never deletes the newer channel of a name", async (sim) => {
  const exists = (node: SimulatedNode) => node.server!.machine.state.channels.has("foo");
  await publish(sim, "foo", 5);
  await sim.clock.until(() => [...sim.nodes.values()].every((node) => !exists(node)), 20_000, "the deletion");
  await publish(sim, "foo", 2, 6);
  await sim.pass(500);
  await sim.restartAll();
  assert.deepEqual(await sim.converged(texts), ["1 message 6", "2 message 7"]);
}, { limits: IDLE });

const FIVE = {
  ...DEFAULT_LIMITS,
  channels: [{ ...DEFAULT_LIMITS.channels[0]!, maxMessages: 5, maxAge: 4_000_000_000n }],
};

test(
  "where all that a snapshot names has expired, first and last stay right, also after a restart alone",
  async (sim) => {
    await publish(sim, "foo", 3);
    const away = sim.followers[0]!;
    away.kill();
    await publish(sim, "foo", 150, 4);
    await sim.pass(8_000);
    const first = sim.restart(away);
    const known = (node: SimulatedNode) => {
      const channel = node.server?.machine.state.channels.get("foo");
      return [channel?.last, channel?.expiredBefore, node.server?.recorder.channels.get("foo")?.messages.count];
    };
    assert.deepEqual(await sim.converged(known), [153, 154, 0]);
    sim.restart(first);
    assert.deepEqual(await sim.converged(known), [153, 154, 0]);
    await publish(sim, "foo", 1, 154);
    assert.deepEqual(await sim.converged(texts), ["154 message 154"]);
  },
  { limits: FIVE },
);
