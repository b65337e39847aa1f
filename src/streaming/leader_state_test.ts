import assert from "node:assert/strict";
import { MachineDriver } from "../../tests/support/machine/machine_driver.ts";
import { SECOND } from "../protocol/jetstream/mod.ts";
import { DispatchState } from "./core/mod.ts";
import { initialLeaderState, resetLeaderState } from "./core/subscription_state.ts";

const PENDING = 1_100;
const ACK_WAIT = 30_000;

/** A follower whose STAN subscription and consumer each have all messages pending. */
function follower(): MachineDriver {
  const driver = new MachineDriver();
  driver.connect();
  driver.stream();
  driver.sub({ inbox: "plain", inFlight: 2 * PENDING, ackWait: ACK_WAIT });
  const consumer = driver.consumer("c", { max_ack_pending: -1, ack_wait: 30 * SECOND });
  driver.publish(PENDING);
  assert.equal(driver.pull(consumer, PENDING).length, PENDING);
  driver.received();
  driver.follow();
  return driver;
}

const ALL_AGAIN = Array.from({ length: PENDING }, (_, i) => `${i + 1}#1`);

Deno.test("a promotion takes steps, between which the machine does not lead and its snapshot is unchanged", () => {
  const driver = follower();
  const before = driver.machine.snapshot();
  let steps = 0;
  for (const _ of driver.leadInSteps()) {
    steps++;
    assert.equal(driver.machine.leading, false);
    assert.deepEqual(driver.machine.snapshot(), before);
  }
  assert.ok(steps > 10, `${steps} steps`);
  assert.equal(driver.machine.leading, true);
});

Deno.test("a promotion that is abandoned after any step loses no pending message and no ack deadline", () => {
  const total = [...follower().leadInSteps()].length;
  for (let steps = 1; steps <= total; steps++) {
    const driver = follower();
    driver.advance(ACK_WAIT / 2);
    assert.equal(driver.leadInSteps().take(steps).toArray().length, steps);
    driver.follow();
    driver.lead();
    const consumer = driver.channel().consumers.get("c")!;
    assert.deepEqual([driver.pull(consumer, PENDING), driver.received("plain")], [[], []], `after ${steps} steps`);
    driver.advance(ACK_WAIT / 2 + 100);
    assert.deepEqual(driver.received("plain"), ALL_AGAIN);
    assert.deepEqual(driver.received("consumer c"), ALL_AGAIN);
  }
});

Deno.test("no new message is delivered between the steps of a promotion", () => {
  const driver = follower();
  driver.publish(1);
  for (const _ of driver.leadInSteps(true)) driver.machine.deliver("foo", 1, driver.now);
  driver.settle();
  assert.deepEqual(driver.received("plain"), [...ALL_AGAIN, PENDING + 1]);
});

Deno.test("a snapshot that begins between two steps has the state of that moment", () => {
  const driver = follower();
  // The promotion releases a pending message that the store no longer has.
  driver.channels.get("foo")!.gone.add(PENDING);
  const steps = driver.leadInSteps();
  steps.next();
  const expected = driver.machine.snapshot();
  const writer = driver.machine.beginSnapshot();
  assert.ok([...steps].length > 0);
  while (writer.step());
  assert.deepEqual(writer.finish(), expected);
  assert.notDeepEqual(driver.machine.snapshot(), expected);
});

Deno.test("a channel's inactivity counts from when clients are served, not from the start of the promotion", () => {
  const driver = follower();
  const { machine } = driver;
  for (const _ of driver.leadInSteps()) driver.now += 100;
  assert.equal(machine.state.channels.get("foo")!.lastActivity, driver.now);
});

/** Gives every field a value other than its initial one. */
function spoil(state: object): void {
  for (const [name, value] of Object.entries(state)) {
    if (value instanceof Set) value.add(1);
    else if (value instanceof Map) value.set(1, 1);
    else if (typeof value !== "object") Object.assign(state, { [name]: "spoiled" });
  }
}

Deno.test("a reset in place covers every leader-only field", () => {
  const state = initialLeaderState();
  spoil(state);
  resetLeaderState(state);
  assert.deepEqual(state, initialLeaderState());
  const pending = new Map([[1, 5]]);
  const dispatch = new DispatchState(pending);
  spoil(dispatch);
  dispatch.deadlines.add(1, 5);
  dispatch.reset();
  assert.ok(dispatch.undeliverable.delete(1), "followers keep these too");
  assert.deepEqual([dispatch, dispatch.deadlines.size], [new DispatchState(pending), 0]);
});

Deno.test("stepping down and a promotion each forget the heartbeats, holds and deadlines of the past", () => {
  for (const change of ["follow", "lead"] as const) {
    const driver = new MachineDriver();
    driver.connect();
    const [durable, member] = [driver.sub({ durable: "d" }), driver.sub({ group: "g" })];
    driver.publish();
    driver.close(durable);
    if (change === "lead") driver.follow();
    const [client, channel, group] = [driver.machine.state.clients.get("me")!, driver.channel(), member.group!];
    Object.assign(client, { missedHeartbeats: 1, awaitingHeartbeat: true });
    channel.deleting = group.onHold = member.suspect = true;
    group.redeliveries.set(1, 1);
    driver[change]();
    const flags = [client.awaitingHeartbeat, channel.deleting, group.onHold, member.suspect];
    assert.deepEqual([flags, client.missedHeartbeats, group.redeliveries.size], [Array(4).fill(false), 0, 0]);
    if (change === "lead") assert.deepEqual([...durable.pending], [[1, 0]]);
  }
});
