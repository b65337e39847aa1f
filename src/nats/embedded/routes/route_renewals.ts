/**
 * Resumes silent routes on a new connection. After a network outage TCP waits out its retransmission backoff, whereas a
 * new connection works at once.
 */
import type { Cancel } from "../../../ports/clock.ts";
import { dialInsistently } from "../../../ports/insistent_dial.ts";
import { type Connection, NetworkFailed } from "../../../ports/network.ts";
import { latin1 } from "../../../protocol/bytes/bytes.ts";
import type { Millis } from "../../../protocol/units.ts";
import { FirstLines } from "../peers/mod.ts";
import type { Route } from "./route.ts";
import type { RouteHost } from "./route_host.ts";
import { readPeerInfo, RECEIVED, UNKNOWN_ROUTE } from "./route_info.ts";
import type { RouteUrl } from "./route_urls.ts";

const ROUND: Millis = 250;
/** A peer that has confirmed nothing for this long is probed. */
const QUIET: Millis = 500;
const DIAL_TIMEOUT: Millis = 1_000;
/** How long the peer may take to identify itself and report its received bytes. */
const HANDSHAKE_TIMEOUT: Millis = 2_000;

export interface RenewingMesh {
  list(): readonly Route[];
  /** Starts TLS on a dialed connection if routes are encrypted. Returns `undefined` if that fails. */
  secured(connection: Connection, url: RouteUrl): Promise<Connection | undefined>;
  /** Returns the request to resume a route, of which `received` bytes have arrived. */
  request(route: Route, received: number): Uint8Array;
}

export class RouteRenewals {
  readonly #host: RouteHost;
  readonly #mesh: RenewingMesh;
  /** The routes for which a new connection is being tried. */
  readonly #inFlight = new WeakSet<Route>();
  #next: Cancel = () => {};
  #isClosed = false;

  constructor(host: RouteHost, mesh: RenewingMesh) {
    this.#host = host;
    this.#mesh = mesh;
    this.#wait();
  }

  close(): void {
    this.#isClosed = true;
    this.#next();
  }

  #wait(): void {
    const { clock } = this.#host;
    // If this process was paused, the input that arrived meanwhile must be seen first.
    this.#next = clock.wakeAt(clock.now() + ROUND, () => clock.soon(() => this.#look()));
  }

  /** The side that dialed a route renews it. */
  #look(): void {
    if (this.#isClosed) return;
    const now = this.#host.clock.now();
    for (const route of this.#mesh.list()) {
      if (route.dialed === undefined || !route.stream.isResumable || this.#inFlight.has(route)) continue;
      if (this.#isSilent(route)) void this.#renew(route, route.dialed);
      else if (route.askedAt === undefined && now - route.repliedAt >= QUIET) route.ask();
    }
    this.#wait();
  }

  #isSilent({ askedAt, probeTimeout }: Route): boolean {
    return askedAt !== undefined && this.#host.clock.now() - askedAt >= probeTimeout.value;
  }

  async #renew(route: Route, url: RouteUrl): Promise<void> {
    this.#inFlight.add(route);
    try {
      const options = { timeout: DIAL_TIMEOUT };
      const raw = await dialInsistently(this.#host, { host: route.host, port: route.port }, options);
      const connection = await this.#mesh.secured(raw, url);
      if (connection !== undefined) await this.#move(route, connection);
    } catch (error) {
      // The peer is still unreachable.
      if (!(error instanceof NetworkFailed)) throw error;
    }
    this.#inFlight.delete(route);
  }

  async #move(route: Route, connection: Connection): Promise<void> {
    const { clock } = this.#host;
    const cancel = clock.wakeAt(clock.now() + HANDSHAKE_TIMEOUT, () => void connection.close());
    const lines = new FirstLines(connection);
    try {
      const peer = readPeerInfo(await lines.next("INFO"));
      if (this.#isClosed || route.closed || !this.#isSilent(route)) return void connection.close();
      if (peer?.serverId !== route.remoteId) return route.resume(connection, UNKNOWN_ROUTE);
      await connection.write(this.#mesh.request(route, route.stream.hold()));
      const received = Number(latin1(await lines.next(RECEIVED)));
      route.resume(connection, received, lines.rest);
    } catch (error) {
      if (!(error instanceof NetworkFailed)) throw error;
      // The peer is reachable, but keeps the old connection.
      void connection.close();
      route.stream.release();
      if (!route.closed) route.ask();
    } finally {
      cancel();
    }
  }
}
