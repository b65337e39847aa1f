/** Hands committed entries to the replica, one after the other, and answers those who proposed them. */
import { type Cancel, type Clock, sleep } from "../../ports/clock.ts";
import type { Replica } from "../../ports/journal.ts";
import { StoreFailed } from "../../ports/store.ts";
import { decodeFacts, decodeOperations } from "../../protocol/operation_codec.ts";
import type { Operation } from "../../protocol/operations.ts";
import type { Outcome } from "../../protocol/outcomes.ts";
import type { RequestKey } from "../../protocol/request_keys.ts";
import { isLater, type Millis } from "../../protocol/units.ts";
import { type Entry, entryBytes, type MembershipAt, type SnapshotMark } from "../core/mod.ts";
import type { Proposals } from "./proposals.ts";
import { decodeReplies } from "./reply_records.ts";
import { ROUND_ENTRIES } from "./state_digests.ts";

export interface ApplierEvents {
  /** Everything up to this entry is applied: `count` more entries, which hold `bytes`. */
  applied(entry: Entry, count: number, bytes: number): void;
  /** Reports the outcomes of an entry's operations, before their proposer gets them. */
  decided?(entry: Entry, operations: readonly Operation[], outcomes: readonly Outcome[]): void;
  /** Reports an entry that lists answered requests. */
  replied?(entry: Entry, keys: readonly RequestKey[]): void;
  /** The store is about to remove what this entry deletes: no node can fetch it from here any more. */
  deleting(index: number): void;
  /** The state of a predecessor's cluster is this one's from here on. Answers `false` when this server stops first. */
  inherit(payload: Uint8Array): Promise<boolean>;
  /** The store takes nothing now, for this reason; `undefined`: it does again. */
  full(reason: StoreFailed | undefined): void;
  /** An entry cannot be applied: this node's state cannot be trusted any more. */
  failed(error: unknown): void;
}

/** An entry and the operations in it. */
interface Applied {
  readonly entry: Entry;
  readonly operations: readonly Operation[];
}

const RETRY_INTERVAL: Millis = 500;
/** So much is applied with one flush of the store at most. */
const RUN_ENTRIES = 256;
const RUN_BYTES = 1024 * 1024;
/** Entries that no client waits for are applied after so long at the latest, or when so much has come together. */
const MAX_BATCH_DELAY: Millis = 50;
const MAX_BATCH_BYTES = 256 * 1024;

/** What operators are told meanwhile. */
export function fullStoreText(reason: StoreFailed): string {
  return `the store takes nothing now; it is tried again until it does: ${reason.message}`;
}

export class EntryApplier {
  readonly #replica: Replica;
  readonly #proposals: Proposals;
  readonly #clock: Clock;
  readonly #events: ApplierEvents;
  #queue: Entry[] = [];
  #next = 0;
  /** There was no room for all of it: it is tried again as it was, for part of it may be done. */
  #unfinished: readonly Applied[] | undefined;
  /** Set while entries are gathered; and what they hold. */
  #gathering: Cancel | undefined;
  #batchedBytes = 0;
  /** The store took nothing at the last try. */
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

  /** The last entry that was applied, while the state is as of that one: nothing is being applied, and nothing holds. */
  get idleAt(): number | undefined {
    return this.#running || this.#held || this.#stopped ? undefined : this.#applied;
  }

  /** The last entry that was applied; the state may be ahead. */
  get applied(): number {
    return this.#applied;
  }

  push(entries: readonly Entry[]): void {
    for (const entry of entries) this.#queue.push(entry);
    this.hurry();
  }

  /** As {@link push}, for a node that does not lead: what clients did may wait for more of its kind. */
  gather(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.#queue.push(entry);
      this.#batchedBytes += entryBytes(entry);
    }
    const mayWait = entries.every(({ kind }) => kind === "operations" || kind === "facts");
    const isMuch = this.#queue.length - this.#next >= RUN_ENTRIES || this.#batchedBytes >= MAX_BATCH_BYTES;
    if (!mayWait || isMuch) return this.hurry();
    this.#gathering ??= this.#clock.wakeAt(this.#clock.now() + MAX_BATCH_DELAY, () => this.hurry());
  }

  /** Applies what was gathered: a client or a reader may wait for it from now on. */
  hurry(): void {
    this.#gathering?.();
    this.#gathering = undefined;
    this.#batchedBytes = 0;
    if (this.#next < this.#queue.length) this.#run();
  }

  /** Applies nothing more until {@link release}; answers when nothing is being applied. */
  hold(): Promise<void> {
    this.#held = true;
    return this.#running ? new Promise((resolve) => this.#idle.push(resolve)) : Promise.resolve();
  }

  release(): void {
    this.#held = false;
    this.#run();
  }

  /** While held: the state is a snapshot's now, which covers what was waiting up to there. */
  replaced({ index, membership }: SnapshotMark): void {
    this.membership = membership;
    this.#unfinished = undefined;
    while (this.#next < this.#queue.length && this.#queue[this.#next]!.index <= index) {
      const { index: covered, term } = this.#queue[this.#next++]!;
      this.#proposals.replaced(covered, term);
    }
    this.#hasRoom();
    this.#advanceApplied(index);
  }

  /** Answers when everything up to `index` is applied, or nothing is applied any more. */
  reached(index: number): Promise<void> {
    this.hurry();
    if (this.#applied >= index || this.#stopped) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push({ index, resolve }));
  }

  stop(): void {
    this.#stopped = true;
    this.#gathering?.();
    this.#queue = [];
    this.#next = 0;
    for (const { resolve } of this.#waiting.splice(0)) resolve();
  }

  #run(): void {
    if (this.#running || this.#held || this.#stopped) return;
    this.#running = true;
    void this.#loop();
  }

  /** Leaves the synchronous path only where the replica takes its time. */
  async #loop(): Promise<void> {
    try {
      while (this.#next < this.#queue.length && !this.#held && !this.#stopped) {
        const run = this.#unfinished ?? this.#nextRun();
        const later = this.#apply(run);
        if (later !== undefined && !await later) {
          this.#unfinished = run;
          continue;
        }
        this.#unfinished = undefined;
        this.#hasRoom();
        if (this.#stopped) return;
        this.#next += run.length;
        if (this.#next === this.#queue.length || this.#next >= 1024) {
          this.#queue = this.#queue.slice(this.#next);
          this.#next = 0;
        }
        this.#done(run);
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

  /** The next entry, or several that hold nothing but messages: these are stored with one flush. */
  #nextRun(): Applied[] {
    const run: Applied[] = [];
    let bytes = 0;
    for (let at = this.#next; at < this.#queue.length && run.length < RUN_ENTRIES && bytes < RUN_BYTES; at++) {
      const entry = this.#queue[at]!;
      const operations = entry.kind === "operations"
        ? this.#proposals.operations(entry.index, entry.term) ?? decodeOperations(entry.payload)
        : [];
      const onlyMessages = operations.length > 0 && operations.every((operation) => operation.kind === "publish");
      if (run.length > 0 && !onlyMessages) break;
      run.push({ entry, operations });
      bytes += entryBytes(entry);
      // Nodes compare their states there.
      if (!onlyMessages || entry.index % ROUND_ENTRIES === 0) break;
    }
    return run;
  }

  /** A promise when it takes time; it answers whether the run is done, or has to be tried again. */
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
      const outcomes = this.#replica.apply(operations, index);
      if (isLater(outcomes)) return this.#applyLater(outcomes, run);
      this.#answer(run, outcomes);
      return undefined;
    } catch (error) {
      return this.#waitForSpace(error);
    }
  }

  async #applyLater(outcomes: Promise<readonly Outcome[]>, run: readonly Applied[]): Promise<boolean> {
    try {
      this.#answer(run, await outcomes);
      return true;
    } catch (error) {
      return await this.#waitForSpace(error);
    }
  }

  #answer(run: readonly Applied[], outcomes: readonly Outcome[]): void {
    let at = 0;
    for (const { entry, operations } of run) {
      const own = run.length === 1 ? outcomes : outcomes.slice(at, at + operations.length);
      at += operations.length;
      this.#events.decided?.(entry, operations, own);
      this.#proposals.applied(entry.index, entry.term, own);
    }
  }

  /** What the store had no room for took no effect, and is applied when there is room again. */
  async #waitForSpace(error: unknown): Promise<boolean> {
    if (!(error instanceof StoreFailed) || error.code !== "full") throw error;
    if (!this.#isFull) this.#events.full(error);
    this.#isFull = true;
    await sleep(this.#clock, RETRY_INTERVAL);
    return false;
  }

  #hasRoom(): void {
    if (!this.#isFull) return;
    this.#isFull = false;
    this.#events.full(undefined);
  }
}
