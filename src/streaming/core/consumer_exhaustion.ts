/**
 * Which consumer a stream retains an exhausted message for. The replicated state says only that some consumer reached
 * `max_deliver`, so the leader tracks which one did, and which ones have acknowledged the message since.
 */
import type { Sequence } from "../../protocol/units.ts";
import type { Consumer } from "./state.ts";

/** Entries of removed messages that are tolerated beyond the number of retained ones. */
const STALE_MAX = 1_024;

/** Records that the message reached the consumer's `max_deliver`. */
export function markExhausted(consumer: Consumer, sequence: Sequence): void {
  const { stream } = consumer.sub.channel;
  if (stream!.index !== undefined && stream!.config.retention !== "limits") record(consumer, sequence, true);
}

/** Records an ack. Returns whether the message has reached the `max_deliver` of any consumer. */
export function markAckOfExhausted(consumer: Consumer, sequence: Sequence): boolean {
  const isRetained = consumer.sub.channel.stream!.exhausted.has(sequence) || consumer.dispatch.exhausted.has(sequence);
  if (isRetained) record(consumer, sequence, false);
  return isRetained;
}

/** Whether the consumer has, or under an earlier leader may have, left the message unacknowledged after `max_deliver`. */
export function mayHaveExhausted({ dispatch, sub }: Consumer, sequence: Sequence): boolean {
  return dispatch.exhausted.get(sequence) ??
    (sequence <= (dispatch.takeover?.last ?? 0) && sub.channel.stream!.exhausted.has(sequence));
}

function record({ dispatch: { exhausted }, sub }: Consumer, sequence: Sequence, isUnacknowledged: boolean): void {
  const { index } = sub.channel.stream!;
  if (exhausted.size > 2 * index!.size + STALE_MAX) {
    for (const each of exhausted.keys()) if (!index!.has(each)) exhausted.delete(each);
  }
  exhausted.set(sequence, isUnacknowledged);
}
