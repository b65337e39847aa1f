/** The origin times of the messages that a copy has passed on, and that the origin may deliver again after a lost ack. */
import type { Sequence } from "../../../protocol/units.ts";
import type { Micros } from "../../../streaming/mod.ts";

export class RecentCopies {
  /** In the order of arrival. The origin's flow control bounds their number. */
  readonly #times = new Map<Sequence, Micros>();

  add(sequence: Sequence, time: Micros): void {
    this.#times.set(sequence, time);
  }

  timeOf(sequence: Sequence): Micros | undefined {
    return this.#times.get(sequence);
  }

  forgetBefore(end: Sequence): void {
    for (const sequence of this.#times.keys()) {
      if (sequence >= end) return;
      this.#times.delete(sequence);
    }
  }
}
