/** Runs one history on two servers, step by step, until they differ. */
import type { Fields, History, Step } from "./history.ts";
import type { KnownDifference } from "./known_differences.ts";
import { type Difference, differences } from "./observation.ts";
import { Session } from "./session.ts";

export interface Comparison extends Tolerance {
  readonly expectedUrl: string;
  readonly actualUrl: string;
}

export interface Tolerance {
  readonly known: readonly KnownDifference[];
  /** A difference counts once it has lasted this many milliseconds. Steps on which the servers agree never wait. */
  readonly graceMs: number;
}

export interface Mismatch {
  /** The history up to and including the step after which the servers differ. */
  readonly history: History;
  readonly transcript: readonly string[];
  readonly differences: readonly Difference[];
}

export interface Outcome {
  /** The number of steps after which the servers agreed. */
  readonly steps: number;
  readonly known: ReadonlySet<KnownDifference>;
  readonly mismatch?: Mismatch;
}

/** A server whose state changes on this many observations after one step is in a loop. */
const MAX_ROUNDS = 200;

let runs = 0;

export async function compare(history: History, comparison: Comparison): Promise<Outcome> {
  // The name has a fixed length because it counts towards a pull request's `max_bytes`.
  const stream = `S${String(runs++).padStart(7, "0")}`;
  const sessions = await Promise.all([
    Session.open(comparison.expectedUrl, stream),
    Session.open(comparison.actualUrl, stream),
  ]);
  try {
    return await compareFrom(sessions, history, 0, comparison);
  } finally {
    await Promise.all(sessions.map((session) => session.close()));
  }
}

/** Runs the steps from index `from` on. Both sessions must have run the earlier ones. */
export async function compareFrom(
  sessions: readonly [Session, Session],
  history: History,
  from: number,
  tolerance: Tolerance,
): Promise<Outcome> {
  const known = new Set<KnownDifference>();
  for (const [i, step] of history.entries().drop(from)) {
    await Promise.all(sessions.map((session) => session.perform(step)));
    const { unknown, matched } = await converge(sessions, step, history.slice(0, i), tolerance);
    for (const entry of matched) known.add(entry);
    if (unknown.length > 0) {
      const mismatch = { history: history.slice(0, i + 1), transcript: sessions[0].transcript, differences: unknown };
      return { steps: i, known, mismatch };
    }
    if (matched.some(({ diverges }) => diverges)) return { steps: i, known };
  }
  return { steps: history.length, known };
}

/**
 * Both servers deliver and remove messages after they reply, and neither signals when it is done. So they are observed
 * until two observations in a row are the same and the servers agree, or until the grace period has passed.
 */
async function converge(
  sessions: readonly [Session, Session],
  step: Step,
  before: History,
  { known, graceMs }: Tolerance,
): Promise<{ unknown: Difference[]; matched: KnownDifference[] }> {
  let previous: Fields[] = [];
  let waited = 0;
  for (let round = 0;; round++) {
    const current = await Promise.all(sessions.map((session) => session.observe()));
    const changes = differences(previous, current);
    previous = current;
    if (changes.length > 0) {
      if (round < MAX_ROUNDS) continue;
      throw new Error(`still changing: ${JSON.stringify(changes[0])} after\n${sessions[0].transcript.join("\n")}`);
    }
    const [expected, actual] = current as [Fields, Fields];
    const found = differences(expected, actual);
    const context = { step, before, oracle: expected, ours: actual, published: sessions[0].published };
    const entries = found.map((difference) => known.find(({ matches }) => matches({ ...difference, ...context })));
    const matched = entries.filter((entry) => entry !== undefined);
    // Once the states have diverged, every other difference may be a consequence.
    const diverged = matched.some(({ diverges }) => diverges);
    const unknown = diverged ? [] : found.filter((_, i) => entries[i] === undefined);
    if ((unknown.length === 0 && !diverged) || waited >= (diverged ? Math.min(graceMs, 30) : graceMs)) {
      return { unknown, matched };
    }
    const backoff = Math.max(1, waited);
    await new Promise((resolve) => setTimeout(resolve, backoff));
    waited += backoff;
  }
}

/** Mismatches with the same signature probably have the same cause. */
export function signature({ history, differences }: Mismatch): string {
  const path = differences[0]!.path.replace(/\.[A-C]\b|\.\d+|\d+| [A-C]\b/g, "");
  return `${history.at(-1)!.kind}: ${path}`;
}
