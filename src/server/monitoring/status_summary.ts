/** The status page's totals and its headline. */
import type { Finding, FindingCode } from "../../protocol/monitoring/diagnosis.ts";
import type { Pauses } from "../../ports/time_slices.ts";
import { pauseLeft } from "../../protocol/jetstream/mod.ts";
import { isIndexed } from "../../streaming/mod.ts";
import { conditionNameOf, undeliveredTo } from "../../streaming/inspection.ts";
import { isAcknowledging, isUncollected, needsAttention } from "./consumer_diagnosis.ts";
import { type Health, healthOf } from "./health.ts";
import { diagnoseWithheld } from "./withheld_diagnosis.ts";
import { diagnoseDevices } from "./device_reports.ts";
import { diagnoseFleet } from "./fleet_reports.ts";
import { diagnoseMqtt } from "./mqtt_diagnosis.ts";
import type { Monitored } from "./pages.ts";
import { diagnoseAccounts, diagnoseNodes, diagnoseStorage } from "./server_diagnosis.ts";
import { kindOf, type StreamKind } from "./status_streams.ts";
import { diagnoseStream } from "./stream_diagnosis.ts";

export interface Summary {
  /** Streams count with the size that `STREAM.INFO` reports. */
  msgs: number;
  bytes: number;
  /** The lag of the slowest consumer or subscription. */
  lag: number;
  /** Rows by tab. Channels and subscriptions are those that STAN clients can use; `stream_channels` are also streams. */
  readonly tabs: Record<
    StreamKind | "consumers" | "channels" | "subscriptions" | "clients" | "stream_channels",
    number
  >;
  readonly stalled: Record<"consumers" | "subscriptions", number>;
  /** Consumers that have undelivered messages and no client that requests them, but are not stalled. */
  unattended: number;
  /** Consumers that have given up on a message. */
  exhausted: number;
  /** Whether a stream has a mirror or a source. */
  hasCopies: boolean;
  /** The findings about nodes, limits and streams. Those about a consumer are in its row. */
  readonly findings: Finding[];
}

export async function summarize(server: Monitored, pauses: Pauses): Promise<Summary> {
  const { streaming, stores, jetstream, leader, now } = server;
  const summary: Summary = {
    ...{ msgs: 0, bytes: 0, lag: 0, unattended: 0, exhausted: 0 },
    hasCopies: false,
    findings: [
      ...diagnoseNodes(server),
      ...diagnoseStorage(server),
      ...diagnoseAccounts(server, () => true),
      ...diagnoseMqtt(server, () => true),
      ...diagnoseWithheld(server, () => true),
      ...diagnoseDevices(server, () => true),
      ...diagnoseFleet(server, () => true),
    ],
    tabs: {
      ...{ streams: 0, buckets: 0, objects: 0, consumers: 0 },
      ...{ channels: 0, stream_channels: 0, subscriptions: 0, clients: streaming.clients.size },
    },
    stalled: { consumers: 0, subscriptions: 0 },
  };
  for (const channel of streaming.channels.values()) {
    const log = stores.get(channel.name)?.messages;
    const stream = jetstream && channel.stream;
    const contents = jetstream === undefined || channel.stream === undefined ? log : jetstream.contents(channel);
    summary.msgs += contents?.count ?? 0;
    summary.bytes += contents?.bytes ?? 0;
    if (!isIndexed(channel)) summary.tabs.channels++;
    if (stream !== undefined) {
      if (!isIndexed(channel)) summary.tabs.stream_channels++;
      summary.tabs[kindOf(stream.config)]++;
      summary.hasCopies ||= stream.config.mirror !== undefined || stream.config.sources !== undefined;
      for (const finding of diagnoseStream(server, channel)) summary.findings.push(finding);
    }
    for (const subscription of channel.subscriptions.values()) {
      if (pauses.isDue) await pauses.pause();
      // Other work runs during a pause, and may delete either.
      if (streaming.channels.get(channel.name)?.subscriptions.get(subscription.id) !== subscription) continue;
      summary.lag = Math.max(summary.lag, undeliveredTo(subscription, log?.first ?? 0) + subscription.pending.size);
      const { consumer } = subscription;
      const tab = consumer === undefined ? "subscriptions" : "consumers";
      summary.tabs[tab]++;
      if ((consumer?.dispatch.undeliverable.size ?? 0) > 0) summary.exhausted++;
      if (consumer !== undefined && pauseLeft(consumer.config, now) > 0n) continue;
      const state = conditionNameOf(subscription, log?.first ?? 0, leader);
      const isHeldUp = state === "unasked" && leader === "here" && consumer !== undefined &&
        isUncollected(server, consumer);
      if (isHeldUp || needsAttention(server, subscription, state)) summary.stalled[tab]++;
      else if (state === "unasked" && !isAcknowledging(server, subscription)) summary.unattended++;
    }
    if (pauses.isDue) await pauses.pause();
  }
  return summary;
}

/** Extends {@link healthOf} with problems that do not keep the server from serving clients. */
export function headlineOf(server: Monitored, summary: Summary): Health {
  const { tabs, unattended, findings } = summary;
  const health = healthOf(server);
  if (health.level === "error") return health;
  const affected = (wanted: FindingCode) =>
    new Set(findings.filter(({ code, level }) => code === wanted && level !== "notice").map(({ about }) => about)).size;
  const warnings = [
    ...(health.level === "warning" ? [health.text] : []),
    ...deliveryProblems(summary),
    ...affected("nodes_differ") > 0 ? ["the settings of the nodes differ"] : [],
    ...counted(affected("exhausted"), "stream keeps exhausted messages", "streams keep exhausted messages"),
    ...counted(
      affected("source_failing"),
      "stream cannot replicate its source",
      "streams cannot replicate their sources",
    ),
    ...counted(affected("source_lagging"), "stream lags its source", "streams lag their sources"),
    ...counted(
      affected("source_silent"),
      "stream has no contact with its source",
      "streams have no contact with their sources",
    ),
    ...counted(affected("source_missed"), "stream has missed messages", "streams have missed messages"),
    ...counted(affected("source_unverified"), "stream may have missed messages", "streams may have missed messages"),
    ...counted(affected("bridge_disconnected"), "bridge is disconnected", "bridges are disconnected"),
    ...counted(affected("bridge_blocked"), "bridge is blocked", "bridges are blocked"),
    ...counted(affected("bridge_dropping"), "bridge has dropped messages", "bridges have dropped messages"),
    ...counted(affected("bridge_removed"), "removed bridge keeps messages", "removed bridges keep messages"),
    ...counted(affected("withheld"), "sender's messages are withheld", "senders' messages are withheld"),
    ...affected("host_offline") > 0 ? ["edge hosts are offline"] : [],
    ...affected("host_behind") + affected("host_problem") > 0 ? ["edge hosts have problems"] : [],
    ...findings.some(({ code, level }) => code.startsWith("device_") && level !== "notice")
      ? ["devices have troubles"]
      : [],
    ...counted(affected("queue_full"), "MQTT queue is full", "MQTT queues are full"),
    ...counted(affected("limit_near"), "limit is near", "limits are near"),
    ...counted(affected("node_behind"), "node is behind", "nodes are behind"),
    ...counted(
      server.startupProblems?.length ?? 0,
      "problem is in the configuration",
      "problems are in the configuration",
    ),
  ];
  if (warnings.length > 0) return { level: "warning", text: warnings.join("; ") };
  const delivers = tabs.consumers + tabs.subscriptions > 0 || summary.hasCopies || server.mqtt !== undefined;
  if (server.leader === "elsewhere" && server.cluster !== undefined && delivers) {
    return {
      level: "ok",
      text: `All is well on this follower; only the leader, ${server.cluster.leader}, monitors delivery`,
    };
  }
  const [waiting] = counted(unattended, "consumer has", "consumers have");
  if (waiting === undefined) return health;
  return { level: "ok", text: `Serving clients; ${waiting} messages that no client is requesting` };
}

/** Counts the problems whose findings are in the rows of consumers and subscriptions. */
export function deliveryProblems({ stalled, exhausted }: Summary): string[] {
  return [
    ...counted(stalled.consumers, "consumer is stalled", "consumers are stalled"),
    ...counted(stalled.subscriptions, "subscription is stalled", "subscriptions are stalled"),
    ...counted(exhausted, "consumer has exhausted deliveries", "consumers have exhausted deliveries"),
  ];
}

function counted(count: number, singular: string, plural: string): string[] {
  return count === 0 ? [] : [`${count} ${count === 1 ? singular : plural}`];
}
