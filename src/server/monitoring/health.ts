/** Summarizes the health of a server and its cluster in one line. */
import { type Alarm, traitsOf } from "../../protocol/monitoring/alarms.ts";
import { alarmOf } from "../../protocol/monitoring/older_alarms.ts";
import type { Finding } from "../../protocol/monitoring/diagnosis.ts";
import type { Client } from "../../streaming/mod.ts";
import type { Monitored } from "./pages.ts";
import { capitalized, NEAR } from "./wording.ts";
import { adminCommand } from "../../protocol/monitoring/remedies.ts";

export interface Health {
  /** `error`: clients are not served. `warning`: something needs an operator's attention. */
  readonly level: "ok" | "warning" | "error";
  readonly text: string;
}

export interface HealthProblem extends Pick<Finding, "code" | "remedy"> {
  readonly text: string;
  readonly alarm?: Alarm;
}

export const STARTING = "This server is starting";

export function healthOf(server: Monitored): Health {
  const failure = failureOf(server);
  if (failure !== undefined) return { level: "error", text: failure.text };
  const warnings = warningsOf(server);
  if (warnings.length > 0) return { level: "warning", text: capitalized(warnings.map(({ text }) => text).join("; ")) };
  return { level: "ok", text: healthyText(server) };
}

/** Disregards the store. While a disk is full, consumers and operators must still connect in order to free it. */
export function leaderHealthOf(server: Monitored): Health {
  const { cluster, problems } = server;
  if (server.leader === "unknown" && cluster === undefined && server.state !== "FT_STANDBY") {
    return { level: "error", text: STARTING };
  }
  if (cluster !== undefined && server.leader === "elsewhere" && isCatchingUp(cluster)) {
    return { level: "error", text: "This node is catching up" };
  }
  const cleared = { failure: "" };
  return healthOf({
    ...server,
    problems: { ...problems, ...cleared },
    ...cluster && { cluster: { ...cluster, ...cleared } },
  });
}

/** Such a node cannot stand in for another one, so a rolling update must not go on. */
function isCatchingUp(cluster: NonNullable<Monitored["cluster"]>): boolean {
  const { node_id: id, members, applied, alarms, alarm_details: details } = cluster;
  return applied === 0 || !members.some((member) => member.id === id && member.voter) ||
    alarms.map((text) => alarmOf(text, details)).some(({ kind, node }) => kind === "log_distrusted" && node === id);
}

/** Returns why clients are not served. */
export function failureOf({ state, leader, cluster, problems, isStarting }: Monitored): HealthProblem | undefined {
  const notServing = (text: string, { kind }: Pick<Alarm, "kind"> = { kind: "other" }): HealthProblem => ({
    code: "not_serving",
    text,
    remedy: traitsOf({ kind }).remedy,
  });
  if (state === "FAILED") return notServing("This server has failed: see the last [FTL] line of its log");
  if (state === "SHUTDOWN") return notServing("This server is shutting down");
  if (cluster !== undefined && leader === "unknown") {
    const text = "The cluster has no leader: clients are not served";
    return { code: "no_leader", text, remedy: "Start the stopped nodes, or repair the routes between them." };
  }
  const { failure = "" } = cluster ?? problems;
  if (failure !== "") {
    return notServing(capitalized(failure), alarmOf(failure, cluster?.alarm_details ?? problems.details));
  }
  return isStarting === true ? { code: "not_serving", text: STARTING, remedy: "Wait, and see its log." } : undefined;
}

export function warningsOf(server: Monitored): HealthProblem[] {
  const { cluster, problems, streaming, limits, files, losses, declaring = [] } = server;
  // Streams do not count towards `max_channels`.
  const size = streaming.channels.size - streaming.streams.size;
  const silent = [...streaming.clients.values()].filter(({ missedHeartbeats }) => missedHeartbeats > 0);
  const warnings: HealthProblem[] = [];
  const warn = (code: Finding["code"], text: string, remedy: string) => warnings.push({ code, text, remedy });
  for (const text of cluster?.alarms ?? problems.warnings) {
    const alarm = alarmOf(text, cluster?.alarm_details ?? problems.details);
    const { code, remedy } = traitsOf(alarm);
    warnings.push({ code, text, remedy, alarm });
  }
  if (losses.length > 0) {
    warn("data_lost", lossesText(losses), "Restore a backup on another server to read it there, and check the disk.");
  }
  if (server.isDuplicated === true) {
    warn(
      "configuration",
      "this server is standalone, but a route leads to another with its cluster ID, so both receive the same requests",
      "Restart it with the cluster's configuration, or give it another cluster ID.",
    );
  }
  const missing = cluster === undefined ? undefined : declaring.find((name) => !streaming.streams.has(name));
  if (missing !== undefined && server.leader === "here") {
    const text = `the declared stream ${JSON.stringify(missing)} does not exist yet`;
    warn("declaration_pending", text, "Start all nodes. The server keeps trying to create it.");
  }
  if (limits.max_channels > 0 && size > NEAR * limits.max_channels) {
    warn(
      "limit_near",
      `${size} of ${limits.max_channels} channels are in use`,
      "Remove channels, or raise max_channels.",
    );
  }
  if (files.max > 0 && files.open > NEAR * files.max) {
    warn("limit_near", `${files.open} of ${files.max} files are open`, "Raise the open file limit, and restart.");
  }
  if (silent[0] !== undefined) {
    warn(
      "client_silent",
      silentText(silent),
      `Restart the client, or run ${adminCommand("client evict", [silent[0].id])}.`,
    );
  }
  return warnings;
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
