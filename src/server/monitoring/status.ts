/** Builds `/streaming/statusz`: an overview of the server and its cluster, and one page of one list. */
import { byBytes } from "../../protocol/bytes/text.ts";
import { bySeverity } from "../../protocol/monitoring/diagnosis.ts";
import { jsonPage, type Page, uptimeText } from "../../protocol/json/json_page.ts";
import type { SessionView } from "../../protocol/monitoring/mqtt_views.ts";
import type { MessageTimes } from "./message_times.ts";
import type { Monitored } from "./pages.ts";
import { highestFirst, paging, sortedPage } from "./paging.ts";
import type { RateOf, Rates } from "./rates.ts";
import { reportedProblems } from "./server_diagnosis.ts";
import { hostRows } from "./fleet_reports.ts";
import { leafRows } from "./status_leaves.ts";
import { channelRow, channelRows, clientRows, connectionRows, subscriptionRows } from "./status_lists.ts";
import { type ListPage, type ListQuery, measureOf, type Measures } from "./status_query.ts";
import { STREAM_KINDS, streamDetails, streamRows } from "./status_streams.ts";
import { deliveryProblems, headlineOf, summarize, type Summary } from "./status_summary.ts";
import { Pauses } from "../../ports/time_slices.ts";

/** State that is kept between requests. */
export interface StatusMemory {
  readonly rates: Rates;
  readonly times: MessageTimes;
}

/** The default and the maximum number of rows in a response. */
const ROWS = 50;
const ROWS_MAX = 200;
/** The findings below the headline, which counts all of them. */
const FINDINGS_MAX = 50;

/** The rate counter for deliveries. It cannot collide with a channel's counter, because channel names have no slash. */
const SENT = "/out";

/** `list`, `search`, `sort`, `offset` and `limit` select the rows; `channel` and `stream` also add details. */
export async function statusPage(query: URLSearchParams, server: Monitored, memory: StatusMemory): Promise<Page> {
  const pauses = new Pauses(memory.times.clock);
  const rateOf = memory.rates.of(countsOf(server), server.monotonic);
  const { offset, limit } = paging(query);
  const text = (name: string) => query.get(name) ?? "";
  const listQuery = {
    search: text("search").toLowerCase(),
    sort: text("sort"),
    channel: text("channel"),
    client: text("client"),
    consumer: text("consumer"),
    state: text("state"),
    protocol: text("protocol"),
    offset,
    limit: query.get("limit") === null ? ROWS : Math.min(limit, ROWS_MAX),
  };
  if (pauses.isDue) await pauses.pause();
  const summary = await summarize(server, pauses);
  if (pauses.isDue) await pauses.pause();
  const list = text("list") === "default" ? defaultList(server, summary) : text("list");
  const { channel } = listQuery;
  const about = channel === "" ? undefined : await channelRow(server, channel, rateOf, memory.times);
  const stream = streamDetails(server, text("stream"), rateOf);
  const page = await listPage(server, list, { ...listQuery, stream: text("stream") }, rateOf, memory.times);
  if (pauses.isDue) await pauses.pause();
  const connections = list === "connections" ? page : connectionRows(server, { ...listQuery, sort: "", limit: 1 });
  const leaves = leafRows(server, { ...listQuery, search: "", limit: 1 }).total || undefined;
  const tabs = { ...summary.tabs, connections: connections?.total, leaves, ...mqttTabs(server) };
  return jsonPage(
    { ...overview(server, summary, rateOf), tabs, list, offset, about, stream, total: 0, rows: [], ...page },
    null,
    "",
  );
}

/** The first tab that has rows. */
function defaultList({ jetstream }: Monitored, { tabs }: Summary): string {
  const first = ([...STREAM_KINDS, "channels"] as const).find((list) => tabs[list] > 0);
  return first ?? (jetstream === undefined ? "channels" : "streams");
}

async function listPage(
  server: Monitored,
  list: string,
  query: ListQuery & { readonly stream: string },
  rateOf: RateOf,
  times: MessageTimes,
): Promise<ListPage | undefined> {
  switch (list) {
    case "streams":
    case "buckets":
    case "objects":
      return await streamRows(server, list, query, rateOf, new Pauses(times.clock));
    case "consumers": {
      const channel = query.stream === "" ? "" : server.streaming.streams.get(query.stream)?.name;
      if (channel === undefined) return { total: 0, rows: [] };
      return await subscriptionRows(server, { ...query, channel, protocol: "jetstream" }, times);
    }
    case "connections":
      return connectionRows(server, query);
    case "live":
      return undefined;
    case "leaves":
      return leafRows(server, query);
    case "sessions":
      return sessionRows(server, query);
    case "hosts":
      return hostRows(server, query);
    case "bridges":
      return bridgeRows(server, query);
    case "retained":
      return retainedRows(server, query);
    case "subscriptions":
      return await subscriptionRows(server, query, times);
    case "clients":
      return await clientRows(server, query);
    default:
      return await channelRows(server, query, rateOf, times);
  }
}

function countsOf({ streaming, traffic }: Monitored): Map<string, number> {
  const counts = new Map([[SENT, traffic.outMessages]]);
  for (const { name, last } of streaming.channels.values()) counts.set(name, last);
  return counts;
}

function overview(server: Monitored, summary: Summary, rateOf: RateOf): object {
  const { streaming, cluster } = server;
  let received: number | undefined = rateOf(SENT) === undefined ? undefined : 0;
  for (const channel of streaming.channels.values()) {
    if (received !== undefined) received += rateOf(channel.name) ?? 0;
  }
  const findings = [...reportedProblems({ ...server, startupProblems: [] }), ...summary.findings];
  return {
    name: server.name || server.clusterId,
    account: server.account,
    system_account: server.systemAccount,
    cluster_id: server.clusterId,
    server_id: server.serverId,
    version: server.version,
    release: server.release,
    state: server.state,
    now: Number(server.now / 1_000_000n),
    uptime: uptimeText(server.now - server.startTime),
    health: headlineOf(server, summary),
    startup_problems: server.startupProblems,
    findings: findings.sort(bySeverity).slice(0, FINDINGS_MAX),
    more_findings: Math.max(0, findings.length - FINDINGS_MAX),
    delivery_problems: deliveryProblems(summary),
    in_rate: received,
    // Followers deliver nothing.
    ...(server.leader === "elsewhere" ? {} : { out_rate: rateOf(SENT) }),
    leader: server.leader,
    lag: summary.lag,
    msgs: summary.msgs,
    bytes: summary.bytes,
    /** The disk with the least free space; absent without a file store. */
    ...fullest(server.places),
    memory: server.memory?.memory,
    memory_limit: server.memory?.memoryLimit || undefined,
    channels: streaming.channels.size,
    subscriptions: summary.tabs.subscriptions + summary.tabs.consumers,
    standing: summary.stalled.subscriptions + summary.stalled.consumers,
    stalled: summary.stalled,
    jetstream: server.jetstream !== undefined,
    mqtt: server.leader === "here" ? mqttOf(server) : undefined,
    clients: streaming.clients.size,
    login: server.hasLogin || undefined,
    ...(cluster === undefined ? {} : { node_id: cluster.node_id, nodes: nodesOf(cluster) }),
  };
}

/** The totals of all accounts. */
function mqttOf({ mqtt }: Monitored): object | undefined {
  const accounts = mqtt?.status.accounts;
  const total = (field: "sessions" | "connected" | "queuedMessages") =>
    accounts?.reduce((sum, account) => sum + account[field], 0);
  return accounts && { sessions: total("sessions"), connected: total("connected"), queued: total("queuedMessages") };
}

function fullest(places: Monitored["places"]): object {
  const [place] = places.toSorted((a, b) => a.free - b.free);
  return place === undefined ? {} : { free: place.free, disk: place.size };
}

function nodesOf(cluster: NonNullable<Monitored["cluster"]>): object[] {
  return cluster.members.map(({ id, voter, match, state, disk, silent, status_page: url }) => {
    const isSelf = id === cluster.node_id;
    const behind = match === undefined ? undefined : Math.max(0, cluster.last_index - match);
    return {
      id,
      voter,
      role: isSelf ? cluster.role : id === cluster.leader ? "Leader" : cluster.leader === "" ? "Unknown" : "Follower",
      /** Log entries that the node lacks. For this node: committed entries that are not applied yet. */
      lag: isSelf ? cluster.commit - cluster.applied : behind,
      state,
      disk,
      silent,
      url,
    };
  });
}

const MEASURES: Measures<SessionView> = {
  subscriptions: ({ subs_count }) => subs_count,
  queued: ({ queued }) => queued,
  missed: ({ missed }) => missed,
};

/** The status page's lists of MQTT sessions, and of the accounts with retained messages. Topics need a sign-in. */
function sessionRows({ mqtt }: Monitored, query: ListQuery): ListPage {
  const found = mqtt?.sessions.filter(({ client_id }) => client_id.toLowerCase().includes(query.search)) ?? [];
  const compare = highestFirst(measureOf(MEASURES, query.sort), (a, b) => byBytes(a.client_id, b.client_id));
  return { total: found.length, rows: sortedPage(found, compare, query) };
}

function retainedRows({ mqtt }: Monitored, query: ListQuery): ListPage {
  const found = (mqtt?.status.accounts ?? [])
    .filter(({ account, retainedMessages }) => retainedMessages > 0 && account.toLowerCase().includes(query.search))
    .map(({ account, retainedMessages }) => ({ account, msgs: retainedMessages }));
  return { total: found.length, rows: sortedPage(found, (a, b) => byBytes(a.account, b.account), query) };
}

function bridgeRows({ mqtt }: Monitored, query: ListQuery): ListPage {
  const found = (mqtt?.status.bridges ?? []).filter(({ name }) => name.toLowerCase().includes(query.search));
  const rows = found.map(({ name, account, state, remote, error, obstacles, backlog, sent, dropped, ...rest }) => ({
    ...{ name, account, state, remote, backlog, sent, dropped, received: rest.received },
    ...{ error: error?.cause, obstacles: obstacles.map(({ cause }) => cause) },
    ...{ queued_bytes: rest.queuedBytes, oldest_seconds: Math.floor(rest.oldestAge / 1_000) },
  }));
  return { total: rows.length, rows: sortedPage(rows, (a, b) => byBytes(a.name, b.name), query) };
}

/** Only the leader has these tabs. */
function mqttTabs(
  { mqtt, leader }: Monitored,
): { sessions?: number; retained?: number; bridges?: number; hosts?: number } {
  if (mqtt === undefined || leader !== "here") return {};
  const { accounts, bridges } = mqtt.status;
  return {
    ...mqtt.fleet && { hosts: mqtt.fleet.hosts.length },
    ...bridges.length > 0 && { bridges: bridges.length },
    sessions: accounts.reduce((sum, { sessions }) => sum + sessions, 0),
    retained: accounts.reduce((sum, { retainedMessages }) => sum + retainedMessages, 0),
  };
}
