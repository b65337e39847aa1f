/** Decides how long a backup pauses after each read, so that publishers barely notice it. */
import type { Millis } from "../../../protocol/units.ts";

/** The duty cycle while clients publish. */
const BUSY_SHARE = 0.05;
/** A reply of this size delays publishers while it is in flight. */
const FULL_PIECE = 256 * 1024;
/** Shorter pauses are accumulated. */
const PAUSE_MIN: Millis = 5;
/** No pause lowers the average rate below this, in bytes per millisecond. It leaves a margin above 10 MB/s. */
const RATE_MIN = 12_000;

export interface Read {
  readonly bytes: Uint8Array;
  /** The time that the server spent on the read. */
  readonly busy: Millis;
  /** Grows while clients publish. Releases before 1.6.0 do not report it. */
  readonly batches?: number;
}

export class BackupThrottle {
  readonly #begun: Millis;
  #bytes = 0;
  #batches: number | undefined;
  #owed: Millis = 0;

  constructor(now: Millis) {
    this.#begun = now;
  }

  /** Returns the pause after a read that was requested at `asked`. */
  pauseAfter({ bytes, busy, batches }: Read, asked: Millis, now: Millis): Millis {
    const isIdle = batches !== undefined && batches === (this.#batches ?? batches);
    this.#batches = batches;
    this.#bytes += bytes.length;
    if (isIdle) return 0;
    const cost = Math.max(busy, (now - asked) * Math.min(1, bytes.length / FULL_PIECE));
    const spare = this.#begun + this.#bytes / RATE_MIN - now;
    const pause = Math.max(0, Math.min(this.#owed + cost * (1 / BUSY_SHARE - 1), spare));
    this.#owed = pause < PAUSE_MIN ? pause : 0;
    return pause - this.#owed;
  }
}
