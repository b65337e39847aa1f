/**
 * Starts a node that has a Go server's log. It founds a cluster with a majority of the former members, or joins theirs.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Discovery, Presence } from "../members/mod.ts";
import { chooseDonor, type Claim, type Donor } from "./claims.ts";

export interface FoundingDependencies {
  readonly self: Claim & { readonly nodeId: string };
  readonly discovery: Discovery;
  readonly clock: Clock;
  readonly log: Log;
  stopped(): boolean;
}

const SURVEY_DURATION: Millis = 150;
/** How long a majority waits for the remaining members, whose logs may be the most up to date. */
const ABSENCE_TIMEOUT: Millis = 2000;
/** The interval between surveys: short while all nodes may be starting, longer later. */
const FIRST_INTERVAL: Millis = 20, SURVEY_INTERVAL: Millis = 250;
/** A waiting node logs its reason this often. */
const REPORT_INTERVAL: Millis = 10_000;

/** Returns the founders, an empty list if the cluster already exists, or `undefined` if this node stops first. */
export async function findFounders(deps: FoundingDependencies): Promise<readonly string[] | undefined> {
  const { self, discovery, clock } = deps;
  const end = clock.now() + ABSENCE_TIMEOUT;
  let reportAt = end;
  while (!deps.stopped()) {
    const isEnough = (found: ReadonlyMap<string, Presence>) => donorAmong(self, found).missing.length === 0;
    const found = await discovery.survey(SURVEY_DURATION, isEnough);
    const established = [...found.values()].filter(({ identity }) => identity !== "");
    if (established.some(({ inheritance }) => inheritance !== 0)) return [];
    const other = established.find(({ nodeId, leader }) => leader === nodeId);
    if (other !== undefined) throw new StartFailed(otherClusterText(other.nodeId));
    const donor = donorAmong(self, found);
    const hasWaited = clock.now() >= end;
    if (donor.missing.length === 0 || (donor.isCertain && hasWaited)) return [...donor.members].sort();
    if (clock.now() >= reportAt) {
      reportAt = clock.now() + REPORT_INTERVAL;
      deps.log.notice(waitingText(donor));
    }
    await sleep(clock, hasWaited ? SURVEY_INTERVAL : FIRST_INTERVAL);
  }
  return undefined;
}

function donorAmong(self: FoundingDependencies["self"], found: ReadonlyMap<string, Presence>): Donor {
  return chooseDonor([self, ...found.values()])!;
}

/** This node may hold the last copy of the former state, which joining would discard. */
function otherClusterText(leader: string): string {
  return `node ${
    JSON.stringify(leader)
  } leads a cluster with this ID that began without the state of the Go cluster, ` +
    "which this node holds. To have that state, stop all nodes and move the directories of those away that have none; " +
    "to do without it, move this node's directories away";
}

export function waitingText({ members, missing }: Donor): string {
  return `the state of the Go cluster ${members.join(", ")} is taken over once a majority of these nodes is there: ` +
    `waiting for ${missing.join(", ")}, where this server has to run, too`;
}
