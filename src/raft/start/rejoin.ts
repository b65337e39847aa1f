/**
 * A node whose state is lost or corrupt rejoins as a new incarnation and a learner. A quorum commits that change, which
 * ends the old incarnation, before anything changes on this node's disk. If no such cluster is found, the node must not
 * start.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import type { Random } from "../../ports/random.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { Nuid } from "../../protocol/nuid.ts";
import type { Millis } from "../../protocol/units.ts";
import type { RaftDirectory } from "../disk/mod.ts";
import { type Applicant, type Discovery, listedIncarnation, type Presence, requestMembership } from "../members/mod.ts";

export interface RejoinDependencies {
  readonly clusterId: string;
  readonly boot: string;
  readonly discovery: Discovery;
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly log: Log;
  readonly random: Random;
  stopped(): boolean;
}

/** How long the node searches for members. The NATS servers may have to connect first. */
const SEARCH_DURATION: Millis = 2000;
/** How long the node waits for a leader once it has found members, which may all be starting. */
const LEADER_TIMEOUT: Millis = 10_000;
const RETRY_INTERVAL: Millis = 100;

/**
 * Asks the cluster to accept a new incarnation, then resets the disk. Throws StartFailed with the problem, the reason
 * why no cluster helped, and the remedy.
 */
export async function rejoin(directory: RaftDirectory, deps: RejoinDependencies): Promise<void> {
  const { text, remedy, identity: recorded } = directory.stateLoss!;
  const { nodeId, removedAt } = directory.member;
  directory.report.disagreed(text);
  if (removedAt > 0) throw new StartFailed(`${text}; this node was removed from the cluster. ${remedy}`);
  deps.log.warn(`${text}: looking for the other nodes of this cluster`);
  const identity = recorded || await identityOfClusterWith(nodeId, deps);
  const incarnation = new Nuid(deps.random).next();
  const reason = await findCluster(deps, { nodeId, boot: deps.boot, incarnation, identity });
  if (reason !== undefined) throw new StartFailed(`${text}; ${reason}. ${remedy}`);
  directory.renew(incarnation, identity);
}

/**
 * A node that has lost every record of its cluster's identity belongs to the running cluster that lists it as a member.
 * Returns "" if no node lists it, or if nodes of several clusters do.
 */
async function identityOfClusterWith(nodeId: string, { discovery }: RejoinDependencies): Promise<string> {
  const found = await discovery.survey(SEARCH_DURATION, () => false);
  const listing = [...found.values()].filter(({ members }) => listedIncarnation(members, nodeId) !== undefined);
  const identities = new Set(listing.map(({ identity }) => identity).filter((identity) => identity !== ""));
  return identities.size === 1 ? [...identities][0]! : "";
}

/** Returns `undefined` once the cluster has accepted the applicant, or the reason why it has not. */
async function findCluster(deps: RejoinDependencies, applicant: Applicant): Promise<string | undefined> {
  const { discovery, clock } = deps;
  const { identity } = applicant;
  if (identity === "") return "no file names its cluster, and no running cluster lists this node as a member";
  const end = clock.now() + LEADER_TIMEOUT;
  const hasLeader = (found: ReadonlyMap<string, Presence>) => leaderIn(found, identity) !== undefined;
  let found: ReadonlyMap<string, Presence> = await discovery.survey(SEARCH_DURATION, hasLeader);
  let reason: string | undefined;
  while (!deps.stopped()) {
    const members = [...found.values()].filter((one) => one.identity === identity);
    if (members.length === 0) return noMember(found, deps.clusterId, identity);
    const leader = leaderIn(found, identity);
    reason = undefined;
    if (leader !== undefined) {
      const response = await askLeader(deps, applicant, leader);
      if (response.kind === "taken in") return undefined;
      if (response.kind === "refused") return response.reason;
      reason = response.reason;
    }
    if (clock.now() >= end) return reason ?? noLeader(members);
    await sleep(clock, RETRY_INTERVAL);
    found = await discovery.survey(SEARCH_DURATION / 4, hasLeader);
  }
  return "stopped while starting";
}

/** Only a node's own claim to lead counts, because another node may still name a dead leader. */
function leaderIn(found: ReadonlyMap<string, Presence>, identity: string): Presence | undefined {
  return [...found.values()].find((one) => one.identity === identity && one.leader === one.nodeId);
}

type BusReply =
  | { readonly kind: "taken in" }
  | { readonly kind: "refused" | "retry"; readonly reason: string };

async function askLeader(
  { bus, clusterId }: RejoinDependencies,
  applicant: Applicant,
  leader: Presence,
): Promise<BusReply> {
  if (listedIncarnation(leader.members, applicant.nodeId) === "") {
    // The first process would be bound as that founder and could vote at once, although its old incarnation may have
    // voted.
    const reason = `node ${JSON.stringify(leader.nodeId)} leads, but does not know yet which node ` +
      `${applicant.nodeId} was`;
    return { kind: "retry", reason };
  }
  const reply = await requestMembership(bus, clusterId, applicant);
  if (reply === undefined) {
    const reason = `node ${JSON.stringify(leader.nodeId)} leads, but did not reply to the join request`;
    return { kind: "retry", reason };
  }
  if (reply.error === "") return { kind: "taken in" };
  return { kind: reply.code === "refused" ? "refused" : "retry", reason: reply.error };
}

function noMember(found: ReadonlyMap<string, Presence>, clusterId: string, identity: string): string {
  const other = [...found.values()].find((one) => one.identity !== "");
  if (other === undefined) return "no other node of its cluster responds";
  return `node ${JSON.stringify(other.nodeId)} responds, but belongs to another cluster with the ID ` +
    `${JSON.stringify(clusterId)} (identity ${other.identity}, this node was of ${identity})`;
}

function noLeader(members: readonly Presence[]): string {
  const names = members.map((one) => one.nodeId).sort().join(", ");
  return `of its cluster ${names} respond${members.length === 1 ? "s" : ""}, but nobody leads: ` +
    `start a majority of the other nodes first`;
}
