import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { StartPosition } from "../../protocol/messages/client_messages.ts";

function connected(): MachineDriver {
  const driver = new MachineDriver();
  driver.connect();
  return driver;
}

/** Returns the time of each delivery of `sequence`. */
function times(driver: MachineDriver, sequence: number): number[] {
  return driver.deliveries.filter((each) => each.sequence === sequence).map((each) => each.at);
}

Deno.test("each message is redelivered at its own deadline, and the timer ends after the last ack", () => {
  const driver = connected();
  const subscription = driver.sub({ ackWait: 200 });
  driver.publish();
  driver.advance(100);
  driver.publish();
  driver.advance(100);
  assert.deepEqual(driver.received(), [1, 2, "1#1"]);
  driver.ack(subscription, 1);
  driver.advance(100);
  assert.deepEqual(driver.received(), ["2#1"]);
  driver.ack(subscription, 2);
  driver.advance(1_000);
  assert.deepEqual(driver.received(), []);
  assert.ok(!driver.wakeUps.includes("ack/foo/1"));
});

Deno.test("a message that is never acked is redelivered after every ack wait", () => {
  const driver = connected();
  driver.sub({ ackWait: 15 });
  driver.publish(2);
  driver.advance(300);
  for (const sequence of [1, 2]) {
    const at = times(driver, sequence);
    assert.ok(at.length >= 20 && at.length <= 22, `${at.length} deliveries`);
  }
});

Deno.test("a message keeps its cadence, at most 15 ms early", () => {
  const driver = connected();
  driver.sub({ ackWait: 100 });
  driver.publish();
  driver.advance(10);
  driver.publish();
  driver.advance(1_000);
  for (const [sequence, start] of [[1, 0], [2, 10]] as const) {
    times(driver, sequence).forEach((at, i) => {
      const due = start + 100 * i;
      assert.ok(at <= due && at >= due - 15, `delivery ${i} of ${sequence} at ${at}, due ${due}`);
    });
  }
  assert.equal(times(driver, 1).length, 11);
});

Deno.test("a message acked after it was chosen is not pending any more when it is sent", () => {
  const driver = connected();
  const subscription = driver.sub({ ackWait: 100 });
  driver.publish();
  driver.now = 100;
  driver.machine.wake("ack/foo/1", driver.now);
  const [deliver] = driver.machine.takeEffects().filter((each) => each.kind === "deliver");
  assert.ok(deliver !== undefined);
  driver.machine.acknowledge(subscription, 1);
  assert.ok(!subscription.pending.has(1));
});

Deno.test("pending messages that are gone are dropped silently", () => {
  const driver = connected();
  const subscription = driver.sub({ ackWait: 100, inFlight: 10 });
  driver.publish(3);
  driver.publish();
  driver.evict(2);
  driver.received();
  driver.advance(100);
  assert.deepEqual(driver.received(), ["2#1", "3#1", "4#1"]);
  assert.deepEqual([...subscription.pending.keys()].sort(), [2, 3, 4]);
});

Deno.test("a removed message frees capacity", () => {
  const driver = connected();
  driver.sub({ ackWait: 100, inFlight: 1 });
  driver.publish(2);
  assert.deepEqual(driver.received(), [1]);
  driver.drop(1);
  driver.advance(100);
  assert.deepEqual(driver.received(), [2]);
});

Deno.test("a durable's unacked message is redelivered as soon as it resumes", () => {
  const driver = connected();
  driver.sub({ durable: "dur" });
  driver.publish();
  driver.received();
  driver.disconnect();
  driver.advance(5);
  driver.connect();
  driver.sub({ durable: "dur" });
  assert.deepEqual(driver.received(), ["1#1"]);
});

Deno.test("all unacked messages come before any new one", () => {
  const driver = connected();
  const durable = driver.sub({ durable: "dur", inFlight: 100 });
  driver.publish(50);
  driver.close(durable);
  driver.received();
  driver.publish(3);
  const resumed = driver.sub({ durable: "dur", inFlight: 100, start: false });
  driver.publish(2);
  driver.machine.started(resumed, driver.now);
  driver.settle();
  const all = Array.from({ length: 50 }, (_, i) => `${i + 1}#1`);
  assert.deepEqual(driver.received(), [...all, 51, 52, 53, 54, 55]);
});

Deno.test("a resume ignores the in-flight limit, and a lower limit holds new messages until enough are acked", () => {
  const driver = connected();
  const durable = driver.sub({ durable: "dur", inFlight: 4 });
  driver.publish(6);
  driver.close(durable);
  driver.received();
  driver.sub({ durable: "dur", inFlight: 2 });
  assert.deepEqual(driver.received(), ["1#1", "2#1", "3#1", "4#1"]);
  driver.ack(durable, 1, 2);
  assert.deepEqual(driver.received(), []);
  driver.ack(durable, 3);
  assert.deepEqual(driver.received(), [5]);
});

Deno.test("a durable that resumes at its in-flight limit has a redelivery timer", () => {
  const driver = connected();
  const durable = driver.sub({ durable: "dur", inFlight: 1, ackWait: 100 });
  driver.publish(2);
  driver.close(durable);
  assert.ok(!driver.wakeUps.includes("ack/foo/1"));
  driver.sub({ durable: "dur", inFlight: 1, ackWait: 100, start: false });
  assert.ok(driver.wakeUps.includes("ack/foo/1"));
});

Deno.test("redelivery counts are per subscription, rise by one, survive a resume and reset at a restart", () => {
  const driver = connected();
  const durable = driver.sub({ durable: "dur", ackWait: 100 });
  driver.publish();
  driver.advance(300);
  assert.deepEqual(driver.received(), [1, "1#1", "1#2", "1#3"]);
  driver.close(durable);
  driver.sub({ durable: "dur", ackWait: 100 });
  assert.deepEqual(driver.received(), ["1#4"]);
  driver.sub({ inbox: "other", position: StartPosition.first });
  assert.deepEqual(driver.received("other"), [1]);
  driver.restart(1_000);
  assert.equal(driver.received()[0], "1#1");
});

Deno.test("a count skips 0 when it wraps", () => {
  const driver = connected();
  const subscription = driver.sub({ ackWait: 100 });
  driver.publish();
  subscription.redeliveries.set(1, 0xffff_ffff);
  driver.received();
  driver.advance(100);
  assert.deepEqual(driver.received(), ["1#1"]);
});

Deno.test("a group counts redeliveries across members, and drops the count at the ack", () => {
  const driver = connected();
  const members = [driver.sub({ group: "g", ackWait: 100 }), driver.sub({ group: "g", ackWait: 100 })];
  driver.publish();
  driver.advance(350);
  assert.deepEqual(driver.deliveries.map((each) => each.count), [0, 1, 2, 3]);
  const { redeliveries } = members[0]!.group!;
  assert.equal(redeliveries.size, 1);
  driver.ack(members[0]!, 1);
  assert.equal(redeliveries.size, 0);
  assert.equal(members[0]!.pending.size + members[1]!.pending.size, 0);
});

Deno.test("after a restart new messages flow, and pending ones come at their time plus ack wait", () => {
  const driver = connected();
  const subscription = driver.sub({ ackWait: 1_000 });
  driver.publish();
  driver.advance(300);
  driver.received();
  driver.restart();
  driver.publish();
  assert.deepEqual(driver.received(), [2]);
  driver.advance(699);
  assert.deepEqual(driver.received(), []);
  driver.advance(1);
  assert.deepEqual(driver.received(), ["1#1"]);
  assert.equal(driver.channel().subscriptions.get(1)!.ackInbox, subscription.ackInbox);
});

Deno.test("messages that became due while the server was down are redelivered immediately", () => {
  const driver = connected();
  driver.sub({ ackWait: 1_000 });
  driver.publish(3);
  driver.received();
  driver.restart(5_000);
  assert.deepEqual(driver.received(), ["1#1", "2#1", "3#1"]);
  driver.advance(999);
  assert.deepEqual(driver.received(), []);
  driver.advance(1);
  assert.deepEqual(driver.received(), ["1#2", "2#2", "3#2"]);
});

Deno.test("a stalled subscription stays stalled after a restart, and gets only redeliveries until it acks", () => {
  const driver = connected();
  driver.sub({ ackWait: 1_000, inFlight: 1 });
  driver.publish(2);
  driver.received();
  driver.restart();
  driver.publish();
  driver.advance(1_000);
  assert.deepEqual(driver.received(), ["1#1"]);
  driver.ack(driver.channel().subscriptions.get(1)!, 1);
  assert.deepEqual(driver.received(), [2]);
});

Deno.test("messages undelivered before a restart are delivered after it without client activity", () => {
  const driver = connected();
  driver.sub({ inFlight: 100, ackWait: 1_000, start: false });
  driver.publish(10);
  assert.deepEqual(driver.received(), []);
  driver.restart();
  assert.deepEqual(driver.received(), [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
});

Deno.test("nothing goes to the old inboxes of durables and groups that are offline", () => {
  const driver = connected();
  driver.close(driver.sub({ durable: "dur", inbox: "one" }));
  driver.close(driver.sub({ durable: "d", group: "g", inbox: "two" }));
  driver.restart();
  driver.publish();
  driver.advance(1_000_000);
  assert.deepEqual(driver.received(), []);
});

Deno.test("after a long pause a machine redelivers once, and then at the usual interval", () => {
  const driver = connected();
  driver.sub({ ackWait: 100 });
  driver.publish();
  driver.received();
  driver.now = 1_000;
  driver.advance(0);
  assert.deepEqual(driver.received(), ["1#1"]);
  driver.advance(99);
  assert.deepEqual(driver.received(), []);
  driver.advance(1);
  assert.deepEqual(driver.received(), ["1#2"]);
});

Deno.test("a message redelivered late keeps its time although newer ones were sent before it", () => {
  const driver = connected();
  driver.sub({ ackWait: 1_000, inFlight: 10 });
  driver.publish();
  driver.now = 1_050;
  driver.publish();
  driver.advance(2_000);
  const isAbout = (at: number, due: number) => at <= due && at >= due - 15;
  const check = (sequence: number, due: number[]) => {
    const at = times(driver, sequence);
    assert.ok(at.length === due.length && due.every((each, i) => isAbout(at[i]!, each)), `${sequence} at ${at}`);
  };
  check(1, [0, 1_050, 2_000, 3_000]);
  check(2, [1_050, 2_050, 3_050]);
});

Deno.test("thousands of overdue messages come in bounded effects, none left out", () => {
  const driver = connected();
  driver.sub({ ackWait: 100, inFlight: 5_000 });
  driver.publish(5_000);
  driver.received();
  driver.advance(100);
  assert.equal(driver.deliveries.length, 5_000);
  assert.equal(new Set(driver.deliveries.map((each) => each.sequence)).size, 5_000);
});

/** Returns a durable that has resumed with more pending messages than one step redelivers. Message 1,101 is new. */
function resumingInSteps() {
  const driver = connected();
  const options = { durable: "dur", inFlight: 20_000, ackWait: 1_000 };
  const first = driver.sub(options);
  driver.publish(1_100);
  driver.close(first);
  driver.publish();
  driver.deliveries.length = 0;
  const durable = driver.sub(options);
  assert.equal(driver.deliveries.splice(0).length, 1_024);
  return { driver, durable, options };
}

Deno.test("a resume in steps skips what is acked meanwhile, and then delivers new messages", () => {
  const { driver, durable } = resumingInSteps();
  driver.ack(durable, ...Array.from({ length: 1_098 }, (_, i) => i + 2));
  driver.advance(10);
  assert.deepEqual(driver.received(), ["1100#1", 1_101]);
  driver.advance(1_000);
  assert.deepEqual(driver.received(), ["1#2", "1100#2", "1101#1"]);
});

Deno.test("a resume in steps ends its hold if every message is acked meanwhile", () => {
  const { driver, durable } = resumingInSteps();
  driver.ack(durable, ...durable.pending.keys());
  driver.advance(10);
  assert.deepEqual(driver.received(), [1_101]);
});

Deno.test("a resume in steps stops when the client vanishes, and begins again when it returns", () => {
  const { driver, options } = resumingInSteps();
  driver.disconnect();
  driver.advance(20);
  assert.deepEqual(driver.received(), []);
  driver.connect();
  driver.sub(options);
  driver.advance(10);
  assert.deepEqual(driver.deliveries.map(({ sequence }) => sequence), Array.from({ length: 1_101 }, (_, i) => i + 1));
});

Deno.test("the next leader redelivers what a resume in steps has left", () => {
  const { driver } = resumingInSteps();
  driver.follow();
  driver.lead();
  driver.advance(1_000);
  assert.equal(new Set(driver.deliveries.map(({ sequence }) => sequence)).size, 1_101);
});

Deno.test("a resume also sends the unsent messages that the member has taken over, and only once", () => {
  const driver = connected();
  const options = { durable: "d", group: "g", ackWait: 1_000 };
  const first = driver.sub(options);
  driver.publish();
  driver.close(first);
  const resumed = driver.sub({ ...options, start: false });
  resumed.unsent.add(1);
  driver.received();
  driver.machine.started(resumed, driver.now);
  driver.advance(1_000);
  assert.deepEqual(driver.received(), ["1#1", "1#2"]);
});
