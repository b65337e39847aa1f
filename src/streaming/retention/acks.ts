/** Applies the operations that state a consumer's acks. */
import { assert } from "../../protocol/assert.ts";
import type { AcksRecord } from "../../protocol/jetstream/mod.ts";
import type { ImportAcks } from "../../protocol/operations/operations.ts";
import { sequencesIn } from "../../protocol/operations/sequence_runs.ts";
import type { Sequence } from "../../protocol/units.ts";
import { type Channel, CommittedAcks, type Consumer, type Context, type IndexedChannel } from "../core/mod.ts";
import { isWorkQueue, recordAck, retains } from "./evidence.ts";
import type { FinishedMessages } from "./proposals.ts";
import { commitQueueAcks } from "./queue_copies.ts";
import { storeAcks, storeExhausted } from "./records.ts";
import { removeUnneeded } from "./removal.ts";

/** Returns the consumer with this subscription; `undefined` if it was deleted or reset, or does not count. */
export function retainingConsumer({ subscriptions }: Channel, subscriptionId: number): Consumer | undefined {
  const consumer = subscriptions.get(subscriptionId)?.consumer;
  return consumer !== undefined && retains(consumer) ? consumer : undefined;
}

/** Records the acks and the exhausted messages, and removes what no consumer needs. Both lists are ascending. */
export function commitAcks(
  context: Context,
  channel: IndexedChannel,
  consumer: Consumer | undefined,
  { acknowledged, exhausted }: FinishedMessages,
): void {
  const { stream } = channel;
  assert(stream.index.isComplete, "acks are committed only to a complete index");
  const acks = isWorkQueue(channel) ? undefined : consumer?.committedAcks;
  for (const sequence of exhausted) {
    if (!stream.index.has(sequence) || acks?.covers(sequence) === true) continue;
    stream.exhausted.add(sequence);
    acks?.exhausted.add(sequence);
  }
  // After a crash, a consumer must not have given up a message that the stream does not retain.
  storeExhausted(context, channel);
  if (isWorkQueue(channel)) return commitQueueAcks(context, channel, consumer, acknowledged);
  if (consumer === undefined || acks === undefined) return;
  for (const sequence of acknowledged) {
    recordAck(consumer, acks, sequence);
    if (acks.exhausted.delete(sequence) && !isExhaustedByAny(channel, sequence)) stream.exhausted.delete(sequence);
  }
  acks.unacknowledged.prune(stream.index);
  acks.exhausted.prune(stream.index);
  storeAcks(context, consumer);
  removeUnneeded(context, channel, acknowledged);
}

/** A message stays exhausted after its consumer is deleted, so that an operator can still read it. */
function isExhaustedByAny({ consumers }: Channel, sequence: Sequence): boolean {
  return consumers.values().some(({ committedAcks }) => committedAcks?.exhausted.has(sequence));
}

/** Has no effect on a consumer whose acks are committed already. */
export function importAcks(context: Context, channel: IndexedChannel, operation: ImportAcks): void {
  const consumer = retainingConsumer(channel, operation.subscriptionId);
  if (consumer === undefined || consumer.committedAcks !== undefined || isWorkQueue(channel)) return;
  const acks = consumer.committedAcks = new CommittedAcks(operation.upTo);
  for (const sequence of sequencesIn(operation.unacknowledged)) acks.unacknowledged.add(sequence);
  for (const sequence of sequencesIn(operation.exhausted)) {
    acks.exhausted.add(sequence);
    channel.stream.exhausted.add(sequence);
  }
  storeExhausted(context, channel);
  storeAcks(context, consumer);
  if (!someLacksAcks(channel)) removeUnneeded(context, channel);
}

/** The consumer that was last found without acks. It saves a search, and does not change a result. */
const lastLacking = new WeakMap<Channel, Consumer>();

/** Acks are imported in the consumers' order, so a search for each import would take quadratic time. */
function someLacksAcks(channel: Channel): boolean {
  const known = lastLacking.get(channel);
  if (known !== undefined && channel.consumers.get(known.name) === known && lacksAcks(known)) return true;
  const found = [...channel.consumers.values()].findLast(lacksAcks);
  if (found !== undefined) lastLacking.set(channel, found);
  return found !== undefined;
}

/** Gives the consumer of a loading stream the acks of its backup. It removes nothing. */
export function loadAcks(context: Context, consumer: Consumer, record: AcksRecord): void {
  if (!retains(consumer)) return;
  const acks = consumer.committedAcks = new CommittedAcks(record.upTo);
  const isStored = (sequence: Sequence) => consumer.sub.channel.stream?.contents.has(sequence) === true;
  for (const sequence of record.unacknowledged.filter(isStored)) acks.unacknowledged.add(sequence);
  for (const sequence of record.exhausted.filter(isStored)) acks.exhausted.add(sequence);
  storeAcks(context, consumer);
}

/** Whether the consumer of an interest stream waits for an `import acks` operation. */
export function lacksAcks(consumer: Consumer): boolean {
  return consumer.committedAcks === undefined && retains(consumer);
}
