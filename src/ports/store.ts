/**
 * The persistent state: server identity, clients, and each channel's messages and subscriptions.
 *
 * Appending is synchronous and may be buffered; only `flush` makes it durable, and may be asynchronous. The store
 * starts no timers: the server calls `maintain`. The store serialises calls itself, so the caller may keep appending
 * while a flush is in flight.
 */
import { type Awaitable, isLater, type Millis, type Nanos, type Sequence } from "../protocol/units.ts";
import type { Demand, Room } from "../protocol/disk_budget.ts";
import type { ChannelLimits } from "../protocol/limits.ts";
import type { ClientInfo, ServerInfo, SubscriptionState } from "../protocol/messages/stored_records.ts";
import { FileFailed } from "./files.ts";
import type { StoreSurvey } from "./store_survey.ts";

export type { ChannelLimits } from "../protocol/limits.ts";

/**
 * A store operation failed.
 * - `full`: out of space or unreachable; retry later. The messages appended since the last flush are discarded. The
 *   records of subscriptions and metadata are kept in order, and the next flush writes them.
 * - `io`: the disk failed; the store accepts no more writes.
 * - `corrupt`: stored data cannot be read; the message names file and offset.
 * - `refused`: a limit or a precondition, e.g. `too many channels`, `already exists`; the message is the wire text.
 */
export class StoreFailed extends Error {
  override readonly name = "StoreFailed";
  constructor(readonly code: "full" | "io" | "corrupt" | "refused", message: string, options?: { cause?: unknown }) {
    super(message, options);
  }
}

/** A write has failed and could not be undone, so the messages may be there after a crash. */
export class OutcomeUnknown extends StoreFailed {
  constructor(failure: StoreFailed) {
    super(failure.code, failure.message, { cause: failure });
  }
}

/** Messages `from` to `to` of a channel are stored but unreadable. Later ones may be readable. */
export class MessagesUnreadable extends StoreFailed {
  constructor(readonly from: Sequence, readonly to: Sequence, problem: string, options?: { cause?: unknown }) {
    super("corrupt", problem, options);
  }

  /** A failed open or an I/O error may be transient, so it never shows that the messages are lost. */
  get mayPass(): boolean {
    return this.cause instanceof FileFailed && this.cause.code !== "not-found";
  }
}

/** Stored data that can no longer be read. */
export interface Loss {
  /** What is wrong and where, for operators. */
  readonly problem: string;
  /** The affected range, if messages were lost. */
  readonly messages?: { readonly channel: string; readonly from: Sequence; readonly to: Sequence };
}

/**
 * Called for each message found, ascending. `buffer[start, end)` is its stored form (a MsgProto), valid during the call
 * only. Return `false` to stop.
 */
export type MessageVisitor = (sequence: Sequence, buffer: Uint8Array, start: number, end: number) => boolean;

export interface CompactionRequest {
  /** Returns the same for a sequence throughout the compaction. */
  isLive(sequence: Sequence): boolean;
  /** Resolves when other work has had its turn. */
  pause(): Promise<void>;
}

/**
 * The messages of one channel. `first` and `last` are 0 when nothing was ever stored; `first` is `last + 1` when all are
 * gone.
 */
export interface MessageLog {
  readonly first: Sequence;
  readonly last: Sequence;
  readonly count: number;
  /** Accounting size: file stores count 40 bytes more per message. */
  readonly bytes: number;
  /** The timestamp of the newest message ever stored; 0 if unknown. */
  readonly lastTimestamp: Nanos;

  /**
   * Appends a message. `fields[start, end)` is the encoded MsgProto fields 2 to 4 (subject, reply, data), in ascending
   * order; the log adds sequence and timestamp around them, so that the caller's bytes need no re-encoding. A sequence
   * not above `last` is ignored. A file log fills a gap with empty messages. Applies the limits on count and bytes.
   * Throws StoreFailed; then nothing of this message is in the log.
   */
  append(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: number, end: number): void;

  /**
   * Repairs an unreadable message in place; the arguments are those of {@link append}. Returns `false` if that is not
   * possible. Absent in stores that cannot become corrupt.
   */
  mend?(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: number, end: number): boolean;

  /**
   * Makes every append durable against a process kill, and against a power loss if fsync is enabled. Throws or rejects
   * with StoreFailed.
   */
  flush(): Awaitable<void>;

  /**
   * Passes the existing messages from `from` to `to` to `visit`, including unflushed ones; gaps are skipped. Stops
   * before the message that would exceed `maxBytes`, but visits at least one. Returns the sequence to continue from
   * (`to + 1` when done). Stops before an unreadable message, or throws MessagesUnreadable if that is the first one.
   */
  read(from: Sequence, to: Sequence, maxBytes: number, visit: MessageVisitor): Awaitable<Sequence>;

  /** Returns the lowest sequence whose timestamp is not below `timestamp`, or `last + 1`. Timestamps need not ascend. */
  sequenceAt(timestamp: Nanos): Awaitable<Sequence>;

  /** As {@link sequenceAt}, among the sequences from `from` on. Without it, messages expire late after a clock step. */
  searchFrom?(from: Sequence, timestamp: Nanos): Awaitable<Sequence>;

  /**
   * Returns a message's timestamp without reading its payload, or 0 if the log does not have the message. Throws StoreFailed.
   * Absent if the store has no index of timestamps.
   */
  readonly timestampAt?: ((sequence: Sequence) => Nanos) | undefined;

  /** Replaces the limits, effective from the next append. */
  setLimits(limits: ChannelLimits): void;

  /**
   * Evicts every message below `sequence`, which may be `last + 1`. `durably` is true if neither limits nor age cause
   * the eviction, so that the store must persist it across a restart.
   */
  evictBefore(sequence: Sequence, durably?: boolean): void;

  /** Completes an eviction that was to be durable. Throws or rejects with StoreFailed. */
  persistEvictions?(): Awaitable<void>;

  /**
   * True in a replicated store that cannot tell whether the messages before `first` were evicted or their files were lost.
   * The caller decides that from the replicated state, and calls {@link empty} to store the channel again.
   */
  readonly mayLackBeginning?: boolean | undefined;

  /** Replaces a message with an empty one, also for servers that read the store later. A failure is logged. */
  erase(sequence: Sequence): Awaitable<void>;

  /** As {@link bytes}, including evicted messages that still take space. Absent where {@link compact} is. */
  readonly footprint?: number | undefined;

  /**
   * Frees the space of evicted messages and of those that are not live, where that is worth the work. Other calls may be made
   * meanwhile. The caller must have recorded durably that these messages are removed; some of them may stay readable. Returns
   * `false` after a failure, which it logs.
   */
  compact?(request: CompactionRequest): Awaitable<boolean>;

  /**
   * The earlier form of {@link compact}, which is used if a plugin has only this one. With `keepPlaces`, an empty message
   * must remain under each freed sequence.
   */
  squeeze?(isLive: (sequence: Sequence) => boolean, keepPlaces: boolean): void;

  /** Whether a sequence that {@link read} skips was removed, rather than lost. */
  wasCompacted?(sequence: Sequence): boolean;

  /**
   * The messages after `last` and before `sequence`, which is appended next, were removed: leaves a gap as compaction would.
   * Returns `false` when they have to be appended.
   */
  skipRemoved?(sequence: Sequence): Awaitable<boolean>;

  /**
   * Truncates the log after `sequence`, durably in a persistent store. The next append follows the remaining messages.
   */
  forgetAfter(sequence: Sequence): Awaitable<void>;

  /** Marks the sequences after `last` and before `sequence`, which is appended next, as lost. Stored messages stay. */
  skipTo(sequence: Sequence): void;

  /** Removes all messages and resets `first` and `last` to 0, unless `restartAt` gives the next sequence. */
  empty(restartAt?: Sequence): Awaitable<void>;

  /** Absent if the store keeps no summaries. */
  readonly summary?: MessageSummary;
}

/** As {@link MessageLog.searchFrom}. For a log without that method the result may be too low. */
export function searchFrom(messages: MessageLog, from: Sequence, timestamp: Nanos): Awaitable<Sequence> {
  if (messages.searchFrom !== undefined) return messages.searchFrom(from, timestamp);
  const found = messages.sequenceAt(timestamp);
  return isLater(found) ? found.then((sequence) => Math.max(from, sequence)) : Math.max(from, found);
}

/**
 * Data derived from a channel's messages, cached so that they need not all be read again. It is kept while none of the
 * messages that it covers changes, except by eviction. It may disappear at any time.
 */
export interface MessageSummary {
  /** Replaces the summary. After a failure there is none. */
  write(pieces: Iterable<Uint8Array>): void;
  /** Returns the pieces up to the first corrupt one, each in a separate buffer that the caller owns. There are none unless `fits` accepts their size. */
  read(fits?: (bytes: number) => boolean): Iterable<Uint8Array>;
  remove(): void;
}

/** The subscriptions of one channel. Records are buffered until `flush`; unknown ids are not an error. */
export interface SubscriptionLog {
  /** Stores a new subscription under `state.id`, which the caller chose. Throws StoreFailed. */
  create(state: SubscriptionState): void;
  /** Replaces all fields and keeps what is pending. */
  update(state: SubscriptionState): void;
  delete(id: number): void;
  /** Records a delivery and raises lastSent. */
  addPending(id: number, sequence: Sequence): void;
  acknowledge(id: number, sequence: Sequence): void;
  flush(): Awaitable<void>;
}

/** A channel's metadata records: short texts by key, stored with its subscriptions. Buffered until `flush`. */
export interface MetadataLog {
  set(key: string, text: string): void;
  delete(key: string): void;
  flush(): Awaitable<void>;
}

export interface ChannelStore {
  readonly name: string;
  readonly messages: MessageLog;
  readonly subscriptions: SubscriptionLog;
  /** Absent if the store keeps no metadata records. */
  readonly notes?: MetadataLog;
}

export interface RecoveredSubscription {
  readonly state: SubscriptionState;
  /** Delivered and not acknowledged, ascending. Not filtered by what the message log holds. */
  readonly pending: readonly Sequence[];
}

export interface RecoveredChannel {
  readonly store: ChannelStore;
  readonly subscriptions: readonly RecoveredSubscription[];
  /** The highest subscription id ever used here, deleted ones included. */
  readonly highestSubscriptionId: number;
  readonly notes?: ReadonlyMap<string, string>;
}

/** Corrupt or missing data. A store reports it, instead of refusing to open, only if other nodes hold replicas. */
export interface Corruption {
  /** A description with channel, file and offset. */
  readonly text: string;
  /** Why the store is unusable if no other node has the data; `undefined` if it is usable as it is. */
  readonly refusal: StoreFailed | undefined;
  /** Whether no data is lost even without a replica. A standalone node then sets it aside too. */
  readonly harmless?: boolean;
  /**
   * Durably moves the unusable data aside, so that the channel ends with its last intact message. Must be called before
   * any write. Returns a description for the operator. Throws StoreFailed.
   */
  setAside(): string;
}

export interface RecoveredState {
  /**
   * `undefined` if the record is among the damages; a cluster's log has the same data. `init` rewrites the record and
   * keeps what it can of the old one.
   */
  readonly info: ServerInfo | undefined;
  readonly clients: readonly ClientInfo[];
  readonly channels: ReadonlyMap<string, RecoveredChannel>;
  /** Missing or corrupt data that needs no decision. */
  readonly losses?: readonly Loss[];
  /** Nothing may be stored until the caller has decided how to handle these. */
  readonly damages?: readonly Corruption[];
}

/** Disk space that is set aside, so that acks, purges and deletions can be recorded on a full disk. */
export interface SpaceReserve {
  /** Releases some of the space, if `failure` or its cause is a full disk. Returns whether there was any. */
  spend(failure: Error): boolean;
  /** Sets the space aside, unless that is done. Returns why it cannot. */
  restore(): StoreFailed | undefined;
  /** Measures the space that further messages may take. `undefined` if that is unknown. */
  room?(): Room | undefined;
  /** The `DiskSpace.device` of the last measurement. */
  readonly device?: number | undefined;
  /** Sets this much more aside from now on, for a step that is not the store's. */
  keepFree?(bytes: number): void;
  /** Runs a step that frees space but first writes `bytes`, and releases what it lacks. */
  lend?(bytes: number, step: () => Promise<void>): Promise<void>;
  /** Returns why the disk does not admit `demand`, or `undefined`. Where it is absent, {@link restore} decides. */
  refusalOf?(demand: Demand): StoreFailed | undefined;
  /** An admitted demand is about to be written. */
  take?(demand: Demand): void;
}

export interface Store {
  /** Absent if the store has none. */
  readonly reserve?: SpaceReserve | undefined;

  /**
   * Whether every channel's metadata records last as long as its messages. Otherwise a standalone server cannot record the
   * elapsed time, and lists the clock's steps instead.
   */
  readonly keepsMetadata?: boolean | undefined;

  /** `MEMORY`, `FILE`, `SQL`; a wrapper may prefix it (`RAFT_FILE`). */
  readonly name: string;

  /**
   * Takes the exclusive lock that keeps other processes out. Returns `true` if this process now holds it, and `false`
   * if another one does.
   */
  tryLock(): Awaitable<boolean>;

  /**
   * Verifies that this process still holds the lock, which it may have lost during a long pause. Throws or rejects with
   * StoreFailed, `io` if another process has taken it. Absent if no other process can take it.
   */
  confirmLock?(): Awaitable<void>;

  /** Returns the store's owner, recorded next to the lock; empty if there is none. Absent if stores are not shared. */
  readOwner?(): string;
  /** Durably replaces the owner. Only the lock holder may call it. Throws StoreFailed. */
  writeOwner?(text: string): void;

  /**
   * Reads everything back. `undefined` when nothing was ever stored. Throws StoreFailed `corrupt`; and `refused` with
   * `no server state recovered but channels present`, upon which the server calls `init` and recovers again.
   */
  recover(): Awaitable<RecoveredState | undefined>;

  /** May precede {@link recover}. `undefined` if the store is new, or cannot be surveyed. Rejects with StoreFailed. */
  survey?(): Promise<StoreSurvey | undefined>;

  /** Writes, or replaces, the server's identity; durable when it returns. A write that `mayWait` spends no reserve. */
  init(info: ServerInfo, mayWait?: boolean): Awaitable<void>;

  /** The resolved limits of a channel name, from the limits the store was opened with. */
  limitsOf(channel: string): ChannelLimits;

  /**
   * Returns why this store could not create a channel of that name, regardless of limits, or `undefined`. It is called
   * before the creation is committed. Absent if every name is possible.
   */
  obstacleTo?(channel: string): string | undefined;

  /** Throws or rejects with StoreFailed if nothing could be stored now. Absent if only a write can detect that. */
  reach?(): Awaitable<void>;

  /**
   * The channel is durable when this completes. Calls for different channels may overlap. Throws StoreFailed `refused`:
   * `already exists`, `too many channels` (in this order).
   */
  createChannel(name: string): Awaitable<ChannelStore>;

  /**
   * Throws StoreFailed `refused`: `not found`. The channel does not come back on restart once this call, and then
   * {@link persistDeletion}, have completed.
   */
  deleteChannel(name: string): Awaitable<void>;

  /** Completes a deletion that a full or unreachable store has put off. Throws or rejects with StoreFailed. */
  persistDeletion?(name: string): Awaitable<void>;

  /** Replaces a client with the same id. */
  addClient(client: ClientInfo): Awaitable<void>;
  deleteClient(id: string): Awaitable<void>;

  /** Runs periodic work (automatic sync, idle files, caches, compaction). Called about once per second. */
  maintain(now: Millis): Awaitable<void>;

  /** Makes all appends so far survive a power loss, regardless of the sync setting. Absent if nothing is persistent. */
  settle?(): Awaitable<void>;

  /** Flushes and syncs what is open, releases the lock. Idempotent. Rejects with the first error met. */
  close(): Awaitable<void>;
}
