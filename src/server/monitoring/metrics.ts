/**
 * `/metrics` for Prometheus. `nss_server_…` and `nss_chan_…` keep the names and labels of the NATS exporter;
 * the other metrics are additions. Channels and subscriptions are listed up to a limit; sums are over all.
 */
import type { ClusterPage, Role } from "../../ports/journal.ts";
import { Histogram } from "../../protocol/monitoring/histogram.ts";
import { ALL_TIERS } from "../../protocol/jetstream/account_limits.ts";
import type { Page } from "../../protocol/json/json_page.ts";
import { family, histogram, labelText, METRICS_TYPE, type MetricType } from "../../protocol/monitoring/metrics_text.ts";
import type { Nanos } from "../../protocol/units.ts";
import { type Backlog, backlogOf, type Channel, durablesOf, ownerOf, type Subscription } from "../../streaming/mod.ts";
import type { MessageTimes } from "./message_times.ts";
import { healthOf } from "./health.ts";
import { table } from "./metrics_table.ts";
import { natsMetrics } from "./nats_metrics.ts";
import { localTime, type Monitored, totals } from "./pages.ts";
import { pageOf, paging } from "./paging.ts";
import { problemMetrics } from "./problem_metrics.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { memoryMetrics } from "./memory_metrics.ts";

/** The maximum number of subscriptions, and of durables, in one response. Each takes about ten lines. */
const SUBSCRIPTIONS_MAX = 2048;

/** The additional input of `/metrics`. */
export interface Measured extends Monitored {
  /** The value of the label `server_id`: the requested address, as with the exporter. */
  readonly address: string;
  /** The NATS server's pages by name; none with an external server. */
  readonly nats: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  readonly publishing?: Histogram;
  readonly syncs?: Histogram;
  readonly removals?: object;
  /** Publishes that were refused, by reason. */
  readonly refusals?: object;
}

/** The channels, subscriptions and durables that one response lists. */
interface Listed {
  readonly channels: readonly Channel[];
  readonly subscriptions: readonly Subscription[];
  readonly durables: readonly Backlog[];
  /** The timestamp of each durable's oldest unacknowledged message. */
  readonly oldest: ReadonlyMap<Backlog, Nanos>;
}

/** Returns all metrics; `offset` and `limit` choose the channels. */
export async function metricsPage(server: Measured, query: URLSearchParams, times: MessageTimes): Promise<Page> {
  const pauses = new Pauses(times.clock);
  const channels = pageOf(server.streaming.channels, paging(query));
  const durables: Backlog[] = [];
  const subscriptions: Subscription[] = [];
  for (const channel of channels) {
    if (subscriptions.length >= SUBSCRIPTIONS_MAX) break;
    subscriptions.push(...channel.subscriptions.values().take(SUBSCRIPTIONS_MAX - subscriptions.length));
    for (const durable of durablesOf(channel).take(SUBSCRIPTIONS_MAX - durables.length)) {
      durables.push(backlogOf(durable, server.stores.get(channel.name)?.messages.first ?? 0));
      if (pauses.isDue) await pauses.pause();
    }
  }
  const oldest = await times.ofOldest(durables, server.stores);
  let body = "";
  for (const section of sectionsOf(server, { channels, subscriptions, durables, oldest })) {
    body += section;
    if (pauses.isDue) await pauses.pause();
  }
  body += await problemMetrics(server, server.address, times.clock);
  return { status: 200, headers: { "Content-Type": METRICS_TYPE }, body };
}

/** Each section is read in one turn, but two sections may be read in different turns. */
function* sectionsOf(server: Measured, listed: Listed): Generator<string> {
  yield natsMetrics(server.nats, server.address);
  yield channelMetrics(server, listed.channels);
  yield subscriptionMetrics(server, listed.subscriptions);
  yield durableMetrics(server, listed);
  yield serverMetrics(server, listed);
  yield measuredMetrics(server);
  yield accountMetrics(server);
  yield mqttMetrics(server);
  yield diskMetrics(server);
  yield memoryMetrics(server, server.address);
  if (server.cluster !== undefined) yield raftMetrics(server.cluster, server.address);
}

function channelMetrics({ stores, jetstream, address, role = "" }: Measured, channels: readonly Channel[]): string {
  const logOf = ({ name }: Channel) => stores.get(name)?.messages;
  // The store of an indexed stream also counts the removed messages that no compaction has dropped yet.
  const heldBy = (channel: Channel) => channel.stream === undefined ? logOf(channel) : jetstream?.contents(channel);
  return table(
    channels,
    ({ name }) => labelText({ channel: name, server_id: address, server_role: role }),
    [
      ["nss_chan_bytes_total", "untyped", "Bytes stored in the channel", (each) => logOf(each)?.bytes ?? 0],
      ["nss_chan_first_seq", "gauge", "Oldest sequence stored in the channel", (each) => logOf(each)?.first ?? 0],
      ["nss_chan_last_seq", "gauge", "Newest sequence of the channel", (each) => logOf(each)?.last ?? 0],
      ["nss_chan_msgs_total", "untyped", "Messages stored in the channel", (each) => logOf(each)?.count ?? 0],
      ["nss_chan_held_msgs", "gauge", "Messages that the stream or channel holds", (each) => heldBy(each)?.count],
      ["nss_chan_held_bytes", "gauge", "Their size, as its limits count it", (each) => heldBy(each)?.bytes],
      [
        "nss_chan_dead_letters_total",
        "counter",
        "Messages of the channel that went to its dead-letter channel",
        ({ limits, deadLetters }) => limits.deadLetter === undefined ? undefined : deadLetters,
      ],
      [
        "nss_chan_given_up_msgs_total",
        "counter",
        "Messages that reached max_deliver without a dead-letter channel; reported by the leader",
        ({ limits, givenUp }) => limits.maxDeliver === undefined ? undefined : givenUp,
      ],
    ],
  );
}

function subscriptionMetrics({ address, role = "" }: Measured, subscriptions: readonly Subscription[]): string {
  return table(subscriptions, (subscription) => {
    const { channel, inbox, isDurable, offline, group } = subscription;
    const [first = "", second] = (group?.name ?? "").split(/:(.*)/s);
    return labelText({
      channel: channel.name,
      client_id: ownerOf(subscription),
      durable_name: second === undefined ? subscription.durableName : first,
      inbox,
      is_durable: String(isDurable),
      is_offline: String(offline),
      queue_name: second ?? first,
      server_id: address,
      server_role: role,
    });
  }, [
    [
      "nss_chan_subs_last_sent",
      "gauge",
      "Newest sequence sent to the subscription",
      (each) => each.group?.placeholder === each ? each.group.lastSent : each.lastSent,
    ],
    ["nss_chan_subs_max_inflight", "gauge", "Maximum number of unacknowledged messages", (each) => each.maxInFlight],
    // Untyped, because the suffix `_count` is reserved for histograms and summaries.
    ["nss_chan_subs_pending_count", "untyped", "Unacknowledged messages", (each) => each.pending.size],
  ]);
}

function durableMetrics({ address, now, leader }: Measured, { durables, oldest }: Listed): string {
  return table(durables, ({ channel, clientId, durableName, queueName }) =>
    labelText({
      channel: channel.name,
      client_id: clientId,
      durable_name: durableName,
      queue_name: queueName,
      server_id: address,
    }), [
    [
      "nss_durable_lag_messages",
      "gauge",
      "Messages that the durable has not acknowledged, sent or not",
      ({ undelivered, unacknowledged }) => undelivered + unacknowledged,
    ],
    [
      "nss_durable_lag_seconds",
      "gauge",
      "Age of the oldest message that the durable has not acknowledged, 0 without any",
      (durable) => {
        if (durable.oldest === undefined) return 0;
        const time = oldest.get(durable);
        return time === undefined ? undefined : Math.max(0, Number(now - time) / 1e9);
      },
    ],
    [
      "nss_durable_oldest_unacked_seq",
      "gauge",
      "Oldest sequence that was sent to the durable and waits for an ack",
      (durable) => durable.oldestUnacknowledged,
    ],
    [
      "nss_durable_redeliveries_total",
      "counter",
      "Messages that this server has redelivered to the durable",
      ({ redelivered }) => redelivered,
    ],
    [
      "nss_durable_missed_msgs_total",
      "counter",
      "Messages removed before delivery to the durable; reported by the leader",
      ({ missed }) => leader === "here" ? missed : undefined,
    ],
  ]);
}

// long: a flat table of metrics
function serverMetrics(server: Measured, listed: Listed): string {
  const { address, streaming, traffic, state } = server;
  const labels = labelText({ server_id: address });
  const one = (name: string, type: MetricType, help: string, value: number) =>
    family(name, type, help, [{ labels, value }]);
  const kept = totals(server);
  let subscriptions = 0;
  for (const channel of streaming.channels.values()) subscriptions += channel.subscriptions.size;
  const info = labelText({
    cluster_id: server.clusterId,
    go_version: server.runtime,
    role: server.role ?? "",
    server_id: address,
    start_time: localTime(server.startTime),
    state,
    version: server.version,
  });
  return [
    one(
      "nss_server_active",
      "gauge",
      "1 on the active server of a fault-tolerance group",
      state === "FT_ACTIVE" ? 1 : 0,
    ),
    one("nss_server_bytes_in", "untyped", "Bytes of publish requests", traffic.inBytes),
    one("nss_server_bytes_out", "untyped", "Bytes of deliveries", traffic.outBytes),
    one("nss_server_bytes_total", "untyped", "Bytes stored in all channels", kept.total_bytes),
    one("nss_server_channels", "gauge", "Channels", streaming.channels.size),
    one("nss_server_channels_listed", "gauge", "Channels that this response lists", listed.channels.length),
    one("nss_server_clients", "gauge", "Clients", streaming.clients.size),
    family("nss_server_info", "gauge", "Server identity, in labels", [{ labels: info, value: 1 }]),
    one(
      "nss_server_max_channels",
      "gauge",
      "Maximum number of channels, 0 without a limit",
      server.limits.max_channels,
    ),
    one("nss_server_max_fds", "gauge", "File descriptor limit, 0 if unknown", server.files.max),
    one("nss_server_msgs_in", "untyped", "Publish requests", traffic.inMessages),
    one("nss_server_msgs_out", "untyped", "Deliveries, including redeliveries", traffic.outMessages),
    one("nss_server_msgs_total", "untyped", "Messages stored in all channels", kept.total_msgs),
    one("nss_server_open_fds", "gauge", "Open file descriptors, 0 if unknown", server.files.open),
    one(
      "nss_server_losses",
      "gauge",
      "Data losses listed in /streaming/storez",
      server.losses.length,
    ),
    one(
      "nss_server_serving",
      "gauge",
      "0 while clients are not served, or publishes cannot be stored",
      healthOf(server).level === "error" ? 0 : 1,
    ),
    one(
      "nss_server_streams",
      "gauge",
      "Channels that are streams, which do not count towards the limit",
      streaming.streams.size,
    ),
    one("nss_server_subscriptions", "gauge", "Subscriptions, offline durables included", subscriptions),
    one(
      "nss_server_subscriptions_listed",
      "gauge",
      "Subscriptions that this response lists",
      listed.subscriptions.length,
    ),
  ].join("");
}

/** Counters and histograms, which reset at each start. */
function measuredMetrics(measured: Measured): string {
  const { address, removals = {}, refusals = {}, publishing = new Histogram(), syncs } = measured;
  const labels = { server_id: address };
  const byReason = (counts: object) =>
    Object.entries(counts).map(([reason, value]) => ({ labels: labelText({ reason, ...labels }), value }));
  return family(
    "nss_server_refused_msgs_total",
    "counter",
    "Publish requests that this server has refused, by the reason",
    byReason(refusals),
  ) +
    family(
      "nss_server_removed_msgs_total",
      "counter",
      "Messages removed from this server's store, by the limit that removed them",
      byReason(removals),
    ) +
    histogram("nss_publish_seconds", "Time from a publish request to its acknowledgement", labels, publishing) +
    (syncs === undefined ? "" : histogram("nss_fsync_seconds", "Duration of fsync calls", labels, syncs));
}

function accountMetrics({ jetstream, address }: Measured): string {
  const accounts = jetstream?.accounts() ?? [];
  const limit = (name: "max_memory" | "max_storage") => ({ limits }: typeof accounts[number]) => {
    const bytes = limits?.get(ALL_TIERS)?.[name] ?? -1;
    return bytes < 0 ? undefined : bytes;
  };
  return table(accounts, ({ name }) => labelText({ account: name, server_id: address }), [
    [
      "nss_account_enabled",
      "gauge",
      "0 for an account that has streams but no JetStream",
      (each) => each.limits ? 1 : 0,
    ],
    ["nss_account_streams", "gauge", "Streams of the account", (each) => each.streams],
    ["nss_account_consumers", "gauge", "Consumers of the account", (each) => each.consumers],
    ["nss_account_storage_bytes", "gauge", "Bytes in its file streams, times their replicas", (each) => each.storage],
    ["nss_account_memory_bytes", "gauge", "Bytes in its memory streams, times their replicas", (each) => each.memory],
    ["nss_account_max_storage_bytes", "gauge", "Its limit for file streams, if it has no tiers", limit("max_storage")],
    ["nss_account_max_memory_bytes", "gauge", "Its limit for memory streams, if it has no tiers", limit("max_memory")],
  ]);
}

function mqttMetrics({ mqtt, address }: Measured): string {
  const status = mqtt?.status;
  if (status === undefined) return "";
  return table([status], () => labelText({ server_id: address }), [
    ["nss_mqtt_connections", "gauge", "MQTT connections of this node", (each) => each.connections],
    ["nss_mqtt_dropped_total", "counter", "Messages not sent: QoS 0 to a slow client, or too large", (s) => s.dropped],
    ["nss_mqtt_overflowed_total", "counter", "Messages that a full queue has missed", (each) => each.overflowed],
    ["nss_mqtt_refused_total", "counter", "Publishes that the broker could not store", (each) => each.refused],
    ["nss_mqtt_uncaptured_total", "counter", "Wills and public exports that a stream has missed", (s) => s.uncaptured],
    ["nss_mqtt_wills_total", "counter", "Published wills", (each) => each.wills],
  ]) + table(status.accounts, ({ account }) => labelText({ account, server_id: address }), [
    ["nss_mqtt_sessions", "gauge", "MQTT sessions of the account", (each) => each.sessions],
    ["nss_mqtt_connected_sessions", "gauge", "Its sessions with a connection", (each) => each.connected],
    ["nss_mqtt_subscriptions", "gauge", "The subscriptions of its sessions", (each) => each.subscriptions],
    ["nss_mqtt_queued_messages", "gauge", "The messages in their queues", (each) => each.queuedMessages],
    ["nss_mqtt_retained_messages", "gauge", "Its retained messages", (each) => each.retainedMessages],
  ]);
}

function diskMetrics({ places, address }: Measured): string {
  return table(places, ({ path }) => labelText({ path, server_id: address }), [
    [
      "nss_disk_free_bytes",
      "gauge",
      "Free space on the disk of a directory that this server writes to",
      ({ free }) => free,
    ],
    ["nss_disk_size_bytes", "gauge", "Total size of that disk", ({ size }) => size],
  ]);
}

const ROLES: readonly Role[] = ["Leader", "Follower", "Candidate", "Shutdown"];

function raftMetrics(cluster: ClusterPage, address: string): string {
  const { node_id, last_index, members } = cluster;
  const own = { node_id, server_id: address };
  const labels = labelText(own);
  const one = (name: string, type: MetricType, help: string, value: number) =>
    family(name, type, help, [{ labels, value }]);
  return [
    one(
      "nss_raft_alarms",
      "gauge",
      "Alarms listed in /streaming/clusterz",
      cluster.alarms.length,
    ),
    one("nss_raft_applied_index", "gauge", "Index of the last applied entry", cluster.applied),
    one(
      "nss_raft_apply_lag",
      "gauge",
      "Committed entries that are not applied yet",
      cluster.commit - cluster.applied,
    ),
    one("nss_raft_commit_index", "gauge", "Index of the last entry known to be committed", cluster.commit),
    one(
      "nss_raft_commit_lag",
      "gauge",
      "Entries of this node's log that are not committed yet",
      last_index - cluster.commit,
    ),
    one("nss_raft_elections_total", "counter", "Terms that this node has seen begin", cluster.elections),
    one("nss_raft_has_leader", "gauge", "1 while this node knows a leader", cluster.leader === "" ? 0 : 1),
    one("nss_raft_log_bytes", "gauge", "Size of the log on the disk", cluster.log_bytes),
    family(
      "nss_raft_member_lag",
      "gauge",
      "Entries that a member's log lacks, as the leader sees it",
      members.flatMap(({ id, match }) =>
        match === undefined
          ? []
          : [{ labels: labelText({ member: id, ...own }), value: Math.max(0, last_index - match) }]
      ),
    ),
    family(
      "nss_raft_role",
      "gauge",
      "1 for the role that this node has",
      ROLES.map((role) => ({ labels: labelText({ ...own, role }), value: role === cluster.role ? 1 : 0 })),
    ),
    one("nss_raft_term", "gauge", "Current Raft term", cluster.term),
  ].join("");
}
