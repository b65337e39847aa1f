/** Problems that were found at start-up or reload and did not stop the server, kept for the status page. */
import type { AlarmKind } from "../../protocol/monitoring/alarms.ts";

export interface StartupProblem {
  /** Selects the colour on the status page. Neither level fails `/healthz`, because clients are served. */
  readonly level: "warning" | "error";
  /** Plain text that names the value, the place and the remedy. */
  readonly text: string;
  /** "configuration" by default. */
  readonly kind?: AlarmKind;
}

/** The log has every problem; the page shows this many. */
const PROBLEMS_MAX = 50;

export class StartupProblems {
  readonly #bySource = new Map<string, () => readonly StartupProblem[]>();

  /** Replaces what `source` reported before, so that a reload can withdraw a problem. */
  report(source: string, problems: readonly StartupProblem[]): void {
    this.watch(source, () => problems);
  }

  /** As {@link report}, for problems that depend on the time. */
  watch(source: string, problems: () => readonly StartupProblem[]): void {
    this.#bySource.set(source, problems);
  }

  /** Errors come first. */
  get all(): StartupProblem[] {
    const rank = ({ level }: StartupProblem) => level === "error" ? 0 : 1;
    return [...this.#bySource.values()].flatMap((problems) => problems()).sort((a, b) => rank(a) - rank(b)).slice(
      0,
      PROBLEMS_MAX,
    );
  }
}
