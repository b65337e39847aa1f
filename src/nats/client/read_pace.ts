/**
 * Pauses between reads while no client waits for the input, so that many small messages cost one wake-up. The pauses
 * shrink as the input grows, because a NATS server stops reading from publishers whose subscriber lags.
 */
import type { Cancel, Clock } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";

const LONGEST_PAUSE: Millis = 20;
const SHORTEST_PAUSE: Millis = 1;
/** The bytes that should arrive during one pause: well below the socket's receive buffer. */
const SHARE = 32 * 1024;

export class ReadPace {
  readonly #clock: Clock;
  isRelaxed = false;
  #pause = LONGEST_PAUSE;
  #cancel: Cancel = () => {};
  #end: () => void = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `false` also ends the current pause. */
  relax(relaxed: boolean): void {
    this.isRelaxed = relaxed;
    if (relaxed) return;
    this.#cancel();
    this.#end();
  }

  /** `received`: bytes since the last pause began. */
  pause(received: number): Promise<void> {
    const fitting = Math.max(SHORTEST_PAUSE, this.#pause * SHARE / received);
    // The pause grows gradually, so that a gap between two bursts does not cause a long one.
    this.#pause = Math.min(LONGEST_PAUSE, 2 * this.#pause, fitting);
    return new Promise((resolve) => {
      this.#end = resolve;
      this.#cancel = this.#clock.wakeAt(this.#clock.now() + this.#pause, resolve);
    });
  }
}
