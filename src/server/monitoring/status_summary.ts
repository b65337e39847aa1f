/** The status page's totals and its headline. */
import { pauseLeft } from "../../protocol/jetstream/mod.ts";
import { conditionNameOf, isIndexed, isStalled } from "../../streaming/mod.ts";
import { type Health, healthOf } from "./health.ts";
import type { Monitored } from "./pages.ts";
import { kindOf, type StreamKind } from "./status_streams.ts";

export interface Summary {
  /** Streams count with the size that `STREAM.INFO` reports. */
  msgs: number;
  bytes: number;
  /** Rows by tab. Channels and subscriptions are those that STAN clients can use; `stream_channels` are also streams. */
  readonly tabs: Record<
    StreamKind | "consumers" | "channels" | "subscriptions" | "clients" | "stream_channels",
    number
  >;
  readonly stalled: Record<"consumers" | "subscriptions", number>;
  /** Consumers that have undelivered messages and no client that requests them, but are not stalled. */
  unattended: number;
  /** Streams whose mirror or source reports an error. */
  failingSources: number;
}

export function summarize(server: Monitored): Summary {
  const { streaming, stores, jetstream, leader, now } = server;
  const summary: Summary = {
    ...{ msgs: 0, bytes: 0, unattended: 0, failingSources: 0 },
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
      if (jetstream!.sources(channel).some(({ error }) => error !== undefined)) summary.failingSources++;
    }
    for (const subscription of channel.subscriptions.values()) {
      const { consumer } = subscription;
      const tab = consumer === undefined ? "subscriptions" : "consumers";
      summary.tabs[tab]++;
      if (consumer !== undefined && pauseLeft(consumer.config, now) > 0n) continue;
      const state = conditionNameOf(subscription, log?.first ?? 0, leader);
      if (isStalled(subscription, state)) summary.stalled[tab]++;
      else if (state === "unasked") summary.unattended++;
    }
  }
  return summary;
}

/** Extends {@link healthOf} with problems that do not keep the server from serving clients. */
export function headlineOf(server: Monitored, { tabs, stalled, unattended, failingSources }: Summary): Health {
  const health = healthOf(server);
  if (health.level === "error") return health;
  const warnings = [
    ...(health.level === "warning" ? [health.text] : []),
    ...counted(stalled.consumers, "consumer is stalled", "consumers are stalled"),
    ...counted(stalled.subscriptions, "subscription is stalled", "subscriptions are stalled"),
    ...counted(failingSources, "stream cannot replicate its source", "streams cannot replicate their sources"),
    ...counted(server.startupProblems?.length ?? 0, "problem was found at start-up", "problems were found at start-up"),
  ];
  if (warnings.length > 0) return { level: "warning", text: warnings.join("; ") };
  if (server.leader === "elsewhere" && server.cluster !== undefined && tabs.consumers + tabs.subscriptions > 0) {
    return {
      level: "ok",
      text: `All is well on this follower; only the leader, ${server.cluster.leader}, monitors delivery`,
    };
  }
  const [waiting] = counted(unattended, "consumer has", "consumers have");
  if (waiting === undefined) return health;
  return { level: "ok", text: `Serving clients; ${waiting} messages that no client is requesting` };
}

function counted(count: number, singular: string, plural: string): string[] {
  return count === 0 ? [] : [`${count} ${count === 1 ? singular : plural}`];
}
