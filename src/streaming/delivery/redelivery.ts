/**
 * Redelivery of overdue messages, of a resumed durable's pending messages, and of messages that could not be sent.
 *
 * Each subscription has one timer, for its earliest deadline. Acks do not reset it, so it may fire with nothing due.
 */
import type { Millis, Sequence } from "../../protocol/units.ts";
import {
  ackWait,
  armAtMost,
  awaitsKeys,
  type Consumer,
  type Context,
  DELIVERY_BATCH,
  isCounted,
  type QueueGroup,
  queueRedelivery,
  recordDeadline,
  repeatsOf,
  repeatWait,
  setDeadline,
  sortDeadlines,
  type Subscription,
} from "../core/mod.ts";
import { endExhausted } from "./dead_letters.ts";
import { askIfCapacity, forgetRedeliveries, release } from "./pending.ts";
import { chooseForRedelivery } from "./queue_group.ts";

/** Messages that are due within this time are redelivered in the same batch. Milliseconds. */
const LOOK_AHEAD = 15;
/** The retry interval for a group in which no member is ready. Milliseconds. */
const NO_MEMBER_RETRY = 100;

/** The longest backoff for messages that could not be sent. Milliseconds. */
const LONGEST_RETRY = 2_000;

/** A resumed durable gets this many pending messages per step. */
const RESENT_AT_ONCE = DELIVERY_BATCH;
const RESEND_INTERVAL: Millis = 2;

/** A subscription's due messages in deadline order, and its next deadline. */
interface Due {
  readonly sequences: Sequence[];
  next: Millis;
}

/** The subscription's wake-up fired. */
export function overdue(context: Context, subscription: Subscription, now: Millis): void {
  subscription.wakeAt = Infinity;
  const { pending, group } = subscription;
  if (subscription.toResend !== undefined) {
    resendSome(context, subscription, now);
    if (subscription.onHold) return;
    context.askMore(subscription.channel);
  }
  if (!context.leading || subscription.offline || pending.size === 0) return;
  if (!subscription.initialised) return armAtMost(context, subscription, now + ackWait(subscription));
  if (subscription.consumer !== undefined) return expireAckWaits(context, subscription.consumer, now);
  if (group === undefined) retryUnsent(context, subscription);
  if (group === undefined && subscription.suspect) {
    context.debug(() => {
      const { clientId, id } = subscription;
      return `[Client:${clientId}] Skipping redelivery to subid=${id} due to missed client heartbeat`;
    });
    return armAtMost(context, subscription, now + ackWait(subscription));
  }
  const due = collectDue(subscription, now);
  if (due.sequences.length > 0) {
    if (group === undefined) redeliver(context, subscription, due.sequences, now);
    else redeliverInGroup(context, group, subscription, due.sequences, now);
  }
  let at = due.next;
  for (const sequence of due.sequences) at = Math.min(at, pending.get(sequence) ?? Infinity);
  if (pending.size > 0) armAtMost(context, subscription, Math.max(at, now));
}

function expireAckWaits(context: Context, consumer: Consumer, now: Millis): void {
  if (awaitsKeys(consumer)) return;
  const { group, sub, dispatch } = consumer;
  const expired = dispatch.deadlines.takeExpired(now, DELIVERY_BATCH);
  redeliverInGroup(context, group, sub, expired.filter((sequence) => !dispatch.redeliveryQueue.has(sequence)), now);
  armAtMost(context, sub, Math.max(dispatch.deadlines.next, now));
}

/** Offers the redelivery queue, which no JetStream receiver takes, to the STAN members of the group. */
export function offerQueued(context: Context, { group, sub, dispatch }: Consumer, now: Millis): void {
  const { redeliveryQueue } = dispatch;
  if (redeliveryQueue.size === 0 || !group.members.some((member) => member !== sub && member.initialised)) return;
  const sequences = [...redeliveryQueue];
  redeliveryQueue.clear();
  redeliverInGroup(context, group, sub, sequences, now);
}

/** Unsent messages are retried with the new ones, in a delivery round of the channel. */
function retryUnsent(context: Context, subscription: Subscription): void {
  if (subscription.unsent.size > 0) context.askMore(subscription.channel);
  else askIfCapacity(context, subscription);
}

function collectDue(subscription: Subscription, now: Millis): Due {
  sortDeadlines(subscription);
  const due: Due = { sequences: [], next: Infinity };
  const certain = now + LOOK_AHEAD + subscription.disorder;
  const isSingle = subscription.group === undefined;
  for (const [sequence, deadline] of subscription.pending) {
    if (isSingle && subscription.unsent.has(sequence)) {
      if (subscription.retryAt > now) due.next = Math.min(due.next, subscription.retryAt);
    } else if (deadline <= now + LOOK_AHEAD) {
      if (due.sequences.length < DELIVERY_BATCH) due.sequences.push(sequence);
      else {
        due.next = now;
        break;
      }
    } else {
      // Later entries may have deadlines that are earlier by up to `disorder`.
      due.next = Math.min(due.next, Math.max(deadline - subscription.disorder, now + LOOK_AHEAD));
      if (deadline > certain) break;
    }
  }
  if (subscription.disorder > 0) {
    const { pending } = subscription;
    due.sequences.sort((a, b) => pending.get(a)! - pending.get(b)! || a - b);
  }
  return due;
}

/** Redelivers messages to the subscription that has them pending, regardless of its in-flight limit. */
export function redeliver(
  context: Context,
  subscription: Subscription,
  sequences: readonly Sequence[],
  now: Millis,
): void {
  const usual = ackWait(subscription);
  const repeats = repeatsOf(subscription);
  const again = withoutExhausted(context, subscription, sequences, now);
  for (const sequence of again) {
    const wait = repeatWait(subscription, (repeats.get(sequence) ?? 0) + 1, usual);
    setDeadline(subscription, sequence, nextDeadline(subscription.pending.get(sequence)!, wait, now));
  }
  emitAgain(context, subscription, again);
}

/** Increments the redelivery counts and emits the redeliveries in bounded batches. */
function emitAgain(context: Context, subscription: Subscription, sequences: readonly Sequence[]): void {
  const redeliveries = repeatsOf(subscription);
  subscription.redelivered += sequences.length;
  for (let i = 0; i < sequences.length; i += DELIVERY_BATCH) {
    const run = sequences.length <= DELIVERY_BATCH ? sequences : sequences.slice(i, i + DELIVERY_BATCH);
    const counts = run.map((sequence) => countUp(redeliveries, sequence));
    if (isCounted(subscription)) {
      context.emit({ kind: "repeated", subscription, counts: run.flatMap((sequence, j) => [sequence, counts[j]!]) });
    }
    context.emit({ kind: "deliver", subscription, sequences: run, counts });
  }
}

/** Counts from the previous deadline, or from `now` if the result would already have passed. */
function nextDeadline(previous: Millis, wait: Millis, now: Millis): Millis {
  return previous + wait > now ? previous + wait : now + wait;
}

/** Counts one more redelivery; 32 bits, and never 0. */
export function countUp(redeliveries: Map<Sequence, number>, sequence: Sequence): number {
  const count = (((redeliveries.get(sequence) ?? 0) + 1) >>> 0) || 1;
  redeliveries.set(sequence, count);
  return count;
}

/** What one member is sent in a round of its group. */
interface Share {
  readonly sequences: Sequence[];
  readonly counts: number[];
  /** The messages taken over from another member. */
  readonly moved: Sequence[];
  /** Previously unsent messages, which count as first deliveries. */
  readonly first: Sequence[];
}

/**
 * Offers overdue messages of `owner` to the group's least loaded members. The share of the JetStream receivers is not
 * sent here: it joins the consumer's redelivery queue.
 */
function redeliverInGroup(
  context: Context,
  group: QueueGroup,
  owner: Subscription,
  sequences: readonly Sequence[],
  now: Millis,
): void {
  const shares = new Map<Subscription, Share>();
  const left: Sequence[] = [];
  for (const sequence of sequences) {
    if (endExhausted(context, owner, sequence, now)) continue;
    const receiver = chooseForRedelivery(group) ?? (owner.consumer === undefined ? undefined : owner);
    if (receiver === undefined) {
      setDeadline(owner, sequence, now + NO_MEMBER_RETRY);
      continue;
    }
    let share = shares.get(receiver);
    if (share === undefined) shares.set(receiver, share = { sequences: [], counts: [], moved: [], first: [] });
    const isUnsent = owner.unsent.delete(sequence);
    if (receiver.consumer !== undefined) queueRedelivery(receiver.consumer, sequence, now);
    else {
      if (isUnsent) share.first.push(sequence);
      else {
        share.sequences.push(sequence);
        share.counts.push(countUp(group.redeliveries, sequence));
      }
      const wait = repeatWait(receiver, group.redeliveries.get(sequence) ?? 0, ackWait(receiver));
      setDeadline(
        receiver,
        sequence,
        receiver === owner ? nextDeadline(owner.pending.get(sequence)!, wait, now) : now + wait,
      );
    }
    if (receiver === owner) continue;
    share.moved.push(sequence);
    left.push(sequence);
    if (sequence > receiver.lastSent) receiver.lastSent = sequence;
  }
  for (const [receiver, { moved }] of shares) {
    if (moved.length > 0) context.emit({ kind: "sent", subscription: receiver, sequences: moved });
  }
  for (const sequence of left) release(context, owner, sequence);
  if (isCounted(owner)) recordRepeated(context, group.consumer?.sub ?? owner, shares.values());
  for (const [receiver, share] of shares) {
    if (receiver.consumer !== undefined) context.askDispatch(receiver.consumer);
    else {
      sendShare(context, receiver, share);
      if (receiver !== owner) armAtMost(context, receiver, now + ackWait(receiver));
    }
  }
}

function sendShare(context: Context, receiver: Subscription, { first, sequences, counts }: Share): void {
  if (first.length > 0) context.emit({ kind: "deliver", subscription: receiver, sequences: first });
  if (sequences.length === 0) return;
  receiver.redelivered += sequences.length;
  context.emit({ kind: "deliver", subscription: receiver, sequences, counts });
}

/** Returns the messages that may be redelivered, and dead-letters or drops the others. */
function withoutExhausted(
  context: Context,
  subscription: Subscription,
  sequences: readonly Sequence[],
  now: Millis,
): readonly Sequence[] {
  if (subscription.channel.limits.maxDeliver === undefined) return sequences;
  return sequences.filter((sequence) => !endExhausted(context, subscription, sequence, now));
}

/** Records the redelivery counts, which outlive this leader. */
function recordRepeated(context: Context, subscription: Subscription, shares: Iterable<Share>): void {
  const counts: number[] = [];
  for (const share of shares) share.sequences.forEach((sequence, i) => counts.push(sequence, share.counts[i]!));
  if (counts.length > 0) context.emit({ kind: "repeated", subscription, counts });
}

/** Redelivers all pending messages in ascending order, and then ends the hold on new messages. */
export function redeliverAll(context: Context, subscription: Subscription, now: Millis): void {
  const { clientId, id, group } = subscription;
  const name = group === undefined ? subscription.durableName : group.name;
  context.debug(() => `[Client:${clientId}] Redelivering to subid=${id}, durable=${name}`);
  subscription.unsent.clear();
  const { pending } = subscription;
  const sequences = subscription.toResend = [...pending.keys()];
  if (sequences.some((sequence, i) => i > 0 && sequence < sequences[i - 1]!)) {
    sequences.sort((a, b) => a - b);
    pending.clear();
    for (const sequence of sequences) pending.set(sequence, now);
  }
  resendSome(context, subscription, now);
}

/** The subscription's timer runs the next step. No ack wait expires before the last one. */
function resendSome(context: Context, subscription: Subscription, now: Millis): void {
  const { pending, group } = subscription;
  const sequences = subscription.toResend!.splice(0, RESENT_AT_ONCE).filter((sequence) => pending.has(sequence));
  const deadline = now + ackWait(subscription);
  for (const sequence of sequences) {
    // Moving an entry to the end makes a large map rehash. Only a group's member gets other entries meanwhile.
    if (group === undefined) pending.set(sequence, deadline);
    else setDeadline(subscription, sequence, deadline);
  }
  recordDeadline(subscription, deadline);
  emitAgain(context, subscription, withoutExhausted(context, subscription, sequences, now));
  if (subscription.toResend!.length > 0) return armAtMost(context, subscription, now + RESEND_INTERVAL);
  subscription.toResend = undefined;
  if (sequences.length > 0) armAtMost(context, subscription, deadline);
  subscription.onHold = false;
  if (group !== undefined) group.onHold = group.members.some((each) => each.onHold);
}

/** Releases a message that was chosen for delivery but is no longer in the store. */
export function missing(context: Context, subscription: Subscription, sequence: Sequence): void {
  if (subscription.pending.has(sequence)) forgetRedeliveries(context, subscription, sequence);
  release(context, subscription, sequence);
}

/** Restarts the ack wait of messages that were held until this server had the leader lease. */
export function sentLate(subscription: Subscription, sequences: readonly Sequence[], now: Millis): void {
  const deadline = now + ackWait(subscription);
  for (const sequence of sequences) {
    if (subscription.pending.has(sequence)) setDeadline(subscription, sequence, deadline);
  }
}

/**
 * Handles first deliveries that could not be sent. They stay pending, as recorded, and are retried without the
 * redelivered flag: in the channel's next round, or after an exponential backoff.
 */
export function undelivered(
  context: Context,
  subscription: Subscription,
  sequences: readonly Sequence[],
  now: Millis,
): void {
  if (!context.leading || !subscription.initialised) return;
  const { redeliveries } = subscription.group ?? subscription;
  const at = now + subscription.retryAfter;
  let any = false;
  for (const sequence of sequences) {
    if (!subscription.pending.has(sequence) || redeliveries.has(sequence)) continue;
    any = true;
    subscription.unsent.add(sequence);
    setDeadline(subscription, sequence, at);
  }
  if (!any) return;
  subscription.retryAt = at;
  subscription.retryAfter = Math.min(subscription.retryAfter * 2, LONGEST_RETRY, ackWait(subscription));
  armAtMost(context, subscription, at);
}
