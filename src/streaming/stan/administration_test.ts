/** Admin commands use the same operations as client requests, and clients keep working. */
import assert from "node:assert/strict";
import { MachineDriver, type SubscribeOptions } from "../../../tests/support/machine/machine_driver.ts";
import { StartPosition } from "../../protocol/messages/client_messages.ts";
import { SECOND } from "../../protocol/jetstream/mod.ts";
import type { Operation, Start } from "../../protocol/operations/operations.ts";
import { isRefusal, type Refusal } from "../../protocol/operations/outcomes.ts";
import {
  admitChannelRemoval,
  admitEviction,
  admitPurge,
  durableRestoration,
  findSeen,
  refusalToStart,
  repositioning,
  shapeOf,
  subscriptionRemoval,
} from "./administration.ts";
import type { Subscription } from "../core/state.ts";

let inboxes = 0;
const newInbox = () => `_INBOX.admin.${++inboxes}`;
const from = (sequence: number): Start => ({ kind: "sequence", sequence });
const first: SubscribeOptions = { position: StartPosition.first };

const KINDS: Record<string, SubscribeOptions> = {
  plain: first,
  durable: { ...first, durable: "dur" },
  queue: { ...first, group: "a:b" },
  "durable queue": { ...first, group: "a:b", durable: "d" },
};

/** A channel with ten messages, and the clients `me` and `you`. */
function fixture(): MachineDriver {
  const driver = new MachineDriver();
  driver.connect("me");
  driver.connect("you");
  driver.publish(10);
  return driver;
}

/** Commits the operations as one batch and starts the new subscriptions, as the server does. */
function order(driver: MachineDriver, operations: readonly Operation[] | Refusal): void {
  assert.ok(!isRefusal(operations as { kind: string }), JSON.stringify(operations));
  const outcomes = (operations as readonly Operation[]).map((operation) => driver.applyOnly(operation));
  assert.deepEqual(outcomes.filter(isRefusal), []);
  for (const outcome of outcomes) {
    if (outcome.kind !== "subscribed") continue;
    const subscription = driver.channel().subscriptions.get(outcome.subscriptionId);
    if (subscription !== undefined) driver.machine.started(subscription, driver.now);
  }
  driver.settle();
}

function reposition(driver: MachineDriver, subscription: Subscription, start: Start): void {
  order(driver, repositioning(driver.machine.state, subscription, start, newInbox));
}

Deno.test("a subscription of any kind is repositioned and keeps its inboxes", () => {
  for (const [kind, options] of Object.entries(KINDS)) {
    const driver = fixture();
    const subscription = driver.sub({ ...options, inbox: "in", inFlight: 100 });
    driver.ack(subscription, 1, 2, 3);
    assert.equal(driver.received("in").length, 10, kind);
    reposition(driver, subscription, from(8));
    assert.deepEqual(driver.received("in"), [8, 9, 10], kind);
    const [present, ...more] = driver.channel().subscriptions.values();
    assert.deepEqual([present!.ackInbox, more.length], [subscription.ackInbox, 0], kind);
    driver.ack(present!, 8, 9, 10);
    reposition(driver, present!, { kind: "new" });
    driver.publish();
    assert.deepEqual(driver.received("in"), [11], kind);
  }
});

Deno.test("all members of a group are repositioned together", () => {
  const driver = fixture();
  const options = { ...KINDS["durable queue"], inFlight: 100 };
  const one = driver.sub(options);
  driver.sub({ ...options, client: "you" });
  driver.received();
  reposition(driver, one, from(7));
  assert.deepEqual(driver.received().sort((a, b) => Number(a) - Number(b)), [7, 8, 9, 10]);
  assert.equal(driver.channel().groups.get("d:a:b")!.members.length, 2);
});

Deno.test("an offline durable is repositioned, whether or not its client is connected", () => {
  for (const name of ["durable", "durable queue"]) {
    for (const isConnected of [true, false]) {
      const driver = fixture();
      const options = { ...KINDS[name], inFlight: 4 };
      driver.close(driver.sub(options));
      if (!isConnected) driver.disconnect("me");
      driver.received();
      const clients = [...driver.machine.state.clients.keys()];
      reposition(driver, [...driver.channel().subscriptions.values()][0]!, from(6));
      assert.deepEqual([...driver.machine.state.clients.keys()], clients);
      assert.deepEqual(driver.received(), []);
      // The same holds after recovery from the store.
      driver.restart();
      if (!isConnected) driver.connect("me");
      driver.sub({ ...options, inbox: "again" });
      assert.deepEqual(driver.received("again"), [6, 7, 8, 9], name);
    }
  }
});

Deno.test("a restored durable does not redeliver messages that were acknowledged elsewhere", () => {
  for (const name of ["durable", "durable queue"]) {
    for (const isConnected of [true, false]) {
      const original = fixture().sub({ ...KINDS[name], inFlight: 6 });
      const driver = fixture();
      if (!isConnected) driver.disconnect("me");
      const { state } = driver.machine;
      for (const _attempt of ["once", "again"]) {
        const operations = durableRestoration(state, "me", shapeOf(original), from(3), newInbox);
        const outcomes = operations.map((operation) => driver.applyOnly(operation));
        assert.deepEqual(outcomes.filter(isRefusal), []);
        driver.machine.restorePending([...driver.channel().subscriptions.values()][0]!, 8, [3, 6]);
        driver.settle();
      }
      assert.equal(state.clients.has("me"), isConnected);
      driver.restart();
      if (!isConnected) driver.connect("me");
      driver.sub({ ...KINDS[name], inFlight: 6, inbox: "again" });
      assert.deepEqual(driver.received("again"), ["3#1", "6#1", 9, 10], name);
    }
  }
});

Deno.test("a channel can start at any sequence", () => {
  const driver = new MachineDriver();
  driver.connect("me");
  driver.applyOnly({ kind: "create channel", channel: "foo", last: 41 });
  assert.deepEqual([driver.channel().last, driver.channel().expiredBefore], [41, 42]);
  driver.applyOnly({ kind: "create channel", channel: "foo", last: 50 });
  assert.equal(driver.channel().last, 41);
  driver.publish(2);
  assert.equal(driver.channel().last, 43);
});

Deno.test("a subscription of any kind is removed, online or offline", () => {
  for (const [kind, options] of Object.entries(KINDS)) {
    for (const isOnline of [true, false]) {
      const driver = fixture();
      const subscription = driver.sub(options);
      if (!isOnline) driver.disconnect("me");
      const found = driver.channel().subscriptions.get(subscription.id);
      if (found === undefined) continue;
      order(driver, subscriptionRemoval(driver.machine.state, found, newInbox));
      const { subscriptions, durables, groups, byAckInbox } = driver.channel();
      assert.deepEqual([subscriptions.size, durables.size, groups.size, byAckInbox.size], [0, 0, 0, 0], kind);
      assert.equal(driver.machine.state.clients.has("me"), isOnline);
      assert.deepEqual([...driver.channels.get("foo")!.subscriptions.keys()], []);
    }
  }
});

Deno.test("a channel in use is removed only with force, together with its contents", () => {
  const driver = fixture();
  driver.sub(KINDS["durable"]);
  driver.sub({ ...first, client: "you" });
  const refusal = admitChannelRemoval(driver.channel(), false) as Refusal;
  assert.match(
    refusal.text,
    /^channel "foo" is in use: 2 clients are subscribed to it; close them, or order it with "f/,
  );
  order(driver, admitChannelRemoval(driver.channel(), true));
  assert.equal(driver.machine.state.channels.size, 0);
  assert.equal(driver.machine.state.clients.get("me")!.subscriptions.size, 0);
});

Deno.test("a purge removes messages up to an existing sequence", () => {
  const driver = fixture();
  order(driver, [admitPurge(driver.channel(), 4) as Operation]);
  driver.sub({ ...first, inbox: "in" });
  assert.deepEqual(driver.received("in"), [4, 5, 6, 7, 8, 9, 10]);
  assert.equal(
    (admitPurge(driver.channel(), 12) as Refusal).text,
    'channel "foo" has no message 11: the newest message is 10',
  );
  assert.equal(isRefusal(admitPurge(driver.channel(), 11)), false);
  driver.create("empty");
  assert.match((admitPurge(driver.channel("empty"), 2) as Refusal).text, /nothing was published yet/);
  assert.equal(refusalToStart(driver.channel(), from(11)), undefined);
  assert.match(refusalToStart(driver.channel(), from(12))!.text, /has no message 12 yet: the next one is 11/);
});

Deno.test("a repeated admin command does not affect a successor of the same name", () => {
  const driver = fixture();
  const { state } = driver.machine;
  const { incarnation, last } = driver.channel();
  const seen = { channel: "foo", incarnation, last };
  assert.equal(findSeen(state, seen), driver.channel());
  order(driver, admitChannelRemoval(driver.channel(), false));
  assert.equal(findSeen(state, seen), "gone");
  assert.match((findSeen(state, { channel: "foo" }) as Refusal).text, /there is no channel "foo"/);
  driver.publish(20);
  assert.equal(findSeen(state, seen), "gone");
  assert.equal(findSeen(state, { channel: "foo" }), driver.channel());
});

Deno.test("an eviction closes only the inspected connection, and its durables stay", () => {
  const driver = fixture();
  driver.sub(KINDS["durable"]);
  const { state } = driver.machine;
  assert.equal(admitEviction(state, "me", "hb.earlier"), "gone");
  assert.match((admitEviction(state, "nobody") as Refusal).text, /there is no client "nobody"/);
  order(driver, [admitEviction(state, "me", "hb.me") as Operation]);
  assert.equal(admitEviction(state, "me", "hb.me"), "gone");
  assert.equal(driver.channel().durables.size, 1);
});

Deno.test("a group with a consumer is repositioned with all its members", () => {
  const driver = fixture();
  driver.stream();
  const consumer = driver.consumer("c", { ack_wait: SECOND });
  assert.deepEqual(driver.pull(consumer, 4), [1, 2, 3, 4]);
  driver.ack(consumer.sub, 1, 3, 4);
  driver.advance(1_100);
  assert.deepEqual(driver.pull(consumer, 1), ["2#1"]);
  const member = driver.sub({ durable: "c", group: "c", inFlight: 1 });
  assert.deepEqual(driver.received(member.inbox), [5]);
  reposition(driver, member, from(2));
  const [again] = driver.received(member.inbox);
  assert.deepEqual([again, driver.pull(consumer, 3)], [2, [3, 4, 5]]);
  assert.deepEqual([consumer.group.redeliveries.size, consumer.delivered], [0, 8]);
  // The same holds after recovery from the store.
  driver.restart();
  const kept = driver.channel().consumers.get("c")!;
  assert.deepEqual([kept.group.lastSent, kept.sub.pending.size, kept.delivered >= 8], [5, 3, true]);
});

Deno.test("a group's consumer is removed when no STAN member is left", () => {
  const driver = fixture();
  driver.stream();
  const { sub, group } = driver.consumer("c");
  const member = driver.sub({ durable: "c", group: "c" });
  const remove = (subscription: Subscription) =>
    order(driver, subscriptionRemoval(driver.machine.state, subscription, newInbox));
  assert.throws(() => remove(sub));
  remove(member);
  assert.equal(group.members.length, 1);
  remove(sub);
  const { subscriptions, consumers, groups } = driver.channel();
  assert.deepEqual([subscriptions.size, consumers.size, groups.size], [0, 0, 0]);
});

Deno.test("a consumer that reuses a removed one's name counts its deliveries from the start", () => {
  const driver = fixture();
  driver.stream();
  const config = { ack_wait: SECOND / 2 };
  driver.pull(driver.consumer("c", config), 1);
  driver.advance(600);
  assert.deepEqual(driver.pull(driver.channel().consumers.get("c")!, 1), ["1#1"]);
  driver.commit({ kind: "delete consumer", channel: "foo", consumer: "c" });
  driver.pull(driver.consumer("c", config), 1);
  driver.restart();
  assert.equal(driver.channel().consumers.get("c")!.group.redeliveries.size, 0);
});
