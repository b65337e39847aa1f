/**
 * Stages an atomic batch. The leader proposes a batch only when it is complete, as consecutive messages of one publish.
 * All of them are checked against the stream as it was before the batch, and then all are stored, or none.
 *
 * Invariant: the last stored message of a batch has `Nats-Batch-Commit`, and no other has. A standalone server
 * recognizes by this that a crash has cut a batch short.
 */
import { END_OF_BATCH, LEVEL_HEADER } from "../../protocol/jetstream/core.ts";
import type { PackedMessages } from "../../protocol/operations/operations.ts";
import { NO_ACK } from "../../protocol/operations/outcomes.ts";
import { BatchCheck } from "./batch_check.ts";
import { messageAt, rewritten, type StagedMessage } from "./staged_message.ts";
import type { Staging } from "./staging.ts";

const COMMIT_HEADER = "Nats-Batch-Commit:";

/** Stages the batch that begins with `first`. Returns the number of its messages in the publish. */
export function stageAtomicBatch(staging: Staging, messages: PackedMessages, first: StagedMessage): number {
  const received = batchFrom(staging, messages, first);
  const final = received.at(-1)!;
  const hasMarker = received.length > 1 && final.conditions.batchCommit === END_OF_BATCH;
  const members = received.slice(0, hasMarker ? -1 : undefined).map((message) =>
    message.conditions.requiredLevel === undefined ? message : rewritten(staging, message, [LEVEL_HEADER])
  );
  if (hasMarker) members.push(rewritten(staging, members.pop()!, [COMMIT_HEADER], `${COMMIT_HEADER} 1\r\n`));
  const checked = new BatchCheck(staging, staging.idCutoff).all(members);
  // The leader has replied to the other messages as they arrived.
  for (const { place } of received) if (place !== final.place) staging.describe(place, NO_ACK);
  if ("err_code" in checked) {
    for (const { place } of received) staging.skip(place, place === final.place ? checked : { duplicateOf: 0 });
    return received.length;
  }
  for (const { message, counter } of checked) staging.store(message, counter);
  if (hasMarker) staging.skip(final.place, { duplicateOf: staging.last });
  staging.describe(final.place, { batch: { id: first.conditions.batch!, count: members.length } });
  return received.length;
}

/** A batch ends without a commit only if it is a message that a new leader found in its store and proposes again. */
function batchFrom(staging: Staging, messages: PackedMessages, first: StagedMessage): StagedMessage[] {
  const batch = [first];
  for (let i = first.place + 1; i < messages.count && batch.at(-1)!.conditions.batchCommit === undefined; i++) {
    const message = messageAt(staging, messages, i);
    if (message.conditions.batch !== first.conditions.batch) break;
    batch.push(message);
  }
  return batch;
}
