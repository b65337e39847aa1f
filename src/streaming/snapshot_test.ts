import assert from "node:assert/strict";
import { MachineDriver } from "../../tests/support/machine/machine_driver.ts";
import { areEqual } from "../protocol/bytes/bytes.ts";
import type { DeliveryFact } from "../protocol/operations/operations.ts";
import { Machine } from "./machine.ts";
import { StateSnapshot } from "./snapshot/format.ts";
import { decodeSnapshot, decodeSnapshotInSteps } from "./snapshot/mod.ts";

const SETTINGS = { heartbeatInterval: 30_000, heartbeatTimeout: 10_000, heartbeatFailCount: 10 };

/** A leader with every kind of state. */
function busy(): MachineDriver {
  const driver = new MachineDriver();
  for (const client of ["a", "b", "c"]) driver.connect(client);
  driver.publish(20);
  driver.sub({ client: "a", position: 4 });
  const durable = driver.sub({ client: "a", durable: "dur", position: 4, inFlight: 5 });
  for (const client of ["a", "b", "c"]) driver.sub({ client, group: "g", position: 4 });
  const queue = driver.sub({ client: "b", group: "q", durable: "d", position: 4 });
  driver.ack(durable, 1, 2, 3);
  driver.ack(queue, 7);
  driver.disconnect("b");
  driver.disconnect("a");
  driver.connect("a");
  driver.publish(2, "bar.baz");
  const { incarnation } = driver.channel();
  driver.commit({ kind: "expire", channel: "foo", incarnation, first: 3 });
  return driver;
}

Deno.test("a snapshot records each channel's first message as of the snapshot's start", () => {
  const { machine } = busy();
  const firsts = new Map([["foo", 7]]);
  const writing = machine.beginSnapshot((channel) => firsts.get(channel) ?? 0);
  firsts.set("foo", 9);
  while (writing.step());
  machine.endSnapshot();
  const { channels } = decodeSnapshot(writing.finish());
  assert.deepEqual(channels.map(({ name, first }) => [name, first]), [["foo", 7], ["bar.baz", 0]]);
});

Deno.test("a channel with many consumers is written and read in steps, as of the snapshot's start", () => {
  const driver = new MachineDriver();
  driver.stream({});
  driver.connect("a");
  driver.publish(3);
  const subscription = driver.sub({ client: "a", group: "g", position: 4 });
  for (let i = 0; i < 1_000; i++) driver.consumer(`c${i}`);
  const expected = driver.machine.snapshot();
  assert.ok(areEqual(StateSnapshot.encode(StateSnapshot.decode(expected)), expected));

  const writing = driver.machine.beginSnapshot(() => 0);
  // The changes come while the channel is being copied.
  for (let i = 0; i < 3; i++) writing.step();
  driver.consumer("c999", { max_deliver: 5 });
  driver.ack(subscription, 1, 2);
  let steps = 0;
  while (writing.step()) steps++;
  driver.machine.endSnapshot();
  assert.ok(steps >= 16, `${steps} steps`);
  assert.deepEqual(decodeSnapshot(writing.finish()).channels, StateSnapshot.decode(expected).channels);
  assert.ok([...decodeSnapshotInSteps(expected)].length >= expected.length / 40_000);
});

Deno.test("a snapshot restored gives the same snapshot again", () => {
  const driver = busy();
  const snapshot = driver.machine.snapshot();
  const other = new Machine(SETTINGS);
  other.restore(snapshot);
  assert.deepEqual(other.snapshot(), snapshot);
  const { state } = other;
  assert.deepEqual([...state.clients.keys()], [...driver.machine.state.clients.keys()]);
  assert.deepEqual([...state.clientsByConnId.keys()], [...driver.machine.state.clientsByConnId.keys()]);
  assert.deepEqual([...state.channelsByFold.keys()], ["foo", "bar.baz"]);
  const channel = state.channels.get("foo")!;
  assert.deepEqual([channel.last, channel.expiredBefore], [20, 3]);
  assert.deepEqual([...channel.byAckInbox.keys()], [...driver.channel().byAckInbox.keys()]);
  assert.ok(channel.groups.get("d:q")!.placeholder !== undefined);
});

Deno.test("a restore replaces the state in place", () => {
  const driver = busy();
  const snapshot = driver.machine.snapshot();
  const { state } = driver.machine;
  driver.connect("x");
  driver.create("later");
  driver.machine.restore(snapshot);
  assert.equal(driver.machine.state, state);
  assert.ok(!state.clients.has("x") && !state.channels.has("later"));
});

Deno.test("invalid bytes and snapshots of another version are refused and change nothing", () => {
  const driver = busy();
  const before = driver.machine.snapshot();
  assert.throws(() => driver.machine.restore(new Uint8Array([0x0a, 0x7f])), /Malformed|wire type/);
  assert.throws(() => driver.machine.restore(new Uint8Array([0x08, 0x02])), /snapshot version 2/);
  assert.deepEqual(driver.machine.snapshot(), before);
  assert.throws(() => decodeSnapshot(new Uint8Array(0)), /snapshot version 0/);
});

Deno.test("a restored leader redelivers pending messages, then delivers new ones", () => {
  const driver = new MachineDriver();
  driver.connect();
  driver.sub({ inFlight: 2 });
  driver.sub({ group: "g", inFlight: 2 });
  driver.publish(3);
  driver.received();
  const snapshot = driver.machine.snapshot();
  driver.replaceMachine().restore(snapshot);
  driver.now += 60_000;
  driver.lead();
  driver.settle();
  assert.deepEqual(driver.received(), ["1#1", "2#1", "1#1", "2#1"]);
  for (const subscription of driver.channel().subscriptions.values()) driver.ack(subscription, 1, 2);
  assert.deepEqual(driver.received(), [3, 3]);
});

Deno.test("a message stamped by a clock that was hours ahead is redelivered within an ack wait", () => {
  const driver = new MachineDriver();
  driver.connect();
  driver.sub({ inFlight: 2 });
  driver.now += 7_200_000;
  driver.publish(2);
  driver.received();
  const snapshot = driver.machine.snapshot();
  driver.replaceMachine().restore(snapshot);
  driver.now -= 7_200_000;
  driver.lead();
  driver.advance(31_000);
  assert.deepEqual(driver.received(), ["1#1", "2#1"]);
});

/** A follower that applies what the leader committed, and learns of deliveries later. */
function follow(fact: (learn: (some: readonly DeliveryFact[]) => void) => void): [MachineDriver, MachineDriver] {
  const leader = new MachineDriver();
  const follower = new MachineDriver({}, false);
  const apply = leader.applyOnly.bind(leader);
  leader.applyOnly = (operation, index) => {
    const outcome = apply(operation, index);
    assert.deepEqual(follower.applyOnly(operation, index), outcome);
    return outcome;
  };
  fact((some) => follower.machine.learn(some));
  return [leader, follower];
}

Deno.test("a follower that learned everything equals its leader", () => {
  let learn: (some: readonly DeliveryFact[]) => void = () => {};
  const [leader, follower] = follow((each) => learn = each);
  leader.connect("a");
  leader.connect("b");
  leader.publish(10);
  const plain = leader.sub({ client: "a", position: 4, inFlight: 4 });
  const durable = leader.sub({ client: "a", durable: "dur", position: 4 });
  const queue = [leader.sub({ client: "a", group: "g", position: 4 }), leader.sub({ client: "b", group: "g" })];
  leader.publish(5);
  leader.ack(plain, 1, 2);
  leader.ack(durable, 15);
  leader.ack(queue[0]!, 1);
  leader.advance(30_000);
  learn(leader.facts.splice(0));
  assert.deepEqual(follower.machine.snapshot(), leader.machine.snapshot());
  leader.disconnect("b");
  leader.close(durable);
  learn(leader.facts.splice(0));
  assert.deepEqual(follower.machine.snapshot(), leader.machine.snapshot());
});

Deno.test("facts about a member that arrive after it left belong to its group", () => {
  let learn: (some: readonly DeliveryFact[]) => void = () => {};
  const [leader, follower] = follow((each) => learn = each);
  leader.connect("a");
  leader.connect("b");
  const former = leader.sub({ client: "a", group: "g" });
  leader.sub({ client: "b", group: "g" });
  leader.publish(6);
  leader.ack(former, 1, 3);
  const late = leader.facts.splice(0);
  leader.close(former);
  const after = leader.facts.splice(0);
  // A report has one fact per removed subscription.
  for (const fact of [...late, ...after]) learn([fact]);
  assert.deepEqual(follower.machine.snapshot(), leader.machine.snapshot());
});

Deno.test("leader and follower reassign the messages of a member that left alike, before anything is reported", () => {
  let learn: (some: readonly DeliveryFact[]) => void = () => {};
  const [leader, follower] = follow((each) => learn = each);
  for (const client of ["a", "b", "c"]) leader.connect(client);
  const members = ["a", "b", "c"].map((client) => leader.sub({ client, group: "g" }));
  leader.publish(31);
  learn(leader.facts.splice(0));
  leader.close(members[1]!);
  assert.deepEqual(pendingOf(follower), pendingOf(leader));
});

/** What each subscription has pending. */
function pendingOf({ machine }: MachineDriver): (readonly number[])[] {
  return decodeSnapshot(machine.snapshot()).channels.flatMap((each) =>
    each.subscriptions.map(({ pending }) => pending)
  );
}

Deno.test("a follower's own reassignment survives a restart, so the former member's late ack still counts", () => {
  let learn: (some: readonly DeliveryFact[]) => void = () => {};
  const [leader, follower] = follow((each) => learn = each);
  for (const client of ["a", "b"]) leader.connect(client);
  const former = leader.sub({ client: "a", group: "g" });
  leader.sub({ client: "b", group: "g" });
  leader.publish(2);
  learn(leader.facts.splice(0));
  leader.close(former);
  const snapshot = follower.machine.snapshot();
  follower.replaceMachine().restore(snapshot);
  const { name: channel, incarnation } = leader.channel();
  learn([{ channel, incarnation, subscriptionId: former.id, sent: [], acknowledged: [1] }]);
  assert.deepEqual(pendingOf(follower), [[2]]);
});

Deno.test("a follower redelivers the messages that it reassigned as soon as it becomes leader", () => {
  let learn: (some: readonly DeliveryFact[]) => void = () => {};
  const [leader, follower] = follow((each) => learn = each);
  for (const client of ["a", "b"]) leader.connect(client);
  const former = leader.sub({ client: "a", group: "g" });
  const successor = leader.sub({ client: "b", group: "g" });
  leader.publish(2);
  learn(leader.facts.splice(0));
  leader.close(former);
  follower.lead();
  follower.settle();
  assert.deepEqual(follower.received(successor.inbox), ["1#1"]);
});

Deno.test("a message reported as sent to one member is no longer pending for another", () => {
  let learn: (some: readonly DeliveryFact[]) => void = () => {};
  const [leader, follower] = follow((each) => learn = each);
  leader.connect();
  const members = [leader.sub({ group: "g" }), leader.sub({ group: "g" })];
  leader.publish(2);
  learn(leader.facts.splice(0));
  const { name: channel, incarnation } = leader.channel();
  learn([{ channel, incarnation, subscriptionId: members[1]!.id, sent: [1], acknowledged: [] }]);
  const pending = follower.channel().groups.get("g")!.members.map((each) => [...each.pending.keys()].sort());
  assert.deepEqual(pending, [[], [1, 2]]);
});

Deno.test("a former member's late ack does not release a message that was sent to its successor since", () => {
  let learn: (some: readonly DeliveryFact[]) => void = () => {};
  const [leader, follower] = follow((each) => learn = each);
  leader.connect("a");
  leader.connect("b");
  const former = leader.sub({ client: "a", group: "g", ackWait: 1_000 });
  leader.sub({ client: "b", group: "g" });
  leader.publish();
  learn(leader.facts.splice(0));
  const { name: channel, incarnation } = leader.channel();
  leader.close(former);
  leader.facts.length = 0;
  const [successor] = [...follower.channel().groups.get("g")!.members];
  assert.deepEqual([...successor!.pending.keys()], [1]);
  const fact = (subscriptionId: number, sent: number[], acknowledged: number[]) =>
    learn([{ channel, incarnation, subscriptionId, sent, acknowledged }]);
  fact(successor!.id, [1], []);
  fact(former.id, [], [1]);
  assert.deepEqual([...successor!.pending.keys()], [1], "it was moved, not acked");
});

Deno.test("a message that moved to a member that has left since stays with the group, in any report order", () => {
  for (const formerFirst of [true, false]) {
    let learn: (some: readonly DeliveryFact[]) => void = () => {};
    const [leader, follower] = follow((each) => learn = each);
    leader.connect("a");
    leader.connect("b");
    const holder = leader.sub({ client: "a", group: "g", ackWait: 1_000 });
    const former = leader.sub({ client: "b", group: "g" });
    leader.publish();
    learn(leader.facts.splice(0));
    const { name: channel, incarnation } = leader.channel();
    leader.close(former);
    leader.facts.length = 0;
    const moved = [
      { channel, incarnation, subscriptionId: former.id, sent: [1], acknowledged: [] },
      { channel, incarnation, subscriptionId: holder.id, sent: [], acknowledged: [1] },
    ];
    learn(formerFirst ? moved : moved.reverse());
    const [successor] = [...follower.channel().groups.get("g")!.members];
    assert.deepEqual([...successor!.pending.keys()], [1]);
  }
});

Deno.test("a message that moved between two members which have both left since stays with the group", () => {
  for (const order of [1, -1]) {
    let learn: (some: readonly DeliveryFact[]) => void = () => {};
    const [leader, follower] = follow((each) => learn = each);
    for (const client of ["a", "b", "c"]) leader.connect(client);
    const first = leader.sub({ client: "a", group: "g", ackWait: 1_000 });
    const second = leader.sub({ client: "b", group: "g", ackWait: 1_000 });
    leader.sub({ client: "c", group: "g" });
    leader.publish();
    leader.facts.length = 0;
    const { name: channel, incarnation } = leader.channel();
    for (const former of [first, second]) leader.close(former);
    const moved = [
      { channel, incarnation, subscriptionId: first.id, sent: [1], acknowledged: [1] },
      { channel, incarnation, subscriptionId: second.id, sent: [1], acknowledged: [] },
    ];
    learn(order === 1 ? moved : moved.reverse());
    const [successor] = [...follower.channel().groups.get("g")!.members];
    assert.deepEqual([...successor!.pending.keys()], [1]);
  }
});

Deno.test("facts about an earlier incarnation or an unknown subscription are ignored", () => {
  const driver = busy();
  const before = driver.machine.snapshot();
  const { incarnation } = driver.channel();
  const fact = { channel: "foo", incarnation, subscriptionId: 1, sent: [20], acknowledged: [20] };
  driver.machine.learn([{ ...fact, incarnation: incarnation + 1 }]);
  driver.machine.learn([{ ...fact, subscriptionId: 999 }]);
  driver.machine.learn([{ ...fact, channel: "none" }]);
  assert.deepEqual(driver.machine.snapshot(), before);
});

Deno.test("a follower sets no timers and sends nothing", () => {
  const [leader, follower] = follow(() => {});
  leader.connect();
  leader.sub();
  leader.publish();
  leader.disconnect();
  assert.deepEqual(follower.wakeUps, []);
  assert.deepEqual(follower.listening.size + follower.deliveries.length, 0);
});
