/**
 * How nodes begin that do not know each other's names, only how many they are at least: the first of them by name founds a
 * cluster, and the others join it.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Discovery } from "../members/mod.ts";

export interface MeetingDependencies {
  readonly nodeId: string;
  /** More than half of all that there will be, so that no two parts of them found a cluster each. */
  readonly least: number;
  readonly discovery: Discovery;
  readonly clock: Clock;
  readonly log: Log;
  stopped(): boolean;
}

const SURVEY_DURATION: Millis = 150;
/** For so long the same nodes have to be there: whoever came meanwhile knows of the first one before it founds anything. */
const SETTLING_TIME: Millis = 1_000;
/** A node that waits says so this often. */
const REPORT_INTERVAL: Millis = 10_000;

/** Answers this node if it is to found the cluster, none if it joins one; `undefined`: stopped meanwhile. */
export async function meet(parts: MeetingDependencies): Promise<readonly string[] | undefined> {
  const { nodeId, least, discovery, clock, log } = parts;
  let [present, since] = ["", clock.now()];
  let reportAt = since + REPORT_INTERVAL;
  while (!parts.stopped()) {
    const found = [...(await discovery.survey(SURVEY_DURATION)).values()];
    if (found.some(({ identity, founders }) => identity !== "" || founders !== "")) return [];
    const names = [nodeId, ...found.map((one) => one.nodeId)].sort();
    const now = clock.now();
    if (names.join() !== present) [present, since] = [names.join(), now];
    const isWhole = names.length >= least && new Set(names).size === names.length;
    if (isWhole && names[0] === nodeId && now >= since + SETTLING_TIME) return [nodeId];
    if (isWhole || now < reportAt) continue;
    reportAt = now + REPORT_INTERVAL;
    log.notice(`the cluster begins when ${least} of its nodes are there: so far ${names.join(", ")}`);
  }
  return undefined;
}
