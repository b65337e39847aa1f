/**
 * Writes of the member record that may wait for space or a file descriptor, because a restart with the old record is safe:
 * the node then distrusts its log for longer, or reads the cluster's identity from its log.
 */
import type { Clock } from "../../ports/clock.ts";
import { isShortage } from "../../ports/files.ts";
import type { Log } from "../../ports/log.ts";
import type { Millis } from "../../protocol/units.ts";

const RETRY_DELAY: Millis = 250;

export class PostponableWrites {
  readonly #clock: Clock;
  readonly #log: Log;
  /** Set from a failed write to the next successful one. */
  #retryAt: Millis | undefined;

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Returns whether `write` has succeeded; if not, the caller attempts it again. Throws FileFailed after an I/O error. */
  attempt(write: () => void): boolean {
    if (this.#retryAt !== undefined && this.#clock.now() < this.#retryAt) return false;
    try {
      write();
    } catch (error) {
      if (!isShortage(error)) throw error;
      if (this.#retryAt === undefined) this.#log.warn(`cluster log: ${error.message}. It is written later`);
      this.#retryAt = this.#clock.now() + RETRY_DELAY;
      return false;
    }
    this.#retryAt = undefined;
    return true;
  }
}
