/** Warns of logins that need no secret where the operator probably expects one. */
import type { NatsOptions } from "../../../config/mod.ts";
import type { AuthorizationOptions } from "../../../nats/embedded/mod.ts";
import { type Endpoint, loginsOf, tlsAt } from "./port_logins.ts";

/** More names would hide the rest of the line. */
const NAMES_MAX = 5;

interface Entry {
  readonly endpoint: Endpoint;
  readonly name: string;
  readonly host: string;
  readonly logins: AuthorizationOptions;
}

/** `nats` are effective options. */
export function loginWarnings(nats: NatsOptions): string[] {
  const entries = entriesOf(nats);
  const hasOperator = nats.operators.keys.length > 0;
  const open = hasOperator ? [] : entries.filter((entry) => isOpen(nats, entry));
  const { cluster } = nats;
  const hasOpenRoutes = cluster.port !== 0 && cluster.user === "" && cluster.tls === undefined;
  const routes = hasOpenRoutes ? [{ name: "the cluster port", host: cluster.host }] : [];
  const wider = [...open, ...routes].filter(({ host }) => reachOf(host) > reachOf(nats.host));
  // A guest is configured on purpose.
  const forgotten = open.some(({ endpoint }) => endpoint === "STANDARD") ? [] : [
    ...open.filter(({ logins }) => logins.anonymous === undefined && logins.noAuthUser === undefined),
    ...routes,
  ].filter((each) => reachOf(each.host) > 0 && !wider.includes(each)).map(({ name }) => name);
  const others = open.filter(({ endpoint }) => !endpoint.startsWith("MQTT")).map(({ name }) => name);
  const bypassesMqtt = reachOf(nats.host) > 0 && nats.mqtt?.accessFile === undefined &&
    open.some(({ endpoint, logins }) => endpoint === "STANDARD" && logins.noAuthUser === undefined) &&
    entries.some((entry) => entry.endpoint === "MQTT" && !open.includes(entry));
  return [
    ...bypassesMqtt
      ? [
        'The MQTT port needs a login, but the client port reaches the same topics without: set "host", or configure users',
      ]
      : [],
    ...hasOperator ? [] : namesWithoutSecret(nats, entries),
    ...wider.map(({ name, host }) =>
      `No credentials are needed for ${name}, which listens on ${host} while the client port listens on ` +
      `${nats.host} only: set its "host", or configure users`
    ),
    ...forgotten.length === 0 ? [] : [
      `The client port needs a login or a certificate, but ${forgotten.join(", ")} can be used without: ` +
      'set "authorization" or "tls" there',
    ],
    ...nats.mqtt?.accessFile === undefined || others.length === 0 ? [] : [
      `"acl_file" restricts MQTT clients only, and no credentials are needed for ${others.join(", ")}: configure users`,
    ],
  ];
}

function entriesOf(nats: NatsOptions): Entry[] {
  const { webSocket, mqtt, leafNodes } = nats;
  const [hasMqtt, hasLeaves] = [(mqtt?.port ?? 0) !== 0, leafNodes.port !== 0];
  const blocks: readonly (readonly [Endpoint, string, { host: string; port: number } | undefined])[] = [
    ["STANDARD", "the client port", nats],
    ["WEBSOCKET", "the WebSocket port", webSocket],
    ["MQTT", "the MQTT port", mqtt],
    ["MQTT_TLS", "the MQTT port with TLS", hasMqtt ? mqtt?.tlsListen : undefined],
    ["MQTT_WS", "MQTT on the WebSocket port", hasMqtt ? webSocket : undefined],
    ["LEAFNODE", "the leaf node port", leafNodes],
    ["LEAFNODE_WS", "leaf nodes on the WebSocket port", hasLeaves ? webSocket : undefined],
  ];
  return blocks.flatMap(([endpoint, name, block]) =>
    block === undefined || block.port === 0
      ? []
      : [{ endpoint, name, host: block.host, logins: loginsOf(nats, endpoint) }]
  );
}

function isOpen(nats: NatsOptions, { endpoint, logins }: Entry): boolean {
  const { user, token, users = [], nkeys = [], isClosed, noAuthUser, anonymous, callout, proxies } = logins;
  const tls = endpoint === "LEAFNODE_WS" ? nats.webSocket.tls : tlsAt(nats, endpoint);
  if (tls?.verify === true && !(endpoint === "STANDARD" && nats.allowNonTls)) return false;
  if (logins.certificateRules !== undefined || callout !== undefined || proxies?.isRequired === true) return false;
  const hasGuest = anonymous !== undefined || users.some(({ user, barred }) => user === noAuthUser && barred !== true);
  return hasGuest || (user === undefined && token === undefined && users.length + nkeys.length === 0 && !isClosed);
}

function namesWithoutSecret(nats: NatsOptions, entries: readonly Entry[]): string[] {
  const names = new Set<string>();
  const places: string[] = [];
  for (const { endpoint, name, logins } of entries) {
    if (logins.commonNames !== undefined || tlsAt(nats, endpoint)?.verifyAndMap === true) continue;
    const reachable = reachableByName(logins);
    for (const user of reachable) names.add(JSON.stringify(user));
    if (reachable.length > 0) places.push(name);
  }
  if (names.size === 0) return [];
  const more = names.size > NAMES_MAX ? ` and ${names.size - NAMES_MAX} more` : "";
  return [
    `The name alone, without a password, logs in as ${[...names].slice(0, NAMES_MAX).join(", ")}${more} at ` +
    `${places.join(", ")}: set a password, or "allowed_connection_types"`,
  ];
}

/** An auth callout decides on all users except its own and those of the accounts that it leaves out. */
function reachableByName({ user, password = "", users = [], noAuthUser, callout }: AuthorizationOptions): string[] {
  const skipsCallout = (name: string, account: string | undefined) =>
    callout === undefined || callout.authUsers.includes(name) ||
    (account !== undefined && callout.allowedAccounts.length > 0 && !callout.allowedAccounts.includes(account));
  if (user !== undefined) return password === "" && skipsCallout(user, undefined) ? [user] : [];
  return users.filter((each) =>
    !each.password && !each.barred && !each.needsCertificate && !each.proxyRequired && each.user !== noAuthUser &&
    skipsCallout(each.user, each.account)
  ).map((each) => each.user);
}

/** Ranks a host: the loopback interface, one address, all addresses. */
function reachOf(host: string): number {
  if (/^(localhost$|127\.|\[?::1\]?$)/i.test(host)) return 0;
  return ["", "0.0.0.0", "::", "[::]"].includes(host) ? 2 : 1;
}
