/** A leader's right to speak: rounds of heartbeats, the lease they give, and the reads they confirm. */
import type { NodeState } from "./node_state.ts";
import { majorityOf, type Progress } from "./progress.ts";
import { type Grant, quietUntil } from "./role.ts";

/** Reads that may wait at once; further ones are answered as if leadership were lost. */
const MAX_READS = 10_000;

/** A read and the round that has to be answered by a majority for it. */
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
  /** Answers to rounds sent before this tick do not count any more. */
  #floor: number;
  #until = 0;
  /** Reads that wait for the next round. */
  #waiting: number[] = [];
  #pending: PendingRead[] = [];

  constructor(state: NodeState, peers: ReadonlyMap<string, Progress>, grants: readonly Grant[]) {
    this.#state = state;
    this.#peers = peers;
    this.#grants = [...grants];
    this.#quietUntil = quietUntil(grants);
    this.#floor = state.now;
  }

  /** Before this tick the lease of an earlier leader may run. */
  get quietUntil(): number {
    return this.#quietUntil;
  }

  /** A vote that came after a majority's: perhaps the earlier leader's own. */
  granted(grant: Grant): void {
    this.#grants.push(grant);
    this.#quietUntil = Math.min(this.#quietUntil, quietUntil(this.#grants));
  }

  /** The lease is over and starts anew with the next round. */
  break(): void {
    this.#floor = this.#state.now;
    this.#until = 0;
  }

  /** The tick at which the lease ends; 0 when there is none. */
  get until(): number {
    return this.#state.now < this.quietUntil ? 0 : this.#until;
  }

  read(read: number): void {
    if (this.#waiting.length + this.#pending.length < MAX_READS) this.#waiting.push(read);
    else this.#state.outbox.resolveRead({ read, index: undefined });
  }

  /** Whether reads wait for a round and none is under way for others. */
  get wantsRound(): boolean {
    return this.#waiting.length > 0 && this.#pending.length === 0;
  }

  /** The number of the round that is sent now. Reads wait for it from `termCommitted` on. */
  startRound(termCommitted: boolean): number {
    this.#round++;
    if (termCommitted && this.#waiting.length > 0) {
      const index = this.#state.log.commit;
      for (const read of this.#waiting) this.#pending.push({ read, index, round: this.#round });
      this.#waiting = [];
    }
    return this.#round;
  }

  /** `progress` answered a round. */
  answered(progress: Progress, round: number, sentAt: number): void {
    if (round > this.#round || sentAt > this.#state.now) return;
    progress.round = Math.max(progress.round, round);
    if (sentAt >= this.#floor) progress.answeredSentAt = Math.max(progress.answeredSentAt, sentAt);
  }

  /** Draws the consequences of answers and of changes of the membership. */
  update(): void {
    const { leaseTimeout } = this.#state.timeouts;
    const since = majorityOf(this.#state, this.#peers, this.#state.now, (peer) => peer.answeredSentAt);
    if (since !== undefined && since >= this.#floor) {
      this.#until = Math.max(this.#until, since + Math.floor(leaseTimeout * 0.9));
    }
    if (this.#pending.length === 0) return;
    const round = majorityOf(this.#state, this.#peers, this.#round, (peer) => peer.round) ?? 0;
    while (this.#pending.length > 0 && this.#pending[0]!.round <= round) {
      const { read, index } = this.#pending.shift()!;
      this.#state.outbox.resolveRead({ read, index });
    }
  }

  /** Reads that cannot be answered any more. */
  end(): void {
    for (const read of this.#waiting) this.#state.outbox.resolveRead({ read, index: undefined });
    for (const { read } of this.#pending) this.#state.outbox.resolveRead({ read, index: undefined });
    this.#waiting = [];
    this.#pending = [];
    this.#until = 0;
  }
}
