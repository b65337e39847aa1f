/**
 * How much a server keeps in memory of what is under way and of what was read: less where the machine, or the container, has
 * less than a gigabyte.
 */

const MB = 1024 * 1024;
/** From here on nothing is gained by more. */
const ENOUGH = 1024 * MB;

/** In bytes. */
export interface BufferSizes {
  readonly publishes: PublishRoom;
  /** What a node keeps of publishes that another one carries out, for the case that it has to go on with them. */
  readonly keptPublishes: number;
  /** A cluster's log: on its way to one follower, kept for followers, and being applied. */
  readonly log: { readonly windowBytes: number; readonly cacheBytes: number; readonly applyBytes: number };
  /** What is read and sent for one subscription in one go. */
  readonly deliveries: number;
  /** What all channels keep together of what was read from files. */
  readonly readCaches: number;
  /** On its way to another NATS server of the cluster. */
  readonly unconfirmed: number;
}

/** What publishers may have under way. */
export interface PublishRoom {
  /** So much is agreed upon and stored at the same time; full batches beyond it wait for their turn. */
  readonly inFlight: number;
  /** With more than this waiting, publishers are held back until half of it is done. */
  readonly waiting: number;
  /** More is refused, so that a stalled disk or quorum, or many publishers elsewhere in the cluster, cannot eat the memory. */
  readonly most: number;
}

/** `memory`: what the process may use, in bytes; 0: unknown. */
export function bufferSizes(memory = 0): BufferSizes {
  const share = memory === 0 ? 1 : Math.min(1, memory / ENOUGH);
  /** A part of `usual`, and not less than `least`. */
  const sized = (usual: number, least: number) => Math.max(least, Math.floor(usual * share));
  return {
    publishes: { inFlight: sized(16 * MB, 2 * MB), waiting: sized(64 * MB, 4 * MB), most: sized(256 * MB, 24 * MB) },
    keptPublishes: sized(64 * MB, 4 * MB),
    log: { windowBytes: sized(4 * MB, MB), cacheBytes: sized(4 * MB, MB), applyBytes: sized(8 * MB, MB) },
    deliveries: sized(4 * MB, MB / 2),
    readCaches: sized(128 * MB, 4 * MB),
    unconfirmed: sized(32 * MB, 2 * MB),
  };
}
