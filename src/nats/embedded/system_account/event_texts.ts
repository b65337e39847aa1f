/** Servers and clients, as system events and replies describe them. */
import { claimsIn } from "../../../protocol/accounts/nats_jwt.ts";
import { nanosFromMillis } from "../../../protocol/units.ts";
import type { Client } from "../clients/mod.ts";
import type { LeafView } from "../leaves/mod.ts";
import { accountTagView, type ShownServer, timeText, userTokenView } from "../pages/mod.ts";
import { REPLY_EXPIRY } from "../security/mod.ts";

/** `seq` counts this server's system messages. */
export function serverView(server: ShownServer, seq: number) {
  const { serverTags = [], jetstream = false, jetstreamDomain = "", serverMetadata: metadata } = server.options;
  return {
    name: server.serverName,
    host: server.address.host,
    id: server.serverId,
    ...(server.cluster.name === undefined ? {} : { cluster: server.cluster.name }),
    ...(jetstreamDomain === "" ? {} : { domain: jetstreamDomain }),
    ver: server.version,
    ...(serverTags.length === 0 ? {} : { tags: serverTags }),
    ...(metadata === undefined ? {} : { metadata }),
    seq,
    jetstream,
    // The first bit repeats `jetstream`. The others are features of nats-server's own replication.
    flags: Number(jetstream),
    time: timeText(server.clock.wall()),
  };
}

/** Describes a client to a service in another account: only its account, unless `isShared`. */
export function requesterView(client: Client, isShared: boolean, server: ShownServer) {
  const rtt = Number(nanosFromMillis(client.roundTrip));
  if (!isShared) return { acc: client.account.name, ...(rtt === 0 ? {} : { rtt }) };
  const { jwt: _, ...view } = loginView(client) as ReturnType<typeof loginView> & { jwt?: string };
  return {
    ...view,
    server: server.serverName,
    ...(server.cluster.name === undefined ? {} : { cluster: server.cluster.name }),
  };
}

/** Describes a leaf node in the same way. Its clients are not known here. */
export function leafView(leaf: LeafView, isShared: boolean, server: ShownServer) {
  const rtt = Number(nanosFromMillis(leaf.roundTrip));
  const known = { acc: leaf.accountName, ...(rtt === 0 ? {} : { rtt }) };
  if (!isShared) return known;
  return {
    ...{ host: leaf.host, id: leaf.id, ...known, ...given({ name: leaf.remoteName }) },
    ...{ server: server.serverName, ...given({ cluster: server.cluster.name ?? "" }), kind: "Leafnode" },
  };
}

/** Describes a client in an event. `name_tag` names its account here, and its user in a request. */
export function clientView(client: Client) {
  const { name, configured } = client.account;
  return { ...loginView(client), ...accountTagView(name, configured?.options.jwt) };
}

function loginView(client: Client) {
  const { request, user, stopped } = client;
  return {
    start: timeText(client.started),
    ...{ host: client.connection.remote.host, id: client.id, acc: client.account.name },
    ...given({
      user: user || request.user,
      name: request.name,
      lang: request.lang,
      ver: request.version,
      jwt: request.jwt,
    }),
    ...(user === "" ? {} : userTokenView(request.jwt)),
    ...(client.roundTrip === 0 ? {} : { rtt: Number(nanosFromMillis(client.roundTrip)) }),
    ...(stopped === 0n ? {} : { stop: timeText(stopped) }),
    ...{ kind: "Client", client_type: client.type, ...given({ client_id: client.mqttClientId }) },
  };
}

/** Returns a client's user, account and permissions. */
export function userView({ user, account, permissions, until, request, review }: Client, { clock }: ShownServer) {
  const { publish = {}, subscribe = {}, responses } = permissions?.shown ?? {};
  const rights = {
    ...{ publish, subscribe },
    ...(responses === undefined ? {} : {
      responses: { max: responses.max ?? 1, ttl: Number(nanosFromMillis(responses.expires ?? REPLY_EXPIRY)) },
    }),
  };
  return {
    ...{ user, account: account.name },
    ...given({ account_name: claimsIn(account.configured?.options.jwt ?? "")?.name || account.name }),
    ...given({
      user_name: account.configured?.options.jwt === undefined || review !== undefined
        ? ""
        : claimsIn(request.jwt)?.name ?? "",
    }),
    ...(permissions === undefined ? {} : { permissions: rights }),
    ...(until === undefined ? {} : { expires: Number(nanosFromMillis(until - clock.now())) }),
  };
}

/** Omits empty values. */
function given(texts: Record<string, string>): Record<string, string> {
  return Object.fromEntries(Object.entries(texts).filter(([, text]) => text !== ""));
}
