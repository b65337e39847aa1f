/** Decides when a server's start is over, for the health checks. It is never undone. */
import type { ClusterPage } from "../ports/journal.ts";

export interface StartFacts {
  /** Whether the server has served clients as the leader, or standalone. */
  readonly hasServed: boolean;
  readonly cluster: Pick<ClusterPage, "node_id" | "leader" | "last_index" | "applied"> | undefined;
  /** Such a follower may be unable to apply its log, and its clients are needed to free space. */
  readonly isOutOfSpace: boolean;
}

/** A follower has started when it has applied the log that it had when it first knew a leader. */
export class StartProgress {
  readonly #facts: () => StartFacts;
  #target = Infinity;
  #isOver = false;

  constructor(facts: () => StartFacts) {
    this.#facts = facts;
  }

  /** Must also be called periodically, or the first call on a busy follower would find entries in flight. */
  isOver(): boolean {
    if (this.#isOver) return true;
    const { hasServed, cluster, isOutOfSpace } = this.#facts();
    if (cluster === undefined || cluster.leader === "" || cluster.leader === cluster.node_id) {
      return this.#isOver = hasServed;
    }
    // The leader may replace the log's end by a shorter one.
    this.#target = Math.min(this.#target, cluster.last_index);
    return this.#isOver = hasServed || isOutOfSpace || cluster.applied >= this.#target;
  }
}
