/** The findings, the metrics and the page's rows of a hub's fleet. All hosts with one problem are one finding. */
import type { Fleet, FleetHost } from "../../ports/mqtt_fleet.ts";
import { goDuration } from "../../protocol/measures.ts";
import type { Finding } from "../../protocol/monitoring/diagnosis.ts";
import { BEHIND_SECONDS, isBehind } from "../../protocol/monitoring/host_status.ts";
import { byName, hostView } from "../../protocol/monitoring/host_views.ts";
import { labelText } from "../../protocol/monitoring/metrics_text.ts";
import { adminCommand } from "../../protocol/monitoring/remedies.ts";
import { nanosFromMillis } from "../../protocol/units.ts";
import { table } from "./metrics_table.ts";
import type { Monitored } from "./pages.ts";
import { sortedPage } from "./paging.ts";
import type { ListPage, ListQuery } from "./status_query.ts";
import { counted } from "./wording.ts";

const NAMED_MAX = 10;
/** Hosts choose their codes, so the number of findings needs a limit. */
const CODES_MAX = 50;
const LIST = adminCommand("fleet ls", []);

export function diagnoseFleet({ mqtt }: Monitored, isIncluded: (account: string) => boolean): Finding[] {
  const fleet = mqtt?.fleet;
  if (fleet === undefined || !isIncluded(fleet.account)) return [];
  const findings: Finding[] = [];
  const add = (code: Finding["code"], level: Finding["level"], cause: string, remedy: string) =>
    findings.push({ code, level, about: "fleet", cause, remedy });
  const online = fleet.hosts.filter(({ offlineFor }) => offlineFor === undefined);
  const offline = fleet.hosts.filter((host) => isOverdue(fleet, host));
  if (offline.length > 0) {
    const retire = adminCommand("retained rm", [fleet.status.replace("+", "HOST")], accountOption(fleet));
    const since = ({ age }: FleetHost) => ` (for ${goDuration(nanosFromMillis(age - age % 1_000))})`;
    const remedy = `Check their power and line. Their readings wait there. Retire a host for good with ${retire}.`;
    add("host_offline", "warning", `${hostsText(offline, "is offline", "are offline", since)}.`, remedy);
  }
  const behind = online.filter(({ status }) => status !== undefined && isBehind(status));
  if (behind.length > 0) {
    const backlog = ({ status }: FleetHost) => ` (${status?.backlog ?? 0} messages)`;
    const [one, several] = ["is", "are"].map((verb) => `${verb} more than ${BEHIND_SECONDS / 60} minutes behind`);
    const remedy =
      `Wait if ${LIST} shows that the backlogs shrink. Otherwise the line is too slow, or the host reports why.`;
    add("host_behind", "warning", `${hostsText(behind, one ?? "", several ?? "", backlog)}.`, remedy);
  }
  for (const [code, hosts] of hostsByCode(online).entries().take(CODES_MAX)) {
    const [first] = hosts.sort(byName);
    const { about = "", cause = "" } = first?.status?.findings.find((each) => each.code === code) ?? {};
    const example = cause === "" ? "" : ` The first says: ${JSON.stringify(`${about}: ${cause}`)}`;
    const remedy = `Run "doctor" on such a host for the remedy. ${LIST} lists all.`;
    add("host_problem", "warning", `${hostsText(hosts, `reports ${code}`, `report ${code}`)}.${example}`, remedy);
  }
  const unreadable = online.filter(({ status }) => status === undefined);
  if (unreadable.length > 0) {
    const cause = `${hostsText(unreadable, "has a message that is no status", "have messages that are no status")}.`;
    add("host_unreadable", "notice", cause, `Publish nothing else on ${JSON.stringify(fleet.status)}.`);
  }
  if (fleet.isLoading) add("not_examined", "notice", "The hosts' statuses are being read.", "Wait a moment.");
  if (fleet.isCut) {
    add("limit_near", "warning", `Only ${fleet.hosts.length} hosts are watched.`, "Retire some, and restart.");
  }
  return findings;
}

function isOverdue({ offlineAfter }: Fleet, { offlineFor }: FleetHost): boolean {
  return offlineFor !== undefined && offlineFor >= offlineAfter;
}

function accountOption({ account }: Fleet): string[] {
  return account === "$G" ? [] : ["--account", account];
}

function codesOf({ status }: FleetHost): string[] {
  return [...new Set(status?.findings.map(({ code }) => code))];
}

function hostsByCode(hosts: readonly FleetHost[]): Map<string, FleetHost[]> {
  const pairs = hosts.flatMap((host) => codesOf(host).map((code) => ({ code, host })));
  const groups = [...Map.groupBy(pairs, ({ code }) => code)].sort(([, a], [, b]) => b.length - a.length);
  return new Map(groups.map(([code, group]) => [code, group.map(({ host }) => host)]));
}

function hostsText(hosts: FleetHost[], one: string, several: string, detail = (_host: FleetHost) => ""): string {
  const named = sortedPage(hosts, byName, { offset: 0, limit: NAMED_MAX });
  const more = hosts.length > named.length ? `, and ${hosts.length - named.length} more` : "";
  return `${counted(hosts.length, `host ${one}`, `hosts ${several}`)}: ` +
    `${named.map((host) => JSON.stringify(host.name) + detail(host)).join(", ")}${more}`;
}

/** `address` is the value of the label `server_id`. */
export function fleetMetrics({ mqtt }: Monitored, address: string): string {
  const fleet = mqtt?.fleet;
  if (fleet === undefined) return "";
  const hosts = fleet.hosts.filter(({ status }) => status !== undefined);
  const labelsOf = ({ name }: FleetHost, more = {}) => labelText({ host: name, ...more, server_id: address });
  const ifOnline = (key: "backlog" | "oldest_seconds" | "disk_free" | "memory" | "devices") => (host: FleetHost) =>
    host.offlineFor === undefined ? host.status?.[key] : undefined;
  const problems = hosts.filter(({ offlineFor }) => offlineFor === undefined)
    .flatMap((host) => codesOf(host).map((code) => labelsOf(host, { code })));
  return table(hosts, (host) => labelsOf(host), [
    [
      "nss_host_offline",
      "gauge",
      "1 once an edge host has been offline for offline_after",
      (h) => +isOverdue(fleet, h),
    ],
    [
      "nss_host_offline_seconds",
      "gauge",
      "For how long it has been offline",
      (h) => Math.floor((h.offlineFor ?? 0) / 1_000),
    ],
    ["nss_host_backlog_messages", "gauge", "Messages that wait there", ifOnline("backlog")],
    ["nss_host_oldest_seconds", "gauge", "The age of the oldest of them", ifOnline("oldest_seconds")],
    ["nss_host_disk_free_bytes", "gauge", "Its free disk space", ifOnline("disk_free")],
    ["nss_host_memory_bytes", "gauge", "Its memory use", ifOnline("memory")],
    ["nss_host_devices", "gauge", "Its connected MQTT clients", ifOnline("devices")],
  ]) + table(hosts, (host) => labelsOf(host, { release: host.status?.release ?? "" }), [
    ["nss_host_info", "gauge", "Its release, in a label", () => 1],
  ]) + table(problems, (labels) => labels, [["nss_host_problem", "gauge", "What its doctor reports", () => 1]]);
}

/** Hosts that need attention come first. */
export function hostRows({ mqtt }: Monitored, query: ListQuery): ListPage {
  const found = (mqtt?.fleet?.hosts ?? []).map(hostView).filter(({ name, state, release, findings }) =>
    `${name} ${state} ${release} ${findings.map(({ code }) => code).join(" ")}`.toLowerCase().includes(query.search)
  );
  const rank = ({ state }: { readonly state: string }) => query.sort === "name" ? 0 : Number(state === "ok");
  return { total: found.length, rows: sortedPage(found, (a, b) => rank(a) - rank(b) || byName(a, b), query) };
}
