/**
 * Chooses the follower that should lead next. It campaigns first when the leader fails, and it buffers all publishes so
 * that it can replay the undecided ones. The other followers need not buffer them.
 */
import { type NodeId, votersOf } from "./membership.ts";
import type { NodeState } from "./node_state.ts";
import type { Progress } from "./progress.ts";

/** The successor must have buffered for this long, a publisher's timeout, before the other followers stop. */
export const BUFFERING_TICKS = 500;

export class PreferredSuccessor {
  readonly #state: NodeState;
  readonly #peers: ReadonlyMap<NodeId, Progress>;
  #id: NodeId | undefined;
  #since = 0;

  constructor(state: NodeState, peers: ReadonlyMap<NodeId, Progress>) {
    this.#state = state;
    this.#peers = peers;
  }

  /** `undefined` if no follower is healthy, or if the chosen one has not buffered for long enough. */
  get present(): NodeId | undefined {
    return this.#state.now - this.#since >= BUFFERING_TICKS ? this.#id : undefined;
  }

  /** Makes all followers buffer again, unless `id` does already. Returns whether `id` has to begin. */
  withdrawFor(id: NodeId): boolean {
    if (this.present === undefined || this.present === id) return false;
    this.#since = this.#state.now;
    return true;
  }

  /** Updates the choice. Returns the id to announce, which may be empty. */
  choose(): NodeId {
    const id = votersOf(this.#state.membership).find((voter) => this.#isFit(this.#peers.get(voter)));
    if (id !== this.#id) {
      this.#id = id;
      this.#since = this.#state.now;
    }
    return this.present ?? "";
  }

  #isFit(peer: Progress | undefined): boolean {
    const { now, timeouts } = this.#state;
    return peer !== undefined && peer.heard && peer.isLive(now, timeouts.leaseTimeout) &&
      peer.state === "replicate" && peer.disk === "ok";
  }
}
