/**
 * Invariant: a message that has left its stream is not ack-pending, so it never counts against `max_ack_pending`. Only the
 * leader releases such messages; followers learn of that like of any ack.
 */
import type { Sequence } from "../protocol/units.ts";
import type { Context } from "./context.ts";
import { isLeft } from "./holes.ts";
import { forgetRedeliveries, release } from "./pending.ts";
import { consumerIndexOf } from "./selection.ts";
import type { Channel, Consumer } from "./state.ts";

/** Called after each operation on a stream. `deleted`: the message that the operation deleted by its sequence. */
export function releaseRemoved(context: Context, channel: Channel, deleted?: Sequence): void {
  const { stream, consumers } = channel;
  if (stream === undefined) return;
  if (stream.index !== undefined) {
    for (const [consumer, sequence] of consumerIndexOf(channel)?.takeRemovals() ?? []) {
      if (consumers.get(consumer.name) === consumer && !isLeft(stream, sequence)) evict(context, consumer, sequence);
    }
    return;
  }
  for (const consumer of consumers.values()) {
    releaseBefore(context, consumer, channel.expiredBefore);
    if (deleted !== undefined && !isLeft(stream, deleted)) evict(context, consumer, deleted);
  }
}

/** Releases the pending messages below `first`. Costs nothing while `first` stays the same. */
export function releaseBefore(context: Context, consumer: Consumer, first: Sequence): void {
  const { dispatch, group } = consumer;
  const from = dispatch.pendingFloor;
  if (first <= from || !context.leading) return;
  dispatch.pendingFloor = first;
  for (const { pending } of group.members) {
    if (first - from > pending.size) {
      for (const sequence of pending.keys()) if (sequence < first) evict(context, consumer, sequence);
    } else for (let sequence = from; sequence < first; sequence++) evict(context, consumer, sequence);
  }
}

/** Checks every pending message of a consumer whose removals were not tracked: after a takeover, or with new filters. */
export function releaseAllRemoved(context: Context, consumer: Consumer): void {
  const { stream } = consumer.outlet.channel;
  if (stream!.index?.isComplete === false) return;
  for (const { pending } of consumer.group.members) {
    for (const sequence of pending.keys()) if (!isLeft(stream!, sequence)) evict(context, consumer, sequence);
  }
}

function evict(context: Context, consumer: Consumer, sequence: Sequence): void {
  if (!context.leading) return;
  const number = consumer.numbers.get(sequence) ?? 0;
  const deliveries = (consumer.group.redeliveries.get(sequence) ?? 0) + 1;
  if (!releaseMessage(context, consumer, sequence)) return;
  context.emit({ kind: "removed unacknowledged", consumer, sequence, number, deliveries });
}

/** Takes a message out of the pending set of whichever member holds it. Returns whether one did. */
export function releaseMessage(context: Context, { group }: Consumer, sequence: Sequence): boolean {
  const holder = group.members.find(({ pending }) => pending.has(sequence));
  if (holder === undefined) return false;
  forgetRedeliveries(context, holder, sequence);
  release(context, holder, sequence);
  return true;
}
