/**
 * How a server divides its memory. A fixed part is for the runtime. Of the rest, the budget is for everything that grows with
 * clients or data, and buffers have what the budget does not use. All figures are estimates from counts, not measurements, so
 * the same state takes the same part of the budget after a restart and on every node.
 */
import { assert } from "./assert.ts";
import { CopyMemory } from "./copy_memory.ts";
import { EvictableMemory } from "./evictable_memory.ts";
import type { Millis } from "./units.ts";

const MB = 1024 * 1024;
/** The runtime, the code, the young generation and the buffers of a fixed size. A node also has the Raft log's. */
const STANDALONE_BASE = 56 * MB, NODE_BASE = 72 * MB;
/** A smaller server collects garbage sooner, and so still has this much beyond its base. */
export const POOL_MIN = 16 * MB;
/** What the budget leaves of the pool for buffers and garbage: these bytes, within these shares. */
const SPARE_BYTES = 14.4 * MB, SPARE_MIN = 0.1, SPARE_MAX = 0.2;
/** The share of the buffers for messages that mirrors and sources have yet to store. */
const COPIES_SHARE = 1 / 4;
const WORK_SHARE = 1 / 8, BATCHES_SHARE = 1 / 3, EVICTABLE_SHARE = 1 / 3;
const IN_FLIGHT_MIN = 1 / 3;
/** A read of small messages leaves many times its size as garbage. */
const SCAN_SHARE = 1 / 256;

/** What the store or the log holds. Every node of a cluster has it. */
export const STATE_ITEMS = [
  "indexes",
  "message_ids",
  "schedules",
  "streams",
  "consumers",
  "pending_messages",
  "sessions",
  "messages",
] as const;
/** A node holds these up to three times: its own, those of a snapshot that it installs, and the snapshot's bytes. */
export const INDEX_ITEMS = ["indexes", "message_ids", "schedules"] as const;
/** What a byte of them counts for on a node. */
export const NODE_COPIES = 2;
/** What ends with a connection to this server. */
export const CLIENT_ITEMS = ["connections", "subscriptions"] as const;

export type StateItem = typeof STATE_ITEMS[number];
export type ClientItem = typeof CLIENT_ITEMS[number];
/** In bytes. */
export type StateMemory = Record<StateItem, number>;

/**
 * The share of the budget up to which each class of state is admitted: for the state alone, and together with the clients.
 * Overwrites, acks, deletions and purges need no admission.
 */
const CEILINGS = {
  /** A key, a stream, a channel or a session. */
  addition: { alone: 0.8, together: 0.88 },
  /** A further message of a known subject, so that queues work beside a bucket that is refused. */
  message: { alone: 0.84, together: 0.91 },
  /** A consumer, or a pending message, which a client may need to drain a stream. */
  reader: { alone: 0.88, together: 0.94 },
  /** The first subscription of an admitted MQTT client. In a burst, connections fill the budget before any of them subscribes. */
  firstSubscription: { alone: 0.88, together: 1 },
} as const;

export type StateClass = keyof typeof CEILINGS;

/** Of what the state leaves, clients spare these bytes, within these shares, for their sockets in the kernel and their garbage. */
const OVERHEAD_BYTES = 24 * MB, OVERHEAD_MIN = 0.2, OVERHEAD_MAX = 0.3;
/** They get this share of the budget whatever the state takes, so an operator can connect. */
const CLIENTS_MIN = 0.1;
const MANY_CLIENTS = 0.2;
const SUBSCRIPTIONS_MORE = 0.02;
/** With less room than this share, the server warns. */
export const SHORT_SHARE = 0.2;

/** A start loads this share of the budget in any case, and more until the process has this share of its limit. */
const START_MIN = 0.92, PROCESS_MAX = 0.85;

/** What a node tells its leader, which knows the state. In bytes. */
export interface MemoryReport {
  readonly capacity: number;
  readonly clients: number;
}

/** Returns by how much the state may grow in this class. It is negative above the ceiling. */
export function roomForState({ capacity, clients }: MemoryReport, state: number, kind: StateClass): number {
  const { alone, together } = CEILINGS[kind];
  return Math.min(alone * capacity, together * capacity - clients) - state;
}

export function emptyStateMemory(): StateMemory {
  return Object.fromEntries(STATE_ITEMS.map((item) => [item, 0])) as StateMemory;
}

/** The process itself, which only a start and a snapshot above the budget consult. */
export interface ProcessMemory {
  /** Returns the bytes that the kernel cannot reclaim. */
  readonly ownMemory?: () => number;
  readonly reclaimMemory?: (ifGrown?: boolean) => void;
}

export class MemoryBudget implements MemoryReport {
  /** The memory beyond the base, of which the budget is a share. */
  readonly pool: number;
  readonly capacity: number;
  readonly held: Record<ClientItem, number> = { connections: 0, subscriptions: 0 };
  readonly copies: CopyMemory = new CopyMemory(() => COPIES_SHARE * this.bufferShare * this.pool);
  readonly evictable: EvictableMemory = new EvictableMemory(() => EVICTABLE_SHARE * this.bufferShare * this.pool);
  /** The requests across accounts that await replies. An eviction changes interest, so no cache lookup may cause one. */
  readonly awaitedReplies: EvictableMemory = new EvictableMemory(() => 2 * this.workBytes);
  /** The connections that were refused for memory since the start. */
  refusedConnections = 0;
  /** The bytes of the open atomic batches of all accounts. */
  openBatchBytes = 0;
  /** Brings the state's figures up to date, if they are older than `age`. The streaming server sets it. */
  refresh: (age?: Millis) => void = () => {};
  /**
   * Returns a promise if a stored message of `bytes` must not be read for a client now, because too much output waits. The
   * caller asks again after it. The embedded NATS server sets it.
   */
  waitForOutput: (bytes: number) => Promise<void> | undefined = () => undefined;
  /** Returns a promise while publishers must wait for the clients that keep reading. The embedded NATS server sets it. */
  waitForReaders: () => Promise<void> | undefined = () => undefined;
  /** Whether stored state has yet to be read, and is not counted. The streaming server sets it. */
  isLoading: () => boolean = () => false;
  #items = emptyStateMemory();
  #state = 0;
  readonly #limit: number;
  readonly #process: ProcessMemory;

  /** `limit` is the process's memory limit in bytes, or 0 if it is unknown. */
  constructor(limit = 0, isClustered = false, process: ProcessMemory = {}) {
    this.#limit = limit || Infinity;
    this.#process = process;
    this.pool = Math.max(POOL_MIN, this.#limit - (isClustered ? NODE_BASE : STANDALONE_BASE));
    this.capacity = Math.floor(this.pool * (1 - Math.min(SPARE_MAX, Math.max(SPARE_MIN, SPARE_BYTES / this.pool))));
  }

  get clients(): number {
    return this.held.connections + this.held.subscriptions;
  }

  get state(): number {
    return this.#state;
  }

  get items(): Readonly<Record<StateItem | ClientItem, number>> {
    return { ...this.#items, ...this.held };
  }

  /** The part of its usual size that a buffer may have now. */
  get bufferShare(): number {
    return Math.max(SPARE_MIN, 1 - (this.#state + this.clients) / this.pool);
  }

  /** The bytes that the objects of one kind of work in flight may take. They leave a multiple of that as garbage. */
  get workBytes(): number {
    return WORK_SHARE * this.bufferShare * this.pool;
  }

  /** The limit of {@link openBatchBytes}. A commit copies its batch twice. */
  get openBatchesMax(): number {
    return BATCHES_SHARE * this.bufferShare * this.pool;
  }

  /** As {@link bufferShare}, for publishes in flight. A full server still needs room for several of the largest. */
  get inFlightShare(): number {
    return Math.max(IN_FLIGHT_MIN, this.bufferShare);
  }

  /** The most bytes that a pass over a whole stream reads between two calls of {@link reclaim}. */
  get scanBytes(): number {
    return Math.floor(this.pool * SCAN_SHARE);
  }

  /** Whether a refusal is near. */
  get isShort(): boolean {
    const room = Math.min(roomForState(this, this.#state, "addition"), this.#roomForClients);
    return room < SHORT_SHARE * this.capacity;
  }

  /**
   * What a start may still load. All that can have been admitted fits. The store of an earlier release or of a higher limit
   * may have more, which fits as long as the process has room.
   */
  get roomAtStart(): number {
    return Math.max(START_MIN * this.capacity - this.#state, Math.min(this.pool - this.#state, this.#freeAtStart));
  }

  /** What a store's channels, consumers and pending messages may take. They leave half of the spare memory for writes. */
  get roomForDefinitions(): number {
    return (this.capacity + this.pool) / 2;
  }

  /** Whether `uncounted` bytes of stored state can have been admitted, or else the process has `needed` bytes free. */
  admitsStored(uncounted: number, needed: number): boolean {
    return this.#state + uncounted <= START_MIN * this.capacity || needed <= this.#freeAtStart;
  }

  get #freeAtStart(): number {
    return this.#limit * PROCESS_MAX - (this.#process.ownMemory?.() ?? 0);
  }

  /** The state that grows with a stream's messages, as a node counts it. */
  get #indexed(): number {
    return INDEX_ITEMS.reduce((sum, item) => sum + this.#items[item], 0);
  }

  /** The state that every node loads from a snapshot, and that does not come and go with deliveries. */
  get lasting(): number {
    return this.#indexed + this.#items.streams + this.#items.consumers;
  }

  /** Whether a node can copy its indexes. Admitted state includes that copy, so only a larger one depends on the process. */
  admitsSnapshot(): boolean {
    this.refresh(0);
    return this.#state <= this.capacity ||
      (this.#process.ownMemory?.() ?? 0) + this.#indexed / NODE_COPIES <= this.#limit;
  }

  /** Collects garbage if memory is short and has grown. */
  reclaim(): void {
    this.#process.reclaimMemory?.(true);
  }

  setState(items: StateMemory): void {
    this.#items = items;
    this.#state = STATE_ITEMS.reduce((sum, item) => sum + items[item], 0);
  }

  /** Counts what a client has taken, or, if `bytes` is negative, released. */
  hold(item: ClientItem, bytes: number): void {
    this.held[item] += bytes;
    assert(this.held[item] >= 0, "clients release no more memory than they have taken");
  }

  /** A connection that was admitted needs a few subscriptions, so those may go a little further. */
  admitsSubscription(bytes: number): boolean {
    return this.admitsClient(bytes - SUBSCRIPTIONS_MORE * this.capacity) ||
      this.clients + bytes <= Math.min((1 - OVERHEAD_MIN) * this.capacity, this.capacity - this.#state);
  }

  /** Whether connections must not enlarge their buffers merely for speed. */
  get hasManyClients(): boolean {
    return this.clients > MANY_CLIENTS * this.capacity;
  }

  /** Whether connections must return the buffers that they do not use. */
  get isShortForClients(): boolean {
    return this.#roomForClients < CLIENTS_MIN * this.capacity;
  }

  /** Whether new connections must wait, because they could take the room of the state that is being loaded. */
  get defersClients(): boolean {
    return this.clients > CLIENTS_MIN * this.capacity && this.isLoading();
  }

  /** Whether a connection of this size fits. */
  admitsClient(bytes: number): boolean {
    if (this.clients + bytes <= CLIENTS_MIN * this.capacity) return true;
    this.refresh();
    return bytes <= this.#roomForClients;
  }

  get #roomForClients(): number {
    const { capacity } = this, left = capacity - this.#state;
    const overhead = Math.min(OVERHEAD_MAX, Math.max(OVERHEAD_MIN, OVERHEAD_BYTES / left));
    return Math.max(CLIENTS_MIN * capacity, (1 - overhead) * left) - this.clients;
  }
}
