/**
 * Tracks the leader's rounds. Every round confirms linearizable reads, and a heartbeat round also extends the lease. Read
 * rounds and heartbeat rounds share their numbers, so the next heartbeats make up for a read round that was lost.
 */
import { type NodeId, quorumOf, voterCount } from "./membership.ts";
import type { NodeState } from "./node_state.ts";
import { majorityOf, type Progress } from "./progress.ts";
import type { ReadRound } from "./ready.ts";
import { type Grant, quietUntil } from "./role.ts";

/** Reads beyond this many pending ones fail as if the leadership were lost. */
const MAX_READS = 10_000;

/** A read, and the round that a quorum must acknowledge to confirm it. */
interface PendingRead {
  readonly read: number;
  readonly index: number;
  readonly round: number;
}

export class Lease {
  readonly #state: NodeState;
  readonly #peers: ReadonlyMap<string, Progress>;
  readonly #grants: Grant[];
  #quietUntil: number;
  #round = 0;
  /** Replies to rounds that were sent before this tick are ignored. */
  #floor: number;
  #until = 0;
  /** Reads that wait for the next round. */
  #waiting: number[] = [];
  #pending: PendingRead[] = [];
  /** The followers in the order of their replies to the newest heartbeat round that has one. */
  #quickest: Progress[] = [];
  #quickestIn = 0;

  constructor(state: NodeState, peers: ReadonlyMap<string, Progress>, grants: readonly Grant[]) {
    this.#state = state;
    this.#peers = peers;
    this.#grants = [...grants];
    this.#quietUntil = quietUntil(grants);
    this.#floor = state.now;
  }

  /** An earlier leader's lease may last until this tick. */
  get quietUntil(): number {
    return this.#quietUntil;
  }

  /** Records a vote that arrived after the election. It may be the earlier leader's, which ends that leader's lease. */
  granted(grant: Grant): void {
    this.#grants.push(grant);
    this.#quietUntil = Math.min(this.#quietUntil, quietUntil(this.#grants));
  }

  /** Voids the lease. The next round starts a new one. */
  break(): void {
    this.#floor = this.#state.now;
    this.#until = 0;
  }

  /** The tick at which the lease expires, or 0 if there is none. */
  get until(): number {
    return this.#state.now < this.quietUntil ? 0 : this.#until;
  }

  read(read: number): void {
    if (this.#waiting.length + this.#pending.length < MAX_READS) this.#waiting.push(read);
    else this.#state.outbox.resolveRead({ read, index: undefined });
  }

  /** Whether reads are waiting and no round is in flight for earlier reads. */
  get wantsRound(): boolean {
    return this.#waiting.length > 0 && this.#pending.length === 0;
  }

  /** Returns the number of a new round. Waiting reads join it once `termCommitted` is true. */
  startRound(termCommitted: boolean): number {
    this.#round++;
    if (termCommitted && this.#waiting.length > 0) {
      const index = this.#state.log.commit;
      for (const read of this.#waiting) this.#pending.push({ read, index, round: this.#round });
      this.#waiting = [];
    }
    return this.#round;
  }

  /** See {@link Raft.startReadRound}. Precondition: the leader has committed in its term. */
  startReadRound(isLinked: (id: NodeId) => boolean): ReadRound | undefined {
    if (!this.wantsRound) return undefined;
    const needed = quorumOf(voterCount(this.#state.membership)) - 1;
    const voters: NodeId[] = [];
    for (const peer of this.#quickest) {
      // A follower with appends in flight replies only after it has read and fsynced them.
      const isIdle = peer.voter && peer.messagesInFlight === 0 && this.#peers.get(peer.id) === peer;
      if (isIdle && isLinked(peer.id) && voters.push(peer.id) === needed) {
        return { round: this.startRound(true), voters };
      }
    }
    return undefined;
  }

  /** Records a follower's reply to a read round. */
  confirmed(progress: Progress, round: number): void {
    if (round > this.#round) return;
    progress.round = Math.max(progress.round, round);
    this.#confirmReads();
  }

  /** Records a follower's reply to a heartbeat round. */
  replied(progress: Progress, round: number, sentAt: number): void {
    if (round > this.#round || sentAt > this.#state.now) return;
    if (round > this.#quickestIn) [this.#quickestIn, this.#quickest] = [round, []];
    if (round === this.#quickestIn && !this.#quickest.includes(progress)) this.#quickest.push(progress);
    progress.round = Math.max(progress.round, round);
    if (sentAt >= this.#floor) progress.repliedSentAt = Math.max(progress.repliedSentAt, sentAt);
  }

  /** Extends the lease and confirms reads after a reply or a membership change. */
  update(): void {
    const { leaseTimeout } = this.#state.timeouts;
    const since = majorityOf(this.#state, this.#peers, this.#state.now, (peer) => peer.repliedSentAt);
    if (since !== undefined && since >= this.#floor) {
      this.#until = Math.max(this.#until, since + Math.floor(leaseTimeout * 0.9));
    }
    this.#confirmReads();
  }

  #confirmReads(): void {
    if (this.#pending.length === 0) return;
    const round = majorityOf(this.#state, this.#peers, this.#round, (peer) => peer.round) ?? 0;
    while (this.#pending.length > 0 && this.#pending[0]!.round <= round) {
      const { read, index } = this.#pending.shift()!;
      this.#state.outbox.resolveRead({ read, index });
    }
  }

  /** Fails all pending reads. */
  end(): void {
    for (const read of this.#waiting) this.#state.outbox.resolveRead({ read, index: undefined });
    for (const { read } of this.#pending) this.#state.outbox.resolveRead({ read, index: undefined });
    this.#waiting = [];
    this.#pending = [];
    this.#until = 0;
  }
}
