/** What every simulated world offers to its runner, whatever is simulated in it. */

/** What has to be true in any world; `README.md` says what each means. */
export const INVARIANTS = [
  "one leader a term",
  "log matching",
  "leader completeness",
  "state machine safety",
  "nothing sinks",
  "marks in order",
  "one vote a term",
  "acknowledged is durable",
  "stored once",
  "no gaps",
  "first in order",
  "marked as redelivered",
  "kept for its age",
  "ordered once",
  "one membership change",
  "only voters count",
  "one lease at a time",
  "fresh reads",
  "committed entries stay",
  "one identity",
  "one holder at a time",
  "dead letters",
  "NATS goes on",
  "bounds",
  "damage is noticed",
  "no false alarm",
  "recovery",
  "ordered dispatch",
  "only sent messages are pending",
  "removed messages are not pending",
  "copies are complete",
  "push needs a subscriber",
  "no message blocks a consumer",
  "a restart changes nothing",
  "every reply is final",
] as const;

export type InvariantName = typeof INVARIANTS[number];

/** An invariant was broken. */
export class Violation extends Error {
  override readonly name = "Violation";
  constructor(readonly invariant: InvariantName, message: string) {
    super(`${invariant}: ${message}`);
  }
}

export interface SimulationResult {
  readonly seed: number;
  /** How many things happened. */
  readonly events: number;
  /** Equal for equal runs. */
  readonly digest: number;
  /** What went wrong; an error that is no {@link Violation} is an assertion of the code under test. */
  readonly failure: Error | undefined;
  /** What happened, one line each; empty unless asked for. */
  readonly trace: readonly string[];
}

export interface Simulation {
  readonly name: string;
  /** Lives through the world that `seed` makes. */
  run(seed: number, options: { readonly trace: boolean }): SimulationResult | Promise<SimulationResult>;
}

/** Longer texts hide what went wrong instead of saying it. */
const FAILURE_CHARACTERS = 1_500;

/** What a failure looks like to whoever reads it: a broken invariant says all in its message, a bug in its stack. */
export function failureText(failure: Error): string {
  const text = failure instanceof Violation ? failure.message : failure.stack ?? String(failure);
  return text.length <= FAILURE_CHARACTERS ? text : `${text.slice(0, FAILURE_CHARACTERS)}…`;
}

/** For tests: throws unless the world was sound. */
export function assertSound({ name }: Simulation, { seed, failure }: SimulationResult): void {
  if (failure === undefined) return;
  throw new Error(`seed ${seed}: ${failureText(failure)}\nreplay with: deno task sim --world ${name} --seed ${seed}`);
}
