/**
 * Keeps a connection to one hub, and reconnects with exponential backoff.
 *
 * Of the remotes that lead to one cluster with the same settings, one is connected and the others stand by. A second
 * connection would deliver every message twice.
 */
import type { Cancel } from "../../../ports/clock.ts";
import { LEAF_REPLY_TIMEOUT, type LeafRemoteState } from "../../../ports/leaf_links.ts";
import { NetworkFailed } from "../../../ports/network.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { LeafRemoteOptions } from "../embedded_nats_options.ts";
import { DEFAULT_COMPRESSION } from "./compression.ts";
import { DialedLeaf } from "./dialed_leaf.ts";
import { type HubConnection, HubHandshake } from "./hub_handshake.ts";
import type { LeafRegistry } from "./leaf.ts";
import type { LeafHost } from "./leaf_host.ts";
import { type HubInfo, leafConnectLine, type OwnLeafInfo } from "./leaf_info.ts";
import { type LeafUrl, nameOf, parseLeafAddress, parseLeafUrl } from "./leaf_urls.ts";

const RECONNECT_DELAY: Millis = 1_000;
/** The largest backoff factor. It is small, so that a hub is found soon after a long outage. */
const MAX_GROWTH = 8;
/** The delay after a refusal that would repeat. */
const LONG_DELAY: Millis = 30_000;
/** The limit on discovered addresses. */
const MAX_HEARD_OF = 64;

/** The settings that all remotes share. */
export interface DialingDependencies {
  readonly reconnectDelay?: Millis | undefined;
  readonly reportFailures: { readonly first: number; readonly again: number };
  own(): OwnLeafInfo;
  remotes(): readonly RemoteHub[];
}

export class RemoteHub {
  readonly options: LeafRemoteOptions;
  readonly #host: LeafHost;
  readonly #board: LeafRegistry;
  readonly #deps: DialingDependencies;
  readonly #urls: readonly LeafUrl[];
  /** The addresses that the hub advertises for its cluster. */
  #heardOf: readonly LeafUrl[] = [];
  #next = 0;
  /** The attempts since the last successful login. */
  #attempts = 0;
  #wasReached = false;
  #mustWait = false;
  #mustHurry = false;
  #timer: Cancel = () => {};
  #handshake: HubHandshake | undefined;
  #session: DialedLeaf | undefined;
  /** The name and the address of the server that the session goes to. */
  #peer: readonly string[] = [];
  #advertised: readonly string[] = [];
  /** The remote for which this one stands by. */
  #active: RemoteHub | undefined;
  #isStopped = false;
  /** Why the last attempt or connection ended. */
  #lastError = "the first attempt has not ended";

  /** Throws RangeError for an invalid URL. */
  constructor(options: LeafRemoteOptions, host: LeafHost, board: LeafRegistry, deps: DialingDependencies) {
    this.options = options;
    this.#host = host;
    this.#board = board;
    this.#deps = deps;
    this.#urls = options.urls.map(parseLeafUrl);
    if (options.inOrder !== true) this.#next = host.random.below(Math.max(this.#urls.length, 1));
  }

  /** Dials until it is stopped. */
  start(): void {
    void this.#pursue();
  }

  get state(): LeafRemoteState {
    const name = this.#urls.map(nameOf).join();
    if (this.#active !== undefined) return { ...this.#active.state, name };
    const session = this.#connected;
    const silence = session?.silence;
    const isSilent = silence !== undefined && silence >= LEAF_REPLY_TIMEOUT;
    return {
      name,
      account: this.#host.accountOf(this.options.account).name,
      error: session === undefined ? this.#lastError : isSilent ? "the hub does not reply to a ping" : undefined,
      isAwaited: silence !== undefined && !isSilent,
    };
  }

  ping(): void {
    this.#connected?.ping();
  }

  /** The session, from the hub's acceptance of the login until it closes. */
  get #connected(): DialedLeaf | undefined {
    return this.#session?.account === undefined || this.#session.closed ? undefined : this.#session;
  }

  /** Reconnects at once, because what CONNECT says of this server has changed. */
  renew(): void {
    this.#mustHurry = this.#session !== undefined;
    this.#session?.close("Client Closed", true);
  }

  /** Resolves when its connection is closed. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer();
    this.#handshake?.abort("the server is stopping");
    this.#session?.close("Server Shutdown", true);
    await this.#session?.ended;
  }

  async #pursue(): Promise<void> {
    while (!this.#isStopped) {
      const known = [...this.#urls, ...this.#heardOf];
      const url = known[this.#next++ % known.length]!;
      this.#attempts++;
      try {
        await this.#connect(url);
      } catch (error) {
        if (!(error instanceof NetworkFailed)) throw error;
        if (this.#isStopped) return;
        this.#lastError = error.message;
        this.#report(
          `Error trying to connect as leafnode to remote server ${JSON.stringify(nameOf(url))}`,
          error.message,
        );
      }
      if (!this.#isStopped) await this.#wait();
    }
  }

  #report(what: string, why: string): void {
    const { log } = this.#host;
    const line = `${what} (attempt ${this.#attempts}): ${why}`;
    if (this.#isQuiet) log.debug(line);
    else log.error(line);
  }

  /** Whether the current attempt is left out of the log, which would otherwise get thousands of lines. */
  get #isQuiet(): boolean {
    const { first, again } = this.#deps.reportFailures;
    return this.#attempts > 1 && this.#attempts % (this.#wasReached ? again : first) !== 0;
  }

  #wait(): Promise<void> {
    const { clock, random } = this.#host;
    const delay = this.#deps.reconnectDelay ?? RECONNECT_DELAY;
    const growth = Math.min(2 ** Math.max(this.#attempts - 1, 0), MAX_GROWTH);
    // Jitter keeps the leaf nodes of a lost hub from reconnecting together.
    const wait = this.#mustHurry
      ? 0
      : this.#mustWait
      ? LONG_DELAY
      : delay * growth + random.below(1_000) / 1_000 * delay;
    this.#mustWait = this.#mustHurry = false;
    return new Promise((resolve) => this.#timer = clock.wakeAt(clock.now() + wait, resolve));
  }

  /** Resolves when the connection has ended. */
  async #connect(url: LeafUrl): Promise<void> {
    // A discovered IP address is verified against the name of a configured URL.
    const { host: serverName } = [url, ...this.#urls].find(({ host }) => !/^[\d.]+$|:/.test(host)) ?? url;
    this.#handshake = new HubHandshake(this.#host, { url, serverName, options: this.options, own: this.#deps.own() });
    await this.#serve(await this.#handshake.run().finally(() => this.#handshake = undefined), url);
  }

  async #serve({ link, info }: HubConnection, url: LeafUrl): Promise<void> {
    if (this.#isStopped) return void link.close();
    const peer = [nameOf(url), hostPort(link.remote.host, link.remote.port)];
    // Separate hubs can advertise the same private address, so each of the two must advertise the other.
    const active = this.#deps.remotes().find((other) =>
      other.#isConnectedTo(info) && other.#advertises(peer) && other.#settings === this.#settings
    );
    if (active !== undefined) {
      void link.close();
      return await this.#standBy(active);
    }
    this.#peer = peer;
    const { account, isHub = false, denyImports = [], denyExports = [], login } = this.options;
    const session = new DialedLeaf(link, this.#host, this.#board, {
      name: this.#urls.map(nameOf).join(),
      account: this.#host.accountOf(account),
      ...{ isHub, isQuiet: this.#isQuiet, compression: this.options.compression ?? DEFAULT_COMPRESSION },
      denyImports: { deny: denyImports },
      denyExports: { deny: denyExports },
      isIsolated: this.options.isIsolated === true,
      informed: (news) => this.#hears(news),
      welcomed: () => {
        this.#attempts = 0;
        this.#wasReached = true;
      },
      postpone: () => this.#mustWait = true,
      ended: (cause) => this.#lastError = cause,
    }, info);
    this.#session = session;
    this.#hears(info);
    const user = [url, ...this.#urls].find((each) => each.user !== undefined);
    // A user name without a password may be a token.
    const secret = user?.password === undefined ? { auth_token: user?.user } : { pass: user.password };
    const password = user === undefined ? {} : { user: user.user, ...secret };
    const credentials = { ...password, ...login?.respond(info.nonce) };
    const { wantsIsolation = false } = this.options;
    const request = {
      isHub,
      wantsIsolation,
      denied: denyImports,
      credentials,
      account: this.#host.accountOf(account).name,
    };
    await session.run(leafConnectLine(this.#deps.own(), request));
    await session.ended;
    this.#session = undefined;
  }

  #isConnectedTo({ leafUrls }: HubInfo): boolean {
    return this.#session?.closed === false && this.#peer.some((each) => leafUrls.includes(each));
  }

  #advertises(peer: readonly string[]): boolean {
    return peer.some((each) => this.#advertised.includes(each));
  }

  /** All that can differ between two remotes, except for their addresses. */
  get #settings(): string {
    const logins = new Set(
      this.#urls.map(({ user, password, webSocketPath }) => JSON.stringify([user, password, webSocketPath])),
    );
    return JSON.stringify({ ...this.options, urls: [...logins] });
  }

  async #standBy(active: RemoteHub): Promise<void> {
    const { name } = active.state;
    if (!this.#isQuiet) {
      this.#host.log.notice(`Leafnode remote "${this.state.name}" stands by: "${name}" leads to the same cluster`);
    }
    this.#active = active;
    await active.#session?.ended;
    this.#active = undefined;
    this.#lastError = active.#lastError;
    this.#attempts = active.#attempts;
  }

  #hears({ leafUrls }: HubInfo): void {
    if (leafUrls.length > 0) this.#advertised = leafUrls.slice(0, MAX_HEARD_OF);
    if (this.options.ignoresDiscoveredServers === true) return;
    // The hub announces its leaf ports, which a site that needs WebSocket cannot reach.
    if (this.#urls.some(({ webSocketPath }) => webSocketPath !== undefined)) return;
    const configured = new Set(this.#urls.map(nameOf));
    this.#heardOf = leafUrls.slice(0, MAX_HEARD_OF).flatMap((text) => {
      const url = parseLeafAddress(text);
      return url === undefined || configured.has(nameOf(url)) ? [] : [url];
    });
  }
}
