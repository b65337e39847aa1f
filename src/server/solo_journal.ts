/**
 * Agreement with oneself: what is committed is applied at once, one batch after the other. When the store is full the
 * clients of that batch are refused and the server goes on; when the disk fails, the server stops.
 */
import {
  type BaseJournal,
  NotAgreed,
  PartlyStored,
  type Replica,
  type Role,
  type StandaloneReplica,
} from "../ports/journal.ts";
import { StoreFailed } from "../ports/store.ts";
import type { Operation } from "../protocol/operations.ts";
import type { Outcome } from "../protocol/outcomes.ts";
import { type Awaitable, isLater } from "../protocol/units.ts";

/** Messages that are applied together, at least those of one commit. */
const MAX_BATCH_BYTES = 4 * 1024 * 1024;

/** Commits of messages that wait for the same moment. */
interface Batch {
  readonly operations: Operation[];
  bytes: number;
  readonly outcomes: Awaitable<readonly Outcome[]>;
}

export class SoloJournal implements BaseJournal {
  readonly nodeId = "";
  /** One: the next batch collects while this one is synced. */
  readonly commitsAtOnce = 1;
  readonly #onFatal: (failure: StoreFailed) => void;
  #replica: StandaloneReplica | undefined;
  #index: number;
  /** Settles when everything committed so far is applied; `undefined` when nothing is under way. */
  #tail: Promise<unknown> | undefined;
  #stopped = false;
  readonly #gathers: boolean;
  #gathering: Batch | undefined;

  /**
   * `firstIndex`: above every index used before a restart, so that channel incarnations never repeat. `gathers`: messages
   * that wait are stored together, where each write takes long whatever it holds.
   */
  constructor(options: { firstIndex: number; gathers?: boolean; onFatal: (failure: StoreFailed) => void }) {
    this.#index = options.firstIndex;
    this.#gathers = options.gathers ?? false;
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
    if (this.#tail === undefined) return this.#track(this.#apply(operations));
    if (this.#gathers && operations.every(({ kind }) => kind === "publish")) {
      return this.#gather(operations, this.#tail);
    }
    // What comes later must not go before this.
    this.#gathering = undefined;
    return this.#track(this.#tail.then(() => this.#apply(operations)));
  }

  async #gather(operations: readonly Operation[], tail: Promise<unknown>): Promise<readonly Outcome[]> {
    if (this.#gathering === undefined || this.#gathering.bytes >= MAX_BATCH_BYTES) {
      const gathered: Operation[] = [];
      const applied = tail.then(() => {
        if (this.#gathering?.operations === gathered) this.#gathering = undefined;
        return this.#apply(gathered);
      });
      this.#gathering = { operations: gathered, bytes: 0, outcomes: this.#track(applied) };
    }
    const { operations: all, outcomes } = this.#gathering;
    const first = all.length;
    all.push(...operations);
    for (const each of operations) if (each.kind === "publish") this.#gathering.bytes += each.messages.bytes.length;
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

  #apply(operations: readonly Operation[]): Awaitable<readonly Outcome[]> {
    if (this.#stopped) throw new NotAgreed("stopped", "server is shutting down");
    let outcomes: Awaitable<readonly Outcome[]>;
    try {
      outcomes = this.#replica!.apply(operations, this.#index++);
    } catch (error) {
      return this.#outcomesOf(error);
    }
    return isLater(outcomes) ? outcomes.catch((error: unknown) => this.#outcomesOf(error)) : outcomes;
  }

  /** Remembers what is under way, so that the next batch waits for it. */
  #track(outcomes: Awaitable<readonly Outcome[]>): Awaitable<readonly Outcome[]> {
    if (!isLater(outcomes)) return outcomes;
    const settled = outcomes.then(ignore, ignore).then(() => {
      if (this.#tail === settled) this.#tail = undefined;
    });
    this.#tail = settled;
    return outcomes;
  }

  /** What a failed apply comes to. Throws what is to be told to all clients that wait. */
  #outcomesOf(error: unknown): readonly Outcome[] {
    if (error instanceof PartlyStored) return error.outcomes;
    if (!(error instanceof StoreFailed)) throw error;
    if (error.code === "io" || error.code === "corrupt") this.#onFatal(error);
    throw new NotAgreed("store", error.message, { cause: error });
  }
}

function ignore(): void {}
