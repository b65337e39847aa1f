/** Builds the presence with which a node replies to other nodes and to admin commands. */
import type { Millis } from "../protocol/units.ts";
import { type Membership, votersOf } from "./core/mod.ts";
import type { RaftDirectory } from "./disk/mod.ts";
import { listText, type MemberRecord, memberText, type Presence } from "./members/mod.ts";
import { NO_MARKS } from "./node/mod.ts";
import type { Assembly } from "./assembly.ts";
import { claimOf, NO_CLAIM } from "./inheritance/mod.ts";
import { OPERATIONS_VERSION } from "../protocol/features.ts";

/** The parts of a presence that are not on disk. */
export interface ProcessState {
  readonly boot: string;
  readonly bootstrapping: boolean;
  /** Milliseconds since the start. */
  readonly age: number;
  /** Unix milliseconds. */
  readonly wall: number;
  readonly time: Pick<Presence, "trustedTime" | "clockSteps">;
  readonly isMember: boolean;
  /** How many messages the store holds. */
  readonly messages: () => number;
  readonly statusPage: string;
  /** The link offer, or empty. */
  readonly link: Uint8Array;
}

/** `running` is absent while the node is still surveying its peers. */
export function presenceOf(
  directory: RaftDirectory,
  running: Assembly | undefined,
  membership: Membership,
  { boot, bootstrapping, age, wall, time, isMember, messages, statusPage, link }: ProcessState,
): Presence {
  const { member, vote, wal, predecessor } = directory;
  const raft = running?.node.raft;
  const known = member.identity !== "";
  const members = known ? membership.members.map(({ id, incarnation }) => memberText(id, incarnation)) : [];
  return {
    nodeId: member.nodeId,
    incarnation: member.incarnation,
    boot,
    identity: member.identity,
    term: raft?.term ?? vote.state.term,
    leader: raft?.leader ?? "",
    founders: known ? "" : listText(member.founders),
    members: members.sort().join(","),
    voters: known ? listText(votersOf(membership)) : "",
    bootstrapping,
    age,
    wall,
    time: running?.time.announced ?? 0,
    ...time,
    lastIndex: wal.lastIndex,
    lastTerm: wal.lastTerm,
    distrusted: raft?.mayLackEntries ?? member.isLogDistrusted,
    waiting: member.removedAt > 0 || (known && !isMember),
    ...(running?.digests.marks ?? NO_MARKS),
    toStop: running?.divergence.memberToStop ?? "",
    ...claimOf(member, predecessor),
    messages: (raft?.leader ?? "") === "" ? messages() : 0,
    statusPage,
    link,
    findings: running?.alarms.told ?? "",
    operations: OPERATIONS_VERSION,
  };
}

/**
 * The presence of a node that lost its state and wants to rejoin. It names no cluster, so no node relies on its past.
 */
export function rejoiningPresence({ nodeId, incarnation }: MemberRecord, boot: string, age: Millis): Presence {
  return {
    ...{ nodeId, incarnation, boot, age, wall: 0, time: 0, trustedTime: 0, clockSteps: "" },
    ...{ identity: "", leader: "", founders: "", members: "", voters: "", term: 0, lastIndex: 0, lastTerm: 0 },
    ...{ bootstrapping: false, waiting: true, distrusted: true, ...NO_MARKS, toStop: "" },
    ...{
      ...NO_CLAIM,
      messages: 0,
      statusPage: "",
      link: new Uint8Array(0),
      findings: "",
      operations: OPERATIONS_VERSION,
    },
  };
}
