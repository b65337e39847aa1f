/** `/connz`: the open or closed connections, in the requested order and detail. */
import { LazyList, uptimeText } from "../../../protocol/json/json_page.ts";
import { StepBudget, type Steps } from "../../../protocol/steps.ts";
import { overlap } from "../../../protocol/subjects/subjects.ts";
import {
  BadParameter,
  booleanParameter,
  idParameter,
  pageParameters,
  readable,
  spanText,
  subsParameter,
  timeText,
} from "./page_texts.ts";
import { accountTagView, userTokenView } from "./account_view.ts";
import { ClosedClient } from "./closed_clients.ts";
import { type ConnectionView, viewOfBus, viewOfOpenSession } from "./connection_view.ts";
import type { Client } from "../clients/mod.ts";
import { GLOBAL_ACCOUNT } from "../delivery/mod.ts";
import type { Nanos } from "../../../protocol/units.ts";
import type { ShownServer } from "./shown_server.ts";
import { subscriptionView } from "./subsz.ts";

/** Connections are listed in ascending order of this key. */
type SortKey = (row: ConnectionView, now: Nanos) => number | bigint | string;

type RowFilter = (row: ConnectionView) => boolean;

/** A client is described only on demand, because a page lists few of many. */
type Row = ConnectionView | Client | ClosedClient;

const viewOf = (row: Row) =>
  row instanceof ClosedClient ? row.view : "connection" in row ? viewOfOpenSession(row) : row;
const byId = (row: Row) => row.id;
const age = (row: ConnectionView, now: Nanos) => (row.stopped || now) - row.started;

const sortKeys = new Map<string, SortKey>([
  ["cid", byId],
  ["start", (row) => row.started],
  ["subs", (row) => -row.subscriptionCount],
  ["pending", (row) => -row.pending],
  ["msgs_to", (row) => -row.outMessages],
  ["msgs_from", (row) => -row.inMessages],
  ["bytes_to", (row) => -row.outBytes],
  ["bytes_from", (row) => -row.inBytes],
  ["last", (row) => -row.lastActivity],
  ["idle", (row) => row.lastActivity],
  ["uptime", age],
  ["stop", (row) => -row.stopped],
  ["reason", (row) => row.reason],
  ["rtt", (row) => -row.roundTrip],
]);

const states = new Map<string, "open" | "closed" | "any">([
  ["", "open"],
  ["open", "open"],
  ["0", "open"],
  ["closed", "closed"],
  ["1", "closed"],
  ["any", "any"],
  ["all", "any"],
  ["2", "any"],
]);

/** The page's object. Each connection is formatted only when it is serialized. Throws BadParameter before the first step. */
export function connz(server: ShownServer, query: URLSearchParams): Steps<object> {
  const now = server.clock.wall();
  const { keyOf, state } = sorting(query);
  const auth = booleanParameter(query, "auth");
  const subs = subsParameter(query);
  const { offset, limit } = pageParameters(query);
  const id = idParameter(query, "cid");
  const subject = subjectParameter(query);
  // The status page leaves out the server's own connections.
  const withOwn = query.get("internal") !== "false";
  const isWanted = rowFilter(query, subject);
  function* steps(): Steps<object> {
    const all = rowsOf(server, id > 0 ? "any" : state, withOwn).filter((row) => id === 0 || row.id === id);
    const rows = isWanted === undefined && keyOf === byId ? all : yield* selected(all, isWanted, keyOf, now);
    const page = rows.slice(offset, offset + limit);
    return {
      server_id: server.serverId,
      now: timeText(now),
      num_connections: page.length,
      total: rows.length,
      offset,
      limit,
      connections: new LazyList(page.map(viewOf), (row) => view(row, now, auth, subs)),
    };
  }
  return steps();
}

function sorting(query: URLSearchParams): { readonly keyOf: SortKey; readonly state: "open" | "closed" | "any" } {
  const name = query.get("sort") || "cid";
  const stateName = (query.get("state") ?? "").toLowerCase();
  const state = states.get(stateName);
  if (state === undefined) throw new BadParameter(`Error decoding state for ${query.get("state")}`);
  const keyOf = sortKeys.get(name);
  if (keyOf === undefined) throw new BadParameter(`invalid sorting option: ${name}`);
  if ((name === "stop" || name === "reason") && state !== "closed") {
    throw new BadParameter(`sort by ${name} only valid on closed connections`);
  }
  return { keyOf, state };
}

/** Returns the subject that listed connections must have interest in. Throws BadParameter. */
function subjectParameter(query: URLSearchParams): string {
  const subject = query.get("filter_subject") || ">";
  if (subject === ">" || query.get("acc")) return subject;
  throw new BadParameter("filter by subject only valid with account filtering");
}

/** Returns `undefined` if the query selects all connections. */
function rowFilter(query: URLSearchParams, subject: string): RowFilter | undefined {
  const user = query.get("user") || undefined;
  const account = query.get("acc") || undefined;
  const mqttClient = query.get("mqtt_client") || undefined;
  if (user === undefined && account === undefined && mqttClient === undefined && subject === ">") return undefined;
  return (row) =>
    (user === undefined || row.user === user) && (account === undefined || row.account === account) &&
    (mqttClient === undefined || row.mqttClientId === mqttClient) &&
    (subject === ">" || row.subscriptions().some((each) => overlap(readable(each.subject), subject)));
}

/**
 * Filters and sorts the rows. Those with equal keys keep their order. Each view is dropped at once, so that the collector
 * need not copy it.
 */
function* selected(rows: readonly Row[], isWanted: RowFilter | undefined, keyOf: SortKey, now: Nanos): Steps<Row[]> {
  const found: { readonly row: Row; readonly key: ReturnType<SortKey> }[] = [];
  const budget = new StepBudget();
  for (const row of rows) {
    const view = viewOf(row);
    if (isWanted?.(view) !== false) found.push({ row, key: keyOf(view, now) });
    if (budget.spend(isWanted === undefined ? 1 : 1 + view.subscriptionCount)) yield;
  }
  return found.sort((a, b) => a.key < b.key ? -1 : a.key > b.key ? 1 : 0).map(({ row }) => row);
}

/** Returns the connections in the order of their ids. */
function rowsOf(server: ShownServer, state: "open" | "closed" | "any", withOwn: boolean): Row[] {
  const rows: Row[] = state === "open" ? [] : [...server.clients.closedClients.list()];
  if (state !== "closed") {
    for (const bus of withOwn ? server.localBuses.all : []) {
      if (bus.id > 0) rows.push(viewOfBus(bus, server.address, server.version));
    }
    for (const session of server.sessions.values()) rows.push(session);
  }
  return rows.sort((a, b) => a.id - b.id);
}

function view(
  row: ConnectionView,
  now: Nanos,
  auth: boolean,
  subs: { readonly list: boolean; readonly detail: boolean },
) {
  const named = (key: string, value: string) => value !== "" ? { [key]: value } : {};
  const listed = subs.list ? row.subscriptions() : [];
  // An open client may have changed its subscriptions since the row was made.
  const count = subs.list && row.stopped === 0n ? listed.length : row.subscriptionCount;
  return {
    cid: row.id,
    kind: "Client",
    type: row.type,
    ip: row.ip,
    port: row.port,
    start: timeText(row.started),
    last_activity: timeText(row.lastActivity),
    ...(row.stopped > 0n ? { stop: timeText(row.stopped), reason: row.reason } : {}),
    ...(row.roundTrip > 0 ? { rtt: spanText(row.roundTrip) } : {}),
    uptime: uptimeText(age(row, now)),
    idle: uptimeText((row.stopped || now) - row.lastActivity),
    pending_bytes: row.pending,
    in_msgs: row.inMessages,
    out_msgs: row.outMessages,
    in_bytes: row.inBytes,
    out_bytes: row.outBytes,
    subscriptions: count,
    ...named("name", row.name),
    ...named("lang", row.lang),
    ...named("version", row.version),
    ...named("mqtt_client", row.mqttClientId),
    ...named("tls_version", row.tlsVersion.replace(/^TLSv/, "")),
    ...named("tls_cipher_suite", row.tlsCipher),
    ...(auth ? named("authorized_user", row.user) : {}),
    ...(auth && row.account !== GLOBAL_ACCOUNT ? { account: row.account } : {}),
    ...(auth ? { ...userTokenView(row.jwt), ...accountTagView(row.account, row.accountJwt) } : {}),
    ...(row.proxyKey === undefined ? {} : { proxy: { key: row.proxyKey } }),
    ...(listed.length === 0
      ? {}
      : subs.detail
      ? { subscriptions_list_detail: new LazyList(listed, (one) => subscriptionView(one, row.id)) }
      : { subscriptions_list: new LazyList(listed, ({ subject }) => readable(subject)) }),
  };
}
