/** Applies committed entries to the replica in order, and resolves their proposals. */
import { type Cancel, type Clock, sleep } from "../../ports/clock.ts";
import type { Replica } from "../../ports/journal.ts";
import { StoreFailed } from "../../ports/store.ts";
import { decodeFacts, decodeOperations } from "../../protocol/operations/operation_codec.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";
import type { RequestKey } from "../../protocol/operations/request_keys.ts";
import { isLater, type Millis } from "../../protocol/units.ts";
import { type Entry, entryBytes, type MembershipAt, type SnapshotMark } from "../core/mod.ts";
import type { Proposals } from "./proposals.ts";
import { decodeReplies } from "./reply_records.ts";
import { ROUND_ENTRIES } from "./state_digests.ts";
import { applyLongEntry, type LongEntryEvents, mayTakeLong } from "./long_entries.ts";
import { Pauses } from "../../ports/time_slices.ts";

export interface ApplierEvents extends Partial<LongEntryEvents> {
  /** The entries up to this one are applied. `count` and `bytes` describe those since the last call. */
  applied(entry: Entry, count: number, bytes: number): void;
  /** Reports the outcomes of an entry's operations, before their proposer gets them. */
  decided?(entry: Entry, operations: readonly Operation[], outcomes: readonly Outcome[]): void;
  /** Reports an entry that lists requests that got a reply. */
  replied?(entry: Entry, keys: readonly RequestKey[]): void;
  /** The entry at `index` is about to delete a channel, which other nodes then cannot fetch from this one. */
  deleting(index: number): void;
  /** Applies the imported state of a Go cluster. Returns false if this server stops first. */
  inherit(payload: Uint8Array): Promise<boolean>;
  /** The store is full. Returns whether space was released for another attempt. */
  freeSpace?(failure: StoreFailed): boolean;
  /** The store is full for this reason, or has space again if the reason is `undefined`. */
  full(reason: StoreFailed | undefined): void;
  /** An entry cannot be applied, so this node's state can no longer be trusted. */
  failed(error: unknown): void;
}

/** An entry and its decoded operations. */
interface Applied {
  readonly entry: Entry;
  readonly operations: readonly Operation[];
}

const RETRY_INTERVAL: Millis = 500;
/** Limits what is applied with one flush of the store. */
const RUN_ENTRIES = 256;
const RUN_BYTES = 1024 * 1024;
const RUN_MESSAGES = 256;
/**
 * A follower applies entries after this delay, or sooner once it has this many entries or bytes. The next append waits while it
 * applies, so the size of a batch sets the tail latency of commits. A full batch is applied right after an acknowledgement,
 * while the leader and the client are busy.
 */
const MAX_BATCH_DELAY: Millis = 50;
const MAX_BATCH_ENTRIES = 8;
const MAX_BATCH_BYTES = 256 * 1024;

/** Returns the log line for a full store. */
export function fullStoreText(reason: StoreFailed): string {
  return `the store is full or unavailable, retrying: ${reason.message}`;
}

export class EntryApplier {
  readonly #replica: Replica;
  readonly #proposals: Proposals;
  readonly #clock: Clock;
  readonly #events: ApplierEvents;
  #queue: Entry[] = [];
  #next = 0;
  /** The run that found the store full. It is retried unchanged, because part of it may have been applied. */
  #unfinished: readonly Applied[] | undefined;
  /** Cancels the timer that ends the current batch. */
  #batchTimer: Cancel | undefined;
  #batchedBytes = 0;
  /** Whether the store was full at the last attempt. */
  #isFull = false;
  #running = false;
  #held = true;
  #stopped = false;
  #idle: (() => void)[] = [];
  #applied = 0;
  #waiting: { readonly index: number; readonly resolve: () => void }[] = [];
  /** The membership as of the last applied entry. */
  membership: MembershipAt;

  /** Applies nothing before {@link release}. */
  constructor(
    replica: Replica,
    proposals: Proposals,
    clock: Clock,
    membership: MembershipAt,
    events: ApplierEvents,
  ) {
    this.#replica = replica;
    this.#proposals = proposals;
    this.#clock = clock;
    this.#events = events;
    this.membership = membership;
  }

  /** The applied index while the applier is idle and not held, so that the state is exactly at that index. */
  get idleAt(): number | undefined {
    return this.#running || this.#held || this.#stopped ? undefined : this.#applied;
  }

  /** The applied index. The state may already include part of later entries. */
  get applied(): number {
    return this.#applied;
  }

  get isHeld(): boolean {
    return this.#held;
  }

  push(entries: readonly Entry[]): void {
    for (const entry of entries) this.#queue.push(entry);
    this.hurry();
  }

  /** As {@link push}, on a follower. No client waits for it, so entries are applied in batches. */
  enqueue(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.#queue.push(entry);
      this.#batchedBytes += entryBytes(entry);
    }
    const mayWait = entries.every(({ kind }) => kind === "operations" || kind === "facts");
    const isMuch = this.#queue.length - this.#next >= MAX_BATCH_ENTRIES || this.#batchedBytes >= MAX_BATCH_BYTES;
    if (!mayWait || isMuch || this.#waiting.length > 0) return this.hurry();
    // The timer is left running across batches, which is cheaper than setting it for each.
    this.#batchTimer ??= this.#clock.wakeAt(this.#clock.now() + MAX_BATCH_DELAY, () => {
      this.#batchTimer = undefined;
      this.hurry();
    });
  }

  /** Applies the batched entries now, because a client or a read may be waiting. */
  hurry(): void {
    this.#batchedBytes = 0;
    if (this.#next < this.#queue.length) this.#run();
  }

  /** Pauses the applier until {@link release}. Resolves when no entry is being applied. */
  hold(): Promise<void> {
    this.#held = true;
    return this.#running ? new Promise((resolve) => this.#idle.push(resolve)) : Promise.resolve();
  }

  release(): void {
    this.#held = false;
    this.#run();
  }

  /** A snapshot has replaced the state while the applier was held. Drops the queued entries that it covers. */
  replaced({ index, membership }: SnapshotMark): void {
    this.membership = membership;
    this.#unfinished = undefined;
    while (this.#next < this.#queue.length && this.#queue[this.#next]!.index <= index) {
      const { index: covered, term } = this.#queue[this.#next++]!;
      this.#proposals.replaced(covered, term);
    }
    this.#clearFull();
    this.#advanceApplied(index);
  }

  /** Resolves when the entries up to `index` are applied or the applier has stopped. */
  reached(index: number): Promise<void> {
    this.hurry();
    if (this.#applied >= index || this.#stopped) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push({ index, resolve }));
  }

  stop(): void {
    this.#stopped = true;
    this.#batchTimer?.();
    this.#queue = [];
    this.#next = 0;
    for (const { resolve } of this.#waiting.splice(0)) resolve();
  }

  #run(): void {
    if (this.#running || this.#held || this.#stopped) return;
    this.#running = true;
    void this.#loop();
  }

  /** Stays synchronous unless the replica returns a promise, or the entries take longer than a time slice. */
  async #loop(): Promise<void> {
    const pauses = new Pauses(this.#clock);
    try {
      while (this.#next < this.#queue.length && !this.#held && !this.#stopped) {
        const run = this.#unfinished ?? this.#nextRun();
        const later = this.#apply(run);
        if (later !== undefined && !await later) {
          this.#unfinished = run;
          continue;
        }
        this.#unfinished = undefined;
        this.#clearFull();
        if (this.#stopped) return;
        this.#next += run.length;
        // During a catch-up the queue never empties, and must not retain the payloads of applied entries.
        if (2 * this.#next >= this.#queue.length) {
          this.#queue = this.#queue.slice(this.#next);
          this.#next = 0;
        }
        this.#done(run);
        if (this.#next < this.#queue.length && pauses.isDue) await pauses.pause();
      }
    } catch (error) {
      if (!this.#stopped) this.#events.failed(error);
      this.#stopped = true;
    } finally {
      this.#running = false;
      for (const resolve of this.#idle.splice(0)) resolve();
    }
  }

  #done(run: readonly Applied[]): void {
    const last = run[run.length - 1]!.entry;
    this.#events.applied(last, run.length, run.reduce((sum, { entry }) => sum + entryBytes(entry), 0));
    this.#advanceApplied(last.index);
  }

  #advanceApplied(applied: number): void {
    this.#applied = applied;
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = waiting.filter(({ index }) => index > applied);
    for (const { index, resolve } of waiting) if (index <= applied) resolve();
  }

  /** Returns the next entry, or several that hold only publishes and can share one flush. */
  #nextRun(): Applied[] {
    const run: Applied[] = [];
    let [bytes, messages] = [0, 0];
    for (let at = this.#next; at < this.#queue.length && run.length < RUN_ENTRIES; at++) {
      const entry = this.#queue[at]!;
      const operations = entry.kind === "operations"
        ? this.#proposals.operations(entry.index, entry.term) ?? decodeOperations(entry.payload)
        : [];
      const onlyMessages = operations.length > 0 && operations.every((operation) => operation.kind === "publish");
      if (run.length > 0 && !onlyMessages) break;
      run.push({ entry, operations });
      bytes += entryBytes(entry);
      for (const operation of operations) if (operation.kind === "publish") messages += operation.messages.count;
      if (bytes >= RUN_BYTES || messages >= RUN_MESSAGES) break;
      // Nodes compare their digests at these indexes.
      if (!onlyMessages || entry.index % ROUND_ENTRIES === 0) break;
    }
    return run;
  }

  /** Returns a promise if the run is asynchronous. It resolves to false if the run has to be retried. */
  #apply(run: readonly Applied[]): Promise<boolean> | undefined {
    const { entry } = run[0]!;
    switch (entry.kind) {
      case "operations":
        return this.#applyOperations(run);
      case "facts": {
        const keys = decodeReplies(entry.payload);
        if (keys !== undefined) this.#events.replied?.(entry, keys);
        else if (!this.#proposals.isOwnReport(entry.index, entry.term)) this.#replica.learn(decodeFacts(entry.payload));
        break;
      }
      case "inheritance":
        return this.#inherit(entry.payload, entry.index, entry.term);
      case "membership":
        this.membership = { index: entry.index, membership: entry.membership };
        break;
      case "no-op":
      case "identity":
    }
    this.#proposals.applied(entry.index, entry.term, []);
    return undefined;
  }

  async #inherit(payload: Uint8Array, index: number, term: number): Promise<boolean> {
    if (!await this.#events.inherit(payload)) return false;
    this.#proposals.applied(index, term, []);
    return true;
  }

  #applyOperations(run: readonly Applied[]): Promise<boolean> | undefined {
    const operations = run.length === 1 ? run[0]!.operations : run.flatMap((each) => each.operations);
    const { index } = run[run.length - 1]!.entry;
    if (operations.some(({ kind }) => kind === "delete channel")) this.#events.deleting(index);
    try {
      const outcomes = mayTakeLong(operations, this.#replica)
        ? applyLongEntry(this.#clock, this.#events, () => this.#replica.apply(operations, index))
        : this.#replica.apply(operations, index);
      if (isLater(outcomes)) return this.#applyLater(outcomes, run);
      this.#respond(run, outcomes);
      return undefined;
    } catch (error) {
      return this.#waitForSpace(error);
    }
  }

  async #applyLater(outcomes: Promise<readonly Outcome[]>, run: readonly Applied[]): Promise<boolean> {
    try {
      this.#respond(run, await outcomes);
      return true;
    } catch (error) {
      return await this.#waitForSpace(error);
    }
  }

  #respond(run: readonly Applied[], outcomes: readonly Outcome[]): void {
    let at = 0;
    for (const { entry, operations } of run) {
      const own = run.length === 1 ? outcomes : outcomes.slice(at, at + operations.length);
      at += operations.length;
      this.#events.decided?.(entry, operations, own);
      this.#proposals.applied(entry.index, entry.term, own);
    }
  }

  /** Operations that found the store full had no effect, and are retried until there is space. */
  async #waitForSpace(error: unknown): Promise<boolean> {
    if (!(error instanceof StoreFailed) || error.code !== "full") throw error;
    if (this.#events.freeSpace?.(error) === true) return false;
    if (!this.#isFull) this.#events.full(error);
    this.#isFull = true;
    await sleep(this.#clock, RETRY_INTERVAL);
    return false;
  }

  #clearFull(): void {
    if (!this.#isFull) return;
    this.#isFull = false;
    this.#events.full(undefined);
  }
}
