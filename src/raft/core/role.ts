/** The interface of the roles, and the transitions between them. */
import type { NodeId } from "./membership.ts";
import type { Message } from "./messages.ts";
import type { CoreRole } from "./ready.ts";

export interface Role {
  readonly name: CoreRole;
  /** Time has passed. */
  tick(): void;
  /** Handles a message of the current term other than a vote or pre-vote request. */
  step(message: Message): void;
  /** More of the log, or the hard state, is durable. */
  stored(): void;
  /** Turns pending work into messages, just before the caller takes a `Ready`. */
  flushProposals(): void;
}

/**
 * `transfer` and `yield` skip the pre-vote at the leader's request. `yield` means that this leader served no client and
 * that its predecessor failed.
 */
export type CampaignKind = "pre-vote" | "vote" | "transfer" | "yield";

/** A granted vote, with the voter's knowledge of a lease that may still be valid. */
export interface Grant {
  readonly from: NodeId;
  /** The tick until which that lease may last, on this node's clock. */
  readonly guardUntil: number;
  readonly guardLeader: NodeId;
}

export interface Transitions {
  /**
   * Becomes a follower of `leader`, which may be empty, and saves a higher `term`. `electionTimeout` is random by
   * default.
   */
  follow(term: number, leader: NodeId, electionTimeout?: number): void;
  campaign(kind: CampaignKind): void;
  /** Campaigns or retries its pre-votes soon, because there is no leader and the candidate `instead` cannot win. */
  campaignSoon(instead: NodeId): void;
  /** Defers this node's campaign, because it has granted `to` a pre-vote against a leader that is gone. */
  deferTo(to: NodeId): void;
  lead(grants: readonly Grant[]): void;
}

/**
 * Returns the tick until which a leader elected by `grants` must wait before it serves. A voter's vote ends its own
 * lease.
 */
export function quietUntil(grants: readonly Grant[]): number {
  let until = 0;
  for (const grant of grants) {
    const ended = grants.some((other) => other.from === grant.guardLeader);
    if (!ended) until = Math.max(until, grant.guardUntil);
  }
  return until;
}
