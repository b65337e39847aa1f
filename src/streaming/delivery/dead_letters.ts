/**
 * Messages that reached their delivery limit. If their consumer or channel has dead letters, they stay pending until
 * a copy is stored. One operation stores the copy and releases the original, so neither a crash nor a leader change
 * loses or duplicates a message. In an interest stream or a work queue they likewise stay pending until the operation
 * that retains them is applied.
 */
import { isAccountChannel } from "../../protocol/jetstream/account_channels.ts";
import type { Original } from "../../protocol/operations/operations.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import {
  awaitsFirstDelivery,
  type Channel,
  type Context,
  isExhausted,
  refusalDuringRebuild,
  removesAcked,
  repeatsOf,
  reserve,
  selectionOf,
  setDeadline,
  setUndeliverable,
  type Subscription,
} from "../core/mod.ts";
import { forgetRedeliveries, proposesAcks, release } from "./pending.ts";
import { forgetDeleted } from "../streams/mod.ts";
import { holderOf, learnSent } from "./queue_group.ts";
import { commitAcks, commitsAcks, retainingConsumer } from "../retention/mod.ts";

/** The retry interval for a message whose dead letter or exhaustion is not committed yet. Milliseconds. */
const RETRY = 5_000;
/** The same while a start still reads the stream. */
const REBUILD_RETRY = 250;
/** A consumer counts at most this many exhausted messages in its info. */
const UNDELIVERABLE_MAX = 100_000;

/** Dead-letters or drops a message that reached its delivery limit. Returns `false` if it may be delivered again. */
export function endExhausted(context: Context, owner: Subscription, sequence: Sequence, now: Millis): boolean {
  if (owner.unsent.has(sequence) || !isExhausted(owner, sequence)) return false;
  const { channel, consumer } = owner;
  if (consumer !== undefined && awaitsFirstDelivery(consumer, sequence)) return false;
  const deliveries = deliveriesOf(owner, sequence);
  const isRetained = consumer !== undefined && proposesAcks(consumer);
  if (isRetained && refusalDuringRebuild(channel) !== undefined) setDeadline(owner, sequence, now + REBUILD_RETRY);
  else if (hasOwnDeadLetters(owner) || deadLetterChannelOf(channel) !== undefined) {
    if (consumer?.dispatch.keys !== undefined) {
      reserve(context, consumer, consumer.dispatch.keys.beginDeadLetter(sequence));
    }
    setDeadline(owner, sequence, now + RETRY);
    context.emit({ kind: "dead letter", subscription: owner, sequence, deliveries });
  } else if (isRetained) {
    setDeadline(owner, sequence, now + RETRY);
    context.emit({ kind: "propose ack", consumer, sequence, isExhausted: true });
  } else {
    if (owner.group?.consumer === undefined) {
      channel.givenUp++;
      const end = `was delivered ${deliveries} times and not acknowledged: it will not come again`;
      context.log("warn", `Message ${sequence} of channel "${channel.name}" ${end}`);
    }
    releaseExhausted(context, owner, sequence);
  }
  return true;
}

/** Leader: ends the deliveries of a pending message that has reached its delivery limit. */
export function releaseExhausted(context: Context, owner: Subscription, sequence: Sequence): void {
  if (!owner.pending.has(sequence)) return;
  emitExhausted(context, owner, sequence);
  forgetRedeliveries(context, owner, sequence);
  release(context, owner, sequence);
}

/** The server's dead-letter channel belongs to the streaming account, so it gets no messages of other accounts. */
export function deadLetterChannelOf({ name, limits: { deadLetter } }: Channel): string | undefined {
  return deadLetter === name || isAccountChannel(name) ? undefined : deadLetter;
}

/** Whether the subscription's consumer names a dead-letter subject. Its dead letters count as acknowledged. */
function hasOwnDeadLetters({ group }: Subscription): boolean {
  return group?.consumer?.config.dead_letter !== undefined;
}

function deliveriesOf(subscription: Subscription, sequence: Sequence): number {
  return (repeatsOf(subscription).get(sequence) ?? 0) + 1;
}

function emitExhausted(context: Context, owner: Subscription, sequence: Sequence): void {
  const consumer = owner.group?.consumer;
  if (consumer === undefined) return;
  const { undeliverable } = consumer.dispatch;
  if (!hasOwnDeadLetters(owner) && undeliverable.size < UNDELIVERABLE_MAX) {
    setUndeliverable(context, consumer, sequence, true);
  }
  context.emit({ kind: "exhausted", consumer, sequence, deliveries: deliveriesOf(owner, sequence) });
}

/** Returns the key of the metadata record which says that a dead letter is about to replace a message. */
export function copyKey({ subscriptionId, sequence }: Pick<Original, "subscriptionId" | "sequence">): string {
  return `${COPY_PREFIX}${subscriptionId}/${sequence}`;
}

export const COPY_PREFIX = "copy/";

/** The inverse of {@link copyKey}. */
export function copiedBy(key: string): Pick<Original, "subscriptionId" | "sequence"> {
  const [subscriptionId = 0, sequence = 0] = key.slice(COPY_PREFIX.length).split("/").map(Number);
  return { subscriptionId, sequence };
}

/** Releases the original of a dead letter that has been stored. */
export function acknowledgeOriginal(context: Context, original: Original): void {
  const channel = context.state.channels.get(original.channel);
  if (channel === undefined || channel.incarnation !== original.incarnation) return;
  const { subscriptionId, sequence } = original;
  if (subscriptionId === 0) {
    channel.expiredBefore = Math.max(channel.expiredBefore, Math.min(sequence, channel.last) + 1);
    forgetDeleted(context, channel, channel.expiredBefore);
  } else {
    channel.deadLetters++;
    releaseDelivery(context, channel, subscriptionId, sequence);
    retainOriginal(context, channel, original);
  }
  // The record is deleted after the ack, because the store must not lose the record first.
  context.emit({ kind: "metadata", channel: channel.name, key: copyKey(original), text: undefined });
}

function releaseDelivery(context: Context, channel: Channel, subscriptionId: number, sequence: Sequence): void {
  const known = channel.subscriptions.get(subscriptionId);
  const group = known?.group ?? [...channel.groups.values()].find((each) => each.formerIds.includes(subscriptionId));
  if (!context.leading) learnDelivered(known, group, sequence);
  const holder = known?.pending.has(sequence) === true ? known : group && holderOf(group, sequence);
  const owner = holder ?? known;
  if (owner === undefined) return;
  if (context.leading && holder !== undefined) emitExhausted(context, holder, sequence);
  forgetRedeliveries(context, owner, sequence);
  if (holder === undefined) return;
  release(context, holder, sequence);
}

/** A consumer's own dead letter counts as its ack. After one of the server's, the original stays as exhausted. */
export function retainOriginal(
  context: Context,
  channel: Channel,
  { subscriptionId, sequence }: Pick<Original, "subscriptionId" | "sequence">,
): void {
  const consumer = retainingConsumer(channel, subscriptionId);
  if (consumer === undefined || !removesAcked(channel)) return;
  const isExhausted = !hasOwnDeadLetters(consumer.sub);
  if (commitsAcks(context, channel)) {
    const [acknowledged, exhausted] = isExhausted ? [[], [sequence]] : [[sequence], []];
    commitAcks(context, channel, consumer, { acknowledged, exhausted });
  } else if (context.leading) context.emit({ kind: "propose ack", consumer, sequence, isExhausted });
}

/**
 * A follower that has not learned of the delivery must not repeat it when it becomes leader. It advances the position,
 * and marks the unreported messages before this one as pending.
 */
function learnDelivered(known: Subscription | undefined, group: Subscription["group"], sequence: Sequence): void {
  const position = group ?? known;
  if (position === undefined || position.lastSent >= sequence) return;
  const count = sequence - position.lastSent - 1;
  // A filtered consumer was sent only the messages that it selects.
  const selected = group?.consumer && selectionOf(group.consumer)?.after(position.lastSent, count);
  const between = selected?.filter((each) => each < sequence) ??
    Array.from({ length: count }, (_, i) => position.lastSent + 1 + i);
  if (group !== undefined) return learnSent(group, known, [...between, sequence], [sequence]);
  for (const each of between) known?.pending.set(each, 0);
  position.lastSent = sequence;
}
