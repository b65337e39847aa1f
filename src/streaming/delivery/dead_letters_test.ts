import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { messagesOf } from "../../../tests/support/jetstream/stream_messages.ts";
import type { DeliveryLimits } from "../../protocol/limits.ts";
import { StartPosition } from "../../protocol/messages/client_messages.ts";

const THREE: DeliveryLimits = { maxDeliver: 3, deadLetter: "dead" };

function limited(limits = THREE): MachineDriver {
  const driver = new MachineDriver();
  driver.connect();
  driver.limitDeliveries(limits);
  return driver;
}

Deno.test("after max_deliver deliveries a dead letter replaces the message, which is not redelivered", () => {
  const driver = limited();
  const subscription = driver.sub({ ackWait: 1_000 });
  driver.publish(2);
  driver.ack(subscription, 2);
  driver.advance(2_900);
  assert.deepEqual(driver.received(), [1, 2, "1#1", "1#2"]);
  assert.equal(driver.letters.length, 0);
  driver.advance(200);
  assert.deepEqual(driver.letters.map(({ sequence, deliveries }) => [sequence, deliveries]), [[1, 3]]);
  assert.equal(subscription.pending.size, 1, "it is pending until there is a copy");
  driver.bury();
  driver.advance(60_000);
  assert.deepEqual(driver.received(), []);
  assert.equal(subscription.pending.size, 0);
  assert.equal(driver.channel("dead").last, 1);
  assert.equal(driver.channel().deadLetters, 1);
});

Deno.test("a dead letter that is not stored yet is requested again, and the message is not delivered", () => {
  const driver = limited();
  driver.sub({ ackWait: 1_000 });
  driver.publish();
  driver.advance(20_000);
  assert.deepEqual(driver.received(), [1, "1#1", "1#2"]);
  assert.ok(driver.letters.length > 2);
});

Deno.test("an ack that precedes the dead letter releases the message", () => {
  const driver = limited();
  const subscription = driver.sub({ ackWait: 1_000 });
  driver.publish();
  driver.advance(3_500);
  driver.ack(subscription, 1);
  driver.letters = [];
  driver.advance(60_000);
  assert.equal(driver.letters.length, 0);
});

Deno.test("without a dead-letter channel the message is dropped, and that is logged", () => {
  const driver = limited({ maxDeliver: 2 });
  const subscription = driver.sub({ ackWait: 1_000 });
  driver.publish();
  driver.advance(10_000);
  assert.deepEqual(driver.received(), [1, "1#1"]);
  assert.equal(subscription.pending.size, 0);
  assert.equal(driver.channel().givenUp, 1);
  assert.ok(driver.logs.some((line) => /Message 1 of channel "foo" was delivered 2 times/.test(line)));
});

Deno.test("backoff says how long each delivery waits, whatever the client asks for; the last wait repeats", () => {
  const driver = limited({ backoff: [1_000, 3_000] });
  driver.sub({ ackWait: 30_000 });
  driver.publish();
  driver.advance(10_500);
  assert.deepEqual(driver.deliveries.map(({ at }) => Math.round(at / 1_000)), [0, 1, 4, 7, 10]);
});

Deno.test("a message with a long backoff does not delay later ones", () => {
  for (const group of ["", "g"]) {
    const driver = limited({ backoff: [1_000, 600_000] });
    driver.sub({ group });
    driver.publish();
    driver.advance(2_000);
    driver.publish();
    driver.advance(2_000);
    assert.deepEqual(driver.received(), [1, "1#1", 2, "2#1"], group);
  }
});

Deno.test("members of a group share the count", () => {
  const driver = limited();
  for (const inbox of ["a", "b"]) driver.sub({ group: "g", inbox, ackWait: 1_000 });
  driver.publish();
  driver.advance(5_000);
  assert.deepEqual(driver.received(), [1, "1#1", "1#2"]);
  assert.deepEqual([driver.bury()[0], driver.channel("dead").last > 0], [1, true]);
});

Deno.test("a message that crashes each of its clients becomes a dead letter when the next client subscribes", () => {
  const driver = limited();
  for (let life = 0; life < 3; life++) {
    driver.sub({ durable: "d", position: StartPosition.first });
    if (life === 0) driver.publish(2);
    driver.disconnect();
    driver.connect();
  }
  driver.received();
  driver.sub({ durable: "d" });
  assert.deepEqual(driver.received(), []);
  assert.deepEqual(driver.bury(), [1, 2]);
});

Deno.test("a message's delivery count survives a restart", () => {
  for (const group of ["", "g"]) {
    const driver = limited();
    driver.sub({ durable: "d", group, ackWait: 1_000 });
    driver.publish();
    driver.advance(1_500);
    driver.received();
    driver.restart(100, driver.machine.state.limits);
    driver.advance(60_000);
    assert.deepEqual(driver.received(), ["1#2"], group);
    assert.ok(driver.bury().includes(1));
  }
});

Deno.test("a follower that missed the last deliveries knows the dead letter and the counts of other messages", () => {
  for (const group of ["", "g"]) {
    const leader = limited();
    const follower = new MachineDriver({}, false);
    follower.machine.restore(leader.machine.snapshot());
    follower.publish(3);
    const both = (run: (driver: MachineDriver) => void) => [leader, follower].forEach(run);
    const subscription = leader.sub({ durable: "d", group, ackWait: 1_000 });
    leader.publish(3);
    leader.ack(subscription, 1);
    follower.machine.restore(leader.machine.snapshot());
    leader.publish(1);
    follower.publish(1);
    leader.facts.splice(0);
    leader.advance(1_100);
    follower.machine.learn(leader.facts.splice(0).filter(({ redeliveries }) => redeliveries !== undefined));
    const { name, incarnation } = leader.channel();
    both((driver) => {
      driver.create("dead");
      const messages = { count: 1, bytes: new Uint8Array(0), bounds: new Int32Array(0) };
      const original = { channel: name, incarnation, sequence: 4, subscriptionId: subscription.id };
      driver.commit({ kind: "publish", channel: "dead", time: 1n, messages, original });
    });
    follower.now = leader.now;
    follower.lead(true);
    follower.settle();
    follower.advance(60_000);
    const again = follower.received();
    assert.ok(!again.some((each) => String(each).startsWith("4")), `${group}: ${again}`);
    assert.deepEqual([...new Set(follower.bury())].sort(), [2, 3], group);
    assert.deepEqual(again.filter((each) => String(each).startsWith("2")), ["2#2"], group);
  }
});

Deno.test("the dead-letter channel has no delivery limit", () => {
  const driver = limited();
  driver.create("dead");
  driver.sub({ channel: "dead", ackWait: 1_000 });
  driver.publish(1, "dead");
  driver.advance(10_500);
  assert.equal(driver.received().length, 11);
  assert.equal(driver.letters.length, 0);
});

Deno.test("a consumer's own max_deliver leads to the dead-letter channel, too", () => {
  const driver = new MachineDriver();
  driver.connect();
  driver.limitDeliveries({ deadLetter: "dead" });
  driver.publish();
  driver.stream();
  const consumer = driver.consumer("c", { ack_wait: 1e9, max_deliver: 2 });
  driver.pull(consumer, 5);
  driver.advance(2_500);
  assert.deepEqual([[...driver.exhausted], driver.bury(), driver.exhausted], [[], [1], [1]]);
  assert.equal(consumer.sub.pending.size, 0);
});

Deno.test("a follower that learns of deliveries from a dead letter makes only the consumer's own messages pending", () => {
  const channel = "$JS.s";
  const follower = new MachineDriver({}, false);
  follower.stream({ name: "s", subjects: ["a.*"] }, channel);
  const consumer = follower.consumer("c", { filter_subject: "a.x" }, undefined, channel);
  const messages = messagesOf(["a.x", "a.y", "a.x"].map((subject) => ({ subject })));
  const publish = { kind: "publish", channel, time: follower.wall, messages } as const;
  follower.machine.stage(publish, 0);
  follower.commit(publish);
  follower.create("dead");
  const original = {
    channel,
    incarnation: follower.channel(channel).incarnation,
    sequence: 3,
    subscriptionId: consumer.sub.id,
  };
  follower.commit({
    kind: "publish",
    channel: "dead",
    time: 1n,
    messages: messagesOf([{ subject: "dead" }]),
    original,
  });
  assert.deepEqual([[...consumer.sub.pending.keys()], consumer.group.lastSent], [[1], 3]);
});
