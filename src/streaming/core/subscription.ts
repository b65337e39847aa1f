/** A subscription of any kind: its record, pending messages, in-flight limit and redelivery timer. */
import type { Subscribe } from "../../protocol/operations/operations.ts";
import type { SubscriptionState } from "../../protocol/messages/stored_records.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { Context } from "./context.ts";
import { isCounted, repeatsOf, repeatWait } from "./delivery_limits.ts";
import type { Channel, Client, Consumer, QueueGroup, Subscription } from "./state.ts";
import { initialLeaderState, resetLeaderState } from "./subscription_state.ts";

/** Beyond this disorder the deadlines of a subscription are sorted again. Milliseconds. */
const DISORDER_MAX = 100;

/** No limit. Unlike `Infinity`, it keeps the field an integer. */
export const PENDING_UNLIMITED = 2 ** 31 - 1;

const encoder = new TextEncoder();

/** The key of a plain durable among its channel's durables. */
export function durableKey(clientId: string, channel: string, durableName: string): string {
  return `${clientId}-${channel}-${durableName}`;
}

/** A subscription as its stored record describes it; online unless `isClosed`, or the placeholder of a group. */
export function subscriptionOf(
  channel: Channel,
  group: QueueGroup | undefined,
  record: SubscriptionState,
): Subscription {
  return {
    id: record.id,
    channel,
    clientId: record.clientId,
    formerClientId: "",
    durableName: record.durableName,
    isDurable: record.isDurable,
    inbox: record.inbox,
    inboxBytes: encoder.encode(record.inbox),
    ackInbox: record.ackInbox,
    maxInFlight: record.maxInFlight,
    pendingMax: channel.firstPendingMax ?? PENDING_UNLIMITED,
    ackWaitInSecs: record.ackWaitInSecs,
    group,
    consumer: undefined,
    lastSent: record.lastSent,
    pending: new Map(),
    offline: record.isClosed || (group !== undefined && record.clientId === ""),
    resumed: false,
    redeliveries: new Map(),
    redelivered: 0,
    missed: 0,
    ...initialLeaderState(),
  };
}

/** The record that stores keep of `subscription`. */
export function recordOf(subscription: Subscription): SubscriptionState {
  const { group } = subscription;
  return {
    id: subscription.id,
    clientId: subscription.clientId,
    queueGroup: group === undefined ? "" : group.name,
    inbox: subscription.inbox,
    ackInbox: subscription.ackInbox,
    maxInFlight: subscription.maxInFlight,
    // Consumers may wait for less than a second.
    ackWaitInSecs: subscription.consumer === undefined ? subscription.ackWaitInSecs : wholeSeconds(subscription),
    durableName: subscription.durableName,
    lastSent: subscription.lastSent,
    isDurable: subscription.isDurable,
    isClosed: group === undefined && subscription.offline,
  };
}

function wholeSeconds({ ackWaitInSecs }: Subscription): number {
  return Math.max(1, Math.min(Math.ceil(ackWaitInSecs), 2 ** 31 - 1));
}

/** Returns the current or last client; empty if that is unknown, as for a durable group after a restart. */
export function ownerOf({ clientId, formerClientId }: Subscription): string {
  return clientId || formerClientId;
}

/** Gives a subscription that was offline to the client that asks for it. */
export function takeOver(subscription: Subscription, operation: Subscribe, client: Client): void {
  subscription.clientId = operation.clientId;
  subscription.inbox = operation.inbox;
  subscription.inboxBytes = encoder.encode(operation.inbox);
  subscription.ackInbox = operation.ackInbox;
  subscription.maxInFlight = operation.maxInFlight;
  subscription.ackWaitInSecs = operation.ackWaitInSecs;
  subscription.isDurable = operation.durableName !== "";
  subscription.resumed = true;
  bringOnline(subscription, client);
}

/**
 * Registers the subscription under its ack inbox and with its client, and resets its readiness and heartbeat flags.
 * Redelivery counts are kept.
 */
export function bringOnline(subscription: Subscription, client: Client): void {
  subscription.offline = false;
  subscription.suspect = false;
  subscription.initialised = false;
  subscription.channel.byAckInbox.set(subscription.ackInbox, subscription);
  client.subscriptions.add(subscription);
}

/** Detaches the subscription from its client, ack inbox and timer. Pending messages are kept. */
export function takeOffline(context: Context, subscription: Subscription, client: Client | undefined): void {
  client?.subscriptions.delete(subscription);
  const { byAckInbox } = subscription.channel;
  if (byAckInbox.get(subscription.ackInbox) === subscription) byAckInbox.delete(subscription.ackInbox);
  subscription.offline = true;
  subscription.initialised = false;
  subscription.onHold = false;
  subscription.toResend = undefined;
  subscription.suspect = false;
  subscription.unsent.clear();
  subscription.uncertainUpTo = 0;
  if (!context.leading) return;
  context.emit({ kind: "unlisten", subscription });
  disarm(context, subscription);
}

/** How long a delivery waits for its ack before it is repeated. */
export function ackWait({ ackWaitInSecs, channel, consumer }: Subscription): Millis {
  const { backoff } = channel.limits;
  return backoff === undefined || consumer !== undefined ? ackWaitInSecs * 1_000 : backoff[0]!;
}

/** The ack wait of a message's latest delivery. */
export function waitOfLatest(subscription: Subscription, sequence: Sequence): Millis {
  return repeatWait(subscription, repeatsOf(subscription).get(sequence) ?? 0, ackWait(subscription));
}

/** Whether no new message may be sent: the in-flight limit is reached, or the JetStream receivers have no demand. */
export function isFull(subscription: Subscription): boolean {
  const { consumer } = subscription;
  if (consumer === undefined) return freeSlots(subscription) <= 0;
  return freeSlots(subscription) <= consumer.dispatch.quota || isUnwanted(subscription);
}

/** How many more messages may become pending. */
export function freeSlots({ pending, maxInFlight, pendingMax }: Subscription): number {
  return Math.min(maxInFlight, pendingMax) - pending.size;
}

/** Whether this is a consumer's subscription whose receivers cannot take more than what already waits for them. */
export function isUnwanted({ consumer }: Subscription): boolean {
  if (consumer === undefined) return false;
  const { demand, quota, redeliveryQueue } = consumer.dispatch;
  return demand <= quota + redeliveryQueue.size;
}

/** Whether STAN members take part in the consumer's group. */
export function isShared({ group }: Consumer): boolean {
  return group.members.length > 1;
}

/** Makes a message pending, or gives it a new ack deadline. */
export function setDeadline(subscription: Subscription, sequence: Sequence, deadline: Millis): void {
  const { pending, consumer } = subscription;
  if (consumer !== undefined) {
    pending.set(sequence, deadline);
    consumer.dispatch.redeliveryQueue.delete(sequence);
    consumer.dispatch.deadlines.add(sequence, deadline);
    consumer.dispatch.ackState = "changed";
    return;
  }
  // A STAN subscription keeps `pending` roughly in the order of deadlines.
  pending.delete(sequence);
  pending.set(sequence, deadline);
  recordDeadline(subscription, deadline);
}

/** Makes a message that was sent before wait for the consumer's next receiver. */
export function queueRedelivery({ sub, dispatch }: Consumer, sequence: Sequence, now: Millis): void {
  sub.pending.set(sequence, now);
  dispatch.redeliveryQueue.add(sequence);
}

/** Tracks how far the deadlines in `pending` deviate from ascending order. */
export function recordDeadline(subscription: Subscription, deadline: Millis): void {
  if (deadline >= subscription.latestDeadline) subscription.latestDeadline = deadline;
  else {
    const earlierBy = subscription.latestDeadline - deadline;
    if (earlierBy > subscription.disorder) subscription.disorder = Math.ceil(earlierBy);
  }
}

/** Sorts `pending` by deadline, then by sequence, if the disorder exceeds {@link DISORDER_MAX}. */
export function sortDeadlines(subscription: Subscription): void {
  if (subscription.disorder <= DISORDER_MAX) return;
  const entries = [...subscription.pending].sort((a, b) => a[1] - b[1] || a[0] - b[0]);
  subscription.pending.clear();
  for (const [sequence, deadline] of entries) subscription.pending.set(sequence, deadline);
  subscription.latestDeadline = entries.at(-1)?.[1] ?? -Infinity;
  subscription.disorder = 0;
}

/** Pending sequences, ascending. */
export function pendingInOrder(subscription: Subscription): Sequence[] {
  return [...subscription.pending.keys()].sort((a, b) => a - b);
}

/** Sets the wake-up at `at`, unless an earlier one is set. */
export function armAtMost(context: Context, subscription: Subscription, at: Millis): void {
  if (!context.leading || at >= subscription.wakeAt) return;
  subscription.wakeAt = at;
  context.emit({ kind: "wake", key: wakeKey(subscription), at });
}

export function disarm(context: Context, subscription: Subscription): void {
  if (subscription.wakeAt === Infinity) return;
  subscription.wakeAt = Infinity;
  context.emit({ kind: "wake", key: wakeKey(subscription), at: Infinity });
}

function wakeKey(subscription: Subscription): string {
  return `ack/${subscription.channel.name}/${subscription.id}`;
}

/** Discards everything that is valid only under one leader. Called at every gain and loss of leadership. */
export function forgetLeadership(subscription: Subscription): void {
  resetLeaderState(subscription);
  if (subscription.redeliveries.size > 0 && !isCounted(subscription)) subscription.redeliveries.clear();
}
