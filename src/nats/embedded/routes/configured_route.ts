/**
 * One configured route. Its name may resolve to one server or to all of a cluster, including this one; then each gets a
 * route. The name is resolved again for every attempt.
 */
import type { Cancel } from "../../../ports/clock.ts";
import type { Address } from "../../../ports/network.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { RouteHost } from "./route_host.ts";
import { isAddress, type RouteUrl } from "./route_urls.ts";

/** The interval between the starts of two attempts. */
const RETRY_INTERVAL: Millis = 1_000;
/** The delay after a lost connection. It is short, because the other server may still be up. */
const FIRST_DELAY: Millis = 250;
/** Jitter separates two servers that dial each other in step. */
const RETRY_JITTER: Millis = 100;
/** A name may later resolve to more servers, so it is resolved again with backoff, up to this interval. */
const LONGEST_PAUSE: Millis = 30_000;
/** The servers of a cluster start one after the other, so a missing one is no error for this long. */
const START_TIME: Millis = 30_000;
const RESOLVE_TIMEOUT: Millis = 10_000;
/** The limit on the addresses of one name that are dialed. */
const MAX_ADDRESSES = 256;

/** What a configured route needs from the mesh. */
export interface Dialing {
  /** Dials one address of a URL, and returns whether a session began. Rejects with NetworkFailed. */
  dial(address: Address, url: RouteUrl): Promise<boolean>;
  /** Whether a connection that was dialed to this address is open. */
  isDialed(address: Address): boolean;
  /** Whether a server is this one, or has a route to it. */
  isPresent(serverId: string): boolean;
  /** Whether a server on this host has just dialed this one. It may be the missing server. */
  hasJustCome(host: string): boolean;
}

export class ConfiguredRoute {
  readonly url: RouteUrl;
  readonly #host: RouteHost;
  readonly #dialing: Dialing;
  /** The ids of the servers that replied, by host. */
  #servers = new Map<string, string>();
  /** The consecutive rounds that reached no server. */
  #failures = 0;
  #reportEvery: number;
  /** Until then, failures are expected. `undefined` once one has been logged as an error, or a route was lost. */
  #quietUntil: Millis | undefined;
  #pause = RETRY_INTERVAL;
  #next: Cancel | undefined;
  #isLooking = false;
  #isStopped = false;

  /** `reportEvery` is the number of failed attempts per log line, until the first route is established. */
  constructor(url: RouteUrl, host: RouteHost, dialing: Dialing, reportEvery: number) {
    this.url = url;
    this.#host = host;
    this.#dialing = dialing;
    this.#reportEvery = reportEvery;
  }

  /** Dials until there is a route. */
  start(): void {
    this.#quietUntil = this.#host.clock.now() + START_TIME;
    void this.#look();
  }

  /** Called when one of its connections is lost. */
  lost(reportEvery: number): void {
    this.#failures = 0;
    this.#quietUntil = undefined;
    this.#reportEvery = reportEvery;
    this.#pause = RETRY_INTERVAL;
    this.#lookIn(FIRST_DELAY + this.#host.random.below(RETRY_JITTER));
  }

  /** Records the server that replied at a host that was dialed for this route. */
  replied(host: string, serverId: string): void {
    this.#servers.set(host, serverId);
  }

  stop(): void {
    this.#isStopped = true;
    this.#next?.();
  }

  #lookIn(wait: Millis): void {
    this.#next?.();
    if (this.#isStopped) return;
    this.#next = this.#host.clock.wakeAt(this.#host.clock.now() + wait, () => void this.#look());
  }

  async #look(): Promise<void> {
    this.#next = undefined;
    if (this.#isLooking) return this.#lookIn(RETRY_INTERVAL);
    this.#isLooking = true;
    const begun = this.#host.clock.now();
    const isReached = await this.#reach();
    this.#isLooking = false;
    // A connection was lost meanwhile, which has scheduled the next round.
    if (this.#next !== undefined) return;
    if (!isReached) {
      const rest = Math.max(0, begun + RETRY_INTERVAL - this.#host.clock.now());
      return this.#lookIn(rest + this.#host.random.below(RETRY_JITTER));
    }
    this.#failures = 0;
    // An address always means one server.
    if (isAddress(this.url.host)) return;
    this.#lookIn(this.#pause);
    this.#pause = Math.min(2 * this.#pause, LONGEST_PAUSE);
  }

  /** Dials all missing servers. Returns whether there is a route to any, or no other server exists. */
  async #reach(): Promise<boolean> {
    const { host: name, port } = this.url;
    try {
      const hosts = (await this.#host.network.resolve(name, { timeout: RESOLVE_TIMEOUT })).slice(0, MAX_ADDRESSES);
      this.#servers = new Map([...this.#servers].filter(([host]) => hosts.includes(host)));
      const others = hosts.filter((host) => this.#servers.get(host) !== this.#host.serverId);
      const missing = others.filter((host) => !this.#isReached({ host, port }));
      const due = missing.filter((host) => !this.#dialing.hasJustCome(host));
      const dials = await Promise.allSettled(due.map((host) => this.#dial({ host, port })));
      if (missing.length < others.length || others.length === 0) return true;
      if (dials.some((dial) => dial.status === "fulfilled" && dial.value)) return true;
      for (const dial of dials) if (dial.status === "rejected") throw dial.reason;
    } catch (error) {
      this.#failed(error as Error);
    }
    return false;
  }

  #isReached(address: Address): boolean {
    const serverId = this.#servers.get(address.host);
    return this.#dialing.isDialed(address) || (serverId !== undefined && this.#dialing.isPresent(serverId));
  }

  async #dial(address: Address): Promise<boolean> {
    return !this.#isStopped && await this.#dialing.dial(address, this.url);
  }

  #failed({ message }: Error): void {
    const attempt = ++this.#failures;
    const { clock, log } = this.#host;
    if (this.#isStopped) return;
    if (this.#quietUntil !== undefined && clock.now() < this.#quietUntil) {
      if (attempt === 1) log.notice(`Waiting for a route: ${message}`);
      return;
    }
    if (this.#quietUntil === undefined && attempt > 1 && attempt % this.#reportEvery !== 0) return;
    this.#quietUntil = undefined;
    log.error(`Error trying to connect to route (attempt ${attempt}): ${message}`);
  }
}
