/** What the status page shows: the server and its cluster as a whole, and one part of one list. */
import { jsonPage, type Page, uptimeText } from "../../protocol/json_page.ts";
import { healthOf } from "./health.ts";
import type { MessageTimes } from "./message_times.ts";
import { type Monitored, totals } from "./pages.ts";
import { paging } from "./paging.ts";
import type { RateOf, Rates } from "./rates.ts";
import { channelRow, channelRows, clientRows, countStanding, subscriptionRows } from "./status_lists.ts";

/** What is remembered from one look to the next. */
export interface StatusMemory {
  readonly rates: Rates;
  readonly times: MessageTimes;
}

/** Rows in one answer: as many as are asked for, and at most. */
const ROWS = 50;
const ROWS_MAX = 200;

/** Counts deliveries among the messages of channels, whose names have no slash. */
const SENT = "/out";

/** Answers `/streaming/statusz`. `list`, `search`, `sort`, `offset` and `limit` choose what is listed. */
export async function statusPage(query: URLSearchParams, server: Monitored, memory: StatusMemory): Promise<Page> {
  const rateOf = memory.rates.of(countsOf(server), server.monotonic);
  const { offset, limit } = paging(query);
  const text = (name: string) => query.get(name) ?? "";
  const asked = {
    search: text("search").toLowerCase(),
    sort: text("sort"),
    channel: text("channel"),
    client: text("client"),
    state: text("state"),
    offset,
    limit: query.get("limit") === null ? ROWS : Math.min(limit, ROWS_MAX),
  };
  const about = asked.channel === "" ? undefined : await channelRow(server, asked.channel, rateOf, memory.times);
  const part = text("list") === "subscriptions"
    ? await subscriptionRows(server, asked, memory.times)
    : text("list") === "clients"
    ? clientRows(server, asked)
    : await channelRows(server, asked, rateOf, memory.times);
  return jsonPage({ ...overview(server, rateOf), offset, about, ...part }, null, "");
}

function countsOf({ streaming, traffic }: Monitored): Map<string, number> {
  const counts = new Map([[SENT, traffic.outMessages]]);
  for (const { name, last } of streaming.channels.values()) counts.set(name, last);
  return counts;
}

function overview(server: Monitored, rateOf: RateOf): object {
  const { streaming, cluster } = server;
  const kept = totals(server);
  let subscriptions = 0;
  let received: number | undefined = rateOf(SENT) === undefined ? undefined : 0;
  for (const channel of streaming.channels.values()) {
    subscriptions += channel.subscriptions.size;
    if (received !== undefined) received += rateOf(channel.name) ?? 0;
  }
  return {
    cluster_id: server.clusterId,
    server_id: server.serverId,
    version: server.version,
    state: server.state,
    now: Number(server.now / 1_000_000n),
    uptime: uptimeText(server.now - server.startTime),
    health: healthOf(server),
    startup_problems: server.startupProblems,
    in_rate: received,
    // Followers deliver nothing.
    ...(server.leader === "elsewhere" ? {} : { out_rate: rateOf(SENT) }),
    leader: server.leader,
    msgs: kept.total_msgs,
    bytes: kept.total_bytes,
    /** Of the fullest disk; absent where nothing is kept in files. */
    ...fullest(server.places),
    memory: server.memory?.memory,
    memory_limit: server.memory?.memoryLimit || undefined,
    channels: streaming.channels.size,
    subscriptions,
    standing: countStanding(server),
    clients: streaming.clients.size,
    login: server.hasLogin || undefined,
    ...(cluster === undefined ? {} : { node_id: cluster.node_id, nodes: nodesOf(cluster) }),
  };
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
      role: isSelf ? cluster.role : id === cluster.leader ? "Leader" : "Follower",
      /** Entries of the log that it lacks; of this node itself, those that are not in its store yet. */
      lag: isSelf ? cluster.commit - cluster.applied : behind,
      state,
      disk,
      silent,
      url,
    };
  });
}
