/** Which options can change at run time, and how a change affects connected clients. */
import type { Client, ClientHost } from "./clients/mod.ts";
import { clientLimitOf, type ClientTlsOptions, type EmbeddedNatsOptions } from "./embedded_nats_options.ts";
import type { Address } from "../../ports/network.ts";
import { isLater } from "../../protocol/units.ts";
import { effectiveCluster, fixedInCluster } from "./routes/mod.ts";
import { ACCOUNT_EXPIRED, refusalOfTls, REVOCATION, USER_REVOKED } from "./security/mod.ts";

/** Returns the names of the changed options that need a restart. */
export function notReloadable(current: EmbeddedNatsOptions, next: EmbeddedNatsOptions): string[] {
  const names: string[] = [];
  if (current.host !== next.host) names.push("host");
  // Port 0 keeps the port that was assigned.
  if (current.port !== next.port && next.port !== 0) names.push("port");
  if (current.serverName !== next.serverName) names.push("server_name");
  if ((current.jetstreamDomain ?? "") !== (next.jetstreamDomain ?? "")) names.push("jetstream domain");
  if ((current.operators === undefined) !== (next.operators === undefined)) names.push("operator");
  if (effectivePort(current.webSocket, next.webSocket) !== next.webSocket) names.push("websocket");
  if (effectivePort(current.mqtt, next.mqtt) !== next.mqtt && !losesLastBridge(current, next)) names.push("mqtt");
  return [...names, ...fixedInCluster(current.cluster, next.cluster)];
}

/** Returns the new options, with the old values of those that cannot change. */
export function effectiveOptions(current: EmbeddedNatsOptions, next: EmbeddedNatsOptions): EmbeddedNatsOptions {
  const { host, port, serverName, cluster, jetstreamDomain = "" } = current;
  const kept = { host, port, jetstreamDomain, ...(serverName === undefined ? {} : { serverName }) };
  const newCluster = cluster === undefined || next.cluster === undefined
    ? cluster
    : effectiveCluster(cluster, next.cluster);
  const webSocket = effectivePort(current.webSocket, next.webSocket);
  const keptMqtt = effectivePort(current.mqtt, next.mqtt);
  const mqtt = keptMqtt && losesLastBridge(current, next) ? { ...keptMqtt, bridges: [] } : keptMqtt;
  const isSameKind = (current.operators === undefined) === (next.operators === undefined);
  const operators = isSameKind ? next.operators : current.operators;
  const { cluster: _, webSocket: __, operators: ___, mqtt: ____, ...rest } = next;
  return {
    ...{ ...rest, ...kept },
    ...{ ...(newCluster && { cluster: newCluster }), ...(webSocket && { webSocket }) },
    ...{ ...(operators && { operators }), ...(mqtt && { mqtt }) },
  };
}

/** A broker without a port goes on, and reports what the bridges have left. */
function losesLastBridge(current: EmbeddedNatsOptions, next: EmbeddedNatsOptions): boolean {
  return current.mqtt?.hasNoPort === true && next.mqtt === undefined;
}

/** A WebSocket or MQTT port's address, its presence and its use of TLS cannot change. */
function effectivePort<
  Port extends Pick<EmbeddedNatsOptions, "host" | "port" | "tls"> & { readonly tlsPort?: Address },
>(
  current: Port | undefined,
  next: Port | undefined,
): Port | undefined {
  const isKept = (old?: Address, now?: Address) =>
    old?.host === now?.host && (old?.port === now?.port || now?.port === 0);
  const isSame = isKept(current, next) && isKept(current?.tlsPort, next?.tlsPort) &&
    (current?.tls === undefined) === (next?.tls === undefined);
  return isSame ? next : current;
}

/** Applies the new options to the connected clients, which are given oldest first. */
export function reloadSessions(
  sessions: readonly Client[],
  host: ClientHost,
  before: EmbeddedNatsOptions,
  after: EmbeddedNatsOptions,
): void {
  const asBefore = sameAuthorization(before, after);
  for (const session of sessions) {
    const port = session.connection.isWebSocket === true
      ? after.webSocket
      : session.type === "mqtt"
      ? after.mqtt
      : after;
    const refusal = refusalOfTlsNow(session, port?.tls);
    if (refusal !== undefined) {
      host.log.error(`${session} - TLS handshake error: ${refusal}`);
      session.dismiss("TLS Handshake Failure", refusal);
    } else if (asBefore) session.applyLimits();
    else void reauthorize(session, host);
  }
  for (const session of sessions.filter(({ closed }) => !closed).slice(clientLimitOf(after))) {
    session.fail("maximum connections exceeded", "Maximum Connections Exceeded");
  }
}

/** Authorizes the clients of one account again. */
export function reauthorizeAll(sessions: Iterable<Client>, account: string, host: ClientHost): void {
  for (const session of [...sessions]) {
    if (!session.closed && session.connected && session.account.name === account) void reauthorize(session, host);
  }
}

/** Disconnects the clients of an expired account. */
export function expireAll(sessions: Iterable<Client>, account: string): void {
  for (const session of [...sessions]) {
    if (!session.closed && session.connected && session.account.name === account) session.fail(...ACCOUNT_EXPIRED);
  }
}

/** Whether the users and their rights are unchanged. */
function sameAuthorization(before: EmbeddedNatsOptions, after: EmbeddedNatsOptions): boolean {
  const loginSettings = ({ authorization, accounts, tls, webSocket, mqtt }: EmbeddedNatsOptions) => {
    const overWebSocket = [webSocket?.authorization ?? {}, webSocket?.tls?.verifyAndMap === true];
    const overMqtt = mqtt &&
      [mqtt.authorization, mqtt.webSocketAuthorization, mqtt.tlsPort, mqtt.accessFile, mqtt.tls?.verifyAndMap];
    return JSON.stringify([authorization ?? {}, accounts ?? [], tls?.verifyAndMap === true, overWebSocket, overMqtt]);
  };
  return loginSettings(before) === loginSettings(after);
}

/** Returns why a client's TLS session is no longer acceptable, if it is not. */
function refusalOfTlsNow({ connection }: Client, tls: ClientTlsOptions | undefined): string | undefined {
  return tls === undefined || connection.tls === undefined ? undefined : refusalOfTls(connection.tls, tls);
}

/**
 * Disconnects a client or updates its rights. As in the Go server, a client whose user is gone or has moved to another
 * account gets no `-ERR`, so that it reconnects.
 */
async function reauthorize(session: Client, host: ClientHost): Promise<void> {
  if (session.login !== "none") session.login = "outdated";
  if (session.login !== "none" || !session.isAdmitted) return;
  const { request } = session;
  // An MQTT client also sends a name where a token or a certificate identifies it.
  const name = session.type === "mqtt" ? session.user : request.nkey || request.user || session.user;
  const part = (why: string) => {
    host.log.notice(`${session} - closed by the reload: ${why}`);
    session.revoked();
    session.dismiss("Client Closed", why);
  };
  if (session.review === undefined && name !== "" && !host.clientPorts.knowsUser(name, session)) {
    return part(`there is no user ${JSON.stringify(name)} any more`);
  }
  const attempt = session.review !== undefined
    ? session.review()
    : session.connected
    ? host.clientPorts.authenticate(session)
    : host.clientPorts.anonymous(session);
  const admission = isLater(attempt) ? await attempt : attempt;
  if (session.closed) return;
  if (admission === undefined) {
    session.revoked();
    return session.refusalReason === REVOCATION ? session.fail(...USER_REVOKED) : session.refuse();
  }
  if (admission.account !== session.account) return part("its user belongs to another account now");
  const isRescoped = admission.scope !== session.scope;
  // The new rights also decide on an MQTT client's will.
  session.admit(admission);
  if (!isRescoped) return;
  const why = "the scope of its signing key has changed";
  host.log.notice(`${session} - closed: ${why}`);
  session.dismiss("Authentication Failure", why);
}
