import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { SECOND } from "../../protocol/jetstream/mod.ts";
import { ackFloorOf } from "../core/consumer_position.ts";
import type { Consumer } from "../core/state.ts";

function streamOf(messages: number): MachineDriver {
  const driver = new MachineDriver();
  driver.connect();
  driver.stream();
  driver.publish(messages);
  return driver;
}

function pendingOf({ sub }: Consumer): number[] {
  return [...sub.pending.keys()].sort((a, b) => a - b);
}

Deno.test("a message that a receiver refuses stays at the cursor, and is not pending", () => {
  const driver = streamOf(5);
  const consumer = driver.consumer("c", { ack_policy: "all" });
  driver.demand(consumer, 10, (sequence) => sequence === 3);
  assert.deepEqual(driver.received(), [1, 2]);
  assert.deepEqual([pendingOf(consumer), consumer.group.lastSent, consumer.delivered], [[1, 2], 2, 2]);
  driver.machine.acknowledgeUpTo(consumer, 5);
  assert.deepEqual(driver.pull(consumer, 10), [3, 4, 5]);
  assert.deepEqual(pendingOf(consumer), [3, 4, 5]);
});

Deno.test("consecutive acks share one record and one pass, and later acks ask for another pass", () => {
  const driver = streamOf(9);
  const consumer = driver.consumer("c");
  driver.pull(consumer, 6);
  for (const sequences of [[1, 2, 3], [4, 5]]) {
    for (const sequence of sequences) driver.machine.acknowledge(consumer.sub, sequence);
    const effects = driver.machine.takeEffects().map((effect) =>
      effect.kind === "acked" ? effect.sequences : effect.kind
    );
    assert.deepEqual(effects, [sequences, "dispatch"]);
  }
});

Deno.test("a refused redelivery keeps its count and its place in the queue", () => {
  const driver = streamOf(3);
  const consumer = driver.consumer("c", { max_deliver: 2 });
  driver.pull(consumer, 2);
  driver.machine.postpone(consumer, 2, 0, driver.now);
  driver.machine.postpone(consumer, 1, 0, driver.now);
  for (let i = 0; i < 3; i++) driver.demand(consumer, 5, () => true);
  assert.deepEqual(driver.pull(consumer, 5), ["2#1", "1#1", 3]);
});

Deno.test("the share that JetStream receivers refuse goes to the STAN members of the group", () => {
  const driver = streamOf(1);
  const consumer = driver.consumer("c");
  driver.pull(consumer, 1);
  driver.demand(consumer, 100, () => true);
  const member = driver.sub({ durable: "c", group: "c" });
  driver.publish(6);
  assert.deepEqual(driver.received(member.inbox), [2, 3, 4, 5, 6, 7]);
});

Deno.test("a pending message that is deleted or expires frees its place at once", () => {
  const driver = streamOf(6);
  const consumer = driver.consumer("c", { max_ack_pending: 3 });
  const { name: channel, incarnation } = driver.channel();
  assert.deepEqual(driver.pull(consumer, 10), [1, 2, 3]);
  driver.commit({ kind: "delete message", channel, incarnation, sequence: 2 });
  assert.deepEqual([driver.received(), pendingOf(consumer)], [[4], [1, 3, 4]]);
  driver.commit({ kind: "expire", channel, incarnation, first: 4 });
  assert.deepEqual([driver.received(), pendingOf(consumer)], [[5, 6], [4, 5, 6]]);
});

Deno.test("a shorter ack wait applies to the messages that are pending", () => {
  const driver = streamOf(1);
  const consumer = driver.consumer("c", { ack_wait: 3_600 * SECOND });
  driver.pull(consumer, 5);
  driver.advance(500);
  driver.consumer("c", { ack_wait: SECOND });
  driver.advance(400);
  assert.deepEqual(driver.received(), []);
  driver.advance(200);
  assert.deepEqual(driver.received(), ["1#1"]);
});

Deno.test("an ack beyond the cursor counts only if the previous leader can have made that delivery", () => {
  const driver = streamOf(4);
  const consumer = driver.consumer("c", { ack_wait: SECOND });
  const learn = (sequence: number) =>
    driver.machine.learnDelivered(consumer, { sequence, number: sequence }, driver.now);
  assert.equal(learn(3), false);
  driver.follow();
  driver.lead();
  driver.publish(1);
  assert.deepEqual([learn(5), learn(3)], [false, true]);
  driver.ack(consumer.sub, 3, 1);
  assert.deepEqual(driver.pull(consumer, 10), [4, 5]);
  assert.equal(consumer.delivered, 5);
  driver.ack(consumer.sub, 4, 5);
  driver.advance(1_100);
  assert.deepEqual(driver.received(), ["2#1"]);
});

Deno.test("a restart keeps ack deadlines, NAK delays and the ack floor", () => {
  const driver = streamOf(3);
  driver.advance(60_000);
  let consumer = driver.consumer("c", { ack_wait: 10 * SECOND });
  driver.pull(consumer, 2);
  driver.machine.postpone(consumer, 1, 0, driver.now);
  assert.deepEqual(driver.pull(consumer, 2), ["1#1", 3]);
  driver.ack(consumer.sub, 1);
  driver.machine.postpone(consumer, 3, 3_600_000, driver.now);
  assert.deepEqual(ackFloorOf(consumer), { number: 1, sequence: 1 });
  driver.restart(4_000);
  consumer = driver.channel().consumers.get("c")!;
  assert.deepEqual(ackFloorOf(consumer), { number: 1, sequence: 1 });
  assert.deepEqual(driver.pull(consumer, 9), []);
  driver.advance(6_100);
  assert.deepEqual(driver.received(), ["2#1"]);
});

Deno.test("a follower that takes over does not redeliver an old message before its ack wait has ended", () => {
  const driver = streamOf(1);
  driver.advance(60_000);
  const consumer = driver.consumer("c", { ack_wait: 10 * SECOND });
  driver.follow();
  const { name: channel, incarnation } = driver.channel();
  const fact = { channel, incarnation, subscriptionId: consumer.sub.id, sent: [1], acknowledged: [], delivered: 1 };
  driver.machine.learn([fact], driver.now);
  driver.advance(4_000);
  driver.lead();
  assert.deepEqual(driver.pull(consumer, 9), []);
  driver.advance(6_100);
  assert.deepEqual(driver.received(), ["1#1"]);
});

Deno.test("a start sequence beyond the end of the stream is waited for", () => {
  const driver = streamOf(1);
  const consumer = driver.consumer("c", { deliver_policy: "by_start_sequence", opt_start_seq: 4 });
  assert.deepEqual(driver.pull(consumer, 9), []);
  driver.publish(4);
  assert.deepEqual(driver.received(), [4, 5]);
});

Deno.test("a purge moves the cursor and the ack floor past the purged messages", () => {
  const driver = streamOf(6);
  const consumer = driver.consumer("c");
  const { name: channel, incarnation } = driver.channel();
  driver.pull(consumer, 2);
  driver.commit({ kind: "expire", channel, incarnation, first: 5, byOperator: true });
  driver.restart();
  assert.deepEqual(ackFloorOf(driver.channel().consumers.get("c")!), { number: 2, sequence: 4 });
});
