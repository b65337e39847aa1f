/** Deduplicates the log lines of a lasting failure, so that each is logged once however often it repeats. */

/** The limit on distinct lines for one failure, because a peer can vary its error text. */
const MAX_LINES = 100;

export class RepeatedFailureLog {
  readonly #said = new Set<string>();

  /** Whether `line` should be logged. */
  isNews(line: string): boolean {
    if (this.#said.has(line) || this.#said.size >= MAX_LINES) return false;
    this.#said.add(line);
    return true;
  }

  /** Ends the current failure, so that its lines can be logged again. */
  end(): void {
    this.#said.clear();
  }
}
