/**
 * Measures how much a value changes within one turn of the event loop. This shows that work is split into short steps,
 * independently of the machine's speed.
 */
export class StepWatch {
  readonly #figure: () => number;
  #largest = 0;
  #last: number;
  #ended = false;
  readonly #watching: Promise<void>;

  constructor(figure: () => number) {
    this.#figure = figure;
    this.#last = figure();
    this.#watching = this.#watch();
  }

  /** Ends the watch and returns the largest change. */
  async end(): Promise<number> {
    this.#ended = true;
    await this.#watching;
    return this.#largest;
  }

  async #watch(): Promise<void> {
    while (!this.#ended) {
      await new Promise<void>((resolve) => setImmediate(resolve));
      const now = this.#figure();
      this.#largest = Math.max(this.#largest, Math.abs(now - this.#last));
      this.#last = now;
    }
  }
}
