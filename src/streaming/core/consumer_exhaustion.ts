/**
 * Which consumer a stream retains an exhausted message for. The replicated state says only that some consumer reached
 * `max_deliver`, so the leader tracks which one did, and which ones have acknowledged the message since.
 */
import type { Sequence } from "../../protocol/units.ts";
import { type Consumer, removesAcked } from "./state.ts";

/** An ack is `late` if the message was no longer pending. */
export type Exhaustion = "exhausted" | "acked" | "acked late";

/** Entries of removed messages that are tolerated beyond the number of retained ones. */
const STALE_MAX = 1_024;
/** A consumer counts at most this many exhausted messages in its info. */
const UNDELIVERABLE_MAX = 100_000;

/** Records that the message reached the consumer's `max_deliver`. */
export function markExhausted(consumer: Consumer, sequence: Sequence): void {
  const { undeliverable } = consumer.dispatch;
  if (undeliverable.size < UNDELIVERABLE_MAX) undeliverable.add(sequence);
  if (removesAcked(consumer.sub.channel)) record(consumer, sequence, "exhausted");
}

/** Records an ack. Returns whether the message has reached the `max_deliver` of any consumer. */
export function markAckOfExhausted(consumer: Consumer, sequence: Sequence): boolean {
  const { exhausted, undeliverable } = consumer.dispatch;
  if (undeliverable.size > 0) undeliverable.delete(sequence);
  const known = exhausted.get(sequence);
  if (known === undefined && !consumer.sub.channel.stream!.exhausted.has(sequence)) return false;
  if (known === undefined || known === "exhausted") {
    record(consumer, sequence, consumer.sub.pending.has(sequence) ? "acked" : "acked late");
  }
  return true;
}

/** Whether the consumer has, or under an earlier leader may have, left the message unacknowledged after `max_deliver`. */
export function mayHaveExhausted({ dispatch, sub }: Consumer, sequence: Sequence): boolean {
  const known = dispatch.exhausted.get(sequence);
  if (known !== undefined) return known === "exhausted";
  return sequence <= (dispatch.takeover?.last ?? 0) && sub.channel.stream!.exhausted.has(sequence);
}

function record({ dispatch: { exhausted }, sub }: Consumer, sequence: Sequence, state: Exhaustion): void {
  const { contents } = sub.channel.stream!;
  if (exhausted.size > 2 * contents.size + STALE_MAX) {
    for (const each of exhausted.keys()) if (!contents.has(each)) exhausted.delete(each);
  }
  exhausted.set(sequence, state);
}
