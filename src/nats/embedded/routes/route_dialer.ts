/**
 * Dials other servers: configured ones for ever, and discovered ones a limited number of times. A discovered server
 * that was lost is retried for longer than by the Go server. It may never be gossiped again, and messages take only one
 * hop.
 */
import type { Cancel } from "../../../ports/clock.ts";
import { dialInsistently } from "../../../ports/insistent_dial.ts";
import type { Address, Connection } from "../../../ports/network.ts";
import type { ClusterOptions } from "../embedded_nats_options.ts";
import type { Millis } from "../../../protocol/units.ts";
import { ConfiguredRoute, type Dialing } from "./configured_route.ts";
import { nameOf, parseRouteUrl, type RouteUrl } from "./route_urls.ts";
import type { RouteHost } from "./route_host.ts";

const DIAL_TIMEOUT: Millis = 1_000;
const RETRY_DELAY: Millis = 1_000;
/** Jitter separates two servers that dial each other in step. */
const RETRY_JITTER: Millis = 100;
/** The attempts at one-second intervals, before the backoff begins. A new server may be busy or unreachable too. */
const STEADY_ATTEMPTS = { new: 5, lost: 60 };
/** The attempts with backoff. */
const RARE_ATTEMPTS = 12;
const MAX_RETRY_DELAY: Millis = 30_000;
/** Failed attempts per log line after the first: for a route that was never up, and for a lost one. */
const REPORT_INTERVALS = { first: 3_600, again: 3_600 };
/** The limit on concurrent dials to discovered servers. Further ones wait for the next gossip. */
const MAX_GOSSIP_DIALS = 1_000;

/** The retry schedule for a discovered server. */
interface Plan {
  readonly steadyAttempts: number;
  readonly reportEvery: number;
}

/** What the dialer needs from the mesh. */
export interface DialingMesh extends Omit<Dialing, "dial"> {
  /** Returns whether a session began. From then on the mesh calls {@link RouteDialer.again} when it is lost. */
  connected(connection: Connection, url: RouteUrl): Promise<boolean>;
}

export class RouteDialer {
  readonly #host: RouteHost;
  readonly #mesh: DialingMesh;
  #connectRetries = 0;
  #reports: { readonly first: number; readonly again: number } = REPORT_INTERVALS;
  readonly #configured = new Map<RouteUrl, ConfiguredRoute>();
  /** The timers of scheduled dials. */
  readonly #timers = new Set<Cancel>();
  /** The ids of the discovered servers that are being dialed. */
  readonly #dialing = new Set<string>();
  #closed = false;

  constructor(options: ClusterOptions, host: RouteHost, mesh: DialingMesh) {
    this.#host = host;
    this.#mesh = mesh;
    this.#configure(options);
  }

  /** The configured routes. */
  get urls(): readonly RouteUrl[] {
    return [...this.#configured.keys()];
  }

  /** Dials the configured routes now, and each until it is reached. */
  start(): void {
    for (const route of this.#configured.values()) route.start();
  }

  /** Applies new routes: dials the added ones, and returns the removed ones. */
  reload(options: ClusterOptions): readonly RouteUrl[] {
    const before = this.urls;
    this.#configure(options);
    for (const [url, route] of this.#configured) if (!before.includes(url)) route.start();
    return before.filter((url) => !this.#configured.has(url));
  }

  /** An unchanged route keeps its state. */
  #configure(options: ClusterOptions): void {
    this.#connectRetries = options.connectRetries ?? 0;
    this.#reports = options.reportFailures ?? REPORT_INTERVALS;
    const wanted = new Map((options.routes ?? []).map(parseRouteUrl).map((url) => [nameOf(url), url]));
    for (const [url, route] of [...this.#configured]) {
      if (JSON.stringify(wanted.get(nameOf(url))) === JSON.stringify(url)) wanted.delete(nameOf(url));
      else {
        route.stop();
        this.#configured.delete(url);
      }
    }
    const dialing: Dialing = {
      dial: (address, url) => this.#dial(address, url),
      isDialed: (address) => this.#mesh.isDialed(address),
      isPresent: (serverId) => this.#mesh.isPresent(serverId),
      hasJustCome: (host) => this.#mesh.hasJustCome(host),
    };
    for (const url of wanted.values()) {
      this.#configured.set(url, new ConfiguredRoute(url, this.#host, dialing, this.#reports.first));
    }
  }

  /** A connection of a configured route was lost. */
  again(url: RouteUrl): void {
    this.#configured.get(url)?.lost(this.#reports.again);
  }

  /** Records the server that replied on a connection that was dialed to `host`. */
  replied(url: RouteUrl, host: string, serverId: string): void {
    this.#configured.get(url)?.replied(host, serverId);
  }

  /** Dials a server that was discovered, or whose route was `lost`. Configured ones are dialed anyway. */
  heardOf(url: RouteUrl, serverId: string, lost: boolean): void {
    if (this.#dialing.has(serverId) || this.#dialing.size >= MAX_GOSSIP_DIALS) return;
    if (this.urls.some((known) => nameOf(known) === nameOf(url))) return;
    this.#dialing.add(serverId);
    const { first, again } = this.#reports;
    const steadyAttempts = lost ? STEADY_ATTEMPTS.lost : Math.max(STEADY_ATTEMPTS.new, 1 + this.#connectRetries);
    const plan = { steadyAttempts, reportEvery: lost ? again : first };
    const dial = async () => {
      try {
        await this.#pursue(url, serverId, plan);
      } finally {
        this.#dialing.delete(serverId);
      }
    };
    if (lost) this.#later(this.#host.random.below(RETRY_JITTER), () => void dial());
    else void dial();
  }

  close(): void {
    this.#closed = true;
    for (const route of this.#configured.values()) route.stop();
    for (const cancel of this.#timers) cancel();
    this.#timers.clear();
  }

  async #pursue(url: RouteUrl, serverId: string, { steadyAttempts, reportEvery }: Plan): Promise<void> {
    const attempts = steadyAttempts + RARE_ATTEMPTS;
    let wait = RETRY_DELAY;
    for (let attempt = 1; attempt <= attempts && !this.#closed; attempt++) {
      if (this.#mesh.isPresent(serverId)) return;
      const begun = this.#host.clock.now();
      try {
        if (await this.#dial(url, url)) return;
      } catch (error) {
        if (attempt === 1 || attempt % reportEvery === 0) {
          this.#host.log.error(`Error trying to connect to route (attempt ${attempt}): ${(error as Error).message}`);
        }
      }
      if (attempt === attempts) return;
      // The time that a failed dial took counts towards the delay.
      const rest = Math.max(0, begun + wait - this.#host.clock.now());
      await new Promise<void>((resolve) => this.#later(rest, resolve));
      if (attempt >= steadyAttempts) wait = Math.min(2 * wait, MAX_RETRY_DELAY);
    }
  }

  async #dial({ host, port }: Address, url: RouteUrl): Promise<boolean> {
    const connection = await dialInsistently(this.#host, { host, port }, { timeout: DIAL_TIMEOUT });
    const isUnwanted = this.#closed || (url.configured && !this.#configured.has(url));
    if (isUnwanted) connection.close();
    return isUnwanted || await this.#mesh.connected(connection, url);
  }

  #later(wait: Millis, run: () => void): void {
    if (this.#closed) return;
    const cancel = this.#host.clock.wakeAt(this.#host.clock.now() + wait, () => {
      this.#timers.delete(cancel);
      if (!this.#closed) run();
    });
    this.#timers.add(cancel);
  }
}
