/** Leadership transfer: a leader stops taking proposals, brings the target up to date, and asks it to campaign. */
import { memberOf, type NodeId } from "./membership.ts";
import type { NodeState } from "./node_state.ts";
import type { Progress } from "./progress.ts";
import type { TransferResult } from "./status.ts";

export class Transfer {
  readonly #state: NodeState;
  readonly #peers: ReadonlyMap<NodeId, Progress>;
  #target: NodeId = "";
  #deadline = 0;
  #unfinished = false;
  /** The tick at which the request is repeated. */
  #askAgainAt = 0;

  constructor(state: NodeState, peers: ReadonlyMap<NodeId, Progress>) {
    this.#state = state;
    this.#peers = peers;
  }

  get active(): boolean {
    return this.#target !== "";
  }

  /**
   * Starts a transfer, or redirects the current one within its remaining time. See {@link TimeoutNow} for `unfinished`.
   */
  start(
    wanted: NodeId | undefined,
    { unfinished = false, within = this.#state.timeouts.electionTimeout } = {},
  ): TransferResult {
    const { membership, now } = this.#state;
    const target = wanted ?? this.#best();
    if (target === undefined) return { kind: "refused", reason: "nobody there" };
    const member = memberOf(membership, target);
    if (target === this.#state.id || member === undefined || !member.voter) {
      return { kind: "refused", reason: "no such voter" };
    }
    if (this.#target !== target) {
      this.#target = target;
      this.#deadline = now + within;
      this.#unfinished = unfinished;
      this.#askAgainAt = 0;
    }
    this.advance();
    return { kind: "started", target };
  }

  /** Asks the target to campaign once its log is complete. */
  advance(): void {
    const { now, log, timeouts } = this.#state;
    const peer = this.#peers.get(this.#target);
    if (peer === undefined || peer.match !== log.lastIndex || now < this.#askAgainAt) return;
    this.#askAgainAt = now + timeouts.heartbeatInterval;
    this.#state.tell(peer.id, { kind: "timeout now", unfinished: this.#unfinished });
  }

  /** Aborts the transfer if it has timed out or the target is no longer a voter. Returns whether it did. */
  tick(): boolean {
    if (!this.active) return false;
    const member = memberOf(this.#state.membership, this.#target);
    if (member?.voter && this.#state.now < this.#deadline) {
      this.advance();
      return false;
    }
    this.#state.outbox.notice({ kind: "transfer aborted", target: this.#target });
    this.#target = "";
    return true;
  }

  /** The best live voter. */
  #best(): NodeId | undefined {
    const { now, timeouts } = this.#state;
    let best: Progress | undefined;
    for (const peer of this.#peers.values()) {
      const isLive = peer.heard && peer.isLive(now, timeouts.leaseTimeout);
      if (!peer.voter || peer.disk === "full" || !isLive) continue;
      if (best === undefined || isBetter(peer, best)) best = peer;
    }
    return best?.id;
  }
}

/**
 * Prefers a healthy disk, then a follower that keeps up, then the one that has kept up longest, because it has buffered
 * all recent publishes. Among lagging followers, the longest log wins.
 */
function isBetter(one: Progress, other: Progress): boolean {
  if ((one.disk === "ok") !== (other.disk === "ok")) return one.disk === "ok";
  const keepsUp = one.state === "replicate";
  if (keepsUp !== (other.state === "replicate")) return keepsUp;
  return keepsUp ? one.steadySince < other.steadySince : one.match > other.match;
}
