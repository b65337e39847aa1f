/** Summarizes the health of a server and its cluster in one line. */
import type { Client } from "../../streaming/mod.ts";
import type { Monitored } from "./pages.ts";

export interface Health {
  /** `error`: clients are not served. `warning`: something needs an operator's attention. */
  readonly level: "ok" | "warning" | "error";
  readonly text: string;
}

/** The share of a limit at which a warning appears. */
const NEAR = 0.9;

export function healthOf(server: Monitored): Health {
  const failure = failureOf(server);
  if (failure !== undefined) return { level: "error", text: failure };
  const warnings = warningsOf(server);
  if (warnings.length > 0) return { level: "warning", text: sentence(warnings.join("; ")) };
  return { level: "ok", text: healthyText(server) };
}

function failureOf({ state, leader, cluster, problems }: Monitored): string | undefined {
  if (state === "FAILED") return "This server has failed: see the last [FTL] line of its log";
  if (state === "SHUTDOWN") return "This server is shutting down";
  if (cluster !== undefined && leader === "unknown") return "The cluster has no leader: clients are not served";
  const { failure = "" } = cluster ?? problems;
  return failure === "" ? undefined : sentence(failure);
}

function warningsOf({ cluster, problems, streaming, limits, files, losses }: Monitored): string[] {
  // Streams do not count towards `max_channels`.
  const size = streaming.channels.size - streaming.streams.size;
  const silent = [...streaming.clients.values()].filter(({ missedHeartbeats }) => missedHeartbeats > 0);
  return [
    ...(cluster?.alarms ?? problems.warnings),
    ...(losses.length === 0 ? [] : [lossesText(losses)]),
    ...(limits.max_channels > 0 && size > NEAR * limits.max_channels
      ? [`${size} of ${limits.max_channels} channels are in use`]
      : []),
    ...(files.max > 0 && files.open > NEAR * files.max ? [`${files.open} of ${files.max} files are open`] : []),
    ...(silent.length === 0 ? [] : [silentText(silent)]),
  ];
}

function silentText([first, ...others]: readonly Client[]): string {
  const more = others.length === 1 ? " and 1 other" : ` and ${others.length} others`;
  return `client ${first!.id}${others.length === 0 ? " does" : `${more} do`} not respond to heartbeats`;
}

function lossesText([first, ...others]: Monitored["losses"]): string {
  const more = others.length === 0 ? "" : `, and ${others.length} more: see /streaming/storez`;
  return `the store has lost data: ${first}${more}`;
}

function healthyText({ state, cluster }: Monitored): string {
  if (state === "FT_STANDBY") return "Standing by: another server is active";
  if (cluster === undefined) return "All is well";
  const voters = cluster.members.filter(({ voter }) => voter).length;
  return `All is well: ${cluster.leader} leads ${voters === 1 ? "1 node" : `${voters} nodes`}`;
}

function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
