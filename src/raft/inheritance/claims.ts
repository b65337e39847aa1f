/**
 * What members say of the logs that their predecessors left them, and what follows. These logs do not grow any more: the
 * furthest one among a majority holds all that was ever agreed upon, whoever asks and whenever.
 */
import type { Predecessor } from "../../ports/predecessor.ts";
import { isUpToDate, quorumOf } from "../core/mod.ts";
import { listedIds, listText, type MemberRecord, type Presence } from "../members/mod.ts";

/** The part of a presence that speaks of a predecessor. */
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

/** Whose log counts, as far as can be told. */
export interface PreferredSuccessor {
  readonly nodeId: string;
  /** The members of the former cluster, by that log. */
  readonly members: readonly string[];
  /** Those of whose logs nothing is known. */
  readonly missing: readonly string[];
  /** Whether enough logs are known for nothing to be lost. */
  readonly isCertain: boolean;
}

/** Of those that are there, this node the first of them, the one with the furthest log; where several have it, the first. */
export function chooseSuccessor(
  present: Iterable<Claim & { readonly nodeId: string }>,
): PreferredSuccessor | undefined {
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
