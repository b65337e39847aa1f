/** Deduplicates the log lines of a lasting failure, so that each is logged once however often it repeats. */

/** The limit on distinct lines for one failure, because a peer can vary its error text. */
const MAX_LINES = 100;

export class RepeatedFailureLog {
  readonly #logged = new Set<string>();

  /** Whether `line` should be logged. */
  isNews(line: string): boolean {
    if (this.#logged.has(line) || this.#logged.size >= MAX_LINES) return false;
    this.#logged.add(line);
    return true;
  }

  /** Ends the current failure, so that its lines can be logged again. */
  end(): void {
    this.#logged.clear();
  }
}
