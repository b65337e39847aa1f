/** What acks, updates, resets, removals and deletions do to a consumer, and what they record. */
import assert from "node:assert/strict";
import { ofKind, pendingOf, StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { ackFloorOf } from "../core/mod.ts";
import { hasDeliveries } from "./dispatch.ts";

const SECOND = 1e9;

function delivered(count: number, config: object = {}, stream: object = {}) {
  const driver = new StreamDriver(stream, { clustered: false });
  const consumer = driver.named("c", config);
  driver.add("a.a", "a.b", "a.a", "a.b", "a.a", "a.b");
  driver.pull(consumer, count);
  const floor = () => [ackFloorOf(consumer).number, ackFloorOf(consumer).sequence];
  return { driver, consumer, machine: driver.machine, floor };
}

Deno.test("after a takeover, an ack within the previous leader's reach makes its earlier messages pending", () => {
  const { driver, consumer, machine } = delivered(1, { filter_subject: "a.a" });
  const learns = (sequence: number, number: number) =>
    machine.learnDelivered(consumer, { sequence, number }, driver.now);
  assert.deepEqual([learns(1, 1), learns(3, 2)], [true, false]);
  driver.changeLeader();
  driver.add("a.a");
  assert.deepEqual([learns(7, 4), learns(5, 1), learns(5, 65_538)], [false, false, false]);
  const sent = ofKind(driver.effectsOf(() => assert.ok(learns(5, 4))), "sent");
  assert.deepEqual([sent.map(({ sequences }) => sequences), [...consumer.numbers]], [[[3, 5]], [[1, 1], [3, 3], [
    5,
    4,
  ]]]);
  assert.deepEqual([pendingOf(consumer), consumer.delivered, driver.pull(consumer, 9)], [[1, 3, 5], 4, [7]]);
  const other = delivered(1, { filter_subject: "a.a" });
  other.driver.changeLeader();
  const act = () => assert.ok(other.machine.learnDelivered(other.consumer, { sequence: 2, number: 65_537 }, 0));
  assert.deepEqual(ofKind(other.driver.effectsOf(act), "sent"), []);
  other.driver.changeLeader();
  assert.ok(other.machine.learnDelivered(other.consumer, { sequence: 6, number: 65_539 }, 0));
});

Deno.test("with ordering by key, an ack counts only for a message that was sent", () => {
  const { driver, consumer, machine } = delivered(9, { metadata: { "nss.order_by": "subject" } });
  const counts = () =>
    [1, 2, 3, 4, 7].filter((sequence) => machine.learnDelivered(consumer, { sequence, number: 9 }, 0));
  assert.deepEqual([counts(), consumer.numbers.get(1), hasDeliveries(consumer)], [[1, 2], 1, false]);
  driver.ack(consumer.sub, 1);
  assert.deepEqual([counts(), hasDeliveries(consumer), ackFloorOf(consumer).sequence], [[1, 2], true, 1]);
  driver.demand(consumer, 0);
  driver.changeLeader();
  assert.deepEqual([counts(), consumer.numbers.get(3), driver.pull(consumer, 9)], [[1, 2, 3], 9, []]);
});

Deno.test("a cumulative ack covers what was delivered up to it, and its floor never moves back", () => {
  const { driver, consumer, machine, floor } = delivered(3, { ack_policy: "all", filter_subject: "a.b" });
  assert.deepEqual(floor(), [0, 0]);
  for (const [sequence, number, pending] of [[2, 1, [4, 6]], [4, 2, [6]], [2, 1, [6]]] as const) {
    machine.acknowledgeUpTo(consumer, sequence, number);
    assert.deepEqual([pendingOf(consumer), floor()], [pending, pending.length === 2 ? [1, 2] : [2, 4]]);
  }
  driver.changeLeader();
  for (const [sequence, number] of [[4, 2], [2, 1]]) machine.acknowledgeUpTo(consumer, sequence!, number);
  assert.deepEqual(floor(), [2, 4]);
  machine.acknowledgeUpTo(consumer, 99);
  driver.add("a.b");
  driver.pull(consumer, 1);
  assert.deepEqual([pendingOf(consumer), floor()], [[7], [3, 6]]);
  machine.acknowledgeUpTo(consumer, 7);
  assert.deepEqual(pendingOf(consumer), []);
});

Deno.test("a postponed message comes after its wait, and a changed ack wait applies to those that are pending", () => {
  const { driver, consumer, machine } = delivered(4, { ack_wait: 10 * SECOND, max_ack_pending: 4 });
  driver.demand(consumer, 99);
  const after = (wait: number) => (driver.advance(wait), driver.received());
  driver.advance(5_000);
  for (const [sequence, wait] of [[1, 0], [2, 1_000], [3, undefined], [5, 0]] as const) {
    machine.postpone(consumer, sequence, wait, driver.now);
  }
  driver.settle();
  assert.deepEqual([driver.received(), after(999), after(1)], [["1#1"], [], ["2#1"]]);
  machine.checkpointAckStates(driver, true);
  driver.named("c", { ack_wait: 7 * SECOND, max_ack_pending: 4 });
  assert.equal(consumer.dispatch.ackState, "changed");
  assert.deepEqual([after(999), after(1), after(4_999), after(1), after(1_000)], [[], ["4#1"], [], ["1#2", "3#1"], [
    "2#2",
  ]]);
});

Deno.test("a new deliver subject gets the pending messages first, except those at their limit", () => {
  const config = { max_deliver: 2, deliver_subject: "one" };
  const { driver, consumer, machine } = delivered(2, config);
  machine.postpone(consumer, 1, 0, 0);
  assert.deepEqual(driver.pull(consumer, 1), ["1#1"]);
  driver.named("c", { ...config, description: "same subject" });
  assert.equal(consumer.dispatch.redeliveryQueue.size, 0);
  const effects = driver.effectsOf(() => driver.named("c", { ...config, deliver_subject: "two" }));
  assert.deepEqual([ofKind(effects, "dispatch").length, driver.pull(consumer, 2)], [1, ["2#1", 3]]);
});

Deno.test("a new filter applies after the cursor, and an interest stream does not keep earlier messages for it", () => {
  const driver = new StreamDriver({ retention: "interest" });
  const consumer = driver.named("c", { filter_subject: "a.a" });
  driver.named("other");
  driver.add("a.a", "a.b", "a.a", "a.b");
  driver.pull(consumer, 2);
  const effects = driver.effectsOf(() => driver.named("c", { filter_subject: "a.*" }));
  assert.deepEqual([ofKind(effects, "propose ack").map(({ sequence }) => sequence), driver.pull(consumer, 9)], [[2], [
    4,
  ]]);
});

Deno.test("a reset starts a new subscription without the counts, and renumbers on request", () => {
  for (const renumbers of [false, true]) {
    const { driver, consumer, floor } = delivered(2, {
      max_deliver: 2,
      opt_start_seq: 5,
      deliver_policy: "by_start_sequence",
    });
    driver.advance(30_000);
    driver.pull(consumer, 1);
    driver.advance(30_000);
    const effects = driver.effectsOf(() =>
      driver.change({ kind: "restart consumer", consumer: "c", start: { kind: "sequence", sequence: 2 }, renumbers })
    );
    assert.deepEqual(ofKind(effects, "store subscription").map(({ how }) => how), ["create", "forget"]);
    assert.deepEqual([ofKind(effects, "consumer changed").length, driver.own.subscriptions.size], [1, 1]);
    assert.deepEqual([consumer.since, consumer.numbers.size, consumer.ackFloor, consumer.sub.offline], [
      60_000,
      0,
      undefined,
      false,
    ]);
    assert.deepEqual([...driver.records.keys()].filter((key) => /^(undeliverable|redelivered)/.test(key)), []);
    assert.deepEqual([floor(), driver.records.get("delivered/c:c")], renumbers ? [[0, 4], "0 1"] : [[3, 1], "3 1"]);
    assert.deepEqual([driver.own.groups.get("c:c"), driver.pull(consumer, 1)], [consumer.group, [renumbers ? 5 : 2]]);
  }
});

Deno.test("a deleted consumer leaves no record, and the messages that only it needed leave, unless they are exhausted", () => {
  const { driver, consumer } = delivered(2, { max_deliver: 1 }, { retention: "interest" });
  driver.ack(consumer.sub, 2);
  driver.advance(30_000);
  driver.change({ kind: "commit acks", subscriptionId: consumer.sub.id, acknowledged: [2, 2], exhausted: [1, 1] });
  assert.equal(driver.records.get("undeliverable/c:c/1"), "1");
  const effects = driver.effectsOf(() => driver.change({ kind: "delete consumer", consumer: "c" }));
  assert.deepEqual([...driver.records.keys()].filter((key) => key.includes("c:c")), []);
  assert.deepEqual([ofKind(effects, "consumer deleted").length, driver.left], [1, [1]]);
  assert.deepEqual([
    driver.own.groups.size,
    driver.own.subscriptions.size,
    driver.channels.get(driver.own.name)!.subscriptions.size,
  ], [0, 0, 0]);
});

Deno.test("a consumer starts at the last match, or at the oldest of its subjects' last messages", () => {
  const cursorOf = (config: object, stream: object = {}, subjects = ["a.a", "a.b", "a.a", "a.c"]) => {
    const driver = new StreamDriver(stream);
    if (subjects.length > 0) driver.add(...subjects);
    const text = JSON.stringify({ ack_policy: "explicit", ...config });
    driver.change({
      kind: "set consumer",
      consumer: "c",
      group: "c:c",
      start: { kind: "last" },
      config: text,
      created: 0n,
    });
    return driver.own.consumers.get("c")!.group.lastSent;
  };
  const each = { deliver_policy: "last_per_subject" }, none = { filter_subject: "a.x" };
  assert.deepEqual([
    cursorOf({ filter_subject: "a.a" }),
    cursorOf(none),
    cursorOf(each),
    cursorOf({ ...each, ...none }),
  ], [2, 0, 1, 3]);
  assert.deepEqual([cursorOf({ ...each, ...none }, { max_msgs_per_subject: 1 }), cursorOf(each, {}, [])], [1, 0]);
});

Deno.test("max_consumers counts the existing consumers, and an update is not a new one", () => {
  const driver = new StreamDriver({ max_consumers: 2 });
  driver.advance(5);
  for (const name of ["a", "b", "b"]) assert.equal(driver.named(name).since, 5);
  assert.throws(() => driver.named("c"), /maximum consumers/);
});

Deno.test("a removed pending message is reported with its deliveries, and an exhausted one is forgotten", () => {
  const { driver, consumer, machine, floor } = delivered(3, {
    max_deliver: 2,
    ack_policy: "all",
    filter_subject: "a.a",
  });
  for (const sequence of [1, 5, 5]) {
    machine.postpone(consumer, sequence, 0, 0);
    driver.pull(consumer, consumer.dispatch.redeliveryQueue.size);
  }
  const removed = (sequence: number) =>
    driver.effectsOf(() => driver.change({ kind: "delete message", sequence })).filter(({ kind }) =>
      kind.startsWith("removed")
    )
      .map((each) => "deliveries" in each ? each.deliveries : each.kind);
  assert.deepEqual([removed(2), removed(5), removed(1), pendingOf(consumer)], [[], ["removed undeliverable"], [2], [
    3,
  ]]);
  assert.deepEqual([consumer.group.redeliveries.size, floor()[1]], [0, 1]);
});

Deno.test("a purge moves the cursors that it concerns, 100 in a step, and a rollup only what is reported", () => {
  const driver = new StreamDriver({ allow_rollup_hdrs: true }, { clustered: false });
  const filters = ["a.a", "a.b", "a.*"];
  const consumers = Array.from({ length: 101 }, (_, i) => driver.named(`c${i}`, { filter_subject: filters[i % 3] }));
  driver.add("a.a", "a.a", "a.b", "a.a", "a.a");
  const positions = (from: number) =>
    consumers.slice(from, from + 3).map(({ group, dispatch }) => `${group.lastSent} ${dispatch.purgedUpTo}`);
  driver.change({ kind: "purge", filter: "a.a", before: 5, keep: 0 });
  assert.deepEqual([positions(0), positions(99), driver.machine.hasDeferredWork], [["4 4", "0 0", "2 2"], [
    "0 0",
    "0 0",
  ], true]);
  driver.add({ subject: "a.b", lines: ["Nats-Rollup: sub"] });
  assert.deepEqual([positions(0), positions(99)], [["4 4", "0 5", "2 4"], ["4 4", "0 5"]]);
  const { subscriptions } = driver.channels.get(driver.own.name)!;
  assert.deepEqual([subscriptions.get(consumers[0]!.sub.id)!.state.lastSent, driver.records.get("delivered/c0:c0")], [
    4,
    "0 4",
  ]);
});

Deno.test("many removed pending messages are released 500 in a step", () => {
  const driver = new StreamDriver();
  const consumer = driver.named("c", { max_ack_pending: -1 });
  driver.add(...new Array<string>(1_100).fill("a.a"));
  driver.pull(consumer, 1_100);
  driver.change({ kind: "expire", first: 1_100 });
  const left = [consumer.sub.pending.size];
  while (driver.machine.hasDeferredWork) left.push((driver.machine.doDeferredStep(), consumer.sub.pending.size));
  assert.deepEqual(left, [600, 100, 1]);
});

Deno.test("a message that the store lacks is skipped, and evicted ones count as missed", () => {
  const { driver, consumer } = delivered(1);
  for (const sequence of [1, 2]) driver.drop(sequence, driver.own.name);
  driver.advance(30_000);
  assert.deepEqual([driver.pull(consumer, 1), pendingOf(consumer)], [[3], [3]]);
  driver.change({ kind: "expire", first: 6 });
  assert.deepEqual([driver.pull(consumer, 1), consumer.group.missed], [[6], 2]);
});

Deno.test("without acks, the cursor is recorded once for each pass, and each message is finished", () => {
  const { driver, consumer } = delivered(0, { ack_policy: "none" }, { retention: "interest" });
  const effects = driver.effectsOf(() => driver.pull(consumer, 2));
  assert.deepEqual([...ofKind(effects, "sent"), ...ofKind(effects, "acked")].map(({ sequences }) => sequences), [[2], [
    2,
  ]]);
  assert.deepEqual([ofKind(effects, "propose ack").length, driver.effectsOf(() => driver.pull(consumer, 0))], [2, []]);
  driver.changeLeader();
  const again = driver.effectsOf(() => assert.deepEqual(driver.pull(consumer, 2), ["1#1", "2#1"]));
  assert.deepEqual([ofKind(again, "propose ack").length, pendingOf(consumer), consumer.sub.redelivered], [2, [], 2]);
});
