/** The cluster's voters and learners, as recorded in the log. */

/** A node's permanent name. */
export type NodeId = string;

/**
 * A node draws its `incarnation` at random when it first writes its disk, so a wiped node does not pass for the old
 * member. The founders' incarnations are empty until the first leader binds them.
 */
export interface Member {
  readonly id: NodeId;
  readonly incarnation: string;
  /** A learner receives all entries but is not part of any quorum. */
  readonly voter: boolean;
}

/** All members, sorted by their unique ids. */
export interface Membership {
  readonly members: readonly Member[];
}

/** A membership and the index of its entry. The founders' list has no entry, and its index is 0. */
export interface MembershipAt {
  readonly index: number;
  readonly membership: Membership;
}

/** A change that an operator, a joining node or the leader requests. */
export type MembershipChange =
  /**
   * Adds `id` as a learner, which is promoted when it has caught up. It replaces another incarnation of `id` in the
   * same step.
   */
  | { readonly kind: "add"; readonly id: NodeId; readonly incarnation: string }
  /** `force` skips the check that enough live voters remain. */
  | { readonly kind: "remove"; readonly id: NodeId; readonly force: boolean };

/** The result of a requested membership change. */
export type ChangeResult =
  /** The change is in the log at `index` and in effect, but not yet committed. */
  | { readonly kind: "appended"; readonly index: number; readonly term: number }
  /** The membership is already as requested. */
  | { readonly kind: "unchanged" }
  | { readonly kind: "refused"; readonly reason: ChangeRefusal };

export type ChangeRefusal =
  | "not leader"
  /** A leadership transfer is in progress. */
  | "transferring"
  /** Another change is not committed yet: retry. */
  | "change pending"
  /** This leader has not committed an entry of its own term yet: retry. */
  | "term not committed"
  /** The change would remove the last voter. */
  | "last voter"
  /** Fewer live voters than the new quorum would remain. */
  | "quorum at risk"
  | "invalid node ID";

/** The membership of a node that has not joined yet. */
export const NO_MEMBERS: Membership = { members: [] };

/** Returns the member with this id, whatever its incarnation. */
export function memberOf(membership: Membership, id: NodeId): Member | undefined {
  for (const member of membership.members) if (member.id === id) return member;
  return undefined;
}

/** Whether `incarnation` is this member's. An unbound member matches any incarnation. */
export function isSameNode(member: Member, incarnation: string): boolean {
  return member.incarnation === "" || member.incarnation === incarnation;
}

/** The ids of all voters, sorted. */
export function votersOf(membership: Membership): NodeId[] {
  const voters: NodeId[] = [];
  for (const member of membership.members) if (member.voter) voters.push(member.id);
  return voters;
}

/** How many voters there are. */
export function voterCount(membership: Membership): number {
  let count = 0;
  for (const member of membership.members) if (member.voter) count++;
  return count;
}

/** How many of `count` voters make a majority. */
export function quorumOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

/** Returns the largest number that a majority of `values` reaches, or `undefined` if there are none. Sorts `values`. */
export function majorityValue(values: number[]): number | undefined {
  if (values.length === 0) return undefined;
  values.sort((a, b) => b - a);
  return values[quorumOf(values.length) - 1];
}

/** Returns `membership` with `member` added, or replacing the member with the same id. */
export function withMember(membership: Membership, member: Member): Membership {
  const others = membership.members.filter((each) => each.id !== member.id);
  return { members: [...others, member].sort((a, b) => (a.id < b.id ? -1 : 1)) };
}

/** Returns `membership` without the member `id`. */
export function withoutMember(membership: Membership, id: NodeId): Membership {
  return { members: membership.members.filter((each) => each.id !== id) };
}

/** A node id is part of subjects, where escaping may triple its length. */
export const MAX_ID_BYTES = 1_000;

/** Any text that is not too long is a valid node id. */
export function isNodeId(id: string): boolean {
  return id !== "" && new TextEncoder().encode(id).length <= MAX_ID_BYTES;
}
