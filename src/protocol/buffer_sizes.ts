/**
 * The buffers of a fixed size, which are not in the ledger of `memory_budget.ts`. They scale down if the machine or container
 * has less than 1 GB.
 */

const MB = 1024 * 1024;
/** With this much memory or more, the buffers have their full size. */
const FULL_SIZE_MEMORY = 1024 * MB;

/** In bytes. */
export interface BufferSizes {
  /** The messages that a node queues while its disk stalls. */
  readonly stalled: number;
  /** The Raft log: the in-flight window per follower, the entry cache, and the entries being applied. */
  readonly log: { readonly windowBytes: number; readonly cacheBytes: number; readonly applyBytes: number };
  /** The size of one read and send for a subscription. */
  readonly deliveries: number;
  /** The total of all channels' file read caches. */
  readonly readCaches: number;
  /** Data in flight to another NATS server of the cluster. */
  readonly unconfirmed: number;
  /** The input of all connections that have not logged in. */
  readonly logins: number;
}

/** `memory` is the process's memory limit in bytes, or 0 if it is unknown. */
export function bufferSizes(memory = 0): BufferSizes {
  const share = memory === 0 ? 1 : Math.min(1, memory / FULL_SIZE_MEMORY);
  /** Scales `usual` down, but not below `least`. */
  const sized = (usual: number, least: number) => Math.max(least, Math.floor(usual * share));
  return {
    stalled: sized(128 * MB, 16 * MB),
    log: { windowBytes: sized(4 * MB, MB), cacheBytes: sized(4 * MB, MB), applyBytes: sized(8 * MB, MB) },
    deliveries: sized(4 * MB, MB / 2),
    // They must fit beside a full budget, so below 512 MB they shrink faster than the memory.
    readCaches: sized(128 * MB * Math.min(1, 2 * share), MB),
    unconfirmed: sized(32 * MB, 2 * MB),
    logins: sized(64 * MB, 4 * MB),
  };
}

/** What an idle server takes. */
const BASE_MEMORY = 64 * MB;

/** The limits of the process and of its JavaScript heap, in bytes. Absent or 0: unknown. */
export interface MemoryLimits {
  readonly memoryLimit?: number;
  readonly heapLimit?: number;
}

/** Returns the bytes that one account's subscriptions may take. Its MQTT sessions may take as many. */
export function accountMemory({ memoryLimit, heapLimit }: MemoryLimits = {}): number {
  const memory = Math.min(memoryLimit || Infinity, heapLimit || 4 * FULL_SIZE_MEMORY);
  return Math.max(8 * MB, Math.floor((memory - BASE_MEMORY) / 3));
}

/** The default of `max_pending`, and what a small server lowers it to. A direct get batch of 32 MB must fit. */
const USUAL_PENDING = 64 * MB;
const LEAST_PENDING = 40 * MB;

/** One message for many subscriptions of a client fills its buffer at once, so the default must fit into the memory. */
export function fittingPending(maxPending: number, maxPayload: number, limits?: MemoryLimits): number {
  if (maxPending !== USUAL_PENDING) return maxPending;
  return Math.min(maxPending, Math.max(LEAST_PENDING, 2 * maxPayload, accountMemory(limits)));
}
