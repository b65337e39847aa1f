/** Leader changes at awkward moments. */
import assert from "node:assert/strict";
import { Ping, PubAck, PubMsg, SubscriptionRequest } from "../../../src/protocol/messages/client_messages.ts";
import type { Inbound } from "../../../src/ports/message_bus.ts";
import { connectedTest as test, type Harness, stored } from "./harness.ts";
import type { SimulatedNode } from "./simulated_node.ts";

const text = new TextEncoder();

function busesOf(node: SimulatedNode): string[] {
  return node.buses.map(({ name }) => name);
}

/** Partitions the node from its peers, but not from clients. */
function cutOff(sim: Harness, node: SimulatedNode): void {
  const own = new Set(busesOf(node));
  const others = new Set([...sim.nodes.values()].filter((each) => each !== node).flatMap(busesOf));
  sim.net.loses = (from, to) => (own.has(from) && others.has(to)) || (others.has(from) && own.has(to));
}

/** Counts the messages on `subject`. */
function countAt(sim: Harness, subject: string): { count: number } {
  const counted = { count: 0 };
  sim.client.subscribe(subject, () => counted.count++);
  return counted;
}

test("a leader that flaps while it is being promoted ends in one consistent state", async (sim) => {
  for (let i = 0; i < 12; i++) {
    const leader = await sim.leader();
    cutOff(sim, leader);
    await sim.pass(700 + 45 * i);
    sim.net.loses = () => false;
    await sim.pass(35 * i);
  }
  const leader = await sim.leader();
  for (let i = 0; i < 5; i++) assert.equal(await sim.publish("me", "foo", `message ${i}`), "");
  await sim.converged((node) => node.server!.machine.state.digest);
  assert.deepEqual([...sim.nodes.values()].filter((node) => node.server!.machine.leading), [leader]);
  for (const node of sim.nodes.values()) {
    const notices = node.log.lines.filter((line) => /became leader|lost leadership/.test(line));
    const kinds = notices.map((line) => line.includes("became"));
    assert.deepEqual(kinds, kinds.map((_, i) => i % 2 === 0), "promotions and demotions take turns");
  }
});

test("leadership that is lost within the promotion leaves no subject subscribed", async (sim) => {
  const old = await sim.leader();
  old.kill();
  const led = (node: SimulatedNode) => node.alive && node.journal?.role === "Leader";
  await sim.clock.until(() => sim.followers.some(led), 20_000, "an election");
  const next = sim.followers.find(led)!;
  assert.ok(!next.log.lines.some((line) => line.includes("finished leader promotion")), "the promotion has just begun");
  cutOff(sim, next);
  await sim.pass(3_000);
  assert.ok(!next.server!.machine.leading);
  assert.equal(await sim.ping("me"), "no reply");
  sim.net.loses = () => false;
  await sim.leader();
  assert.equal(await sim.publish("me", "foo", "message"), "");
});

test("a request that only the preferred successor received is executed, though another node is elected", async (sim) => {
  const old = await sim.leader();
  await sim.pass(7_000);
  const [successor, other] = sim.followers as [SimulatedNode, SimulatedNode];
  const { loses } = sim.net;
  const [own, lost] = [new Set(busesOf(old)), new Set(busesOf(successor))];
  sim.net.loses = (from, to) => own.has(from) && lost.has(to);
  assert.equal(await sim.publish("me", "foo", "the successor's log lacks this"), "");
  old.kill();
  sim.net.loses = loses;
  const outcome = sim.publish("me", "foo", "between two leaders");
  const next = await sim.leader();
  assert.equal(await outcome, "");
  const became = (node: SimulatedNode) => node.log.lines.filter((line) => line.includes("became leader")).length;
  assert.deepEqual(
    [next, became(successor), became(other)],
    [successor, 1, 0],
    "the one elected first has served nobody",
  );
  assert.equal(stored(next).length, 2);
});

test("a paused leader replies to no request that arrived during the pause", async (sim) => {
  const old = await sim.leader();
  old.freeze();
  const next = await sim.leader();
  assert.notEqual(next, old);
  assert.equal(await sim.connect("new"), "");
  const acks = countAt(sim, "acks");
  const pongs = countAt(sim, "pongs");
  const subscribed = countAt(sim, "subscribed");
  const publish = PubMsg.encode({ clientId: "new", guid: "g", subject: "foo", data: text.encode("x") });
  sim.client.publishRequest(text.encode("_STAN.pub.sim.foo"), text.encode("acks"), publish);
  // The old leader does not know this client, and would reply that it is unknown.
  sim.client.publishRequest(
    text.encode("_STAN.discover.sim.pings"),
    text.encode("pongs"),
    Ping.encode({ connId: text.encode("new") }),
  );
  const invalid = SubscriptionRequest.encode({
    clientId: "new",
    subject: "foo",
    inbox: "in",
    maxInFlight: 1,
    ackWaitInSecs: 1,
  });
  sim.client.publishRequest(text.encode("_STAN.sub.sim"), text.encode("subscribed"), invalid);
  await sim.pass(1_000);
  assert.deepEqual([acks.count, pongs.count, subscribed.count], [1, 1, 1]);
  old.thaw();
  await sim.pass(5_000);
  assert.deepEqual([acks.count, pongs.count, subscribed.count], [1, 1, 1]);
  assert.ok(!old.server!.machine.leading);
});

test("a ping to a leader without a lease gets its reply as soon as it has one", async (sim) => {
  const old = await sim.leader();
  old.kill();
  const serves = (node: SimulatedNode) =>
    node.alive && node.log.lines.some((line) => /finished leader prom/.test(line));
  await sim.clock.until(() => sim.followers.some(serves), 20_000, "a promotion");
  const next = sim.followers.find(serves)!;
  assert.ok(!next.journal!.mayServe, "the old leader's lease may not be over");
  const pongs = countAt(sim, "pongs");
  const ping = Ping.encode({ connId: text.encode("me") });
  sim.client.publishRequest(text.encode("_STAN.discover.sim.pings"), text.encode("pongs"), ping);
  await sim.pass(20);
  assert.equal(pongs.count, 0);
  await sim.clock.until(() => next.journal!.mayServe, 2_000, "the lease");
  await sim.pass(100);
  assert.equal(pongs.count, 1);
});

test("after two quick changes of leader one leader alone redelivers, once an ack wait", async (sim) => {
  const held = await sim.subscribe("me", "foo", { ackWaitInSecs: 2 });
  held.auto = false;
  assert.equal(await sim.publish("me", "foo", "message"), "");
  await sim.received(held, 1);
  await sim.pass(1_500);
  const first = await sim.leader();
  first.kill();
  const second = await sim.leader();
  second.freeze();
  sim.restart(first);
  const third = await sim.leader();
  assert.notEqual(third, second);
  second.thaw();
  await sim.pass(9_000);
  const again = held.received.slice(1);
  assert.ok(again.length >= 3, `${again.length} redeliveries`);
  assert.ok(again.every(({ redelivered }) => redelivered));
  const times = again.map(({ at }) => at);
  // The first redeliveries may come with each promotion; after that one leader runs the timer.
  const steady = times.filter((at) => at > times[0]! + 4_000);
  for (let i = 1; i < steady.length; i++) assert.ok(steady[i]! - steady[i - 1]! >= 1_900, times.join());
});

test("without a lease no heartbeat goes to a client, and with it again they go on", async (sim) => {
  let leader = await sim.leader();
  const asked: number[] = [];
  sim.client.subscribe("_INBOX.hb.me.me", ({ replyStart, replyEnd }: Inbound) => {
    if (replyEnd > replyStart) asked.push(sim.clock.now());
  });
  await sim.clock.until(() => asked.length === 1, 20_000, "a heartbeat");
  let withoutLease = 0;
  for (let i = 0; i < 12; i++) {
    // Partition the leader when the next heartbeat is due: for about one lease, but too briefly for it to step down.
    const due = asked.at(-1)! + 5_000;
    const before = asked.length;
    await sim.pass(due - 600 - 10 * i - sim.clock.now());
    cutOff(sim, leader);
    await sim.pass(due - 1 - sim.clock.now());
    const mayServe = leader.journal!.mayServe;
    await sim.pass(6);
    if (!mayServe) {
      withoutLease++;
      assert.equal(asked.length, before);
    }
    sim.net.loses = () => false;
    await sim.clock.until(() => asked.length > before, 20_000, "the next heartbeat");
    leader = await sim.leader();
  }
  assert.ok(withoutLease > 0);
});

test("a leader that was briefly paused keeps sending client heartbeats", async (sim) => {
  const leader = await sim.leader();
  const asked = countAt(sim, "_INBOX.hb.me.me");
  await sim.clock.until(() => asked.count === 1, 20_000, "a heartbeat");
  await sim.pass(4_995);
  leader.freeze();
  await sim.pass(600);
  leader.thaw();
  await sim.pass(20);
  assert.ok(leader.server!.machine.leading);
  await sim.pass(11_000);
  assert.ok(asked.count >= 3, `${asked.count} heartbeats`);
  assert.ok(leader.server!.machine.state.clients.has("me"));
});

for (const vanishes of [true, false]) {
  const what = vanishes ? "comes again before anything new" : "does not come again before its time";
  test(`what was in flight when a leader ${vanishes ? "vanished" : "handed over"} ${what}`, async (sim) => {
    const held = await sim.subscribe("me", "foo", { durableName: "d", ackWaitInSecs: 30 });
    held.auto = false;
    for (let i = 1; i <= 3; i++) assert.equal(await sim.publish("me", "foo", `message ${i}`), "");
    await sim.received(held, 3);
    await sim.pass(1_500);
    const old = await sim.leader();
    if (vanishes) old.kill();
    else await Promise.all([old.journal!.handOver(), sim.pass(500)]);
    await sim.leader();
    assert.equal(await sim.publish("me", "foo", "message 4"), "");
    await sim.pass(2_000);
    const after = held.received.slice(3).map(({ sequence, redelivered }) =>
      `${sequence}${redelivered ? " again" : ""}`
    );
    assert.deepEqual(after, [...vanishes ? ["1 again", "2 again", "3 again"] : [], "4"]);
  });
}

for (const reported of [false, true]) {
  test(`what comes again after a fail-over is flagged and within maxInFlight, ${reported ? "" : "not "}reported before`, async (sim) => {
    const held = await sim.subscribe("me", "foo", { maxInFlight: 3, ackWaitInSecs: 2 });
    held.auto = false;
    const group = await sim.subscribe("me", "foo", { maxInFlight: 3, ackWaitInSecs: 2, queueGroup: "q" });
    group.auto = false;
    for (let i = 1; i <= 10; i++) assert.equal(await sim.publish("me", "foo", `message ${i}`), "");
    await sim.received(held, 3);
    await sim.received(group, 3);
    if (reported) await sim.pass(1_500);
    await sim.failOver();
    await sim.pass(5_000);
    for (const { received } of [held, group]) {
      assert.deepEqual([...new Set(received.map(({ sequence }) => sequence))].sort(), [1, 2, 3]);
      const again = received.slice(3);
      assert.ok(again.length >= 3 && again.every(({ redelivered }) => redelivered));
    }
    for (const each of [held, group]) {
      each.auto = true;
      for (const sequence of [1, 2, 3]) sim.ack(each, sequence);
    }
    await sim.clock.until(
      () => [held, group].every(({ received }) => received.some(({ sequence }) => sequence === 10)),
      20_000,
      "the rest",
    );
  });
}

test("what a durable left pending comes at once after a restart of all nodes, though the lease comes later", async (sim) => {
  const held = await sim.subscribe("me", "foo", { durableName: "d", ackWaitInSecs: 60 });
  held.auto = false;
  for (let i = 1; i <= 3; i++) assert.equal(await sim.publish("me", "foo", `message ${i}`), "");
  await sim.received(held, 3);
  await sim.pass(1_500);
  await sim.restartAll();
  const leader = await sim.leader();
  // Resumed by the client's next connection while the new leader has no lease.
  const mayServe = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(leader.journal!), "mayServe")!;
  Object.defineProperty(leader.journal!, "mayServe", { get: () => false, configurable: true });
  sim.silence("me");
  assert.equal(await sim.connect("me", "again"), "");
  const again = await sim.subscribe("me", "foo", { durableName: "d", ackWaitInSecs: 60 });
  await sim.pass(500);
  assert.deepEqual(again.received, []);
  Object.defineProperty(leader.journal!, "mayServe", mayServe);
  await sim.pass(1_000);
  assert.deepEqual(again.received.map(({ sequence, redelivered }) => [sequence, redelivered]), [[1, true], [2, true], [
    3,
    true,
  ]]);
});

/** Publishes like a client that retries with the same guid. */
function publishAgain(sim: Harness, guid: string): Promise<Uint8Array | undefined> {
  const message = PubMsg.encode({ clientId: "me", guid, subject: "foo", data: text.encode("message") });
  return sim.request("_STAN.pub.sim.foo", message);
}

test("what was stored and not acknowledged is acknowledged by the next leader", async (sim) => {
  const leader = await sim.leader();
  // The acknowledgement is lost on its way to the client.
  const own = new Set(busesOf(leader));
  sim.net.loses = (from, to) => own.has(from) && to === "client";
  const acks = countAt(sim, "acks");
  const message = PubMsg.encode({ clientId: "me", guid: "g1", subject: "foo", data: text.encode("message") });
  sim.client.publishRequest(text.encode("_STAN.pub.sim.foo"), text.encode("acks"), message);
  await sim.pass(300);
  assert.ok(sim.followers.every((node) => lastOf(node) === 1));
  assert.equal(acks.count, 0);
  leader.kill();
  sim.net.loses = () => false;
  const next = await sim.leader();
  assert.equal(acks.count, 1);
  assert.equal(lastOf(next), 1);
});

test("a publisher that retries after a fail-over is acknowledged, and nothing is stored twice", async (sim) => {
  const leader = await sim.leader();
  for (let i = 0; i < 20; i++) assert.equal(PubAck.decode((await publishAgain(sim, `g${i}`))!).error, "");
  leader.kill();
  const next = await sim.leader();
  for (let i = 0; i < 20; i++) {
    const ack = PubAck.decode((await publishAgain(sim, `g${i}`))!);
    assert.deepEqual([ack.guid, ack.error], [`g${i}`, ""]);
  }
  assert.equal(lastOf(next), 20);
  assert.equal(PubAck.decode((await publishAgain(sim, "another"))!).error, "");
  assert.equal(lastOf(next), 21);
  await sim.converged(lastOf);
});

test("a retried publish is also deduplicated by a leader that got its state from a snapshot", async (sim) => {
  const old = await sim.leader();
  const [late, other] = sim.followers as [SimulatedNode, SimulatedNode];
  const files = late.files.afterKill();
  late.kill();
  for (let i = 0; i < 150; i++) assert.equal(PubAck.decode((await publishAgain(sim, `g${i}`))!).error, "");
  const back = sim.begin(late.name, files);
  await sim.clock.until(() => lastOf(back) === 150, 20_000, "what it missed");
  assert.ok(back.log.lines.some((line) => line.includes("installed snapshot")));
  // The others cannot be elected before this one is.
  other.freeze();
  old.kill();
  await sim.pass(1_500);
  other.thaw();
  assert.equal(await sim.leader(), back);
  for (let i = 0; i < 150; i++) {
    const ack = PubAck.decode((await publishAgain(sim, `g${i}`))!);
    assert.deepEqual([ack.guid, ack.error], [`g${i}`, ""]);
  }
  assert.equal(lastOf(back), 150);
  assert.equal(PubAck.decode((await publishAgain(sim, "another"))!).error, "");
  assert.equal(lastOf(back), 151);
});

function lastOf(node: SimulatedNode): number {
  return node.server?.recorder.channels.get("foo")?.messages.last ?? 0;
}
