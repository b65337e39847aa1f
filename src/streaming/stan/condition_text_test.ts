import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { type Condition, conditionOf, conditionPage, CONDITIONS, isStalled } from "./subscription_condition.ts";

const NOTHING: Condition = { name: "idle", undelivered: 0, unacknowledged: 0, missed: 0, oldest: [] };

Deno.test("each condition has a sentence, which names only what there is", () => {
  const texts = (fields: Partial<Condition>) =>
    CONDITIONS.map((name) => conditionPage({ ...NOTHING, name, ...fields }, 1000).reason);
  const [pending, left] = ["2 messages unacknowledged (7, …)", "; 1 message undelivered"];
  const acks = `${pending}, redelivery in 1 s`;
  assert.deepEqual(texts({ undelivered: 1, unacknowledged: 2, oldest: [7], nextAttempt: 1001 }), [
    "no messages are pending",
    "delivering 1 message",
    acks + left,
    `${acks}; some were redelivered${left}`,
    `the in-flight limit is reached: ${acks}${left}`,
    "messages could not be read or published to the inbox, redelivery in 1 s",
    `the client does not respond to heartbeats: ${acks}${left}`,
    "delivery of 3 messages waits until the subscription is confirmed",
    `no client is requesting messages; ${pending}${left}`,
    "the client is offline; 3 messages pending",
    "the cluster has no leader, so delivery is paused",
  ]);
  const [, , waiting, , , , , , unasked] = texts({});
  assert.deepEqual([waiting, unasked], ["no acks are pending", "no client is requesting messages"]);
  const late = { name: "waiting_for_acks", unacknowledged: 1, oldest: [7], missed: 2 } as const;
  for (const nextAttempt of [1000, 0]) {
    assert.deepEqual(conditionPage({ ...NOTHING, ...late, nextAttempt }, 1000), {
      ...{ state: late.name, undelivered: 0, missed: 2, oldest_unacked: [7], redelivery_in: 0 },
      reason:
        "1 message unacknowledged (7), redelivery is due; 2 messages removed by limits or a purge before delivery",
    });
  }
});

Deno.test("a subscription is stalled by a fault, and by late acks only after more than one retry", () => {
  const driver = new MachineDriver();
  driver.connect();
  const subscription = driver.sub({ ackWait: 1000 });
  const stalled = () => CONDITIONS.filter((name) => isStalled(subscription, name)).join();
  const faults = "send_failed,client_silent,leader_changing";
  assert.equal(stalled(), faults);
  driver.publish();
  assert.equal(stalled(), faults);
  driver.advance(1000);
  assert.equal(stalled(), `full,${faults}`);
  driver.advance(1000);
  driver.publish();
  assert.equal(stalled(), `redelivery_due,${faults}`);
});

Deno.test("a condition lists the five oldest pending messages, in whatever order they are due", () => {
  const driver = new MachineDriver();
  driver.connect();
  const subscription = driver.sub();
  for (const sequence of [6, 2, 9, 4, 8, 10, 7, 1]) subscription.pending.set(sequence, 50 - sequence);
  const { oldest, nextAttempt } = conditionOf(subscription, 1, "here");
  assert.deepEqual([oldest, nextAttempt], [[1, 2, 4, 6, 7], 40]);
  subscription.wakeAt = 45;
  assert.equal(conditionOf(subscription, 1, "here").nextAttempt, 45);
});
