/** Retention follows the operations that change a stream's consumers or its policy, in the same step. */
import type { Sequence } from "../../protocol/units.ts";
import {
  type Channel,
  CommittedAcks,
  type Consumer,
  type Context,
  cursorOf,
  type IndexedChannel,
  removesAcked,
} from "../core/mod.ts";
import { lacksAcks } from "./acks.ts";
import { commitsAcks, isWorkQueue, retains, selectedBy } from "./evidence.ts";
import { withChangedReader } from "./queue_copies.ts";
import { forgetAcks, storeAcks } from "./records.ts";
import { removeUnneeded } from "./removal.ts";

/** A new or reset consumer needs no message up to its position, which the operation has fixed for every replica. */
export function beginAcks(context: Context, consumer: Consumer): void {
  const { channel } = consumer.sub;
  if (!removesAcked(channel) || !commitsAcks(context, channel) || !retains(consumer)) return;
  // The exhausted messages stay, so that the consumer's ack releases one that it gets again.
  const acks = consumer.committedAcks ??= new CommittedAcks(0);
  acks.upTo = cursorOf(consumer);
  acks.unacknowledged.clear();
  storeAcks(context, consumer);
}

/** Calls `change`, which deletes, resets or filters the consumer, and removes the messages that only it needed. */
export function withChangedInterest(context: Context, consumer: Consumer, change: () => void): void {
  const { channel } = consumer.sub;
  if (!removesAcked(channel) || !retains(consumer)) return change();
  if (isWorkQueue(channel)) return withChangedReader(context, channel, consumer, change);
  const needed = commitsAcks(context, channel) ? neededBy(channel, consumer) : undefined;
  change();
  if (needed === undefined) followRetention(context, channel);
  else if (needed.length > 0) removeUnneeded(context, channel, needed);
}

function neededBy({ last }: IndexedChannel, consumer: Consumer): Sequence[] | undefined {
  const { committedAcks: acks } = consumer;
  return acks && [...acks.unacknowledged].sort((a, b) => a - b).concat(selectedBy(consumer).between(acks.upTo, last));
}

/** Applies the stream's retention policy to all of its messages and consumers. */
export function followRetention(context: Context, channel: Channel): void {
  if (channel.stream?.config.retention === "limits") {
    for (const consumer of channel.consumers.values()) forgetAcks(context, consumer);
  }
  if (!removesAcked(channel) || isWorkQueue(channel)) return;
  const needsLeader = !commitsAcks(context, channel) || channel.consumers.values().some(lacksAcks);
  if (commitsAcks(context, channel)) removeUnneeded(context, channel);
  if (needsLeader && context.leading) context.emit({ kind: "propose retention", channel });
}
