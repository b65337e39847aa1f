/**
 * Removes the messages of an atomic batch that a crash has cut short. A store keeps a prefix of its appends, so only the
 * last batch of a stream can be incomplete, and none of its messages was acknowledged or delivered. Only a standalone
 * server needs this, because a cluster replays its log.
 */
import type { Log } from "../../ports/log.ts";
import { type MessageLog, MessagesUnreadable, type RecoveredState } from "../../ports/store.ts";
import { type PublishConditions, readBatchSequence, readPublishConditions } from "../../protocol/jetstream/core.ts";
import { MessageParts } from "../../protocol/messages/message_headers.ts";
import { mayEndInTornBatch } from "../../streaming/mod.ts";
import { channelTitle } from "../../protocol/channel_labels.ts";

/** Must be called before the streams are recovered. Rejects with StoreFailed. */
export async function removeTornBatches({ channels }: RecoveredState, log: Log): Promise<void> {
  for (const { store: { name, messages }, notes: metadata } of channels.values()) {
    if (messages.count === 0 || metadata === undefined || !mayEndInTornBatch(metadata, messages.last)) continue;
    const { batch, batchSequence, batchCommit } = await headersOfLast(messages);
    const count = Math.min(readBatchSequence(batchSequence) ?? 0, messages.last - messages.first + 1);
    if (batch === undefined || batchCommit !== undefined || count === 0) continue;
    await messages.forgetAfter(messages.last - count);
    log.notice(`${channelTitle(name)}: removed ${count} message(s) of an atomic batch that was not completely stored`);
  }
}

async function headersOfLast(messages: MessageLog): Promise<PublishConditions> {
  let headers: PublishConditions | undefined;
  try {
    await messages.read(messages.last, messages.last, 1, (_sequence, buffer, start, end) => {
      const parts = new MessageParts();
      parts.find(buffer, start, end);
      headers = readPublishConditions(buffer, parts.headersStart, parts.headersEnd);
      return false;
    });
  } catch (error) {
    // The stream's recovery reports the loss.
    if (!(error instanceof MessagesUnreadable)) throw error;
  }
  return headers ?? {};
}
