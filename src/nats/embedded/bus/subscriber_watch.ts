/** Implements `MessageBus.onSubscribers`. */
import { AtTurnEnd, type Cancel, type Clock } from "../../../ports/clock.ts";
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import type { PlaceWatcher } from "../delivery/mod.ts";

export class SubscriberWatch implements PlaceWatcher {
  /** By subject. */
  readonly #listeners = new Map<ByteText, Set<() => void>>();
  readonly #due = new Set<ByteText>();
  readonly #turnEnd: AtTurnEnd;

  constructor(clock: Clock) {
    this.#turnEnd = new AtTurnEnd(clock, () => this.#tell());
  }

  add(subject: ByteText, listener: () => void): Cancel {
    const listeners = this.#listeners.get(subject) ?? new Set();
    this.#listeners.set(subject, listeners.add(listener));
    return () => {
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(subject);
    };
  }

  changed(subject: ByteText): void {
    if (!this.#listeners.has(subject)) return;
    this.#due.add(subject);
    this.#turnEnd.schedule();
  }

  /** The bus has moved to another account. */
  allChanged(): void {
    for (const subject of this.#listeners.keys()) this.changed(subject);
  }

  #tell(): void {
    const subjects = [...this.#due];
    this.#due.clear();
    for (const subject of subjects) for (const listener of this.#listeners.get(subject) ?? []) listener();
  }
}
