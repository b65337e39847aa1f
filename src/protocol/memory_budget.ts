/**
 * The ledger of a server's memory. A fixed base is for the runtime, and the rest is the pool. Two kinds of holder share the
 * pool, both by the rule of `memory_rule.ts`:
 *
 * - Lasting holders share the budget, which is most of the pool. They are the connections, the subscriptions, and the state
 *   that `server/memory/holders.ts` lists. Their sizes are estimates from counts, and buffers do not affect them, so the same
 *   state gets the same answer after a restart and on every node.
 * - The buffers of `memory_buffers.ts` share what the lasting holders leave of the pool.
 *
 * The ledger only holds numbers. Each owner records its own, and acts on its threshold.
 */
import { assert } from "./assert.ts";
import { CopyMemory } from "./copy_memory.ts";
import { EvictableMemory } from "./evictable_memory.ts";
import { type BufferMemory, type BufferName, openBuffers } from "./memory_buffers.ts";
import { chargeOf, thresholdOf } from "./memory_rule.ts";

const MB = 1024 * 1024;
/** The runtime, the code, the young generation and the buffers of a fixed size. A node also has the Raft log's. */
const STANDALONE_BASE = 56 * MB, NODE_BASE = 72 * MB;
/** A smaller server collects garbage sooner, and so still has this much beyond its base. */
export const POOL_MIN = 16 * MB;
/** The budget leaves these bytes of the pool to buffers and garbage, but at least a tenth and at most a fifth of it. */
const SPARE_BYTES = 14.4 * MB, SPARE_MIN = 0.1, SPARE_MAX = 0.2;
/** The multiple of all lasting holders. */
export const TIMES_FREE = 9;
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

/** The holders that end with a connection to this server, and their minimums as shares of the budget. */
const CLIENT_MINIMUMS = { connections: 0.08, subscriptions: 0.02 } as const;
const CLIENTS_MIN = CLIENT_MINIMUMS.connections + CLIENT_MINIMUMS.subscriptions;

export type StateItem = typeof STATE_ITEMS[number];
export type ClientItem = keyof typeof CLIENT_MINIMUMS;
/** In bytes. */
export type StateMemory = Record<StateItem, number>;

/** With less room than this share of the budget, the server warns. Clients that take more keep small buffers. */
export const SHORT_SHARE = 0.2;

/** A start loads this share of the budget in any case, and more until the process has this share of its limit. */
const START_MIN = 0.92, PROCESS_MAX = 0.85;

/** What a node tells its leader, which knows the state. In bytes. */
export interface MemoryReport {
  readonly capacity: number;
  /** The charge of its connections and subscriptions. */
  readonly clients: number;
}

/**
 * Returns by how much a holder of state may grow on a node. It is negative above the threshold. `charged` is the charge of all
 * state, which includes the holder's.
 */
export function roomForState({ capacity, clients }: MemoryReport, charged: number, held: number, minimum = 0): number {
  const free = capacity - charged - Math.max(clients, CLIENTS_MIN * capacity);
  return thresholdOf({ minimum, timesFree: TIMES_FREE }, held, free, capacity) - held;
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
  /** The memory beyond the base. */
  readonly pool: number;
  /** The budget. */
  readonly capacity: number;
  readonly held: Record<ClientItem, number> = { connections: 0, subscriptions: 0 };
  readonly buffers: Readonly<Record<BufferName, BufferMemory>>;
  readonly copies: CopyMemory;
  readonly evictable: EvictableMemory;
  /** An eviction changes interest, so these are apart from the caches, whose lookups must not cause one. */
  readonly awaitedReplies: EvictableMemory;
  /** The connections that were refused for memory since the start. */
  refusedConnections = 0;
  /** The number of loads of stored state in progress. The ledger does not have their memory yet. */
  loads = 0;
  #items = emptyStateMemory();
  #state = 0;
  #unusedMinimums = 0;
  /** What a byte of a client counts for. Its socket takes memory in the kernel too, and its traffic leaves garbage. */
  readonly #clientWeight: number;
  readonly #limit: number;
  readonly #process: ProcessMemory;

  /** `limit` is the process's memory limit in bytes, or 0 if it is unknown. */
  constructor(limit = 0, isClustered = false, process: ProcessMemory = {}) {
    this.#limit = limit || Infinity;
    this.#process = process;
    this.pool = Math.max(POOL_MIN, this.#limit - (isClustered ? NODE_BASE : STANDALONE_BASE));
    const share = 1 - Math.min(SPARE_MAX, Math.max(SPARE_MIN, SPARE_BYTES / this.pool));
    this.capacity = Math.floor(share * this.pool);
    this.#clientWeight = 1 / share;
    this.buffers = openBuffers(this);
    this.copies = new CopyMemory(this.buffers.copies);
    this.evictable = new EvictableMemory(this.buffers.caches);
    this.awaitedReplies = new EvictableMemory(this.buffers.awaitedReplies);
  }

  get clients(): number {
    return this.#chargeOf("connections") + this.#chargeOf("subscriptions");
  }

  get state(): number {
    return this.#state;
  }

  /** The state, and what its holders have not used of their minimums. */
  get chargedState(): number {
    return this.#state + this.#unusedMinimums;
  }

  /** What the state and the clients take, without minimums and weights. */
  get used(): number {
    return this.#state + this.held.connections + this.held.subscriptions;
  }

  get items(): Readonly<Record<StateItem | ClientItem, number>> {
    return { ...this.#items, ...this.held };
  }

  get roomForBuffers(): number {
    return this.pool - this.used;
  }

  /** The most bytes that a pass over a whole stream reads between two calls of {@link reclaim}. */
  get scanBytes(): number {
    return Math.floor(this.pool * SCAN_SHARE);
  }

  /** Whether a refusal is near. No holder of state is larger than all state. */
  get isShort(): boolean {
    const forState = roomForState(this, this.chargedState, this.#state);
    return Math.min(forState, this.#roomFor("connections"), this.#roomFor("subscriptions")) <
      SHORT_SHARE * this.capacity;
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
    return this.#state <= this.capacity ||
      (this.#process.ownMemory?.() ?? 0) + this.#indexed / NODE_COPIES <= this.#limit;
  }

  /** Collects garbage if memory is short and has grown. */
  reclaim(): void {
    this.#process.reclaimMemory?.(true);
  }

  setState(items: StateMemory, unusedMinimums = 0): void {
    this.#items = items;
    this.#state = STATE_ITEMS.reduce((sum, item) => sum + items[item], 0);
    this.#unusedMinimums = unusedMinimums;
  }

  /** Counts what a client has taken, or, if `bytes` is negative, released. */
  hold(item: ClientItem, bytes: number): void {
    this.held[item] += bytes;
    assert(this.held[item] >= 0, "clients release no more memory than they have taken");
  }

  /** Whether a connection of this size fits. */
  admitsClient(bytes: number): boolean {
    return this.#clientWeight * bytes <= this.#roomFor("connections");
  }

  admitsSubscription(bytes: number): boolean {
    return this.#clientWeight * bytes <= this.#roomFor("subscriptions");
  }

  /** Whether connections must not enlarge their buffers merely for speed. */
  get hasManyClients(): boolean {
    return this.held.connections + this.held.subscriptions > SHORT_SHARE * this.capacity;
  }

  /** Whether connections must return the buffers that they do not use. */
  get isShortForClients(): boolean {
    return this.#roomFor("connections") < CLIENTS_MIN * this.capacity;
  }

  /** Whether new connections must wait, because they could take the room of the state that is being loaded. */
  get defersClients(): boolean {
    return this.loads > 0 && this.#chargeOf("connections") > CLIENT_MINIMUMS.connections * this.capacity;
  }

  #chargeOf(item: ClientItem): number {
    return chargeOf({ minimum: CLIENT_MINIMUMS[item] * this.capacity }, this.#clientWeight * this.held[item]);
  }

  #roomFor(item: ClientItem): number {
    const { capacity } = this, held = this.#clientWeight * this.held[item];
    const terms = { minimum: CLIENT_MINIMUMS[item] * capacity, timesFree: TIMES_FREE };
    return thresholdOf(terms, held, capacity - this.chargedState - this.clients, capacity) - held;
  }
}
