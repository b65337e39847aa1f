/**
 * Lets a cluster free space when all its disks are full. The first write that finds no space spends the store's reserve,
 * and the node continues. Until the reserve is restored, the node leads only if no other has space, and then proposes
 * acks, purges and deletions but no messages. Neither does a leader whose quorum needs such a node.
 */
import type { Log } from "../../ports/log.ts";
import { type SpaceReserve, StoreFailed } from "../../ports/store.ts";

export class LowSpace {
  readonly #reserve: SpaceReserve | undefined;
  readonly #log: Log;
  readonly #changed: (isLow: boolean) => void;
  #isLow = false;

  /** `changed` is called after each check while the space is low, and when it no longer is. */
  constructor(reserve: SpaceReserve | undefined, log: Log, changed: (isLow: boolean) => void) {
    this.#reserve = reserve;
    this.#log = log;
    this.#changed = changed;
  }

  /** Returns whether the failed write may succeed now. */
  spend(failure: Error): boolean {
    if (this.#reserve?.spend(failure) !== true) return false;
    this.#log.warn("The disk is full. Its reserve is now in use, and as leader this node refuses publishes");
    this.#changed(this.#isLow = true);
    return true;
  }

  /** Tries to restore the reserve. Returns why this node proposes no messages, or `undefined`. */
  check(): StoreFailed | undefined {
    const lack = this.#reserve?.restore();
    if (lack !== undefined || this.#isLow) this.#changed(this.#isLow = lack !== undefined);
    return lack;
  }
}

/** Returns the refusal of messages for which another node has no space. */
export function lackOn(nodeId: string | undefined): StoreFailed | undefined {
  if (nodeId === undefined) return undefined;
  return new StoreFailed("full", `no space left on the disk of node ${JSON.stringify(nodeId)}, which a quorum needs`);
}
