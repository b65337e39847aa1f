/**
 * Explains why a subscription receives no more messages at the moment. Every subscription is in exactly one condition,
 * which the monitoring pages and the admin commands share. A follower reports only what the replicated state shows.
 */
import type { Millis, Sequence } from "../../protocol/units.ts";
import { missedBy } from "./backlog.ts";
import { type Destination, movedTo } from "./moved.ts";
import { countUndelivered, firstUndelivered, isAckLate, isUnwanted, type Subscription } from "../core/mod.ts";

export const CONDITIONS = [
  /** All messages are acknowledged. */
  "idle",
  /** Messages are about to be sent, or a follower has not learned of their delivery yet. */
  "delivering",
  /** All messages are sent, and some are not acknowledged. */
  "waiting_for_acks",
  /** Like `waiting_for_acks`, and some messages were redelivered: acks are late or missing. */
  "redelivery_due",
  /** The in-flight limit is reached, so no new message is sent before an ack. */
  "full",
  /** Messages could not be read, or published to its inbox; they are tried again. */
  "send_failed",
  /** Its client does not reply to heartbeats. */
  "client_silent",
  /** The subscription waits for its subscribe reply, or its group waits for a resumed member. */
  "starting",
  /** A consumer has undelivered or overdue messages, but no pull request or push subscriber to take them. */
  "unasked",
  /** A durable whose client is offline. */
  "offline",
  /** There is no leader, so nothing is sent. */
  "leader_changing",
] as const;

export type ConditionName = typeof CONDITIONS[number];

export interface Condition {
  readonly name: ConditionName;
  /** Messages that it, or its group, has not been sent yet. */
  readonly undelivered: number;
  /** Sent to it and not acknowledged. */
  readonly unacknowledged: number;
  /** Messages that were removed from the channel before delivery. Only the leader counts them. */
  readonly missed: number;
  /** The oldest unacknowledged messages, ascending. */
  readonly oldest: readonly Sequence[];
  /** The JetStream consumer to which the durable has moved, if any. */
  readonly moved?: Destination;
  /** The time of the next redelivery (monotonic); absent if there is none, or if this server is not the leader. */
  readonly nextAttempt?: Millis;
}

/** Where the leader is, as far as this server knows. */
export type Leader = "here" | "elsewhere" | "unknown";

/** The most unacknowledged messages that a condition lists. */
const OLDEST_MAX = 5;

/** The condition of a subscription whose channel's first message is `first`. */
export function conditionOf(subscription: Subscription, first: Sequence, leader: Leader): Condition {
  const { group, pending } = subscription;
  const positioned = { position: group ?? subscription, members: [subscription] };
  const unsent = subscription.consumer?.dispatch.keys?.unsent;
  const undelivered = undeliveredTo(subscription, first);
  const name = nameOf(subscription, undelivered, leader);
  const nextAttempt = leader === "here" ? nextAttemptOf(subscription, name) : undefined;
  const moved = movedTo(subscription);
  return {
    name,
    undelivered,
    unacknowledged: pending.size - (unsent?.size ?? 0),
    missed: leader === "here" && moved === undefined ? missedBy(positioned, first) : 0,
    oldest: oldestOf(pending.keys().filter((sequence) => unsent?.has(sequence) !== true)),
    ...(nextAttempt === undefined ? {} : { nextAttempt }),
    ...(moved === undefined ? {} : { moved }),
  };
}

/** Returns only the condition's name, which is cheaper than {@link conditionOf}. */
export function conditionNameOf(subscription: Subscription, first: Sequence, leader: Leader): ConditionName {
  return nameOf(subscription, undeliveredTo(subscription, first), leader);
}

/**
 * Whether the subscription needs an operator's attention. A healthy worker also reaches its in-flight limit, and has no
 * pull request while it processes a batch. These conditions therefore count only after an ack wait has expired.
 */
export function isStalled(subscription: Subscription, name: ConditionName): boolean {
  const { pending, consumer } = subscription;
  const isLate = (sequence: Sequence) => isAckLate(subscription, sequence);
  const isUnsent = (sequence: Sequence) => consumer?.dispatch.keys?.unsent.has(sequence) === true;
  if (name === "full") {
    return pending.keys().every((each) => isLate(each) || isUnsent(each)) && pending.keys().some(isLate);
  }
  if (name === "unasked") return consumer?.dispatch.redeliveryQueue.values().some(isLate) === true;
  if (name === "redelivery_due") return keepsFailing(subscription);
  return name === "leader_changing" || name === "send_failed" || name === "client_silent";
}

/** Whether a pending message has failed again. One retry is normal, for example after a worker's restart. */
export function keepsFailing({ group, pending, redeliveries }: Subscription): boolean {
  return (group?.redeliveries ?? redeliveries).entries().some(([sequence, repeats]) =>
    repeats > 1 && pending.has(sequence)
  );
}

/** Returns the number of messages not yet sent to the subscription or its group; 0 if it has moved to JetStream. */
export function undeliveredTo(subscription: Subscription, first: Sequence): number {
  if (movedTo(subscription) !== undefined) return 0;
  const { channel, group, lastSent } = subscription;
  return countUndelivered(channel, group?.lastSent ?? lastSent, first, group?.consumer);
}

/** Returns the first undelivered message, or `undefined`. */
export function nextFor(subscription: Subscription, first: Sequence): Sequence | undefined {
  if (movedTo(subscription) !== undefined) return undefined;
  const { channel, group, lastSent } = subscription;
  return firstUndelivered(channel, group?.lastSent ?? lastSent, first, group?.consumer);
}

/** The checks are ordered from the root cause to its symptoms. */
function nameOf(subscription: Subscription, undelivered: number, leader: Leader): ConditionName {
  const { group, pending, maxInFlight } = subscription;
  if (subscription.offline) return "offline";
  if (leader === "unknown") return "leader_changing";
  if (leader === "here") {
    if (subscription.suspect) return "client_silent";
    if (!subscription.initialised || subscription.onHold || group?.onHold === true) return "starting";
    if (subscription.unsent.size > 0) return "send_failed";
  }
  if (pending.size >= maxInFlight) return "full";
  const hasOverdue = (subscription.consumer?.dispatch.redeliveryQueue.size ?? 0) > 0;
  // Messages that wait for an earlier one of their key need an ack, not a receiver.
  const available = undelivered - (subscription.consumer?.dispatch.keys?.undelivered ?? 0);
  if (leader === "here" && isUnwanted(subscription) && (available > 0 || hasOverdue)) return "unasked";
  if (available > 0) return "delivering";
  if (pending.size === 0) return "idle";
  return wasRepeated(subscription) ? "redelivery_due" : "waiting_for_acks";
}

function wasRepeated({ group, pending, redeliveries }: Subscription): boolean {
  for (const sequence of (group?.redeliveries ?? redeliveries).keys()) if (pending.has(sequence)) return true;
  return false;
}

/**
 * Nothing is redelivered to a client that is offline, silent or without its subscribe reply. In a group, other members
 * take a silent client's messages.
 */
function nextAttemptOf(subscription: Subscription, name: ConditionName): Millis | undefined {
  const { group, pending, unsent } = subscription;
  if (name === "offline" || !subscription.initialised || (name === "client_silent" && group === undefined)) return;
  let next = Infinity;
  for (const [sequence, deadline] of pending) {
    const at = group === undefined && unsent.has(sequence) ? subscription.retryAt : deadline;
    if (at < next) next = at;
  }
  if (next === Infinity) return undefined;
  // Messages that became due while the client was silent wait for the next timer.
  const { wakeAt } = subscription;
  return group === undefined && wakeAt !== Infinity && wakeAt > next ? wakeAt : next;
}

function oldestOf(sequences: Iterable<Sequence>): Sequence[] {
  const oldest: Sequence[] = [];
  for (const sequence of sequences) {
    if (oldest.length === OLDEST_MAX && sequence > oldest[OLDEST_MAX - 1]!) continue;
    let place = oldest.length;
    while (place > 0 && oldest[place - 1]! > sequence) place--;
    oldest.splice(place, 0, sequence);
    if (oldest.length > OLDEST_MAX) oldest.pop();
  }
  return oldest;
}

/** The condition as pages and commands show it in JSON. */
export interface ConditionPage {
  readonly state: ConditionName;
  readonly reason: string;
  readonly undelivered: number;
  /** Messages removed before delivery; absent when there are none. */
  readonly missed?: number;
  readonly oldest_unacked: readonly Sequence[];
  /** Seconds. */
  readonly redelivery_in?: number;
}

export function conditionPage(condition: Condition, now: Millis): ConditionPage {
  const { name, undelivered, missed, oldest, nextAttempt } = condition;
  const wait = nextAttempt === undefined ? undefined : Math.max(0, Math.round(nextAttempt - now) / 1_000);
  return {
    state: name,
    reason: conditionText(condition, now),
    undelivered,
    ...(missed === 0 ? {} : { missed }),
    oldest_unacked: oldest,
    ...(wait === undefined ? {} : { redelivery_in: wait }),
  };
}

/** Describes the condition in one sentence. */
export function conditionText(condition: Condition, now: Millis): string {
  const { missed } = condition;
  const loss = missed === 0 ? "" : `; ${messages(missed)} removed by limits or a purge before delivery`;
  return reasonText(condition, now) + loss;
}

function reasonText(condition: Condition, now: Millis): string {
  const { name, undelivered, unacknowledged } = condition;
  switch (name) {
    case "idle":
      return "no messages are pending";
    case "delivering":
      return `delivering ${messages(undelivered)}`;
    case "waiting_for_acks":
      return ackPendingText(condition, now) + undeliveredText(undelivered);
    case "redelivery_due":
      return `${ackPendingText(condition, now)}; some were redelivered${undeliveredText(undelivered)}`;
    case "full":
      return `the in-flight limit is reached: ${ackPendingText(condition, now)}${undeliveredText(undelivered)}`;
    case "send_failed":
      return `messages could not be read or published to the inbox${redeliveryText(condition, now)}`;
    case "client_silent":
      return `the client does not respond to heartbeats: ${ackPendingText(condition, now)}${
        undeliveredText(undelivered)
      }`;
    case "starting":
      return `delivery of ${messages(undelivered + unacknowledged)} waits until the subscription is confirmed`;
    case "unasked": {
      const pending = unacknowledged === 0 ? "" : `; ${unacknowledgedText(condition)}`;
      return `no client is requesting messages${pending}${undeliveredText(undelivered)}`;
    }
    case "offline":
      if (condition.moved !== undefined) {
        return `it has moved to JetStream: consumer ${condition.moved.consumer} of stream ${condition.moved.stream}`;
      }
      return `the client is offline; ${messages(undelivered + unacknowledged)} pending`;
    case "leader_changing":
      return "the cluster has no leader, so delivery is paused";
  }
}

function ackPendingText(condition: Condition, now: Millis): string {
  if (condition.unacknowledged === 0) return "no acks are pending";
  return unacknowledgedText(condition) + redeliveryText(condition, now);
}

function unacknowledgedText({ unacknowledged, oldest }: Condition): string {
  const more = unacknowledged > oldest.length ? ", …" : "";
  return `${messages(unacknowledged)} unacknowledged (${oldest.join(", ")}${more})`;
}

function redeliveryText({ nextAttempt }: Condition, now: Millis): string {
  if (nextAttempt === undefined) return "";
  const seconds = Math.ceil((nextAttempt - now) / 1_000);
  return seconds <= 0 ? ", redelivery is due" : `, redelivery in ${seconds} s`;
}

function undeliveredText(undelivered: number): string {
  return undelivered === 0 ? "" : `; ${messages(undelivered)} undelivered`;
}

function messages(count: number): string {
  return count === 1 ? "1 message" : `${count} messages`;
}
