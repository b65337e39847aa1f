/** Closes sessions a few at a time when thousands of peers disconnect at once, so that other clients are served between. */
import { type Clock, Pauses } from "../../../ports/clock.ts";

/** These take a few milliseconds. */
const CLOSES_PER_TURN = 64;

export class CloseQueue {
  readonly #clock: Clock;
  readonly #pauses: Pauses;
  readonly #waiting: (() => void)[] = [];
  /** The closes of this turn. A turn is scheduled while it is above 0. */
  #count = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#pauses = new Pauses(clock);
  }

  /** Calls `close` at once, unless this turn has had its share. */
  add(close: () => void): void {
    if (this.#count === 0) this.#clock.soon(() => this.#nextTurn());
    if (++this.#count <= CLOSES_PER_TURN) close();
    else this.#waiting.push(close);
  }

  #nextTurn(): void {
    if (this.#waiting.length === 0) this.#count = 0;
    else {
      this.#pauses.take(() => {
        this.#count = 0;
        for (const close of this.#waiting.splice(0, CLOSES_PER_TURN)) this.add(close);
      });
    }
  }
}
