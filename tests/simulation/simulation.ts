/** The interface between a simulation and its runner. */

/** The names of the invariants; `README.md` defines each. */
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
  "order per key",
  "only sent messages are pending",
  "removed messages are not pending",
  "copies are complete",
  "push needs a subscriber",
  "no message blocks a consumer",
  "a restart changes nothing",
  "every reply is final",
  "removed only on evidence",
  "no message is skipped",
  "no false warning",
  "a reply is true",
  "batches are whole",
  "counters are exact",
  "schedules fire exactly once",
  "delivered as promised",
  "one connection",
  "wills are exact",
  "lifetimes are exact",
  "nothing expired is served",
  "backups are whole",
  "an episode logs each line once",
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
  /** The number of events. */
  readonly events: number;
  /** Equal for equal runs. */
  readonly digest: number;
  /** An error that is not a {@link Violation} is a failed assertion in the code under test. */
  readonly failure: Error | undefined;
  /** One line per event; empty unless requested. */
  readonly trace: readonly string[];
}

export interface Simulation {
  readonly name: string;
  /** Runs one seed. */
  run(seed: number, options: { readonly trace: boolean }): SimulationResult | Promise<SimulationResult>;
}

/** Longer failure texts are truncated. */
const FAILURE_CHARACTERS = 1_500;

/** Returns the message of a violated invariant, or the stack of any other error. */
export function failureText(failure: Error): string {
  const text = failure instanceof Violation ? failure.message : failure.stack ?? String(failure);
  return text.length <= FAILURE_CHARACTERS ? text : `${text.slice(0, FAILURE_CHARACTERS)}…`;
}

/** For tests: throws if the seed failed. */
export function assertSound({ name }: Simulation, { seed, failure }: SimulationResult): void {
  if (failure === undefined) return;
  throw new Error(`seed ${seed}: ${failureText(failure)}\nreplay with: deno task sim --world ${name} --seed ${seed}`);
}
