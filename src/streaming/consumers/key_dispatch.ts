/** Dispatch for a consumer that orders by key: its cursor runs ahead, and all its messages pass the redelivery queue. */
import { runAtOnce } from "../../protocol/steps.ts";
import type { Sequence } from "../../protocol/units.ts";
import {
  armAtMost,
  awaitsKeys,
  type Consumer,
  type Context,
  cursorOf,
  DELIVERY_BATCH,
  freeSlots,
  indexedSelectionOf,
  indexOf,
  KeyOrder,
  pendingInOrder,
  reserve,
} from "../core/mod.ts";
import { releaseAllRemoved, releaseMessage } from "./removed_messages.ts";
import { required } from "../../protocol/assert.ts";

/** The most messages that the cursor passes in one dispatch pass. */
const PASSED_MAX = 8 * DELIVERY_BATCH;

/** Leader: finds the keys of the pending messages, once the stream's index is complete. */
export function resumeKeyOrder(context: Context, consumer: Consumer): void {
  const { sub, group, dispatch, config } = consumer;
  const stream = sub.channel.stream;
  if (!context.leading || !awaitsKeys(consumer) || !indexOf(stream).isComplete) return;
  const selection = indexedSelectionOf(consumer);
  const keys = new KeyOrder({
    index: indexOf(stream),
    positions: required(config.order_by, "order_by"),
    wants: (subject) => selection.wants(subject),
    cursor: () => group.lastSent,
  }, dispatch.takeover !== undefined);
  const isFinished = (sequence: Sequence) =>
    stream.config.retention === "workqueue" &&
    (stream.exhausted.has(sequence) || consumer.committedAcks?.covers(sequence) === true);
  const { added, removed } = keys.restore(pendingInOrder(sub), isFinished);
  dispatch.keys = keys;
  for (const sequence of added) reserve(context, consumer, sequence);
  for (const sequence of removed) releaseMessage(context, consumer, sequence);
  runAtOnce(releaseAllRemoved(context, consumer));
  armAtMost(context, sub, dispatch.deadlines.next);
}

/** Advances the cursor until `wanted` messages are queued, as far as `max_ack_pending` allows. */
export function queueByKey(context: Context, consumer: Consumer, keys: KeyOrder, wanted: number): void {
  const { sub, group, dispatch: { redeliveryQueue: queue } } = consumer;
  const { channel } = sub;
  const index = indexOf(channel.stream);
  const isSatisfied = () => {
    for (const sequence of keys.takeReady()) queue.add(sequence);
    return queue.size >= wanted || freeSlots(sub) <= 0;
  };
  for (let passed = 0; !isSatisfied();) {
    if (passed >= PASSED_MAX) return context.askDispatch(consumer);
    // The search grows while it finds only held messages.
    const count = Math.max(Math.min(wanted - queue.size, freeSlots(sub)), passed);
    const sequences = indexedSelectionOf(consumer).after(cursorOf(consumer), count);
    for (const sequence of sequences) {
      // The index also holds messages that are not durable yet.
      if (isSatisfied() || sequence > channel.last) return;
      const isPending = keys.pass(sequence, index.subjectAt(sequence)!.bytes);
      group.lastSent = sub.lastSent = sequence;
      if (isPending) reserve(context, consumer, sequence);
    }
    if (sequences.length === 0) return;
    passed += sequences.length;
  }
}
