/**
 * The full mesh with other NATS servers: accepts and dials routes, keeps one per server, agrees on the cluster's name,
 * and gossips members. Messages take one hop, so every server needs a route to every other.
 */
import type { LocalInterestListener } from "../delivery/mod.ts";
import { type Address, type Connection, type Listener, NetworkFailed } from "../../../ports/network.ts";
import type { Awaitable, Millis } from "../../../protocol/units.ts";
import type { Cancel } from "../../../ports/clock.ts";
import type { ClusterOptions } from "../embedded_nats_options.ts";
import {
  connectLine,
  gossipLine,
  type OwnInfo,
  ownInfoLine,
  type PeerConnect,
  type PeerInfo,
  receivedLine,
  UNKNOWN_ROUTE,
} from "./route_info.ts";
import { ClusterName, LASTING_NAME } from "./cluster_name.ts";
import { type ClusterView, clusterView, NO_PEERS } from "../cluster_view.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import { LimitedLog } from "../../../ports/limited_log.ts";
import { advertised, isAddress, nameOf, parseGossipAddress, parseRouteUrl, type RouteUrl } from "./route_urls.ts";
import { quoted, utf8 } from "../../wire/frames.ts";
import type { PasswordHasher } from "../../../ports/password_hasher.ts";
import { certificateAdmits, certificatesDecide } from "./route_certificates.ts";
import { isHash, samePassword } from "../security/mod.ts";
import { watchWrites } from "../peers/mod.ts";
import { RoutePortFailed, type RouteTable } from "./route_table.ts";
import { RouteRenewals } from "./route_renewals.ts";
import { RouteDialer } from "./route_dialer.ts";
import type { RouteHost } from "./route_host.ts";
import { RoutePermissions } from "./route_permissions.ts";
import { securedRoute } from "./route_tls.ts";
import type { Route, RouteMesh } from "./route.ts";
import { RouteSession } from "./route_session.ts";
import { newNonce } from "../identity.ts";
import { acceptConnections } from "../listeners/accepted_connections.ts";

const DEFAULT_AUTH_TIMEOUT: Millis = 2_000;
/** Two connections that register within this time may be simultaneous dials. It is below the delay of a redial. */
const CROSSED_DIALS_WINDOW: Millis = 500;
/**
 * A server is not dialed this soon after it has connected. Either side could take the second connection for a
 * simultaneous dial and close the first, with the messages in flight on it.
 */
const ARRIVAL: Millis = 2 * CROSSED_DIALS_WINDOW;
/** The limit on connections that are not registered as routes. */
const MAX_UNAUTHENTICATED = 256;
/** The same while only the reserve of file descriptors is left. */
const UNAUTHENTICATED_IN_RESERVE = 8;

/**
 * Opens the route port; {@link Routes.start} begins to dial. Rejects with RoutePortFailed, for example if the port is
 * in use, and with RangeError for an invalid route URL.
 */
export async function openRoutes(
  options: ClusterOptions,
  host: RouteHost,
  passwords: PasswordHasher | undefined,
): Promise<Routes> {
  // The options are validated before anything is opened.
  for (const url of options.routes ?? []) parseRouteUrl(url);
  if (isHash(options.authorization?.password) && passwords === undefined) {
    throw new RangeError("bcrypt passwords need a password hasher");
  }
  const { host: address, port, tls } = options;
  try {
    const listener = await host.network.listen({
      host: address,
      port,
      verifiesClients: tls !== undefined,
    });
    return new Routes(options, host, passwords, listener);
  } catch (cause) {
    if (!(cause instanceof NetworkFailed)) throw cause;
    throw new RoutePortFailed(cause.code, `cannot listen for routes: ${cause.message}`, { cause });
  }
}

export class Routes implements RouteMesh, RouteTable {
  permissions: RoutePermissions;
  authTimeout: Millis | undefined;
  readonly past = { inMessages: 0, outMessages: 0, inBytes: 0, outBytes: 0 };
  #options: ClusterOptions;
  readonly #host: RouteHost;
  readonly #passwords: PasswordHasher | undefined;
  readonly #listener: Listener;
  readonly #accepting: Promise<void>;
  readonly #dialer: RouteDialer;
  readonly #renewals: RouteRenewals;
  readonly #refusals: LimitedLog;
  /** All connections, registered or not. */
  readonly #sessions = new Set<Route>();
  /** The one route to each server. */
  readonly #byServer = new Map<string, Route>();
  #name: ClusterName;
  /** The view that clients were last told. */
  #told: ClusterView = NO_PEERS;
  #isLameDuck = false;
  #closing = false;
  readonly #endWatch: Cancel;

  constructor(options: ClusterOptions, host: RouteHost, passwords: PasswordHasher | undefined, listener: Listener) {
    this.#options = options;
    this.#host = host;
    this.#passwords = passwords;
    this.#listener = listener;
    this.#refusals = new LimitedLog(host.log, host.clock, "refused connections");
    this.permissions = new RoutePermissions(options.permissions);
    this.authTimeout = authTimeoutOf(options);
    this.#name = new ClusterName(options.name);
    this.#dialer = new RouteDialer(options, host, {
      connected: (connection, url) => this.#solicited(connection, url),
      isDialed: (address) => this.#isDialed(address),
      isPresent: (serverId) => serverId === host.serverId || this.#byServer.has(serverId),
      hasJustCome: (from) => this.#hasJustCome(from),
    });
    this.#renewals = new RouteRenewals(host, {
      list: () => this.list(),
      secured: (connection, url) => this.#secured(connection, url),
      request: (route, received) => this.#connectLine(route, received),
    });
    this.#accepting = this.#accept();
    this.#endWatch = watchWrites(host, () => this.#sessions);
  }

  /** Where other servers connect. */
  get address(): Address {
    return this.#listener.address;
  }

  /** The routes to other servers, one each. */
  list(): readonly Route[] {
    return [...this.#byServer.values()];
  }

  get urls(): readonly string[] {
    return this.#dialer.urls.map(nameOf);
  }

  announce(): void {
    const { log } = this.#host;
    log.notice(`Cluster name is ${this.#name.text}`);
    if (!this.#name.isConfigured) log.warn("Cluster name was dynamically generated, consider setting one");
    log.notice(`Listening for route connections on ${hostPort(this.#options.host, this.address.port)}`);
  }

  /** Begins to dial the configured routes. */
  start(): void {
    this.#tellCluster();
    this.#dialer.start();
  }

  /** Announces a change of local interest to every other server. */
  readonly localInterestChanged: LocalInterestListener = (account, interest) => {
    for (const session of this.#byServer.values()) session.announceChange(account, interest);
  };

  lameDuck(): void {
    this.#isLameDuck = true;
    this.#listener.close();
    for (const session of this.#byServer.values()) session.write(ownInfoLine(this.#ownInfo()));
  }

  /** Closes the connections of removed URLs, and all if the permissions change: interest is filtered as it is exchanged. */
  reload(options: ClusterOptions): void {
    const before = this.#options;
    const hasOtherPermissions = JSON.stringify(before.permissions) !== JSON.stringify(options.permissions);
    this.#options = options;
    this.permissions = new RoutePermissions(options.permissions);
    if (before.name !== options.name) this.#name = new ClusterName(options.name);
    this.authTimeout = authTimeoutOf(options);
    const removed = this.#dialer.reload(options);
    for (const session of [...this.#sessions]) {
      for (const url of removed) session.configured.delete(url);
      if (session.dialed !== undefined && removed.includes(session.dialed)) session.close("Route Removed");
      else if (hasOtherPermissions) session.close("Authentication Expired", true);
      else if (session.registered && before.noAdvertise !== options.noAdvertise) {
        session.write(ownInfoLine(this.#ownInfo()));
      }
    }
    this.#tellCluster();
  }

  /** Pending output is flushed for a second at most. Resolves when the port is free. Idempotent. */
  async close(): Promise<void> {
    if (this.#closing) return;
    this.#closing = true;
    this.#endWatch();
    this.#listener.close();
    this.#dialer.close();
    this.#renewals.close();
    this.#refusals.close();
    const sessions = [...this.#sessions];
    for (const session of sessions) session.close("Server Shutdown", true);
    await Promise.all([this.#accepting, ...sessions.map((session) => session.ended)]);
  }

  admits(session: Route, connect: PeerConnect): Awaitable<boolean> {
    const { authorization, tls } = this.#options;
    if (tls !== undefined && certificatesDecide(tls)) {
      return certificateAdmits(session.connection.tls?.peer, tls, {
        urls: this.#dialer.urls,
        user: authorization?.user,
      });
    }
    if (authorization === undefined) return true;
    return connect.user === authorization.user &&
      samePassword(authorization.password, connect.password, this.#passwords!);
  }

  named(session: Route, connect: PeerConnect): boolean {
    if (this.#agrees(connect.cluster, connect.clusterDynamic)) return true;
    const own = quoted(utf8(this.#name.text));
    const text = `Rejecting connection, cluster name ${quoted(utf8(connect.cluster))} does not match ${own}`;
    session.fail(text, "Cluster Name Conflict");
    return false;
  }

  resume(session: Route, serverId: string, received: number): Promise<void> | void {
    const route = this.#byServer.get(serverId);
    if (route !== undefined) return route.takeOver(session, received);
    session.write(receivedLine(UNKNOWN_ROUTE));
    session.close("Stale Connection", true);
  }

  informed(session: Route, info: PeerInfo): void {
    if (session.peer === undefined) this.#introduced(session, info);
    else if (info.serverId !== session.peer.serverId) this.#heardOf(info);
    else if (session.registered) {
      session.peer = info;
      this.#tellCluster();
    }
  }

  closed(session: Route, reason: string): void {
    this.#sessions.delete(session);
    this.past.inMessages += session.inMessages;
    this.past.inBytes += session.inBytes;
    this.past.outMessages += session.outMessages;
    this.past.outBytes += session.outBytes;
    const wasRoute = session.registered && this.#byServer.get(session.peer!.serverId) === session;
    if (wasRoute) this.#byServer.delete(session.peer!.serverId);
    if (this.#closing) return;
    for (const url of session.configured) this.#dialer.again(url);
    if (wasRoute && session.dialed?.configured === false) {
      this.#dialer.heardOf(session.dialed, session.peer!.serverId, true);
    }
    if (wasRoute) this.#tellCluster();
    if (wasRoute && reason === "Client Closed") this.#nameLastPeer();
    if (reason === "Cluster Name Conflict") {
      this.#host.log.error(`${session} - cluster name from remote server conflicts`);
    }
  }

  /** Tells clients the cluster's name and the other servers' URLs, if these have changed. */
  #tellCluster(): void {
    if (this.#closing) return;
    const peers = [...this.#byServer.values()].flatMap(({ peer }) => peer!.lameDuck ? [] : [peer!]);
    const view = clusterView(this.#name.text, peers, this.#told);
    if (view === this.#told) return;
    this.#told = view;
    this.#host.setCluster(this.#told);
  }

  /** Handles a peer's first INFO, and registers the route unless it must be refused. */
  #introduced(session: Route, info: PeerInfo): void {
    const { serverId, serverName } = this.#host;
    session.peer = info;
    session.stream.isResumable = info.resumable;
    if (session.dialed !== undefined) this.#dialer.replied(session.dialed, session.host, info.serverId);
    if (info.forClients) {
      this.#host.log.error(`${session} - attempted to connect to client port`);
      return session.close("Incorrect Port", true);
    }
    if (info.serverId === serverId) {
      // A configured route leads back to this server, so it is not dialed again.
      session.configured.clear();
      return session.close("Duplicate Route", true);
    }
    if (info.serverName !== "" && info.serverName === serverName) {
      this.#host.log.error(`Remote server has a duplicate name: ${JSON.stringify(serverName)}`);
      return session.close("Duplicate Server Name", true);
    }
    if (info.cluster !== undefined && !this.#agrees(info.cluster, info.clusterDynamic)) {
      return session.close("Cluster Name Conflict", true);
    }
    if (info.dedicated) return;
    const present = this.#byServer.get(info.serverId);
    if (present === undefined) return this.#register(session, info);
    const loser = this.#replaces(session, present) ? present : session;
    const winner = loser === present ? session : present;
    for (const url of loser.configured) winner.configured.add(url);
    loser.configured.clear();
    loser.close("Duplicate Route", true);
    if (winner === session) this.#register(session, info);
  }

  /**
   * Whether a new connection replaces the existing one to the same server. Usually it does not. After simultaneous
   * dials, however, each side may see a different one first and both would be closed, so servers of this project keep
   * the one that the smaller id has dialed.
   */
  #replaces(session: Route, present: Route): boolean {
    // The peer has closed the route during an outage, which TCP reports only after its retransmission backoff.
    if (!session.didSolicit && present.isInterrupted) return true;
    const crossed = session.didSolicit !== present.didSolicit &&
      this.#host.clock.now() - present.registeredAt < CROSSED_DIALS_WINDOW;
    if (!crossed || !session.peer!.sameKind) return false;
    return session.didSolicit === this.#host.serverId < session.peer!.serverId;
  }

  #register(session: Route, info: PeerInfo): void {
    session.sendInfo();
    session.register();
    this.#byServer.set(info.serverId, session);
    session.announceInterest();
    const { remote } = session.connection;
    const news = gossipLine(info, hostPort(remote.host, info.port), this.#ownInfo().cluster);
    for (const other of this.#byServer.values()) if (other !== session) other.write(news);
    this.#tellCluster();
    this.#host.routeAdded();
  }

  /** Handles gossip about another server. */
  #heardOf(info: PeerInfo): void {
    if (info.serverId === this.#host.serverId || this.#byServer.has(info.serverId)) return;
    const address = info.ip === "" ? { host: info.host, port: info.port } : parseGossipAddress(info.ip);
    if (address === undefined || address.host === "" || address.port === 0) return;
    const { authorization } = this.#options;
    const own = info.authRequired ? authorization : undefined;
    const url = { ...address, user: own?.user, password: own?.password, configured: false };
    this.#dialer.heardOf(url, info.serverId, false);
  }

  /** Whether a route to a server with this cluster name is allowed. */
  #agrees(name: string, isInvented: boolean): boolean {
    const before = this.#name.text;
    const named = this.list().map(({ peer }) => peer!).filter(({ cluster }) => cluster !== undefined);
    const fixed = named.find(({ clusterDynamic }) => !clusterDynamic)?.cluster;
    if (!this.#name.agrees(name, isInvented, fixed)) return false;
    if (this.#name.text !== before) {
      this.#host.log.notice(`Cluster name updated to ${this.#name.text}`);
      this.#tellCluster();
    }
    return true;
  }

  /**
   * A server has stopped. When it returns with a new name, nats-server may adopt that and close its other routes,
   * unless it already has the greatest name. The last remaining peer can adopt that one now without closing any.
   */
  #nameLastPeer(): void {
    const [last, ...others] = this.list();
    if (this.#name.isConfigured || last === undefined || others.length > 0) return;
    if (last.peer!.sameKind || !last.peer!.clusterDynamic) return;
    last.write(ownInfoLine({ ...this.#ownInfo(), cluster: LASTING_NAME }));
    this.#agrees(LASTING_NAME, true);
  }

  #accept(): Promise<void> {
    const port = { listener: this.#listener, host: this.#host, refusals: this.#refusals };
    return acceptConnections({ ...port, peer: "route", isClosed: () => this.#closing }, (connection) => {
      const most = this.#host.network.admitsClient?.() === false ? UNAUTHENTICATED_IN_RESERVE : MAX_UNAUTHENTICATED;
      if (this.#sessions.size - this.#byServer.size < most) return void this.#welcome(connection);
      this.#refusals.error(() => `${nameOf(connection.remote)} - too many connections that are no routes yet`);
      connection.close();
    });
  }

  async #welcome(raw: Connection): Promise<void> {
    const connection = await this.#secured(raw, undefined);
    if (connection !== undefined) await this.#serve(connection, undefined);
  }

  #isDialed({ host, port }: Address): boolean {
    return [...this.#sessions].some((session) => session.didSolicit && session.host === host && session.port === port);
  }

  #hasJustCome(from: string): boolean {
    const since = this.#host.clock.now() - ARRIVAL;
    return this.list().some(({ didSolicit, host, registeredAt }) =>
      !didSolicit && host === from && registeredAt > since
    );
  }

  /** Handles a dialed connection. Resolves when it has become a session, which then triggers any redial. */
  async #solicited(raw: Connection, url: RouteUrl): Promise<boolean> {
    const connection = await this.#secured(raw, url);
    if (connection === undefined) return false;
    void this.#serve(connection, url);
    return true;
  }

  async #serve(connection: Connection, url: RouteUrl | undefined): Promise<void> {
    if (this.#closing) return connection.close();
    const session = new RouteSession(connection, this.#host, this, url);
    this.#sessions.add(session);
    // A dialing server without a configured name waits for the peer's.
    await session.run(url === undefined || this.#name.isConfigured);
  }

  async #secured(raw: Connection, url: RouteUrl | undefined): Promise<Connection | undefined> {
    const { tls } = this.#options;
    if (tls === undefined) return raw;
    const clusterName = this.#dialer.urls.find(({ host }) => !isAddress(host))?.host;
    return await securedRoute(raw, url, clusterName, tls, this.#host);
  }

  hello(session: Route): Uint8Array {
    const info = ownInfoLine(this.#ownInfo(), newNonce(this.#host.random));
    return session.dialed === undefined ? info : concatenated(this.#connectLine(session), info);
  }

  #connectLine({ dialed, peer }: Route, received?: number): Uint8Array {
    return connectLine(this.#ownInfo(), this.#name.towards(peer?.cluster), dialed!, received);
  }

  #ownInfo(): OwnInfo {
    const options = this.#options;
    return {
      serverId: this.#host.serverId,
      serverName: this.#host.serverName,
      version: this.#host.version,
      host: options.host,
      port: this.address.port,
      advertise: advertised(options.advertise, this.address.port),
      headers: this.#host.headers,
      maxPayload: this.#host.limits.maxPayload,
      authRequired: options.authorization !== undefined,
      tls: options.tls !== undefined,
      cluster: this.#name.isConfigured ? this.#name.text : undefined,
      connectUrls: options.noAdvertise === true ? [] : this.#host.clientUrls,
      webSocketUrls: options.noAdvertise === true ? [] : this.#host.webSocketUrls,
      leafUrls: this.#host.leafUrls,
      lameDuck: this.#isLameDuck,
    };
  }
}

/** Returns the authentication timeout for dialing servers; `undefined` if they need no credentials. */
function authTimeoutOf({ authorization, tls }: ClusterOptions): Millis | undefined {
  if (authorization === undefined && !certificatesDecide(tls)) return undefined;
  return authorization?.timeout ?? DEFAULT_AUTH_TIMEOUT;
}

function concatenated(first: Uint8Array, second: Uint8Array): Uint8Array {
  const both = new Uint8Array(first.length + second.length);
  both.set(first);
  both.set(second, first.length);
  return both;
}
