/**
 * Forms a cluster from nodes that know only their minimum number. The node with the lowest id names all that are present
 * as founders, so that the first commit already needs a quorum of them. Later nodes join.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { Millis } from "../../protocol/units.ts";
import { type Discovery, listedIds } from "../members/mod.ts";
import { firstTerm, JOIN_DECISION, type StartDecision } from "./start_decision.ts";

export interface MeetingDependencies {
  readonly nodeId: string;
  /** A majority of the final number of nodes, so that no two groups can each found a cluster. */
  readonly least: number;
  readonly discovery: Discovery;
  readonly clock: Clock;
  readonly log: Log;
  stopped(): boolean;
}

const SURVEY_DURATION: Millis = 150;
/** The set of nodes must be stable for this long, so that a newcomer sees the founder before the cluster is founded. */
const SETTLING_TIME: Millis = 1_000;
/** A waiting node logs its reason this often. */
const REPORT_INTERVAL: Millis = 10_000;

/** Returns `undefined` if this node stops first. */
export async function meet(deps: MeetingDependencies): Promise<StartDecision | undefined> {
  const { nodeId, least, discovery, clock, log } = deps;
  let [present, since] = ["", clock.now()];
  let reportAt = since + REPORT_INTERVAL;
  while (!deps.stopped()) {
    const found = [...(await discovery.survey(SURVEY_DURATION)).values()];
    if (found.some(({ identity }) => identity !== "")) return JOIN_DECISION;
    const named = found.map(({ founders }) => listedIds(founders)).find(({ length }) => length > 0);
    if (named !== undefined) {
      return named.includes(nodeId) ? { founders: named, term: firstTerm(found) } : JOIN_DECISION;
    }
    const names = [nodeId, ...found.map((one) => one.nodeId)].sort();
    const now = clock.now();
    if (names.join() !== present) [present, since] = [names.join(), now];
    const isWhole = names.length >= least && new Set(names).size === names.length;
    if (isWhole && names[0] === nodeId && now >= since + SETTLING_TIME) {
      return { founders: names, term: firstTerm(found) };
    }
    if (isWhole || now < reportAt) continue;
    reportAt = now + REPORT_INTERVAL;
    log.notice(`the cluster begins when ${least} of its nodes are there: so far ${names.join(", ")}`);
  }
  return undefined;
}
