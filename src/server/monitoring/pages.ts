/** The `/streaming` pages: pure functions of the server's current state. */
import type { DeclaredStream } from "../../protocol/declared_streams.ts";
import type { DiskSpace } from "../../ports/files.ts";
import type { ClusterPage, HealthProblems } from "../../ports/journal.ts";
import type { Withheld } from "../../ports/withheld_messages.ts";
import type { MqttInspector } from "../../ports/mqtt_inspection.ts";
import type { LeafLinks } from "../../ports/leaf_links.ts";
import type { ChannelStore } from "../../ports/store.ts";
import { jsonPage, LazyList, type Page, uptimeText } from "../../protocol/json/json_page.ts";
import type { Millis, Nanos } from "../../protocol/units.ts";
import { type Channel, type Client, type Leader, ownerOf, type State, type Subscription } from "../../streaming/mod.ts";
import { conditionOf, conditionPage, CONDITIONS } from "../../streaming/inspection.ts";
import { byBytes } from "../../protocol/bytes/text.ts";
import { pageOf, paging, wholeNumber } from "./paging.ts";
import type { StartupProblem } from "./startup_problems.ts";
import type { JetStreamState } from "./status_streams.ts";
import { findSubscriptions } from "./subscription_list.ts";
import type { MqttStatus } from "../../ports/mqtt.ts";
import type { SessionView } from "../../protocol/monitoring/mqtt_views.ts";
import type { MemoryBudget } from "../../protocol/memory_budget.ts";

/** The input of all monitoring pages. */
export interface Monitored {
  readonly clusterId: string;
  /** The configured name of the NATS cluster, or of a standalone server. */
  readonly name?: string;
  readonly systemAccount?: string;
  readonly serverId: string;
  /** The Go server's version that this one is compatible with. */
  readonly version: string;
  /** This project's own version. */
  readonly release: string;
  /** The streaming account; empty if it is unknown. */
  readonly account: string;
  /** Reported in the field where the Go server has its Go version. */
  readonly runtime: string;
  /** Both fields are empty unless this is a release build. */
  readonly build: { readonly commit: string; readonly date: string };
  /** `STANDALONE`, `CLUSTERED`, `FT_ACTIVE`, `FT_STANDBY`, `FAILED`, `SHUTDOWN`. */
  readonly state: string;
  /** Set when clustered. */
  readonly role?: string;
  readonly nodeId?: string;
  /** The journal's view of the cluster; set when clustered. */
  readonly cluster?: ClusterPage;
  /** Set on a leader while a member has not announced this release's operations version. */
  readonly isUpgradePending?: boolean;
  /** The members that have not replied to a heartbeat that was sent for this diagnosis. */
  readonly unresponsive?: readonly string[];
  /** The declared streams that this server is still trying to create or update. */
  readonly declaring?: readonly string[];
  /** What this node's configuration declares in the streaming account. */
  readonly declared?: readonly DeclaredStream[];
  /** Set on a standalone server if a route leads to another server with its cluster ID. */
  readonly isDuplicated?: boolean;
  /** Only the leader has the full state of subscriptions. */
  readonly leader: Leader;
  readonly isStarting?: boolean;
  readonly now: Nanos;
  /** `now` on the monotonic clock. */
  readonly monotonic: Millis;
  readonly startTime: Nanos;
  readonly storeType: string;
  readonly limits: LimitsPage;
  readonly traffic: {
    readonly inMessages: number;
    readonly inBytes: number;
    readonly outMessages: number;
    readonly outBytes: number;
  };
  readonly files: { readonly open: number; readonly max: number };
  readonly streaming: State;
  readonly stores: ReadonlyMap<string, ChannelStore>;
  /** Descriptions of stored messages that are corrupt or missing. */
  readonly losses: readonly string[];
  /** The health problems of this server. */
  readonly problems: HealthProblems;
  /** Absent when JetStream is disabled. */
  readonly jetstream?: JetStreamState | undefined;
  /** Absent without an MQTT port. Reading `status` visits every session. */
  readonly mqtt?:
    | { readonly status: MqttStatus; readonly sessions: readonly SessionView[] }
      & Partial<Pick<MqttInspector, "fleet" | "troubles">>
    | undefined;
  /** Absent with an external NATS server. */
  readonly leaves?: Omit<LeafLinks, "pingRemotes"> | undefined;
  readonly withheld?: () => readonly Withheld[];
  /** Returns the parsed `/connz` page, or `undefined` with an external NATS server. */
  readonly connections?: (query: URLSearchParams) => { total: number; connections: readonly object[] } | undefined;
  readonly startupProblems?: readonly StartupProblem[];
  /** Whether users may sign in on the status page. */
  readonly hasLogin?: boolean;
  /** The memory use and limit of this process, if known. */
  readonly memory?: { readonly memory: number; readonly memoryLimit?: number } | undefined;
  /** The memory budget, and the requests that it has refused. */
  readonly memoryBudget?: () => { readonly budget: MemoryBudget; readonly refused: number } | undefined;
  /** Client addresses by heartbeat inbox. The call is expensive, and returns none with an external NATS server. */
  readonly addresses?: () => Promise<ReadonlyMap<string, string>>;
  /** The directories that the server writes to, with their disks' free space. */
  readonly places: readonly (DiskSpace & { readonly path: string })[];
}

/** The limits as `storez` shows them, keys included. Ages in nanoseconds. */
export interface LimitsPage {
  readonly max_channels: number;
  readonly max_msgs: number;
  readonly max_bytes: number;
  readonly max_age: number;
  readonly max_subscriptions: number;
  readonly max_inactivity: number;
  readonly channels?: Readonly<Record<string, Omit<LimitsPage, "max_channels" | "channels">>>;
}

/** Turns a page's object into the response. Its subscriptions are read when they are serialized. */
export type Render<Result> = (value: object, callback: string | null) => Result;

/** The keys under which `clientsz`, `channelsz` and `subsz` have long lists. */
export const STREAMING_LISTS: ReadonlySet<string> = new Set(["clients", "channels", "subscriptions"]);

/** The page for `path`, or `undefined` when it is none of these. `render` gets the pages that list subscriptions. */
export function streamingPage<Result = Page>(
  path: string,
  query: URLSearchParams,
  server: Monitored,
  render?: Render<Result>,
): Page | Result | undefined {
  const renderList: Render<Page | Result> = render !== undefined && wantsSubscriptions(query) ? render : jsonPage;
  switch (path) {
    case "/streaming":
      return indexPage();
    case "/streaming/serverz":
      return jsonPage(serverz(server), query.get("callback"));
    case "/streaming/storez":
      return jsonPage(storez(server), query.get("callback"));
    case "/streaming/clientsz":
      return clientsz(query, server, renderList);
    case "/streaming/channelsz":
      return channelsz(query, server, renderList);
    case "/streaming/subsz":
      return subsz<Page | Result>(query, server, render ?? jsonPage);
    case "/streaming/clusterz":
      if (server.cluster === undefined) return undefined;
      return jsonPage({ ...head(server), now: localTime(server.now), ...server.cluster }, query.get("callback"));
    case "/streaming/isFTActive":
      return { status: server.state === "FT_ACTIVE" ? 200 : 204, headers: {}, body: "" };
  }
}

function indexPage(): Page {
  const links = ["server", "store", "clients", "channels"]
    .map((name) => `\n\t\t\t<a href=./streaming/${name}z>${name}</a><br/>`)
    .join("");
  return {
    status: 200,
    headers: { "Content-Type": "text/html; charset=utf-8" },
    body:
      `<html lang="en">\n<head><title>NATS Streaming</title></head>\n<body>\n\t<h1>NATS Streaming</h1>${links}\n</body>\n</html>`,
  };
}

function head(server: Monitored): Record<string, unknown> {
  return { cluster_id: server.clusterId, server_id: server.serverId };
}

/** Sums over all channels. */
export function totals(server: Monitored): { total_msgs: number; total_bytes: number } {
  let messages = 0;
  let bytes = 0;
  for (const store of server.stores.values()) {
    messages += store.messages.count;
    bytes += store.messages.bytes;
  }
  return { total_msgs: messages, total_bytes: bytes };
}

function serverz(server: Monitored): Record<string, unknown> {
  let subscriptions = 0;
  for (const channel of server.streaming.channels.values()) subscriptions += channel.subscriptions.size;
  return {
    ...head(server),
    version: server.version,
    go: server.runtime,
    ...(server.build.commit === "" ? {} : { git_commit: server.build.commit, build_date: server.build.date }),
    state: server.state,
    ...(server.role === undefined ? {} : { role: server.role, node_id: server.nodeId }),
    now: localTime(server.now),
    start_time: localTime(server.startTime),
    uptime: uptimeText(server.now - server.startTime),
    clients: server.streaming.clients.size,
    subscriptions,
    channels: server.streaming.channels.size,
    ...totals(server),
    in_msgs: server.traffic.inMessages,
    in_bytes: server.traffic.inBytes,
    out_msgs: server.traffic.outMessages,
    out_bytes: server.traffic.outBytes,
    ...(server.files.open > 0 ? { open_fds: server.files.open } : {}),
    ...(server.files.max > 0 ? { max_fds: server.files.max } : {}),
  };
}

function storez(server: Monitored): Record<string, unknown> {
  return {
    ...head(server),
    now: localTime(server.now),
    type: server.storeType,
    limits: server.limits,
    ...totals(server),
    ...(server.losses.length === 0 ? {} : { losses: server.losses }),
  };
}

function wantsSubscriptions(query: URLSearchParams): boolean {
  return wholeNumber(query.get("subs")) === 1;
}

function clientsz<Result>(query: URLSearchParams, server: Monitored, render: Render<Result>): Page | Result {
  const id = query.get("client");
  const callback = query.get("callback");
  const withSubscriptions = wantsSubscriptions(query);
  if (id !== null && id !== "") {
    const client = server.streaming.clients.get(id);
    if (client === undefined) return errorPage(404, `Client ${id} not found`);
    return render(clientObject(client, withSubscriptions, server), callback);
  }
  const page = paging(query);
  const clients = pageOf(server.streaming.clients, page).map((client) =>
    clientObject(client, withSubscriptions, server)
  );
  const { offset, limit } = page;
  const count = clients.length;
  const total = server.streaming.clients.size;
  return render({ ...head(server), now: localTime(server.now), offset, limit, count, total, clients }, callback);
}

function clientObject(client: Client, withSubscriptions: boolean, server: Monitored): Record<string, unknown> {
  return {
    id: client.id,
    hb_inbox: client.heartbeatInbox,
    subs_count: client.subscriptions.size,
    ...(withSubscriptions && client.subscriptions.size > 0 ? { subscriptions: byChannel(client, server) } : {}),
  };
}

function byChannel({ subscriptions }: Client, server: Monitored): Record<string, object> {
  const found = Map.groupBy(subscriptions, ({ channel }) => channel.name);
  const names = [...found.keys()].sort(byBytes);
  return Object.fromEntries(
    names.map((name) => [name, listOf(found.get(name)!, server)]),
  );
}

function channelsz<Result>(query: URLSearchParams, server: Monitored, render: Render<Result>): Page | Result {
  const name = query.get("channel");
  const callback = query.get("callback");
  const withSubscriptions = wantsSubscriptions(query);
  if (name !== null && name !== "") {
    const channel = server.streaming.channels.get(name);
    if (channel === undefined) return errorPage(404, `Channel ${name} not found`);
    return render(channelObject(channel, withSubscriptions, server), callback);
  }
  const page = paging(query);
  const channels = pageOf(server.streaming.channels, page);
  const { offset, limit } = page;
  const count = channels.length;
  const total = server.streaming.channels.size;
  const list = withSubscriptions
    ? { channels: channels.map((channel) => channelObject(channel, true, server)) }
    : { names: channels.map((channel) => channel.name) };
  const body = { ...head(server), now: localTime(server.now), offset, limit, count, total };
  return render(count === 0 ? body : { ...body, ...list }, callback);
}

function channelObject(channel: Channel, withSubscriptions: boolean, server: Monitored): Record<string, unknown> {
  const messages = server.stores.get(channel.name)?.messages;
  const subscriptions = [...channel.subscriptions.values()];
  return {
    name: channel.name,
    msgs: messages?.count ?? 0,
    bytes: messages?.bytes ?? 0,
    first_seq: messages?.first ?? 0,
    last_seq: messages?.last ?? 0,
    subs_count: subscriptions.length,
    ...(withSubscriptions && subscriptions.length > 0 ? { subscriptions: listOf(subscriptions, server) } : {}),
  };
}

function listOf(subscriptions: readonly Subscription[], server: Monitored): object {
  return new LazyList(subscriptions, (subscription) => subscriptionObject(subscription, server));
}

function subscriptionObject(subscription: Subscription, server: Monitored): Record<string, unknown> {
  const { group, channel } = subscription;
  const first = server.stores.get(channel.name)?.messages.first ?? 0;
  // A subscription can end while a long page is serialized.
  const exists = server.streaming.channels.get(channel.name)?.subscriptions.get(subscription.id) === subscription;
  return {
    client_id: ownerOf(subscription),
    inbox: subscription.inbox,
    ack_inbox: subscription.ackInbox,
    ...(subscription.durableName === "" ? {} : { durable_name: subscription.durableName }),
    ...(group === undefined ? {} : { queue_name: group.name }),
    is_durable: subscription.isDurable,
    is_offline: subscription.offline,
    max_inflight: subscription.maxInFlight,
    ack_wait: subscription.ackWaitInSecs,
    last_sent: group?.placeholder === subscription ? group.lastSent : subscription.lastSent,
    pending_count: subscription.pending.size,
    is_stalled: subscription.pending.size >= subscription.maxInFlight,
    ...(exists && { condition: conditionPage(conditionOf(subscription, first, server.leader), server.monotonic) }),
  };
}

function subsz<Result>(query: URLSearchParams, server: Monitored, render: Render<Result>): Page | Result {
  const asked = (name: string) => query.get(name) ?? "";
  const state = asked("state");
  if (state !== "" && !(CONDITIONS as readonly string[]).includes(state)) {
    return errorPage(400, `There is no state ${JSON.stringify(state)}: it is one of ${CONDITIONS.join(", ")}`);
  }
  const { offset, limit } = paging(query);
  const filter = { channel: asked("channel"), client: asked("client"), state, search: asked("search") };
  const { found, states } = findSubscriptions(server, filter);
  const shown = found.slice(offset, offset + limit).map(({ subscription }) => ({
    toJSON: () => ({ channel: subscription.channel.name, ...subscriptionObject(subscription, server) }),
  }));
  return render({
    ...head(server),
    now: localTime(server.now),
    offset,
    limit,
    count: shown.length,
    total: found.length,
    states,
    subscriptions: shown,
  }, query.get("callback"));
}

/** Plain text with a final line end. */
export function errorPage(status: number, text: string): Page {
  return {
    status,
    headers: { "Content-Type": "text/plain; charset=utf-8", "X-Content-Type-Options": "nosniff" },
    body: `${text}\n`,
  };
}

/** RFC 3339 in the local zone, up to nine fraction digits with trailing zeros cut. */
export function localTime(wall: Nanos): string {
  const seconds = wall / 1_000_000_000n;
  const date = new Date(Number(seconds) * 1000);
  const offset = -date.getTimezoneOffset();
  const local = new Date(date.getTime() + offset * 60_000).toISOString().slice(0, 19);
  const fraction = (wall % 1_000_000_000n).toString().padStart(9, "0").replace(/0+$/, "");
  return `${local}${fraction === "" ? "" : `.${fraction}`}${zone(offset)}`;
}

function zone(offset: number): string {
  if (offset === 0) return "Z";
  const minutes = Math.abs(offset);
  const two = (value: number) => String(Math.floor(value)).padStart(2, "0");
  return `${offset < 0 ? "-" : "+"}${two(minutes / 60)}:${two(minutes % 60)}`;
}
