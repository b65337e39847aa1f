/** Picks the acks that a consumer's `sample_freq` asks to report. The samples are evenly spaced, not random. */
import { MILLISECOND, samplePercent, SECOND } from "../../../protocol/jetstream/mod.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import type { Consumer } from "../../../streaming/mod.ts";

export class AckSampler {
  /** The percentage points that each consumer has accumulated towards its next sample. */
  readonly #credit = new WeakMap<Consumer, number>();

  /**
   * Call this before the ack is applied. If the ack is a sample, returns the nanoseconds since the message's ack wait
   * began. Only the ack of a pending message can be one.
   */
  sample(consumer: Consumer, sequence: Sequence, now: Millis): number | undefined {
    const { config, sub, group } = consumer;
    const deadline = sub.pending.get(sequence);
    if (deadline === undefined) return undefined;
    const credit = (this.#credit.get(consumer) ?? 0) + samplePercent(config);
    this.#credit.set(consumer, credit % 100);
    if (credit < 100) return undefined;
    const { backoff = [], ack_wait: ackWait = 30 * SECOND } = config;
    const wait = backoff[Math.min(group.redeliveries.get(sequence) ?? 0, backoff.length - 1)] ?? ackWait;
    return Math.max(0, wait - (deadline - now) * MILLISECOND);
  }
}
