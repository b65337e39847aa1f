/**
 * Decides what a failed write means. An I/O error or corruption stops the server. For a store that is full or unreachable:
 *
 * 1. Messages are written before they are applied, so a publish is refused and has changed nothing.
 * 2. Records are written after they are applied. The store keeps them in order, and they are flushed again until it takes
 *    them. Meanwhile their channel is stalled.
 * 3. A stalled channel refuses what would add to it. It admits acks and removals, whose replies wait for their records.
 * 4. A commit that does not fit above the floor of its class is refused as a whole (`protocol/disk_budget.ts`).
 * 5. A record that finds the disk full even so spends a part of the store's reserve. Publishes are refused until the reserve
 *    is restored, so that its space is left to the records.
 *
 * A cluster's node has its records in the Raft log. It must apply what is committed, so it retries a refused write of
 * messages until that succeeds, and its leader applies rules 4 and 5 before it proposes (`raft/node/low_space.ts`).
 */
import type { Cancel, Clock } from "../../ports/clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { type SpaceReserve, StoreFailed } from "../../ports/store.ts";
import { type Demand, demandOf } from "../../protocol/disk_budget.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { type Awaitable, handled, isLater, type Millis } from "../../protocol/units.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

/** How long the records of deliveries and unconfirmed acks may stay unflushed. A crash redelivers these messages. */
const FLUSH_DELAY: Millis = 50;
const RETRY_DELAY: Millis = 250;
/** Clients wait five seconds by default. After this time a request is left without a reply. */
const REPLY_TIMEOUT: Millis = 4_000;
/** Deliveries pause while a stalled channel holds this many records in memory. */
const BACKLOG_MAX = 100_000;
/** A paused delivery asks {@link WritePolicy.mayDeliver} again after this time. */
export const PAUSED_DELIVERY_RETRY: Millis = 1_000;

export interface PolicyDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly reserve: SpaceReserve | undefined;
  /** Called before each flush. Throws StoreFailed if this server may no longer write. */
  readonly fence?: (() => void) | undefined;
  readonly onFatal: (reason: string) => void;
}

/** The records of one channel, or those of the clients. */
export interface RecordSource {
  /** The channel's name; empty for the clients. */
  readonly name: string;
  /** No reply depends on these records, so {@link WritePolicy.flush} starts their write without waiting for it. */
  readonly isBackground?: boolean;
  /** Makes the records so far durable. Throws or rejects with StoreFailed, and may be called again. */
  flush(): Awaitable<void>;
}

/** What is not known to be durable of a source. */
interface Unflushed {
  records: number;
  /** What must not happen before these records are durable. */
  readonly followUps: (() => Awaitable<void>)[];
}

/** The operations that a stalled channel refuses. Publishes are refused one by one: see {@link WritePolicy.stallOf}. */
const ADDING: ReadonlySet<Operation["kind"]> = new Set([
  "subscribe",
  "set stream",
  "set consumer",
  "restart consumer",
  "begin load",
  "finish load",
]);

export class WritePolicy {
  readonly #deps: PolicyDependencies;
  readonly #unflushed = new Map<RecordSource, Unflushed>();
  /** By channel name. */
  readonly #stalls = new Map<string, { failure: StoreFailed; source: RecordSource; waiting: Set<() => void> }>();
  /** The sources of deleted channels, whose flushes in flight no longer matter. */
  readonly #forgotten = new WeakSet<RecordSource>();
  #inFlight: Promise<void> | undefined;
  #cancelTimer: Cancel | undefined;
  #isClosed = false;

  constructor(deps: PolicyDependencies) {
    this.#deps = deps;
  }

  /** The source has taken `count` more records. They are flushed soon, and `followUp` is called when they are durable. */
  wrote(source: RecordSource, count = 1, followUp?: () => Awaitable<void>): void {
    const unflushed = this.#unflushedOf(source);
    unflushed.records += count;
    if (followUp !== undefined) unflushed.followUps.push(followUp);
    this.#flushAfter(FLUSH_DELAY);
  }

  /** The source's channel is deleted with its records. The replies that wait for them are true once that is durable. */
  replace(source: RecordSource, deletion: RecordSource): void {
    this.#forgotten.add(source);
    this.#unflushed.delete(source);
    this.wrote(deletion);
  }

  /** Returns why the channel is stalled, or `undefined`. */
  stallOf(channel: string): StoreFailed | undefined {
    return this.#stalls.size === 0 ? undefined : this.#stalls.get(channel)?.failure;
  }

  /** Why some records cannot be written; `undefined` if all can. */
  get problem(): StoreFailed | undefined {
    return this.#stalls.values().next().value?.failure;
  }

  /** Returns why the channel may not take messages of this size now, or `undefined`. */
  refusalToGrow(channel: string, bytes = 0): StoreFailed | undefined {
    return this.stallOf(channel) ?? this.#refusalOfSpace({ kind: "message", bytes });
  }

  #refusalOfSpace(demand: Demand): StoreFailed | undefined {
    const { reserve } = this.#deps;
    return reserve?.refusalOf === undefined ? reserve?.restore() : reserve.refusalOf(demand);
  }

  /** Returns why none of these operations may be applied. If it returns `undefined`, their space counts as taken. */
  refusalOf(operations: readonly Operation[]): StoreFailed | undefined {
    for (const operation of this.#stalls.size === 0 ? [] : operations) {
      const failure = ADDING.has(operation.kind) && "channel" in operation
        ? this.stallOf(operation.channel)
        : undefined;
      if (failure !== undefined) return failure;
    }
    const demand = this.#deps.reserve && demandOf(operations);
    if (demand === undefined) return undefined;
    const lack = this.#refusalOfSpace(demand);
    if (lack === undefined) this.#deps.reserve?.take?.(demand);
    return lack;
  }

  /** Whether messages of the channel may be delivered, which adds records. */
  mayDeliver(channel: string): boolean {
    const stall = this.#stalls.size === 0 ? undefined : this.#stalls.get(channel);
    return stall === undefined || (this.#unflushed.get(stall.source)?.records ?? 0) < BACKLOG_MAX;
  }

  /** Returns a promise if the channel is stalled. It rejects with NotCommitted `unknown` if the stall lasts. */
  whenResumed(channel: string): Promise<void> | undefined {
    const stall = this.#stalls.get(channel);
    if (stall === undefined) return undefined;
    const { clock } = this.#deps;
    return new Promise((resolve, reject) => {
      const resumed = () => (cancel(), resolve());
      const cancel = clock.wakeAt(clock.now() + REPLY_TIMEOUT, () => {
        stall.waiting.delete(resumed);
        reject(new NotCommitted("unknown", `the change is not recorded yet: ${stall.failure.message}`));
      });
      stall.waiting.add(resumed);
    });
  }

  /** Flushes all records so far. Each channel is durable or stalled afterwards. Throws or rejects only with a fatal error. */
  flush(): Awaitable<void> {
    if (this.#unflushed.size > 0) this.#deps.fence?.();
    const sources = [...this.#unflushed];
    this.#unflushed.clear();
    const flushes: Promise<void>[] = [];
    for (const [source, unflushed] of sources) {
      const flushed = this.#flushSource(source, unflushed);
      if (!isLater(flushed)) continue;
      if (source.isBackground === true) {
        flushed.catch((error: unknown) => this.failedInBackground(error, "store records"));
      } else flushes.push(handled(flushed));
    }
    // A flush in flight has already taken the records that the caller may be waiting for.
    if (flushes.length === 0) return this.#inFlight;
    const all = Promise.all([this.#inFlight, ...flushes]).then(() => {
      if (this.#inFlight === all) this.#inFlight = undefined;
    });
    return this.#inFlight = all;
  }

  /** Handles the error of a write that is repeated later or that nothing depends on. */
  failedInBackground(error: unknown, what: string): void {
    if (!(error instanceof StoreFailed)) throw error;
    if (isFatal(error)) this.#deps.onFatal(error.message);
    else this.#deps.log.error(`Unable to ${what}: ${error.message}`);
  }

  /** Makes a last attempt. The store reports a failure when it is closed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelTimer?.();
    await this.#flushInBackground();
  }

  #flushSource(source: RecordSource, unflushed: Unflushed): Awaitable<void> {
    const failed = (error: unknown) => {
      if (this.#forgotten.has(source)) return;
      if (!(error instanceof StoreFailed) || isFatal(error)) throw error;
      if (this.#deps.reserve?.spend(error) === true) return this.#flushSource(source, unflushed);
      this.#stall(source, unflushed, error);
    };
    let flushed: Awaitable<void>;
    try {
      flushed = source.flush();
    } catch (error) {
      return failed(error);
    }
    return isLater(flushed)
      ? flushed.then(() => this.#flushed(source, unflushed), failed)
      : this.#flushed(source, unflushed);
  }

  #stall(source: RecordSource, { records, followUps }: Unflushed, failure: StoreFailed): void {
    const unflushed = this.#unflushedOf(source);
    unflushed.records += records;
    unflushed.followUps.unshift(...followUps);
    const known = this.#stalls.get(source.name);
    if (known !== undefined) Object.assign(known, { failure, source });
    else {
      this.#stalls.set(source.name, { failure, source, waiting: new Set() });
      this.#deps.log.error(
        `Unable to store the records of ${describe(source)}: ${failure.message}. They are written later`,
      );
    }
    this.#flushAfter(RETRY_DELAY);
  }

  #flushed(source: RecordSource, { followUps }: Unflushed): Awaitable<void> {
    if (this.#forgotten.has(source)) return;
    const resume = () => {
      const stall = this.#stalls.size === 0 ? undefined : this.#stalls.get(source.name);
      if (stall === undefined) return;
      this.#stalls.delete(source.name);
      this.#deps.log.notice(`The records of ${describe(source)} are stored again`);
      for (const resumed of stall.waiting) resumed();
    };
    const work = followUps.flatMap((followUp) => {
      const done = followUp();
      return isLater(done) ? [handled(done)] : [];
    });
    return work.length === 0 ? resume() : Promise.all(work).then(resume);
  }

  #unflushedOf(source: RecordSource): Unflushed {
    let unflushed = this.#unflushed.get(source);
    if (unflushed === undefined) this.#unflushed.set(source, unflushed = { records: 0, followUps: [] });
    return unflushed;
  }

  #flushAfter(delay: Millis): void {
    if (this.#cancelTimer !== undefined || this.#isClosed) return;
    const { clock } = this.#deps;
    this.#cancelTimer = clock.wakeAt(clock.now() + delay, async () => {
      // Only one such flush is in flight, however slow the store is.
      await this.#flushInBackground();
      this.#cancelTimer = undefined;
      if (this.#unflushed.size > 0) this.#flushAfter(this.#stalls.size > 0 ? RETRY_DELAY : FLUSH_DELAY);
    });
  }

  async #flushInBackground(): Promise<void> {
    try {
      await this.flush();
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
      if (!this.#isClosed) this.#deps.onFatal(error.message);
    }
  }
}

/** Whether the server cannot continue after the failure. */
export function isFatal({ code }: StoreFailed): boolean {
  return code === "io" || code === "corrupt";
}

function describe({ name }: RecordSource): string {
  return name === "" ? "the clients" : channelLabel(name);
}
