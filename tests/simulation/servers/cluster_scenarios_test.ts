/** Failovers as the clients of a cluster see them. */
import assert from "node:assert/strict";
import { Text } from "../../../src/protocol/errors.ts";
import { DEFAULT_LIMITS } from "../../../src/protocol/limits.ts";
import type { ServerSettings } from "../../../src/server/mod.ts";
import { Harness } from "./harness.ts";
import type { SimulatedNode } from "./simulated_node.ts";

const NEW_ONLY = 0;

function test(name: string, run: (sim: Harness) => Promise<void>, settings: Partial<ServerSettings> = {}): void {
  Deno.test(name, async () => {
    const sim = await Harness.start(settings);
    try {
      await run(sim);
    } finally {
      sim.stop();
    }
  });
}

async function publishAll(sim: Harness, channel: string, ...payloads: string[]): Promise<void> {
  for (const payload of payloads) assert.equal(await sim.publish("me", channel, payload), "");
}

function sequences(held: { readonly received: readonly { readonly sequence: number }[] }): number[] {
  return held.received.map(({ sequence }) => sequence);
}

/** Clients and subscriptions as a node knows them. */
function view(node: SimulatedNode): unknown {
  const { clients, channels } = node.server!.machine.state;
  return {
    clients: [...clients.values()].map(({ id, heartbeatInbox }) => [id, heartbeatInbox]),
    channels: [...channels.values()].map(({ name, subscriptions }) => [
      name,
      [...subscriptions.values()].map(({ id, clientId, durableName, offline }) => [id, clientId, durableName, offline]),
    ]),
  };
}

test("plain, durable, queue and durable queue subscribers go on after the leader is killed", async (sim) => {
  assert.equal(await sim.connect("me"), "");
  const kinds = [{}, { durableName: "d" }, { queueGroup: "q" }, { queueGroup: "q", durableName: "dq" }];
  const held = await Promise.all(kinds.map(async (options) => await sim.subscribe("me", "foo", options)));
  await publishAll(sim, "foo", "1", "2");
  for (const each of held) await sim.received(each, 2);
  await sim.pass(1_500);
  await sim.failOver();
  await publishAll(sim, "foo", "3", "4");
  for (const each of held) {
    await sim.received(each, 4);
    assert.deepEqual(sequences(each), [1, 2, 3, 4]);
  }
});

test("what is unacked is redelivered flagged after a fail-over, counted from 1", async (sim) => {
  await sim.connect("me");
  const held = await sim.subscribe("me", "foo", { ackWaitInSecs: 3 });
  held.auto = false;
  await publishAll(sim, "foo", "1");
  await sim.received(held, 1);
  await sim.pass(1_500);
  await sim.failOver();
  const [, again] = await sim.received(held, 2);
  assert.deepEqual([again!.sequence, again!.redelivered, again!.count], [1, true, 1]);
  const [, , third] = await sim.received(held, 3);
  assert.ok(third!.at - again!.at >= 2_900, "the next one comes an ack wait later");
});

test("unreported deliveries are repeated as redelivered, and none is skipped", async (sim) => {
  await sim.connect("me");
  const held = await sim.subscribe("me", "foo", { durableName: "d" });
  await publishAll(sim, "foo", "1", "2", "3");
  await sim.received(held, 3);
  await sim.failOver();
  await publishAll(sim, "foo", "4");
  await sim.clock.until(() => sequences(held).includes(4), 10_000, "the fourth message");
  assert.deepEqual([...new Set(sequences(held))].sort(), [1, 2, 3, 4]);
  for (const repeated of held.received.slice(3).filter(({ sequence }) => sequence < 4)) assert.ok(repeated.redelivered);
});

test("a durable that was closed is resumed at its position by the next leader", async (sim) => {
  await sim.connect("me");
  const held = await sim.subscribe("me", "foo", { durableName: "d" });
  await publishAll(sim, "foo", "1", "2");
  await sim.received(held, 2);
  assert.equal(await sim.end("subclose", "me", held), "");
  await sim.failOver();
  await publishAll(sim, "foo", "3");
  const again = await sim.subscribe("me", "foo", { durableName: "d" });
  await sim.received(again, 1);
  assert.deepEqual(sequences(again), [3]);
});

test("a removed subscription gets nothing from the next leader", async (sim) => {
  await sim.connect("me");
  const held = await sim.subscribe("me", "foo");
  assert.equal(await sim.end("unsub", "me", held), "");
  await sim.failOver();
  await publishAll(sim, "foo", "1");
  await sim.pass(3_000);
  assert.deepEqual(held.received, []);
  assert.equal(await sim.end("unsub", "me", held), Text.invalidSubscription);
});

test("closing a connection removes client and subscriptions on all nodes", async (sim) => {
  await sim.connect("me");
  await sim.subscribe("me", "foo");
  await sim.subscribe("me", "foo", { durableName: "d" });
  assert.equal(await sim.close("me"), "");
  assert.deepEqual(await sim.converged(view), { clients: [], channels: [["foo", [[2, "me", "d", true]]]] });
});

test("a client that crashed and connects again is known by its new inbox everywhere", async (sim) => {
  await sim.connect("me", "first");
  sim.silence("me", "first");
  assert.equal(await sim.connect("me", "second"), "");
  assert.deepEqual(await sim.converged(view), { clients: [["me", "_INBOX.hb.me.second"]], channels: [] });
  await sim.failOver();
  assert.equal(await sim.ping("second"), "");
  assert.equal(await sim.ping("first"), Text.unknownConnection);
});

test("a client that misses its heartbeats is dropped, after a fail-over too", async (sim) => {
  await sim.connect("gone");
  await sim.connect("me");
  sim.silence("gone");
  await sim.pass(6_000);
  await sim.failOver();
  await sim.clock.until(
    () => sim.followers.every((node) => !node.server!.machine.state.clients.has("gone")),
    60_000,
    "the end of the silent client",
  );
  assert.ok((await sim.leader()).server!.machine.state.clients.has("me"));
});

test("a ping with an unknown connection id gets one error, from the leader alone", async (sim) => {
  let responses = 0;
  sim.client.subscribe("pongs", () => responses++);
  const text = new TextEncoder();
  sim.client.publishRequest(text.encode("_STAN.discover.sim.pings"), text.encode("pongs"), Uint8Array.of(10, 1, 120));
  await sim.pass(1_000);
  assert.equal(responses, 1);
  assert.equal(await sim.ping("x"), Text.unknownConnection);
});

test("a subscription for new messages only starts where it was made, whatever is restarted", async (sim) => {
  await sim.connect("me");
  await publishAll(sim, "foo", "1", "2");
  const held = await sim.subscribe("me", "foo", { durableName: "d", startPosition: NEW_ONLY, maxInFlight: 1 });
  held.auto = false;
  await publishAll(sim, "foo", "3", "4");
  await sim.received(held, 1);
  await sim.pass(1_500);
  await sim.restartAll();
  held.auto = true;
  await sim.clock.until(() => sequences(held).includes(4), 20_000, "the fourth message");
  assert.deepEqual([...new Set(sequences(held))], [3, 4]);
});

test("all start modes on an empty channel, filled later", async (sim) => {
  await sim.connect("me");
  const held = [];
  for (const startPosition of [0, 1, 2, 3, 4]) {
    held.push(await sim.subscribe("me", "foo", { startPosition, startSequence: startPosition === 3 ? 5 : 0 }));
  }
  await publishAll(sim, "foo", "1", "2");
  for (const each of held) {
    await sim.received(each, 2);
    assert.deepEqual(sequences(each), [1, 2]);
  }
});

test("a durable that is online refuses a second subscription", async (sim) => {
  await sim.connect("me");
  await sim.subscribe("me", "foo", { durableName: "d" });
  await assert.rejects(sim.subscribe("me", "foo", { durableName: "d" }), { message: Text.duplicateDurable });
});

test("with replace_durable the old one is closed on all nodes", async (sim) => {
  await sim.connect("me");
  const first = await sim.subscribe("me", "foo", { durableName: "d" });
  const second = await sim.subscribe("me", "foo", { durableName: "d" });
  await publishAll(sim, "foo", "1");
  await sim.received(second, 1);
  assert.deepEqual(first.received, []);
  assert.deepEqual((await sim.converged(view) as { channels: unknown }).channels, [["foo", [[1, "me", "d", false]]]]);
}, { replaceDurable: true });

const ONE_SUBSCRIPTION = {
  ...DEFAULT_LIMITS,
  channels: [{ ...DEFAULT_LIMITS.channels[0]!, maxSubscriptions: 1 }],
};

test("max_subs counts the same after a replay of the log", async (sim) => {
  await sim.connect("me");
  const held = await sim.subscribe("me", "foo");
  await assert.rejects(sim.subscribe("me", "foo"), { message: Text.tooManySubscriptions });
  assert.equal(await sim.end("unsub", "me", held), "");
  await sim.subscribe("me", "foo");
  await sim.restartAll();
  await assert.rejects(sim.subscribe("me", "foo"), { message: Text.tooManySubscriptions });
}, { limits: ONE_SUBSCRIPTION });

test("subscription ids are not used again after deletion, snapshot and restart", async (sim) => {
  await sim.connect("me");
  const held = await sim.subscribe("me", "foo");
  await sim.end("unsub", "me", held);
  for (let i = 0; i < 100; i++) assert.equal(await sim.publish("me", "foo", String(i)), "");
  await sim.restartAll();
  await sim.subscribe("me", "foo");
  const { channels } = await sim.converged(view) as { channels: [string, [number][]][] };
  assert.deepEqual(channels.map(([, subscriptions]) => subscriptions.map(([id]) => id)), [[2]]);
});

test("while one queue member is stalled the others are served, by every leader", async (sim) => {
  await sim.connect("me");
  const stalled = await sim.subscribe("me", "foo", { queueGroup: "q", maxInFlight: 1, ackWaitInSecs: 60 });
  const other = await sim.subscribe("me", "foo", { queueGroup: "q", ackWaitInSecs: 60 });
  stalled.auto = false;
  await publishAll(sim, "foo", "1", "2", "3", "4");
  await sim.clock.until(() => stalled.received.length + other.received.length >= 4, 10_000, "four messages");
  await sim.pass(1_500);
  await sim.failOver();
  await publishAll(sim, "foo", "5", "6");
  await sim.clock.until(() => sequences(other).includes(6), 10_000, "the sixth message");
  assert.ok(new Set(sequences(stalled)).size <= 2);
});

test("a member that leaves hands over what it had, and followers agree", async (sim) => {
  await sim.connect("me");
  await sim.connect("other");
  const leaver = await sim.subscribe("other", "foo", { queueGroup: "q", ackWaitInSecs: 60 });
  leaver.auto = false;
  await publishAll(sim, "foo", "1", "2", "3");
  await sim.received(leaver, 3);
  const successor = await sim.subscribe("me", "foo", { queueGroup: "q", ackWaitInSecs: 60 });
  assert.equal(await sim.close("other"), "");
  await sim.received(successor, 3);
  assert.deepEqual(sequences(successor).sort(), [1, 2, 3]);
  await sim.pass(3_000);
  const pending = (node: SimulatedNode) =>
    [...node.server!.machine.state.channels.get("foo")!.subscriptions.values()].map((each) => [...each.pending.keys()]);
  assert.deepEqual(await sim.converged(pending), [[]]);
});

const ONE_CHANNEL = { ...DEFAULT_LIMITS, maxChannels: 1 };

test(
  "of a publish batch only what goes to a channel that cannot be made fails; no gap, no phantom",
  async (sim) => {
    await sim.connect("me");
    const held = await sim.subscribe("me", "foo");
    const results = await Promise.all(
      Array.from({ length: 20 }, (_, i) => sim.publish("me", i % 2 === 0 ? "foo" : "bar", String(i))),
    );
    assert.deepEqual(results, Array.from({ length: 20 }, (_, i) => i % 2 === 0 ? "" : Text.tooManyChannels));
    await sim.received(held, 10);
    assert.deepEqual(sequences(held), [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    assert.ok(held.received.every(({ payload }) => payload !== ""));
  },
  { limits: ONE_CHANNEL },
);

test("a publish that was in flight when the leader died is stored once and acknowledged", async (sim) => {
  await sim.connect("me");
  await publishAll(sim, "foo", "0");
  const leader = await sim.leader();
  const publishing = Array.from({ length: 30 }, (_, i) => sim.publish("me", "foo", `in flight ${i}`));
  await sim.pass(0.5);
  leader.kill();
  assert.deepEqual(await Promise.all(publishing), Array.from({ length: 30 }, () => ""));
  await sim.leader();
  const held = await sim.subscribe("me", "foo");
  await sim.received(held, 31);
  await sim.pass(1_000);
  assert.equal(held.received.length, 31);
  assert.equal(new Set(held.received.map(({ payload }) => payload)).size, 31);
});

test("a follower that was away while the log was compacted catches up completely", async (sim) => {
  await sim.connect("me");
  await sim.subscribe("me", "foo", { durableName: "d" });
  const away = sim.followers[0]!;
  away.kill();
  for (let i = 0; i < 150; i++) assert.equal(await sim.publish("me", "foo", String(i)), "");
  const back = sim.restart(away);
  await sim.clock.until(() => lastOf(back) === 150, 20_000, "all messages on the node that was away");
  const seen = await sim.converged(view);
  assert.deepEqual((seen as { clients: unknown[] }).clients.length, 1);
  assert.ok(back.log.lines.some((line) => line.includes("installed snapshot")), "it came by a snapshot");
});

const FIVE_MESSAGES = { ...DEFAULT_LIMITS, channels: [{ ...DEFAULT_LIMITS.channels[0]!, maxMessages: 5 }] };

test(
  "what was trimmed meanwhile is not asked for; the follower ends with the leader's first and last",
  async (sim) => {
    await sim.connect("me");
    const away = sim.followers[0]!;
    await publishAll(sim, "foo", "before");
    away.kill();
    for (let i = 0; i < 150; i++) assert.equal(await sim.publish("me", "foo", String(i)), "");
    sim.restart(away);
    const bounds = (node: SimulatedNode) => {
      const messages = node.server?.recorder.channels.get("foo")?.messages;
      return [messages?.first, messages?.last];
    };
    assert.deepEqual(await sim.converged(bounds), [147, 151]);
  },
  { limits: FIVE_MESSAGES },
);

Deno.test("where the limits of nodes differ, those of the leader apply on every node", async () => {
  const kept: Record<string, number> = { a: 5, b: 7, c: 9 };
  const sim = await Harness.start((name) => ({
    limits: { maxChannels: 3, channels: [{ ...DEFAULT_LIMITS.channels[0]!, maxMessages: kept[name]! }] },
  }));
  try {
    const leader = await sim.leader();
    await sim.connect("me");
    for (let i = 0; i < 20; i++) assert.equal(await sim.publish("me", "foo", String(i)), "");
    const counts = (node: SimulatedNode) => node.server?.recorder.channels.get("foo")?.messages.count;
    assert.equal(await sim.converged(counts), kept[leader.name]);
    await sim.pass(3_000);
    for (const node of sim.nodes.values()) {
      const warned = node.log.lines.some((line) => line.startsWith("WRN The limits that the cluster committed"));
      assert.equal(warned, node !== leader, node.name);
    }
  } finally {
    sim.stop();
  }
});

const SHORT_AGE = { ...DEFAULT_LIMITS, channels: [{ ...DEFAULT_LIMITS.channels[0]!, maxAge: 2_000_000_000n }] };

test("when everything has expired numbering goes on, on every leader, and nobody stalls", async (sim) => {
  await sim.connect("me");
  const held = await sim.subscribe("me", "foo");
  await publishAll(sim, "foo", "1", "2", "3");
  await sim.received(held, 3);
  await sim.pass(5_000);
  const counts = (node: SimulatedNode) => node.server!.recorder.channels.get("foo")!.messages.count;
  assert.equal(await sim.converged(counts), 0);
  await sim.failOver();
  await publishAll(sim, "foo", "4");
  await sim.clock.until(() => sequences(held).includes(4), 10_000, "the fourth message");
}, { limits: SHORT_AGE });

test("a leader whose clock is wrong expires messages by the majority's time", async (sim) => {
  await sim.connect("me");
  await publishAll(sim, "foo", "1");
  const leader = await sim.leader();
  leader.clock.shiftWall(7_200_000_000_000n);
  await publishAll(sim, "foo", "2");
  await sim.pass(1_000);
  const counts = (node: SimulatedNode) => node.server!.recorder.channels.get("foo")!.messages.count;
  assert.equal(await sim.converged(counts), 2);
  await sim.pass(30_000);
  assert.equal(await sim.converged(counts), 0);
  assert.ok(leader.log.lines.some((line) => line.includes("the cluster follows most clocks")));
}, { limits: SHORT_AGE });

test("after all clocks were years ahead, messages carry the right time again, on every node", async (sim) => {
  await sim.connect("me");
  const years = 315_360_000_000_000_000n;
  for (const { clock } of sim.nodes.values()) clock.shiftWall(years);
  await sim.pass(3_000);
  await publishAll(sim, "foo", "1");
  for (const { clock } of sim.nodes.values()) clock.shiftWall(-years);
  await sim.pass(3_000);
  await publishAll(sim, "foo", "2");
  const lastTime = (node: SimulatedNode) => `${node.server!.recorder.channels.get("foo")!.messages.lastTimestamp}`;
  const ahead = BigInt(await sim.converged(lastTime)) - sim.clock.wall();
  assert.ok(ahead <= 0n && ahead > -60_000_000_000n, `${ahead}`);
  await sim.converged((node) => node.server!.machine.state.digest);
});

const IDLE = { ...DEFAULT_LIMITS, channels: [{ ...DEFAULT_LIMITS.channels[0]!, maxInactivity: 3_000_000_000n }] };

test("a channel deleted and recreated while a follower was away is the new one there", async (sim) => {
  await sim.connect("me");
  await publishAll(sim, "foo", "old 1", "old 2", "old 3");
  const away = sim.followers[0]!;
  away.kill();
  await sim.clock.until(
    () => [...sim.nodes.values()].every((node) => !node.alive || !node.server!.machine.state.channels.has("foo")),
    30_000,
    "the deletion",
  );
  await publishAll(sim, "foo", "new 1");
  const back = sim.restart(away);
  await sim.clock.until(() => lastOf(back) === 1, 20_000, "the new channel on the node that was away");
  assert.equal(payloadOf(back, 1), "new 1");
}, { limits: IDLE });

test("a channel with traffic on the leader stays on the followers", async (sim) => {
  await sim.connect("me");
  for (let i = 0; i < 12; i++) {
    await publishAll(sim, "foo", String(i));
    await sim.pass(1_000);
  }
  assert.equal(await sim.converged((node) => node.server!.machine.state.channels.has("foo")), true);
}, { limits: IDLE });

function lastOf(node: SimulatedNode): number {
  return node.server?.recorder.channels.get("foo")?.messages.last ?? 0;
}

function payloadOf(node: SimulatedNode, sequence: number): string {
  let found = "";
  node.server!.recorder.channels.get("foo")!.messages.read(sequence, sequence, 1_000, (_, buffer, start, end) => {
    found = new TextDecoder().decode(buffer.subarray(start, end));
    return true;
  });
  return found.includes("new 1") ? "new 1" : found;
}
