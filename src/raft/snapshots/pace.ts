/** Throttles bulk transfers while this node serves clients, so that a node that catches up does not slow them down. */
import type { Millis } from "../../protocol/units.ts";

/** Bytes per second while clients are served: about a tenth of one CPU. */
export const BUSY_RATE = 16 * 1024 * 1024;
/** Chunks are smaller then, so that other messages wait less behind one. */
export const BUSY_PIECE_BYTES = 64 * 1024;
/** The node counts as busy for this long after it has served a client. */
const BUSY_DURATION: Millis = 100;

export class Pace {
  readonly #work: () => number;
  #seen: number;
  #movedAt: Millis = -Infinity;
  /** The earliest time for the next chunk. */
  #freeAt: Millis = -Infinity;

  /** `work` returns a counter that grows with the node's work for clients. */
  constructor(work: () => number) {
    this.#work = work;
    this.#seen = work();
  }

  /** Whether clients are being served. */
  busy(now: Millis): boolean {
    const work = this.#work();
    if (work !== this.#seen) {
      this.#seen = work;
      this.#movedAt = now;
    }
    return now - this.#movedAt < BUSY_DURATION;
  }

  /** Returns how long the next chunk has to wait. */
  wait(now: Millis): Millis {
    return this.busy(now) ? Math.max(0, this.#freeAt - now) : 0;
  }

  /** Records that a chunk of this size was sent. */
  left(now: Millis, bytes: number): void {
    this.#freeAt = Math.max(now, this.#freeAt) + bytes * 1000 / BUSY_RATE;
  }
}
