/**
 * How a node with a predecessor begins: together with a majority of those that were its cluster, or in a cluster that did
 * so already.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Discovery, Presence } from "../members/mod.ts";
import { chooseSuccessor, type Claim, type PreferredSuccessor } from "./claims.ts";

export interface FoundingDependencies {
  readonly self: Claim & { readonly nodeId: string };
  readonly discovery: Discovery;
  readonly clock: Clock;
  readonly log: Log;
  stopped(): boolean;
}

const SURVEY_DURATION: Millis = 150;
/** How long members are waited for that a majority could do without: theirs may be the furthest log. */
const ABSENCE_TIMEOUT: Millis = 2000;
/** Between two surveys, while all may be starting, and later. */
const FIRST_INTERVAL: Millis = 20, SURVEY_INTERVAL: Millis = 250;
/** A node that waits says so this often. */
const REPORT_INTERVAL: Millis = 10_000;

/**
 * Answers which nodes found the cluster; none where it exists and this node only has to be heard. `undefined`: stopped
 * meanwhile.
 */
export async function findFounders(parts: FoundingDependencies): Promise<readonly string[] | undefined> {
  const { self, discovery, clock } = parts;
  const end = clock.now() + ABSENCE_TIMEOUT;
  let reportAt = end;
  while (!parts.stopped()) {
    const isEnough = (found: ReadonlyMap<string, Presence>) => successorAmong(self, found).missing.length === 0;
    const found = await discovery.survey(SURVEY_DURATION, isEnough);
    const settled = [...found.values()].filter(({ identity }) => identity !== "");
    if (settled.some(({ inheritance }) => inheritance !== 0)) return [];
    const other = settled.find(({ nodeId, leader }) => leader === nodeId);
    if (other !== undefined) throw new StartFailed(otherClusterText(other.nodeId));
    const successor = successorAmong(self, found);
    const hasWaited = clock.now() >= end;
    if (successor.missing.length === 0 || (successor.isCertain && hasWaited)) return [...successor.members].sort();
    if (clock.now() >= reportAt) {
      reportAt = clock.now() + REPORT_INTERVAL;
      parts.log.notice(waitingText(successor));
    }
    await sleep(clock, hasWaited ? SURVEY_INTERVAL : FIRST_INTERVAL);
  }
  return undefined;
}

function successorAmong(self: FoundingDependencies["self"], found: ReadonlyMap<string, Presence>): PreferredSuccessor {
  return chooseSuccessor([self, ...found.values()])!;
}

/** This node may be the last that knows the former state: that must not get lost on joining. */
function otherClusterText(leader: string): string {
  return `node ${
    JSON.stringify(leader)
  } leads a cluster with this ID that began without the state of the Go cluster, ` +
    "which this node holds. To have that state, stop all nodes and move the directories of those away that have none; " +
    "to do without it, move this node's directories away";
}

export function waitingText({ members, missing }: PreferredSuccessor): string {
  return `the state of the Go cluster ${members.join(", ")} is taken over once a majority of these nodes is there: ` +
    `waiting for ${missing.join(", ")}, where this server has to run, too`;
}
