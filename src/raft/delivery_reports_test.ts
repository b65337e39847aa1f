import assert from "node:assert/strict";
import type { ReportedSubscription } from "../ports/journal.ts";
import type { DeliveryFact } from "../protocol/operations/operations.ts";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { DeliveryReports } from "./delivery_reports.ts";

/** A subscription, or a member of a queue group, as the leader has it. */
class Subscription implements ReportedSubscription {
  readonly channel = { name: "foo", incarnation: 1 };
  readonly pending = new Map<number, number>();
  lastSent = 0;

  constructor(readonly id: number, readonly group: { lastSent: number } | undefined = undefined) {}
}

/** The subscriptions of one channel and their reports. Each fact is shown as `id sent|acknowledged`. */
class Scene {
  readonly clock = new VirtualClock();
  readonly reported: { readonly at: number; readonly facts: readonly DeliveryFact[] }[] = [];
  readonly begun = this.clock.now();
  /** Whether anything can be sent. */
  open = true;
  readonly reports = new DeliveryReports(this.clock, (facts) => {
    if (this.open) this.reported.push({ at: this.clock.now() - this.begun, facts });
    return this.open;
  });

  sent(subscription: Subscription, ...sequences: number[]): void {
    for (const sequence of sequences) {
      subscription.pending.set(sequence, 0);
      subscription.lastSent = Math.max(subscription.lastSent, sequence);
      const { group } = subscription;
      if (group !== undefined) group.lastSent = Math.max(group.lastSent, sequence);
    }
    this.reports.add(subscription, { sent: sequences, acknowledged: [] });
  }

  /** The messages are acknowledged, or were passed to another member. */
  done(subscription: Subscription, ...sequences: number[]): void {
    for (const sequence of sequences) subscription.pending.delete(sequence);
    this.reports.add(subscription, { sent: [], acknowledged: sequences });
  }

  flush(): string[] {
    this.reports.flush();
    return this.taken();
  }

  taken(): string[] {
    return this.reported.splice(0).flatMap(({ facts }) =>
      facts.map(({ subscriptionId, sent, acknowledged }) => `${subscriptionId} ${sent}|${acknowledged}`)
    );
  }
}

/** Returns a scene with a subscription whose position the followers know. */
function known(): [Scene, Subscription] {
  const scene = new Scene();
  const subscription = new Subscription(1);
  scene.sent(subscription, 1, 2);
  assert.deepEqual(scene.flush(), ["1 1,2|"]);
  return [scene, subscription];
}

Deno.test("a report omits deliveries that are already acknowledged, except the newest, which advances the position", () => {
  const [scene, subscription] = known();
  scene.sent(subscription, 3, 4, 5, 6);
  scene.done(subscription, 1, 3, 4, 6);
  assert.deepEqual(scene.flush(), ["1 5|", "1 6|1,6"]);
  scene.done(subscription, 5);
  assert.deepEqual(scene.flush(), ["1 |5"]);
  assert.deepEqual(scene.flush(), []);
});

Deno.test("a report holds what changed, not all that is pending", () => {
  const scene = new Scene();
  const subscription = new Subscription(1);
  scene.sent(subscription, ...Array.from({ length: 10_000 }, (_, i) => i + 1));
  scene.flush();
  scene.sent(subscription, 10_001, 10_002);
  scene.done(subscription, 7, 10_001);
  assert.deepEqual(scene.flush(), ["1 10002|", "1 |7"]);
});

Deno.test("a message that was reassigned and returned is reported for its first member only", () => {
  const scene = new Scene();
  const group = { lastSent: 0 };
  const [first, second] = [new Subscription(1, group), new Subscription(2, group)];
  scene.sent(first, 5, 7);
  assert.deepEqual(scene.flush(), ["1 5,7|"]);
  for (const sequence of [5, 7]) {
    scene.sent(second, sequence);
    scene.done(first, sequence);
    scene.sent(first, sequence);
    scene.done(second, sequence);
  }
  assert.deepEqual(scene.flush(), ["2 |5,7", "1 5,7|"]);
  scene.sent(second, 5);
  scene.done(first, 5);
  scene.done(second, 5);
  assert.deepEqual(scene.flush(), ["2 |5", "1 |5"]);
});

Deno.test("an unreported delivery is not mentioned when another member acknowledges it", () => {
  const scene = new Scene();
  const group = { lastSent: 0 };
  const [first, second] = [new Subscription(1, group), new Subscription(2, group)];
  scene.sent(first, 1);
  scene.flush();
  scene.sent(first, 2);
  scene.sent(second, 3);
  scene.sent(second, 2);
  scene.done(first, 2);
  scene.done(second, 2);
  assert.deepEqual(scene.flush(), ["2 3|"]);
});

Deno.test("many deliveries are reported after 100 ms, few after a second or with another entry", async () => {
  const [scene, subscription] = known();
  const times = async (millis: number) => {
    await scene.clock.advance(millis);
    return scene.reported.splice(0).map(({ at }) => at);
  };
  scene.sent(subscription, 3);
  scene.reports.join();
  assert.deepEqual(await times(999), []);
  assert.deepEqual(await times(1), [1_000]);
  scene.sent(subscription, 4);
  await times(99);
  scene.reports.join();
  assert.deepEqual(await times(1), []);
  scene.reports.join();
  assert.deepEqual(await times(0), [1_100]);
  scene.sent(subscription, ...Array.from({ length: 99 }, (_, i) => i + 5));
  assert.deepEqual(await times(50), []);
  scene.done(subscription, 1);
  assert.deepEqual(await times(49), []);
  assert.deepEqual(await times(1), [1_200]);
  assert.deepEqual(await times(5_000), []);
});

Deno.test("a report that cannot be sent is retried with later changes, complete states first", async () => {
  const scene = new Scene();
  const subscription = new Subscription(1);
  scene.open = false;
  const about = { channel: "foo", incarnation: 1, subscriptionId: 7 };
  scene.reports.state([{ ...about, sent: [1], acknowledged: [], complete: { lastSent: 1 } }]);
  scene.sent(subscription, 1, 2);
  scene.done(subscription, 2);
  scene.reports.flush();
  scene.sent(subscription, 3);
  scene.done(subscription, 1);
  await scene.clock.advance(1_500);
  assert.deepEqual(scene.taken(), []);
  scene.open = true;
  await scene.clock.advance(1_000);
  assert.deepEqual(scene.taken(), ["7 1|", "1 3|", "1 |1,2"]);
});

Deno.test("acks are listed explicitly for deliveries that a snapshot may have revealed", () => {
  const [scene, subscription] = known();
  scene.open = false;
  scene.sent(subscription, 3, 4, 5);
  scene.reports.flush();
  scene.done(subscription, 3, 5);
  scene.open = true;
  assert.deepEqual(scene.flush(), ["1 4|", "1 5|3,5"]);
});

Deno.test("a new leader lists all acks, because it does not know what followers know", () => {
  const [scene, subscription] = known();
  scene.reports.drop();
  scene.sent(subscription, 3);
  scene.done(subscription, 1, 3);
  assert.deepEqual(scene.flush(), ["1 3|1,3"]);
});

Deno.test("a fact has counts and undeliverable messages only if they have changed, and then the latest", () => {
  const [scene, subscription] = known();
  const reported = (...changes: object[]) => {
    for (const change of changes) scene.reports.add(subscription, { sent: [], acknowledged: [], ...change });
    scene.reports.flush();
    return scene.reported.splice(0).flatMap(({ facts }) => facts);
  };
  const empty = { channel: "foo", incarnation: 1, subscriptionId: 1, sent: [], acknowledged: [] };
  assert.deepEqual(reported({ delivered: 3 }, { delivered: 4 }, {}), [{ ...empty, delivered: 4 }]);
  assert.deepEqual(reported({ redeliveries: [1, 1, 2, 1] }, { redeliveries: [1, 2] }), [
    { ...empty, redeliveries: [1, 2, 2, 1] },
  ]);
  assert.deepEqual(reported({ undeliverable: [1] }, { undeliverable: [2] }), [{ ...empty, undeliverable: [1, 2] }]);
  assert.deepEqual(reported({}), []);
});

Deno.test("a report, also an early one, and a drop leave no timer", () => {
  for (const end of ["flush", "drop"] as const) {
    const scene = new Scene();
    scene.sent(new Subscription(1), 1);
    scene.sent(new Subscription(2), ...Array.from({ length: 10_000 }, (_, i) => i + 1));
    scene.reports[end]();
    assert.equal(scene.clock.nextAt, undefined);
  }
});
