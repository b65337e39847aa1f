/** Implements `MessageBus.onRemoteInterest`. */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import type { Millis } from "../../../protocol/units.ts";

/** A new link announces many subjects in both directions. They arrive meanwhile, and cause one call. */
const DELAY: Millis = 100;

export class InterestWatch {
  readonly #clock: Clock;
  /** By prefix. */
  readonly #listeners = new Map<string, Set<(isSole: boolean) => void>>();
  readonly #due = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(prefix: ByteText, listener: (isSole: boolean) => void): Cancel {
    const listeners = this.#listeners.get(prefix) ?? new Set();
    this.#listeners.set(prefix, listeners.add(listener));
    return () => {
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(prefix);
    };
  }

  announced(subject: ByteText, isSole: boolean): void {
    for (let end = subject.indexOf("."); end > 0; end = subject.indexOf(".", end + 1)) {
      const prefix = subject.slice(0, end);
      if (!this.#listeners.has(prefix) || this.#due.has(prefix)) continue;
      this.#due.add(prefix);
      this.#clock.wakeAt(this.#clock.now() + DELAY, () => {
        this.#due.delete(prefix);
        for (const listener of this.#listeners.get(prefix) ?? []) listener(isSole);
      });
    }
  }
}
