/**
 * What survives a restart: server identity, clients, and per channel the messages and the subscriptions.
 *
 * Appending is synchronous and may be buffered; `flush` is the one step that makes it durable and may take time. The
 * store starts no timers: the server calls `maintain`. It serialises calls itself: after a flush that answers later, the
 * caller may go on appending.
 */
import type { Awaitable, Millis, Nanos, Sequence } from "../protocol/units.ts";
import type { ChannelLimits } from "../protocol/limits.ts";
import type { ClientInfo, ServerInfo, SubscriptionState } from "../protocol/stored_records.ts";

export type { ChannelLimits } from "../protocol/limits.ts";

/**
 * The store could not do what was asked.
 * - `full`: no room; nothing that was appended since the last flush is in the store any more; try again later.
 * - `io`: the disk failed; the store takes no more writes.
 * - `corrupt`: what is stored cannot be read; the message names file and offset.
 * - `refused`: a limit or a precondition, e.g. `too many channels`, `already exists`; the message is the wire text.
 */
export class StoreFailed extends Error {
  override readonly name = "StoreFailed";
  constructor(readonly code: "full" | "io" | "corrupt" | "refused", message: string, options?: { cause?: unknown }) {
    super(message, options);
  }
}

/** Messages `from` to `to` of a channel are in the store, and cannot be read; those behind them may be. */
export class MessagesUnreadable extends StoreFailed {
  constructor(readonly from: Sequence, readonly to: Sequence, problem: string, options?: { cause?: unknown }) {
    super("corrupt", problem, options);
  }
}

/** Something that a store had and cannot give out any more. */
export interface Loss {
  /** What is wrong and where, for operators. */
  readonly problem: string;
  /** Of messages: which, from the first to the last. */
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
  /** Time of the newest message ever stored, 0 when unknown. */
  readonly lastTimestamp: Nanos;

  /**
   * Appends a message. `fields[start, end)` is the encoded MsgProto fields 2 to 4 (subject, reply, data), in ascending
   * order; the log adds sequence and timestamp around them, so that the caller's bytes need no second form. A sequence
   * not above `last` is ignored. A file log fills a gap with empty messages. Applies the limits on count and bytes. Throws
   * StoreFailed; then nothing of this message is in the log.
   */
  append(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: number, end: number): void;

  /**
   * Stores a message again that cannot be read, in its old place; the arguments are those of {@link append}. `false`
   * where that is not possible. Absent where nothing gets damaged.
   */
  mend?(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: number, end: number): boolean;

  /**
   * Makes every append durable, to a process kill, and to a power loss when syncing is on. Throws or rejects with
   * StoreFailed.
   */
  flush(): Awaitable<void>;

  /**
   * Hands the messages from `from` to `to` that exist to `visit`, unflushed ones included; holes are skipped. Stops
   * before the message that would bring the bytes above `maxBytes`, but visits at least one. Answers the sequence to go
   * on from (`to + 1` when done). Ends early before a message that cannot be read; throws MessagesUnreadable when that is
   * the first one.
   */
  read(from: Sequence, to: Sequence, maxBytes: number, visit: MessageVisitor): Awaitable<Sequence>;

  /**
   * The lowest sequence whose time is not below `timestamp`. Where that time is beyond `now`, a clock was ahead: then the answer is
   * what follows on the last message that is older.
   */
  sequenceAt(timestamp: Nanos, now?: Nanos): Awaitable<Sequence>;

  /** Other limits than those it was opened with, from the next append on. */
  setLimits(limits: ChannelLimits): void;

  /**
   * Forgets every message below `sequence`; it may be `last + 1`. `ordered`: neither limits nor age ask for it, so that the
   * store has to remember it beyond a restart.
   */
  evictBefore(sequence: Sequence, ordered?: boolean): void;

  /**
   * Keeps nothing of what this message says: an empty one is in its place, also for servers that read the store later. What cannot
   * be done is told in the log.
   */
  erase(sequence: Sequence): Awaitable<void>;

  /** As {@link bytes}, including evicted messages that still take space. Absent where {@link compact} is. */
  readonly footprint?: number | undefined;

  /**
   * Frees the space of evicted messages and of those that are not live, where that is worth the work. Other calls may be made
   * meanwhile. The caller must have recorded durably that these messages are removed; some of them may stay readable. Returns
   * `false` after a failure, which it logs.
   */
  compact?(request: CompactionRequest): Awaitable<boolean>;

  /** Whether a sequence that {@link read} skips was removed, rather than lost. */
  wasCompacted?(sequence: Sequence): boolean;

  /**
   * The messages after `last` and before `sequence`, which is appended next, were removed: leaves a gap as compaction would.
   * Returns `false` when they have to be appended.
   */
  skipRemoved?(sequence: Sequence): Awaitable<boolean>;

  /** Forgets every message above `sequence`, durably where messages are; what is appended next follows on what is left. */
  forgetAfter(sequence: Sequence): Awaitable<void>;

  /**
   * Nothing is under the sequences from `last + 1` up to `sequence`, which comes next: they are lost. What is there stays.
   */
  skipTo(sequence: Sequence): void;

  /**
   * Forgets everything, the numbering too: `first` and `last` become 0, unless `restartAt` says which sequence comes next.
   */
  empty(restartAt?: Sequence): Awaitable<void>;

  /** Absent where nothing of the kind is kept. */
  readonly summary?: MessageSummary;
}

/**
 * What somebody has told from a channel's messages, so that they need not all be read again: it stays as long as none of those that
 * were there is changed, evictions apart. May be gone at any time.
 */
export interface MessageSummary {
  /** Takes the place of what was there. Where that fails there is none. */
  write(pieces: Iterable<Uint8Array>): void;
  /** The pieces as far as they are sound, each in a buffer of its own that is the caller's. */
  read(): Iterable<Uint8Array>;
  remove(): void;
}

/** The subscriptions of one channel. Records are buffered until `flush`; unknown ids are fine everywhere. */
export interface SubscriptionLog {
  /** Stores a new subscription under `state.id`, which the caller chose. Throws StoreFailed. */
  create(state: SubscriptionState): void;
  /** Replaces all fields and keeps what is pending. */
  update(state: SubscriptionState): void;
  delete(id: number): void;
  /** Notes deliveries; raises lastSent. */
  addPending(id: number, sequence: Sequence): void;
  acknowledge(id: number, sequence: Sequence): void;
  flush(): Awaitable<void>;
}

/** Short texts by key, beside a channel's subscriptions. Buffered until `flush`. */
export interface NoteLog {
  set(key: string, text: string): void;
  delete(key: string): void;
  flush(): Awaitable<void>;
}

export interface ChannelStore {
  readonly name: string;
  readonly messages: MessageLog;
  readonly subscriptions: SubscriptionLog;
  /** Absent where nothing of the kind is kept. */
  readonly notes?: NoteLog;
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

/**
 * Something stored that cannot be used, or is missing. A store says so, instead of refusing, only where other nodes hold
 * the same.
 */
export interface Damage {
  /** What it is: channel, file and offset. */
  readonly text: string;
  /** Why the store cannot be used where no other node holds the same; `undefined`: it can be, as it is. */
  readonly refusal: StoreFailed | undefined;
  /** Whether nothing is lost with it, wherever else it may be: a node that is alone sets it aside, too. */
  readonly harmless?: boolean;
  /**
   * Moves what cannot be used out of the way, durably; the channel then ends where it is sound. Before anything is written.
   * Answers what was done, for the operator. Throws StoreFailed.
   */
  setAside(): string;
}

export interface RecoveredState {
  /**
   * `undefined` where it is among the damages: a cluster's log knows it. `init` makes it anew, and keeps what can be of the
   * former one.
   */
  readonly info: ServerInfo | undefined;
  readonly clients: readonly ClientInfo[];
  readonly channels: ReadonlyMap<string, RecoveredChannel>;
  /** What is missing, or damaged, for which nothing has to be decided. */
  readonly losses?: readonly Loss[];
  /** Nothing may be stored before it is decided what is to be done about these. */
  readonly damages?: readonly Damage[];
}

export interface Store {
  /** `MEMORY`, `FILE`, `SQL`; a wrapper may prefix it (`RAFT_FILE`). */
  readonly name: string;

  /**
   * Takes the exclusive lock that keeps other processes out; `false`: held elsewhere, try later. `true` again when held.
   */
  tryLock(): Awaitable<boolean>;

  /**
   * Answers when this process has the lock beyond doubt, as it may not after a long pause. Throws or rejects with
   * StoreFailed, `io` when another process has taken it. Absent where no other process can take it.
   */
  confirmLock?(): Awaitable<void>;

  /**
   * A short text beside the lock that says whose the store is, empty when there is none; absent where stores are not
   * shared.
   */
  readOwner?(): string;
  /** Replaces that text; it survives a crash when this returns. Only for the holder of the lock. Throws StoreFailed. */
  writeOwner?(text: string): void;

  /**
   * Reads everything back. `undefined` when nothing was ever stored. Throws StoreFailed `corrupt`; and `refused` with
   * `no server state recovered but channels present`, upon which the server calls `init` and recovers again.
   */
  recover(): Awaitable<RecoveredState | undefined>;

  /** Writes, or replaces, the server's identity; durable when it returns. */
  init(info: ServerInfo): Awaitable<void>;

  /** The resolved limits of a channel name, from the limits the store was opened with. */
  limitsOf(channel: string): ChannelLimits;

  /**
   * Why a new channel of that name could not be stored here, whatever the limits; `undefined`: it could be. Asked before it
   * is agreed upon. Absent where any can be.
   */
  obstacleTo?(channel: string): string | undefined;

  /** Throws or rejects with StoreFailed where nothing could be stored now. Absent where only a write would tell. */
  reach?(): Awaitable<void>;

  /**
   * The channel survives a restart when this answers. May be called for others meanwhile. Throws StoreFailed `refused`: `already
   * exists`, `too many channels` (in this order).
   */
  createChannel(name: string): Awaitable<ChannelStore>;

  /** After it returns the channel does not come back on restart. Throws StoreFailed `refused`: `not found`. */
  deleteChannel(name: string): Awaitable<void>;

  /** The same id again replaces it. */
  addClient(client: ClientInfo): Awaitable<void>;
  deleteClient(id: string): Awaitable<void>;

  /** Work that time asks for (automatic sync, idle files, caches, compaction). Called about once a second. */
  maintain(now: Millis): Awaitable<void>;

  /**
   * Makes everything appended so far durable, a power loss included, whatever syncing is set to. Absent where nothing is.
   */
  settle?(): Awaitable<void>;

  /** Flushes and syncs what is open, releases the lock. Idempotent. Rejects with the first error met. */
  close(): Awaitable<void>;
}
