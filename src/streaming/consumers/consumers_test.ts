import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { MILLISECOND, SECOND } from "../../protocol/jetstream/mod.ts";
import { StartPosition } from "../../protocol/messages/client_messages.ts";

function streaming(messages = 0): MachineDriver {
  const driver = new MachineDriver();
  driver.connect();
  driver.stream();
  if (messages > 0) driver.publish(messages);
  return driver;
}

Deno.test("JetStream clients get as many messages as they ask for, and the rest when they ask again", () => {
  const driver = streaming(5);
  const consumer = driver.consumer("c");
  assert.deepEqual(driver.received(), []);
  assert.deepEqual(driver.pull(consumer, 3), [1, 2, 3]);
  assert.deepEqual(driver.pull(consumer, 10), [4, 5]);
  driver.publish(2);
  assert.deepEqual(driver.received(), [6, 7]);
  assert.equal(consumer.delivered, 7);
});

Deno.test("an overdue message is redelivered first on the next pull, with its count", () => {
  const driver = streaming(3);
  const consumer = driver.consumer("c", { ack_wait: SECOND / 2 });
  assert.deepEqual(driver.pull(consumer, 2), [1, 2]);
  driver.ack(consumer.sub, 2);
  driver.advance(600);
  assert.deepEqual(driver.received(), []);
  assert.deepEqual(driver.pull(consumer, 2), ["1#1", 3]);
  assert.equal(consumer.delivered, 4);
});

Deno.test("max_ack_pending holds new messages back until acks come", () => {
  const driver = streaming(5);
  const consumer = driver.consumer("c", { max_ack_pending: 2 });
  assert.deepEqual(driver.pull(consumer, 5), [1, 2]);
  driver.ack(consumer.sub, 1);
  assert.deepEqual(driver.received(), [3]);
});

Deno.test("STAN clients join a consumer by its name as durable and group, and share its messages", () => {
  const driver = streaming();
  const consumer = driver.consumer("c");
  const member = driver.sub({ durable: "c", group: "c" });
  driver.demand(consumer, 100);
  driver.publish(4);
  assert.deepEqual(driver.received(member.inbox).length, 2);
  assert.deepEqual(driver.received().length, 2);
  assert.equal(member.group, consumer.group);
});

Deno.test("a message acked by one side is not delivered to the other, and an unacked one is", () => {
  const driver = streaming();
  const consumer = driver.consumer("c");
  const member = driver.sub({ durable: "c", group: "c" });
  driver.publish(4);
  assert.deepEqual(driver.received(member.inbox), [1, 2, 3, 4]);
  driver.ack(member, 1, 3);
  driver.close(member);
  driver.advance(200);
  assert.deepEqual(driver.pull(consumer, 10), ["2#1", "4#1"]);
  driver.ack(consumer.sub, 2);
  const back = driver.sub({ durable: "c", group: "c" });
  driver.advance(60_000);
  assert.deepEqual(driver.received(back.inbox).slice(0, 1), ["4#2"]);
});

Deno.test("a JetStream ack counts for a message that was sent to a STAN client", () => {
  const driver = streaming();
  const consumer = driver.consumer("c");
  const member = driver.sub({ durable: "c", group: "c" });
  driver.publish(1);
  driver.ack(consumer.sub, 1);
  assert.equal(member.pending.size, 0);
});

Deno.test("a consumer resumes at the position of an empty durable group", () => {
  const driver = streaming(3);
  const member = driver.sub({ durable: "d", group: "g", position: StartPosition.first });
  driver.ack(member, 1, 3);
  driver.close(member);
  driver.received();
  driver.publish(1);
  const consumer = driver.consumer("d_g", {}, "d:g");
  assert.deepEqual(driver.pull(consumer, 10), ["2#1", 4]);
});

Deno.test("a message is not redelivered after max_deliver deliveries", () => {
  const driver = streaming(1);
  const consumer = driver.consumer("c", { ack_wait: SECOND, max_deliver: 2 });
  driver.pull(consumer, 5);
  driver.advance(1_100);
  assert.deepEqual(driver.received(), ["1#1"]);
  driver.advance(5_000);
  assert.deepEqual(driver.received(), []);
  assert.deepEqual(driver.exhausted, [1]);
  assert.equal(consumer.sub.pending.size, 0);
});

Deno.test("backoff says how long each delivery waits for its ack", () => {
  const driver = streaming(1);
  const consumer = driver.consumer("c", { backoff: [SECOND, 3 * SECOND], max_deliver: 5 });
  driver.pull(consumer, 9);
  const at: number[] = [];
  for (let second = 1; second <= 8; second++) {
    driver.advance(1_010);
    if (driver.received().length > 0) at.push(second);
  }
  assert.deepEqual(at, [1, 4, 7]);
});

Deno.test("a NAK redelivers a message immediately, or after the requested delay", () => {
  const driver = streaming(2);
  const consumer = driver.consumer("c");
  assert.deepEqual(driver.pull(consumer, 9), [1, 2]);
  driver.machine.postpone(consumer, 1, 0, driver.now);
  driver.machine.postpone(consumer, 2, 500, driver.now);
  driver.settle();
  assert.deepEqual(driver.received(), ["1#1"]);
  driver.advance(510);
  assert.deepEqual(driver.received(), ["2#1"]);
});

Deno.test("an in-progress ack restarts the ack wait", () => {
  const driver = streaming(1);
  const consumer = driver.consumer("c", { ack_wait: SECOND });
  driver.pull(consumer, 9);
  driver.received();
  for (let i = 0; i < 4; i++) {
    driver.advance(900);
    driver.machine.postpone(consumer, 1, undefined, driver.now);
  }
  assert.deepEqual(driver.received(), []);
  driver.advance(1_100);
  assert.deepEqual(driver.received(), ["1#1"]);
});

Deno.test("with ack policy none, nothing is pending or redelivered", () => {
  const driver = streaming(3);
  const consumer = driver.consumer("c", { ack_policy: "none" });
  assert.deepEqual(driver.pull(consumer, 9), [1, 2, 3]);
  assert.equal(consumer.sub.pending.size, 0);
});

Deno.test("a consumer whose filters exclude the channel's subject gets no messages", () => {
  const driver = streaming(2);
  assert.deepEqual(driver.pull(driver.consumer("other", { filter_subject: "bar" }), 9), []);
  assert.deepEqual(driver.pull(driver.consumer("any", { filter_subject: "*" }), 9), [1, 2]);
});

Deno.test("with ack policy all, an ack releases all messages up to its own", () => {
  const driver = streaming(4);
  const consumer = driver.consumer("c", { ack_policy: "all" });
  driver.pull(consumer, 9);
  driver.machine.acknowledgeUpTo(consumer, 3);
  assert.deepEqual([...consumer.sub.pending.keys()], [4]);
});

Deno.test("position, pending messages and delivery counts of a consumer outlive a restart", () => {
  const driver = streaming(4);
  driver.pull(driver.consumer("c", { ack_wait: SECOND, max_deliver: 3 }), 3);
  driver.ack(driver.channel().consumers.get("c")!.sub, 2);
  driver.advance(1_100);
  driver.pull(driver.channel().consumers.get("c")!, 1);
  driver.received();
  driver.restart(1_100);
  const consumer = driver.channel().consumers.get("c")!;
  assert.equal(consumer.config.max_deliver, 3);
  assert.deepEqual(driver.pull(consumer, 9), ["1#2", "3#1", 4]);
  assert.equal(consumer.delivered, 7);
});

Deno.test("a consumer is recovered after another server gave its record to a client", () => {
  const driver = streaming(3);
  driver.pull(driver.consumer("c"), 2);
  const [stored] = driver.channels.get("foo")!.subscriptions.values();
  stored!.state = { ...stored!.state, clientId: "me", inbox: "in", ackInbox: "ack" };
  driver.restart();
  const consumer = driver.channel().consumers.get("c")!;
  assert.equal(consumer.group.members.length, 2);
  driver.restart();
  assert.equal(driver.channel().consumers.get("c")!.group.members.length, 2);
});

Deno.test("a consumer that STAN clients use is not deleted", () => {
  const driver = streaming();
  driver.consumer("c");
  const member = driver.sub({ durable: "c", group: "c" });
  const remove = () => driver.commit({ kind: "delete consumer", channel: "foo", consumer: "c" }).kind;
  assert.equal(remove(), "refused");
  driver.close(member);
  assert.equal(remove(), "done");
  assert.deepEqual([driver.channel().groups.size, driver.channel().subscriptions.size], [0, 0]);
  assert.deepEqual([...driver.channels.get("foo")!.notes.keys()], ["stream"]);
});

Deno.test("a stream brings its own limits, and is not deleted for being idle", () => {
  const driver = streaming();
  assert.equal(driver.channel().limits.maxMessages, 0);
  driver.stream({ max_msgs: 7, max_age: 1_000 * MILLISECOND });
  assert.equal(driver.channel().limits.maxMessages, 7);
  assert.equal(driver.channel().limits.maxAge, 1_000_000_000n);
});

Deno.test("a STAN client that joins a consumer gets the messages that JetStream clients left unacked", () => {
  const driver = streaming(2);
  const consumer = driver.consumer("c", { ack_wait: SECOND });
  assert.deepEqual(driver.pull(consumer, 2), [1, 2]);
  driver.demand(consumer, 0);
  driver.advance(5_000);
  const member = driver.sub({ durable: "c", group: "c" });
  assert.deepEqual(driver.received(member.inbox), ["1#1", "2#1"]);
});

Deno.test("a new leader gives STAN clients the messages that JetStream clients left unacked", () => {
  const driver = streaming(2);
  const consumer = driver.consumer("c", { ack_wait: SECOND });
  assert.deepEqual(driver.pull(consumer, 2), [1, 2]);
  driver.demand(consumer, 0);
  const member = driver.sub({ durable: "c", group: "c" });
  driver.follow();
  driver.advance(5_000);
  driver.lead();
  driver.advance(1);
  assert.deepEqual(driver.received(member.inbox), ["1#1", "2#1"]);
});
