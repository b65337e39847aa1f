/**
 * NUIDs, the unique ids of NATS: 22 base-62 characters, of which 12 are a random prefix and 10 a counter with a random
 * start and step. A process has one generator, and injects its source of randomness.
 */

/** A source of random integers in `[0, bound)`. */
export interface RandomSource {
  below(bound: number): number;
}

const DIGITS = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const PREFIX_LENGTH = 12;
const COUNTER_LENGTH = 10;
const COUNTER_END = 62 ** COUNTER_LENGTH;
const STEP_MIN = 33;
const STEP_END = 333;

export class Nuid {
  readonly #random: RandomSource;
  #prefix = "";
  #counter = 0;
  #step = 0;

  constructor(random: RandomSource) {
    this.#random = random;
    this.#begin();
  }

  /** Returns the next id. A generator never repeats an id. */
  next(): string {
    this.#counter += this.#step;
    if (this.#counter >= COUNTER_END) this.#begin();
    let rest = this.#counter;
    let digits = "";
    for (let i = 0; i < COUNTER_LENGTH; i++) {
      digits = DIGITS[rest % 62]! + digits;
      rest = Math.floor(rest / 62);
    }
    return this.#prefix + digits;
  }

  #begin(): void {
    this.#prefix = "";
    for (let i = 0; i < PREFIX_LENGTH; i++) this.#prefix += DIGITS[this.#random.below(62)]!;
    this.#counter = this.#random.below(2 ** 32) * 2 ** 20 % COUNTER_END;
    this.#step = STEP_MIN + this.#random.below(STEP_END - STEP_MIN);
  }
}
