/** Tracks this node's pending proposals by log index. */
import { NotCommitted } from "../../ports/journal.ts";
import { Text } from "../../protocol/errors.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";

/** The outcome is unknown: this node has lost its leadership, and the next leader may still commit the entry. */
export function leadershipLost(): NotCommitted {
  return new NotCommitted("unknown", Text.leadershipLost);
}

interface Waiting {
  readonly term: number;
  readonly operations: readonly Operation[];
  readonly commit: PendingCommit;
}

/** Collects the outcomes of the entries that one commit was split into. */
export class PendingCommit {
  readonly promise: Promise<readonly Outcome[]>;
  #resolve: (outcomes: readonly Outcome[]) => void = () => {};
  #reject: (error: NotCommitted) => void = () => {};
  #left: number;
  #outcomes: readonly Outcome[] = [];

  constructor(entries: number) {
    this.#left = entries;
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  applied(outcomes: readonly Outcome[]): void {
    this.#outcomes = this.#outcomes.length === 0 ? outcomes : [...this.#outcomes, ...outcomes];
    if (--this.#left === 0) this.#resolve(this.#outcomes);
  }

  failed(error: NotCommitted): void {
    this.#reject(error);
  }
}

export class Proposals {
  readonly #operations = new Map<number, Waiting>();
  /** The terms of this node's own delivery reports, by index. It does not apply them again. */
  readonly #reports = new Map<number, number>();

  add(index: number, term: number, operations: readonly Operation[], commit: PendingCommit): void {
    this.#operations.set(index, { term, operations, commit });
  }

  addReport(index: number, term: number): void {
    this.#reports.set(index, term);
  }

  /** Returns the operations of a pending proposal, which need no decoding, or `undefined`. */
  operations(index: number, term: number): readonly Operation[] | undefined {
    const waiting = this.#operations.get(index);
    return waiting?.term === term ? waiting.operations : undefined;
  }

  /** Resolves the proposal at `index`, or rejects it if an entry of another term has replaced it. */
  applied(index: number, term: number, outcomes: readonly Outcome[]): void {
    const waiting = this.#operations.get(index);
    if (waiting === undefined) return;
    this.#operations.delete(index);
    if (waiting.term === term) waiting.commit.applied(outcomes);
    else waiting.commit.failed(leadershipLost());
  }

  /** A snapshot covers the entry, so it is committed but its outcome is unknown here. */
  replaced(index: number, term: number): void {
    this.isOwnReport(index, term);
    this.#operations.get(index)?.commit.failed(leadershipLost());
    this.#operations.delete(index);
  }

  /** Whether the report at `index` is this node's own. It can be asked only once. */
  isOwnReport(index: number, term: number): boolean {
    const mine = this.#reports.get(index) === term;
    this.#reports.delete(index);
    return mine;
  }

  /** Rejects all pending proposals. Own reports stay known, because they may still be committed. */
  abandon(error: NotCommitted): void {
    const waiting = [...this.#operations.values()];
    this.#operations.clear();
    for (const { commit } of waiting) commit.failed(error);
  }
}
