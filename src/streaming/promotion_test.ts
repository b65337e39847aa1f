/** What a new leader rebuilds, in how many steps, and what a follower learns from its reports. */
import assert from "node:assert/strict";
import { MachineDriver } from "../../tests/support/machine/machine_driver.ts";
import { CHANNEL, ofKind, pendingOf, StreamDriver } from "../../tests/support/machine/stream_driver.ts";

const times = (count: number, act: (i: number) => unknown) => Array.from({ length: count }, (_, i) => act(i));

Deno.test("a promotion takes one step for every 256 items that it visits", () => {
  const count = 256;
  /** How often a promotion visits each item of a kind. */
  const cases: [visits: number, build: (driver: StreamDriver) => unknown][] = [
    [1, (driver) => times(count, (i) => driver.connect(`c${i}`))],
    [2, (driver) => times(count, (i) => driver.create(`c${i}`))],
    [3, (driver) => times(count, () => driver.sub())],
    [4, (driver) => times(count, (i) => driver.sub({ group: `g${i}` }))],
    [4, (driver) => times(count, (i) => driver.named(`c${i}`))],
    [2, (driver) => (driver.sub(), driver.publish(count))],
    [4, (driver) => (driver.add(...times(count, () => "a.a") as string[]), driver.pull(driver.named("c"), count))],
    [2, (driver) => {
      driver.add(...times(count, () => "a.a") as string[]);
      driver.pull(driver.named("c", { max_deliver: 1 }), count);
      driver.advance(30_000);
    }],
  ];
  for (const [visits, build] of cases) {
    const driver = new StreamDriver();
    driver.commit({ kind: "set limits", maxChannels: 0, channels: driver.machine.state.limits.channels });
    driver.connect();
    build(driver);
    driver.follow();
    assert.equal([...driver.leadInSteps()].length, visits, String(build));
  }
});

Deno.test("a machine that follows, or is being promoted, takes no input of a leader", () => {
  const driver = new StreamDriver();
  const { machine } = driver, consumer = driver.named("c");
  times(300, (i) => driver.connect(`c${i}`));
  driver.add("a.a", "a.a");
  driver.pull(consumer, 1);
  driver.follow();
  assert.deepEqual([consumer.numbers.size, consumer.dispatch.deadlines.size], [0, 0]);
  for (const prepare of [() => {}, () => (driver.leadInSteps().next(), machine.takeEffects())]) {
    prepare();
    const before = machine.snapshot();
    machine.acknowledge(consumer.sub, 1);
    machine.acknowledgeUpTo(consumer, 1);
    machine.markSent(consumer, 2, 0);
    machine.skipMissing(consumer, 2);
    machine.postpone(consumer, 1, 0, 0);
    machine.missing(consumer.sub, 1);
    machine.restorePending(consumer.sub, 2, [2]);
    machine.releaseExhausted(consumer.sub, [1]);
    assert.deepEqual([machine.nextDeliveries(consumer, 9, 0), machine.takeEffects(), machine.snapshot()], [
      [],
      [],
      before,
    ]);
  }
});

Deno.test("a follower's ack wait starts at each report of a delivery, and continues when it leads", () => {
  const [leader, follower] = [new StreamDriver(), new StreamDriver()];
  follower.follow();
  const [own, copy] = [leader, follower].map((
    each,
  ) => (each.add("a.a", "a.a", "a.a"), each.named("c", { max_deliver: 2 })));
  const report = () => follower.machine.learn(leader.facts.splice(0), follower.now = leader.now);
  leader.advance(1_000);
  leader.pull(own!, 2);
  report();
  leader.advance(1_000);
  leader.machine.postpone(own!, 2, 0, leader.now);
  leader.pull(own!, 2);
  leader.facts.splice(leader.facts.findIndex(({ sent }) => sent.includes(3)), 1);
  report();
  assert.deepEqual([...copy!.sub.pending], [[1, 31_000], [2, 32_000]]);
  copy!.dispatch.undeliverable.add(9);
  copy!.group.redeliveries.set(9, 1);
  own!.dispatch.undeliverable.add(7);
  follower.machine.learn([...leader.machine.statement()].flat(), 5_000);
  assert.deepEqual([...copy!.sub.pending], [[1, 31_000], [2, 32_000], [3, 35_000]]);
  assert.deepEqual([[...copy!.dispatch.undeliverable], [...copy!.group.redeliveries], copy!.delivered], [
    [7],
    [[2, 1]],
    4,
  ]);
  follower.lead();
  assert.deepEqual([[...copy!.dispatch.undeliverable], [...copy!.numbers]], [[], [[1, 2], [2, 3], [3, 4]]]);
  follower.demand(copy!, 9);
  assert.deepEqual([28_999, 1].map((wait) => (follower.advance(wait), follower.received())), [[], ["1#1"]]);
  const about = { channel: CHANNEL, subscriptionId: copy!.sub.id, sent: [], acknowledged: [1] };
  follower.machine.learn([{ ...about, incarnation: 99 }]);
  assert.deepEqual(pendingOf(copy!), [1, 2, 3]);
  follower.machine.learn([{ ...about, incarnation: follower.own.incarnation, undeliverable: [5, 1, 6, 1, 5, 0] }]);
  assert.deepEqual([pendingOf(copy!), [...copy!.dispatch.undeliverable], [...copy!.group.redeliveries.keys()]], [
    [2, 3],
    [6],
    [2],
  ]);
});

Deno.test("a statement has parts of 256 items, each with whole subscriptions", () => {
  const driver = new MachineDriver();
  driver.connect();
  times(4, () => driver.sub());
  driver.publish(127);
  assert.deepEqual([...driver.machine.statement()].map(({ length }) => length), [2, 2]);
});

Deno.test("a restored durable has its position and its pending messages, in the store too", () => {
  for (const pending of [[2], [2, 3]]) {
    const driver = new StreamDriver();
    driver.connect();
    const sub = driver.sub({ durable: "d", group: "g" });
    driver.close(sub);
    driver.publish(4);
    assert.deepEqual(driver.effectsOf(() => driver.machine.restorePending(sub, 0, [])), []);
    const effects = driver.effectsOf(() => driver.machine.restorePending(sub, 3, pending));
    assert.deepEqual(ofKind(effects, "store subscription").map(({ state }) => state.lastSent), [3]);
    assert.deepEqual([...driver.channels.get("foo")!.subscriptions.get(sub.id)!.pending], pending);
    driver.sub({ durable: "d", group: "g" });
    assert.deepEqual(driver.received().map((each) => parseInt(`${each}`)), [...pending, 4]);
  }
});

Deno.test("a resumed durable gets its pending messages in ascending order, whatever their deadlines", () => {
  const driver = new MachineDriver();
  driver.connect();
  const sub = driver.sub({ durable: "d" });
  driver.publish(3);
  driver.machine.sentLate(sub, [2, 1, 9], 5);
  assert.deepEqual([...sub.pending], [[3, 30_000], [2, 30_005], [1, 30_005]]);
  driver.close(sub);
  driver.received();
  driver.sub({ durable: "d" });
  assert.deepEqual([driver.received(), [...sub.pending.keys()]], [["1#1", "2#1", "3#1"], [1, 2, 3]]);
});

Deno.test("a resumed member's messages get a whole ack wait", () => {
  const driver = new MachineDriver();
  driver.connect();
  const first = driver.sub({ durable: "d", group: "g" });
  driver.publish(1);
  driver.close(first);
  driver.advance(20_000);
  assert.deepEqual([...driver.sub({ durable: "d", group: "g" }).pending], [[1, 50_000]]);
});

Deno.test("a group delivers again when the member that held it up leaves", () => {
  const driver = new MachineDriver();
  driver.connect();
  const first = driver.sub({ durable: "d", group: "g" });
  driver.publish(1);
  driver.close(first);
  const resumed = driver.sub({ durable: "d", group: "g", start: false });
  driver.sub({ durable: "d", group: "g", inbox: "other" });
  driver.publish(1);
  assert.deepEqual(driver.received("other"), []);
  driver.close(resumed);
  assert.ok(driver.received("other").includes(2));
});
