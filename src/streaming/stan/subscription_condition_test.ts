/** Subscription conditions. `model_test.ts` also checks them against random histories. */
import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { StartPosition } from "../../protocol/messages/client_messages.ts";
import type { Subscription } from "../core/state.ts";
import { conditionOf, conditionPage, conditionText, isStalled, type Leader } from "./subscription_condition.ts";

const ALL = { position: StartPosition.first, ackWait: 30_000 };

/** A client and ten messages. */
function started(): MachineDriver {
  const driver = new MachineDriver();
  driver.connect();
  driver.publish(10);
  return driver;
}

function textOf(subscription: Subscription, { now }: MachineDriver, leader: Leader = "here"): string {
  const condition = conditionOf(subscription, 1, leader);
  return `${condition.name}: ${conditionText(condition, now)}`;
}

Deno.test("a full subscription lists its oldest unacked messages and their redelivery time", () => {
  const driver = started();
  const subscription = driver.sub({ ...ALL, inFlight: 7 });
  driver.advance(10_000);
  driver.ack(subscription, 3);
  assert.deepEqual(conditionPage(conditionOf(subscription, 1, "here"), driver.now), {
    state: "full",
    reason: "the in-flight limit is reached: 7 messages unacknowledged (1, 2, 4, 5, 6, …), " +
      "redelivery in 20 s; 2 messages undelivered",
    undelivered: 2,
    oldest_unacked: [1, 2, 4, 5, 6],
    redelivery_in: 20,
  });
});

Deno.test("the condition is waiting_for_acks after a delivery, and redelivery_due after a redelivery", () => {
  const driver = started();
  const subscription = driver.sub({ ...ALL, inFlight: 20 });
  driver.ack(subscription, 1, 2, 3, 4, 5, 6, 7, 8, 9);
  assert.equal(textOf(subscription, driver), "waiting_for_acks: 1 message unacknowledged (10), redelivery in 30 s");
  driver.advance(31_000);
  assert.match(textOf(subscription, driver), /^redelivery_due: .*, redelivery in 29 s; some were redelivered$/);
  driver.ack(subscription, 10);
  assert.equal(textOf(subscription, driver), "idle: no messages are pending");
});

Deno.test("a durable whose client left is offline, with all its unacked messages", () => {
  const driver = started();
  const subscription = driver.sub({ ...ALL, durable: "dur", inFlight: 4 });
  driver.disconnect();
  assert.equal(textOf(subscription, driver), "offline: the client is offline; 10 messages pending");
});

Deno.test("a silent client takes precedence over other conditions", () => {
  const driver = started();
  const subscription = driver.sub({ ...ALL, inFlight: 4 });
  driver.advance(30_000);
  driver.heartbeat("me", false);
  assert.match(textOf(subscription, driver), /^client_silent: the client does not respond to heartbeats: 4 messages/);
});

Deno.test("a message that cannot be sent is retried at the reported time", () => {
  const driver = started();
  driver.broken.add("in");
  const subscription = driver.sub({ ...ALL, inbox: "in" });
  const { name, nextAttempt } = conditionOf(subscription, 1, "here");
  assert.equal(name, "send_failed");
  driver.broken.clear();
  driver.advance(nextAttempt! - driver.now);
  assert.equal(driver.received("in").length, 10);
  assert.equal(conditionOf(subscription, 1, "here").name, "waiting_for_acks");
});

Deno.test("group members wait while a resumed member has no subscribe reply", () => {
  const driver = started();
  driver.close(driver.sub({ ...ALL, group: "g", durable: "dur", inFlight: 4 }));
  driver.sub({ group: "g", durable: "dur", start: false });
  const other = driver.sub({ group: "g", durable: "dur" });
  assert.equal(
    textOf(other, driver),
    "starting: delivery of 6 messages waits until the subscription is confirmed",
  );
});

Deno.test("a follower reports the replicated state, and without a leader delivery is paused", () => {
  const driver = started();
  const subscriptions = [
    driver.sub({ ...ALL, inFlight: 4 }),
    driver.sub({ ...ALL }),
    driver.sub({ ...ALL, position: StartPosition.newOnly }),
  ];
  driver.follow();
  const names = (leader: Leader) => subscriptions.map((each) => conditionOf(each, 1, leader).name);
  assert.deepEqual(names("elsewhere"), ["full", "waiting_for_acks", "idle"]);
  assert.deepEqual(names("unknown"), ["leader_changing", "leader_changing", "leader_changing"]);
  assert.equal(conditionOf(subscriptions[0]!, 1, "elsewhere").nextAttempt, undefined);
});

Deno.test("a consumer without requests is distinguished from one that is delivering", () => {
  const driver = started();
  driver.stream();
  const consumer = driver.consumer("c");
  assert.equal(
    textOf(consumer.sub, driver),
    "unasked: no client is requesting messages; 10 messages undelivered",
  );
  driver.pull(consumer, 10);
  assert.equal(conditionOf(consumer.sub, 1, "here").name, "waiting_for_acks");
});

Deno.test("a consumer whose worker died is not delivering, and is stalled after the ack wait", () => {
  for (const pulled of [1, 10]) {
    const driver = started();
    driver.stream();
    const consumer = driver.consumer("c");
    driver.pull(consumer, pulled);
    const state = () => {
      const { name } = conditionOf(consumer.sub, 1, "here");
      return [name, isStalled(consumer.sub, name)];
    };
    assert.deepEqual(state(), [pulled === 1 ? "unasked" : "waiting_for_acks", false]);
    driver.advance(31_000);
    assert.deepEqual(state(), ["unasked", true]);
  }
});

Deno.test("a durable reports the messages that limits removed before delivery", () => {
  const driver = started();
  const subscription = driver.sub({ ...ALL, durable: "dur", inFlight: 2 });
  driver.disconnect();
  const { missed, reason } = conditionPage(conditionOf(subscription, 8, "here"), driver.now);
  assert.equal(missed, 5);
  assert.match(reason, /; 5 messages removed by limits or a purge before delivery$/);
  assert.equal(conditionOf(subscription, 8, "elsewhere").missed, 0);
});
