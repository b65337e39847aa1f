/**
 * Which follower a leader expects to lead next: the one that campaigns first when it is gone. It hears all that clients
 * publish, to carry out what its predecessor did not; the other followers need not.
 */
import { type NodeId, votersOf } from "./membership.ts";
import type { NodeState } from "./node_state.ts";
import type { Progress } from "./progress.ts";

/** Ticks for which a successor has heard everything before others are told of it: publishers wait no longer for an answer. */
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

  /** `undefined`: nobody is fit, or can be sure to have heard everything. */
  get present(): NodeId | undefined {
    return this.#state.now - this.#since >= BUFFERING_TICKS ? this.#id : undefined;
  }

  /** Looks anew who it is; answers whom to name to others. */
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
