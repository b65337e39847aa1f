/**
 * Compares the Go server's logs that the members report. These logs no longer grow, so the most up-to-date one among a
 * majority holds everything that was ever committed.
 */
import type { Predecessor } from "../../ports/predecessor.ts";
import { isUpToDate, quorumOf } from "../core/mod.ts";
import { listedIds, listText, type MemberRecord, type Presence } from "../members/mod.ts";

/** The part of a presence that describes the Go server's log. */
export type Claim = Pick<Presence, "inheritance" | "formerIndex" | "formerTerm" | "formerMembers">;

export const NO_CLAIM: Claim = { inheritance: 0, formerIndex: 0, formerTerm: 0, formerMembers: "" };

/** Values of {@link Presence.inheritance}. */
export const OPEN = 1, SETTLED = 2;

export function claimOf({ inheritance }: MemberRecord, predecessor: Predecessor | undefined): Claim {
  if (inheritance === undefined) return NO_CLAIM;
  if (inheritance !== "open" || predecessor === undefined) return { ...NO_CLAIM, inheritance: SETTLED };
  const { last, members } = predecessor;
  return { inheritance: OPEN, formerIndex: last.index, formerTerm: last.term, formerMembers: listText(members) };
}

/** The node whose log is imported, as far as is known. */
export interface Donor {
  readonly nodeId: string;
  /** The members of the Go cluster, according to that log. */
  readonly members: readonly string[];
  /** The members whose logs are unknown. */
  readonly missing: readonly string[];
  /** Whether enough logs are known to rule out a loss. */
  readonly isCertain: boolean;
}

/** Chooses the node with the most up-to-date log. In a tie the first one wins, and this node is listed first. */
export function chooseDonor(
  present: Iterable<Claim & { readonly nodeId: string }>,
): Donor | undefined {
  const claims = [...present].filter(({ inheritance }) => inheritance === OPEN);
  const [first] = claims;
  if (first === undefined) return undefined;
  const best = claims.reduce((one, other) => isUpToDate(endOf(one), endOf(other)) ? one : other, first);
  const members = listedIds(best.formerMembers);
  const missing = members.filter((member) => !claims.some(({ nodeId }) => nodeId === member));
  const isCertain = members.length - missing.length >= quorumOf(members.length);
  return { nodeId: best.nodeId, members, missing, isCertain };
}

function endOf({ formerIndex: index, formerTerm: term }: Claim) {
  return { index, term };
}
