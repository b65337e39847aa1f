/** The findings and the metrics of MQTT bridges. Only the leader has bridges. */
import type { BridgeStatus } from "../../ports/mqtt_bridges.ts";
import { sessionNameOf } from "../../protocol/bridge_settings.ts";
import { formatBytes, goDuration } from "../../protocol/measures.ts";
import type { Finding } from "../../protocol/monitoring/diagnosis.ts";
import { labelText } from "../../protocol/monitoring/metrics_text.ts";
import { adminCommand } from "../../protocol/monitoring/remedies.ts";
import { nanosFromMillis } from "../../protocol/units.ts";
import { table } from "./metrics_table.ts";
import { capitalized, counted, NEAR } from "./wording.ts";

export function diagnoseBridge(bridge: BridgeStatus): Finding[] {
  const { name, account, state, error, obstacles, recentDrop, dropped, queuedBytes, maxBytes } = bridge;
  const about = `bridge ${JSON.stringify(name)}${account === "$G" ? "" : ` of account ${JSON.stringify(account)}`}`;
  const findings: Finding[] = [];
  const add = (code: Finding["code"], cause: string, remedy: string) =>
    findings.push({ code, level: "warning", about, cause, remedy });
  if (state === "removed") {
    const removal = adminCommand("session rm", [sessionNameOf(name)], account === "$G" ? [] : ["--account", account]);
    const remedy = `Configure it again under that name to send them, or delete them with ${removal}.`;
    add("bridge_removed", `It is no longer configured. ${backlogText(bridge)}`, remedy);
  }
  if (error !== undefined) {
    add("bridge_disconnected", `It is not connected: ${error.cause}. ${backlogText(bridge)}`, error.remedy);
  }
  for (const { cause, remedy } of obstacles) add("bridge_blocked", `${cause} ${backlogText(bridge)}`, remedy);
  if (recentDrop !== undefined) {
    const cause = `It has dropped ${counted(dropped, "message", "messages")}. ${capitalized(recentDrop.cause)}.`;
    add("bridge_dropping", cause, recentDrop.remedy);
  }
  if (maxBytes > 0 && (bridge.isFull || queuedBytes >= NEAR * maxBytes)) {
    const effect = bridge.discardsOld ? "it drops its oldest messages" : "its publishers are refused";
    const [limit, key] = bridge.lacksMemory === true
      ? ["the memory limit", "the memory limit and restart"]
      : ["max_bytes", 'its "max_bytes" and reload'];
    add(
      bridge.isFull ? "queue_full" : "limit_near",
      `Its queue holds ${formatBytes(queuedBytes)} of ${formatBytes(maxBytes)}. At ${limit}, ${effect}.`,
      `Let the bridge send its backlog, or raise ${key}.`,
    );
  }
  return findings;
}

function backlogText({ backlog, oldestAge }: BridgeStatus): string {
  if (backlog === 0) return "No message waits.";
  const age = goDuration(nanosFromMillis(1_000 * Math.floor(oldestAge / 1_000)));
  return `${counted(backlog, "message waits", "messages wait")}, the oldest for ${age}.`;
}

/** `address` is the value of the label `server_id`. */
export function bridgeMetrics(bridges: readonly BridgeStatus[], address: string): string {
  const labelsOf = ({ account, name }: BridgeStatus) => ({ account, bridge: name, server_id: address });
  const ifConfigured = (value: (bridge: BridgeStatus) => number) => (bridge: BridgeStatus) =>
    bridge.state === "removed" ? undefined : value(bridge);
  return table(bridges, (bridge) => labelText(labelsOf(bridge)), [
    ["nss_bridge_connected", "gauge", "1 while a bridge is connected", ifConfigured((b) => +(b.state === "connected"))],
    ["nss_bridge_blocked", "gauge", "1 while something is refused", ifConfigured((b) => +(b.obstacles.length > 0))],
    ["nss_bridge_backlog_messages", "gauge", "Messages that wait in its queue and streams", (b) => b.backlog],
    ["nss_bridge_oldest_seconds", "gauge", "The age of the oldest of them", (b) => Math.floor(b.oldestAge / 1_000)],
    ["nss_bridge_queued_bytes", "gauge", "The size of its queue", (b) => b.queuedBytes],
    ["nss_bridge_max_bytes", "gauge", "The limit of its queue", (b) => b.maxBytes || undefined],
    ["nss_bridge_queue_full", "gauge", "1 while its queue is full", ifConfigured((b) => +b.isFull)],
    ["nss_bridge_sent_total", "counter", "Messages that the remote has accepted", ifConfigured((b) => b.sent)],
    ["nss_bridge_received_total", "counter", "Messages taken from the remote", ifConfigured((b) => b.received)],
    ["nss_bridge_dropped_total", "counter", "Messages that it has dropped", ifConfigured((b) => b.dropped)],
  ]) + table(bridges, (bridge) => labelText({ ...labelsOf(bridge), error: bridge.error?.cause ?? "" }), [
    ["nss_bridge_error", "gauge", "Why it is not connected, in a label", ({ error }) => error && 1],
  ]);
}
