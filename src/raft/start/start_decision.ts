/** Decides how a node without state starts: it founds a cluster with its peers, bootstraps one alone, or joins one. */
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Discovery, Presence } from "../members/mod.ts";
import type { CheckedOptions } from "../raft_options.ts";
import { bootstrapSubject } from "../wire/mod.ts";

/** The length of one survey by a node with peers. An established cluster replies at once. */
const SURVEY_DURATION: Millis = 150;
/** How long a node surveys before it founds a cluster without its peers. The NATS servers may have to connect first. */
const FOUNDING_TIMEOUT: Millis = 2000;

export interface StartDependencies {
  readonly options: CheckedOptions;
  readonly nodeId: string;
  readonly boot: string;
  readonly discovery: Discovery;
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly log: Log;
}

export interface StartDecision {
  /** The founders of a new cluster; empty if this node joins. */
  readonly founders: readonly string[];
  /**
   * The initial term. For a founder that may have lost its disk, it is one in which the founder cannot have voted or
   * led.
   */
  readonly term: number;
}

export const JOIN_DECISION: StartDecision = { founders: [], term: 0 };

/** Throws StartFailed. */
export async function decideStart(deps: StartDependencies): Promise<StartDecision> {
  const { options } = deps;
  if (options.peers.length > 0) return await form(deps);
  return options.bootstrap ? { founders: await bootstrap(deps), term: 0 } : JOIN_DECISION;
}

/**
 * If any node knows a cluster, this node must join it, because it may be a founder that has forgotten its votes.
 * Otherwise all founders must reply or stay silent for a while, in which a node that knew a cluster would have replied.
 */
async function form({ options, discovery, nodeId, clock }: StartDependencies): Promise<StartDecision> {
  const end = clock.now() + FOUNDING_TIMEOUT;
  for (;;) {
    // The survey continues even if a cluster is found, to detect another process with this node's id.
    const found = await discovery.survey(SURVEY_DURATION, (so) => allAreNew(so, options.peers));
    const others = [...found.values()];
    if (others.some((one) => one.identity !== "")) return JOIN_DECISION;
    if (!allAreNew(found, options.peers) && clock.now() < end) continue;
    return { founders: [nodeId, ...options.peers].sort(), term: firstTerm(others) };
  }
}

/** See {@link StartDecision.term}. */
export function firstTerm(others: readonly Presence[]): number {
  const last = others.reduce((term, one) => Math.max(term, one.term), 0);
  return last === 0 ? 0 : last + 1;
}

/** Whether all `peers` have replied and none knows a cluster, so that there is nothing to wait for. */
function allAreNew(found: ReadonlyMap<string, Presence>, peers: readonly string[]): boolean {
  const names = new Set([...found.values()].filter((one) => one.identity === "").map((one) => one.nodeId));
  return names.size === found.size && peers.every((peer) => names.has(peer));
}

async function bootstrap(
  { options, discovery, nodeId, boot, log, bus }: StartDependencies,
): Promise<readonly string[]> {
  const alive = (found: ReadonlyMap<string, Presence>) =>
    [...found.values()].find((one) => one.identity !== "" || one.founders !== "");
  const rival = (found: ReadonlyMap<string, Presence>) => [...found.values()].find((one) => one.bootstrapping);
  const found = await discovery.survey(FOUNDING_TIMEOUT, (so) => alive(so) !== undefined);
  const member = alive(found);
  if (member !== undefined) {
    throw new StartFailed(
      `cluster ${JSON.stringify(options.clusterId)} already exists: node ${JSON.stringify(member.nodeId)} responds. ` +
        `Start without -cluster_bootstrap to join it`,
    );
  }
  const other = rival(found);
  if (other !== undefined) {
    const text = `Server ${other.nodeId} was also started with -cluster_bootstrap`;
    if (other.nodeId < nodeId || (other.nodeId === nodeId && other.boot < boot)) throw new StartFailed(text);
    log.error(text);
  }
  announce(bus, options.clusterId, boot);
  return [nodeId];
}

/** Tells Go servers, which listen on this subject, that this node bootstraps. */
function announce(bus: MessageBus, clusterId: string, boot: string): void {
  bus.publish(new TextEncoder().encode(bootstrapSubject(clusterId)), new TextEncoder().encode(boot));
}
