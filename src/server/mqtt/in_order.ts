/** Runs callbacks in the order in which their places were taken, whatever the order in which they arrive. */
export class InOrder {
  readonly #ready = new Map<number, () => void>();
  #first = 0;
  #next = 0;

  /** Returns the function that fills the place. It must be called at most once. */
  takePlace(): (callback: () => void) => void {
    const place = this.#next++;
    return (callback) => {
      this.#ready.set(place, callback);
      for (let first; (first = this.#ready.get(this.#first));) {
        this.#ready.delete(this.#first++);
        first();
      }
    };
  }
}
