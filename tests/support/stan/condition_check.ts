/**
 * Checks the conditions that subscriptions report against their clients, the store and what happens next. A randomized
 * test can call it whenever the machine is idle.
 */
import assert from "node:assert/strict";
import type { Subscription } from "../../../src/streaming/mod.ts";
import { type Condition, conditionOf } from "../../../src/streaming/inspection.ts";
import type { Delivery, MachineDriver } from "../machine/machine_driver.ts";
import type { Ledger } from "../machine/machine_ledger.ts";
import { holds } from "../machine/machine_store.ts";

/** The state of the randomized test. */
interface Play {
  readonly driver: MachineDriver;
  readonly ledger: Ledger;
  /** Clients that left their last heartbeat unanswered. */
  readonly silent: ReadonlySet<string>;
  /** Whether only this machine has written the store, and no earlier leader. */
  readonly ownStore: boolean;
}

/** A redelivery is sent at most this much before it is due. */
const EARLY = 15;

/** Checks each subscription and returns the conditions that occurred. */
export function checkConditions(play: Play): Set<string> {
  const { driver } = play;
  const channel = driver.machine.state.channels.get("foo");
  const found = new Set<string>();
  for (const subscription of channel?.subscriptions.values() ?? []) {
    const condition = conditionOf(subscription, driver.channels.get("foo")!.first, "here");
    found.add(condition.name);
    const { name, unacknowledged } = condition;
    const what = `${subscription.id} (${subscription.clientId}): ${JSON.stringify(condition)}`;
    assert.equal(name === "offline", !driver.listening.has(subscription.ackInbox), what);
    if (name === "client_silent") assert.ok(play.silent.has(subscription.clientId), what);
    if (name === "send_failed") assert.ok(play.ledger.anyBroken, what);
    if (name === "full") assert.ok(unacknowledged >= subscription.maxInFlight, what);
    // An idle machine has sent every message that it can.
    assert.notEqual(name, "delivering", what);
    if (name === "idle") checkIdle(play, subscription, what);
    if (play.ownStore) checkPending(play, subscription, condition, what);
  }
  return found;
}

/** Checks that every stored message reached the subscription or another member of its group. */
function checkIdle({ driver, ledger }: Play, subscription: Subscription, what: string): void {
  const { startAfter, seen } = ledger.of(subscription.inbox)!;
  const stored = driver.channels.get("foo")!;
  const others = subscription.group?.members ?? [];
  for (let sequence = startAfter + 1; sequence <= stored.times.length; sequence++) {
    const isThere = !holds(stored, sequence) || seen.has(sequence) ||
      others.some(({ pending }) => pending.has(sequence));
    assert.ok(isThere, `${what}: it never got ${sequence}`);
  }
}

function checkPending({ driver }: Play, { id }: Subscription, condition: Condition, what: string): void {
  const noted = [...driver.channels.get("foo")!.subscriptions.get(id)!.pending].sort((a, b) => a - b);
  assert.equal(condition.unacknowledged, noted.length, what);
  assert.deepEqual(condition.oldest, noted.slice(0, 5), what);
}

/**
 * Advances time and checks that plain subscriptions get redeliveries at the reported time, unless the messages are
 * gone.
 */
export function checkNextAttempts({ driver, ledger }: Play, millis: number): void {
  const { now } = driver;
  const isThere = (sequence: number) => holds(driver.channels.get("foo")!, sequence);
  const expected = [...driver.channel()?.byAckInbox.values() ?? []]
    .filter(({ group, pending }) => group === undefined && [...pending.keys()].every(isThere))
    .map((subscription) => ({ subscription, condition: conditionOf(subscription, 0, "here") }));
  const from = driver.deliveries.length;
  driver.advance(millis);
  if (ledger.anyBroken) return;
  for (const { subscription, condition: { nextAttempt = Infinity } } of expected) {
    const isAgain = ({ inbox, count }: Delivery) => inbox === subscription.inbox && count > 0;
    const at = driver.deliveries.slice(from).find(isAgain)?.at;
    const what = `${subscription.id}: again at ${at}, expected at ${nextAttempt}, ${now} + ${millis}`;
    if (at !== undefined) assert.ok(at >= nextAttempt - EARLY && at <= Math.max(nextAttempt, now), what);
    else assert.ok(nextAttempt > driver.now, what);
  }
}
