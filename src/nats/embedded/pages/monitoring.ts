/** The monitoring pages of the NATS server, as functions of its state. */
import { accountz, accstatz } from "./accountz.ts";
import { jsonPage, jsonPieces, type Page } from "../../../protocol/json/json_page.ts";
import { runAtOnce, type Steps } from "../../../protocol/steps.ts";
import { BadParameter, badRequest, booleanParameter, pageParameters, timeText } from "./page_texts.ts";
import { connz } from "./connz.ts";
import { leafz } from "./leafz.ts";
import type { ShownServer } from "./shown_server.ts";
import { routez } from "./routez.ts";
import { subsz } from "./subsz.ts";
import { varz } from "./varz.ts";

export type { Page };

type View = (server: ShownServer, query: URLSearchParams) => unknown;

const longViews = new Map<string, (...request: Parameters<View>) => Steps<object>>([
  ["/connz", connz],
  ["/subsz", subsz],
  ["/subscriptionsz", subsz],
  ["/routez", (server, query) => inOneStep(routez(server, query))],
  ["/leafz", (server, query) => inOneStep(leafz(server, query))],
]);

const views = new Map<string, View>([
  ...[...longViews].map(([path, view]): [string, View] => [path, (server, query) => runAtOnce(view(server, query))]),
  ["/varz", varz],
  ["/gatewayz", (server) => ({ ...heading(server), outbound_gateways: {}, inbound_gateways: {} })],
  ["/accountz", accountz],
  ["/accstatz", accstatz],
  ["/jsz", (server) => ({ ...heading(server), disabled: true, config: noJetStream, ...jetStreamZeros })],
]);

const noJetStream = { max_memory: 0, max_storage: 0 };
const jetStreamZeros = {
  memory: 0,
  storage: 0,
  reserved_memory: 0,
  reserved_storage: 0,
  accounts: 0,
  ha_assets: 0,
  api: { total: 0, errors: 0 },
  streams: 0,
  consumers: 0,
  messages: 0,
  bytes: 0,
};

/** The pages that need their own format. */
const others: ReadonlySet<string> = new Set(["/", "/healthz", "/ipqueuesz", "/stacksz"]);

/** Parameters that are validated but have no effect here. */
const switches = new Map<string, readonly string[]>([
  ["/healthz", ["js-enabled", "js-enabled-only", "js-server-only"]],
  ["/gatewayz", ["accs"]],
  ["/jsz", ["accounts", "streams", "consumers", "config", "leader-only"]],
  ["/accstatz", ["unused"]],
]);

/** Throws BadParameter. */
function checkParameters(path: string, query: URLSearchParams): void {
  for (const name of switches.get(path) ?? []) booleanParameter(query, name);
  if (path === "/jsz") pageParameters(query);
}

/** Returns the page for a path, or `undefined` if the NATS server has none. */
export function monitoringPage(server: ShownServer, path: string, query: URLSearchParams): Page | undefined {
  const callback = query.get("callback");
  const view = views.get(path);
  if (!others.has(path) && view === undefined) return undefined;
  server.totals.count(path);
  if (path === "/") return indexPage(server);
  if (path === "/stacksz") return stacks();
  try {
    checkParameters(path, query);
    if (path === "/healthz") return healthz(server, callback);
    if (path === "/ipqueuesz") return jsonPage(queues(query), callback, "   ");
    return jsonPage(view!(server, query), callback);
  } catch (error) {
    if (error instanceof BadParameter) return badRequest(error.message);
    throw error;
  }
}

/** Returns the body of a long page in pieces, or `undefined` if {@link monitoringPage} has to serve the request. */
export function monitoringPieces(
  server: ShownServer,
  path: string,
  query: URLSearchParams,
): Iterable<string> | undefined {
  const view = longViews.get(path);
  if (view === undefined) return undefined;
  try {
    const pieces = piecesAfter(view(server, query));
    server.totals.count(path);
    return pieces;
  } catch (error) {
    if (error instanceof BadParameter) return undefined;
    throw error;
  }
}

const LONG_LISTS: ReadonlySet<string> = new Set([
  "connections",
  "routes",
  "leafs",
  "subscriptions_list",
  "subscriptions_list_detail",
]);

function* inOneStep(page: object): Steps<object> {
  yield;
  return page;
}

/** Yields an empty piece for each step, and then the JSON of the result. */
function* piecesAfter(steps: Steps<object>): Generator<string> {
  let step;
  while (!(step = steps.next()).done) yield "";
  yield* jsonPieces(step.value, LONG_LISTS);
}

function healthz(server: ShownServer, callback: string | null): Page {
  if (server.options.unused) {
    const error = "failed to be ready for connections after 1ms: server";
    return jsonPage({ status: "error", error }, callback, "", 503);
  }
  if (!server.closing && !server.lameDuckMode) return jsonPage({ status: "ok" }, callback, "");
  return jsonPage({ status: "unavailable", error: "server is shutting down" }, callback, "", 503);
}

/** With one thread, the only stack is that of this request. */
function stacks(): Page {
  const body = new Error("stack").stack ?? "";
  return { status: 200, headers: { "Content-Type": "application/json", "Access-Control-Allow-Origin": "*" }, body };
}

/** The internal queues are always empty between turns, and empty queues are listed only with `all`. */
function queues(query: URLSearchParams) {
  if (!booleanParameter(query, "all")) return {};
  return { "SendQ": { pending: 0 }, "System recvQ": { pending: 0 }, "System sendQ": { pending: 0 } };
}

function heading(server: ShownServer) {
  return { server_id: server.serverId, now: timeText(server.clock.wall()) };
}

function indexPage(server: ShownServer): Page {
  const pages: [string, string][] = [
    ["varz", "General"],
    ["connz", "Connections"],
    ["accountz", "Accounts"],
    ["accstatz", "Account Stats"],
    ["subsz", "Subscriptions"],
    ["routez", "Routes"],
    ["leafz", "LeafNodes"],
    ["gatewayz", "Gateways"],
    ["healthz", "Health Probe"],
  ];
  // The links are relative, so they work behind a proxy.
  const folder = /[^/]+(?=\/*$)/.exec(server.options.http?.basePath ?? "");
  const place = folder === null ? "." : `./${folder[0]}`;
  const links = pages.map(([page, title]) => `    <a href="${place}/${page}">${title}</a><br/>`).join("\n");
  const body = `<html lang="en">
  <head>
    <title>NATS Server ${server.serverName.replace(/[<>&"]/g, "")}</title>
    <style>body { font-family: sans-serif; font-size: 22px } a { margin-left: 32px; text-decoration: none }</style>
  </head>
  <body>
${links}
  </body>
</html>`;
  return { status: 200, headers: { "Content-Type": "text/html; charset=utf-8" }, body };
}
