/**
 * The journal of a standalone server, which applies each commit at once and in order. A commit is complete when
 * its records are durable, but later commits do not wait for that. See `replica/write_policy.ts` for failed writes.
 */
import type { Clock } from "../ports/clock.ts";
import {
  type BaseJournal,
  NotCommitted,
  PartlyStored,
  type Replica,
  type Role,
  type StandaloneReplica,
} from "../ports/journal.ts";
import { StoreFailed } from "../ports/store.ts";
import type { Operation } from "../protocol/operations/operations.ts";
import type { Outcome } from "../protocol/operations/outcomes.ts";
import { type Awaitable, isLater } from "../protocol/units.ts";
import { TurnQueue } from "../ports/time_slices.ts";
import { required } from "../protocol/assert.ts";

/** Limits the messages that are applied together. A larger commit is applied alone. */
const MAX_BATCH_BYTES = 4 * 1024 * 1024;

/** Commits of publishes that wait to be applied together. */
interface Batch {
  readonly operations: Operation[];
  bytes: number;
  readonly outcomes: Awaitable<readonly Outcome[]>;
}

export class SoloJournal implements BaseJournal {
  readonly nodeId = "";
  /** The next batch grows while this one is synced. */
  readonly commitsAtOnce = 1;
  readonly #onFatal: (failure: StoreFailed) => void;
  /** With a fast disk every commit completes in the turn in which it begins, so a burst of them would never yield. */
  readonly #turns: TurnQueue;
  #replica: StandaloneReplica | undefined;
  #index: number;
  /** Settles when all commits so far are applied; `undefined` while none is in flight. */
  #tail: Promise<unknown> | undefined;
  #stopped = false;
  readonly #batchesPublishes: boolean;
  #openBatch: Batch | undefined;

  /**
   * `firstIndex` exceeds every index used before a restart, so that channel incarnations never repeat. `batchesPublishes`
   * combines waiting publishes, for stores whose writes are slow regardless of their size.
   */
  constructor(
    options: { clock: Clock; firstIndex: number; batchesPublishes?: boolean; onFatal: (failure: StoreFailed) => void },
  ) {
    this.#turns = new TurnQueue(options.clock);
    this.#index = options.firstIndex;
    this.#batchesPublishes = options.batchesPublishes ?? false;
    this.#onFatal = options.onFatal;
  }

  get role(): Role {
    return this.#stopped ? "Shutdown" : "Leader";
  }

  get mayServe(): boolean {
    return !this.#stopped && this.#replica !== undefined;
  }

  async start(replica: Replica): Promise<void> {
    this.#replica = replica;
    await replica.lead();
  }

  commit(operations: readonly Operation[]): Awaitable<readonly Outcome[]> {
    const outcomes = this.#applyInOrder(operations);
    if (operations.every(({ kind }) => kind === "publish")) return outcomes;
    const whenDurable = (all: readonly Outcome[]) =>
      this.#replica?.whenDurable?.(operations, all)?.then(() => all) ?? all;
    return isLater(outcomes) ? outcomes.then(whenDurable) : whenDurable(outcomes);
  }

  #applyInOrder(operations: readonly Operation[]): Awaitable<readonly Outcome[]> {
    if (this.#tail === undefined) {
      // The publisher has a limit per turn already, and its latency should not include the cost of another.
      return this.#track(operations[0]?.kind === "publish" ? this.#apply(operations) : this.#applyInTurn(operations));
    }
    if (this.#batchesPublishes && operations.every(({ kind }) => kind === "publish")) {
      return this.#addToBatch(operations, this.#tail);
    }
    // Later publishes must not join a batch that precedes this commit.
    this.#openBatch = undefined;
    return this.#track(this.#tail.then(() => this.#applyInTurn(operations)));
  }

  async #addToBatch(operations: readonly Operation[], tail: Promise<unknown>): Promise<readonly Outcome[]> {
    if (this.#openBatch === undefined || this.#openBatch.bytes >= MAX_BATCH_BYTES) {
      const batched: Operation[] = [];
      const applied = tail.then(() => {
        if (this.#openBatch?.operations === batched) this.#openBatch = undefined;
        return this.#apply(batched);
      });
      this.#openBatch = { operations: batched, bytes: 0, outcomes: this.#track(applied) };
    }
    const { operations: all, outcomes } = this.#openBatch;
    const first = all.length;
    all.push(...operations);
    for (const each of operations) if (each.kind === "publish") this.#openBatch.bytes += each.messages.bytes.length;
    return (await outcomes).slice(first, first + operations.length);
  }

  report(): void {}

  restate(): void {}

  flushReports(): void {}

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#tail;
    this.#replica?.follow();
  }

  #applyInTurn(operations: readonly Operation[]): Awaitable<readonly Outcome[]> {
    return this.#turns.run(() => this.#apply(operations));
  }

  #apply(operations: readonly Operation[]): Awaitable<readonly Outcome[]> {
    if (this.#stopped) throw new NotCommitted("stopped", "server is shutting down");
    let outcomes: Awaitable<readonly Outcome[]>;
    try {
      outcomes = required(this.#replica, "the replica").apply(operations, this.#index++);
    } catch (error) {
      return this.#outcomesOf(error);
    }
    return isLater(outcomes) ? outcomes.catch((error: unknown) => this.#outcomesOf(error)) : outcomes;
  }

  /** Records the commit in flight, so that the next one waits for it. */
  #track(outcomes: Awaitable<readonly Outcome[]>): Awaitable<readonly Outcome[]> {
    if (!isLater(outcomes)) return outcomes;
    const settled = outcomes.then(ignore, ignore).then(() => {
      if (this.#tail === settled) this.#tail = undefined;
    });
    this.#tail = settled;
    return outcomes;
  }

  /** Returns the outcomes of a partly failed apply, or throws the error for all of its clients. */
  #outcomesOf(error: unknown): readonly Outcome[] {
    if (error instanceof PartlyStored) return error.outcomes;
    if (!(error instanceof StoreFailed)) throw error;
    if (error.code !== "io" && error.code !== "corrupt") {
      throw new NotCommitted("store", error.message, { cause: error });
    }
    // The failed commit may have left the state half changed, so no later one is applied.
    this.#stopped = true;
    this.#onFatal(error);
    // The disk may have kept any part of what was written since the last fsync.
    throw new NotCommitted("unknown", error.message, { cause: error });
  }
}

function ignore(): void {}
