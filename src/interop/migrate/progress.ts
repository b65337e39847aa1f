/** Formats a copy's progress: count, throughput and remaining time. */
import { goDuration } from "../../protocol/measures.ts";
import type { Millis } from "../../protocol/units.ts";

export class Progress {
  copied = 0;
  #told = 0;
  #toldAt: Millis;

  constructor(now: Millis) {
    this.#toldAt = now;
  }

  /** `left`: the number of remaining messages. */
  line(now: Millis, left: number): string {
    // Messages that are copied again do not count.
    const count = Math.max(0, this.copied - this.#told);
    const rate = Math.round(count * 1_000 / Math.max(1, now - this.#toldAt));
    this.#told = this.copied;
    this.#toldAt = now;
    const done = `copied ${this.copied} messages, ${rate} per second`;
    if (left === 0) return done;
    const time = rate === 0 ? "" : `, ready in ${goDuration(BigInt(Math.ceil(left / rate)) * 1_000_000_000n)}`;
    return `${done}; ${left} left${time}`;
  }
}
