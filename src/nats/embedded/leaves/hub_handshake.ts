/** One attempt to reach a hub, up to the point where CONNECT is sent: proxy tunnel, TLS, WebSocket, INFO, compression. */
import type { Cancel } from "../../../ports/clock.ts";
import { basicLogin, openTunnel } from "../../../ports/http_request.ts";
import { dialInsistently } from "../../../ports/insistent_dial.ts";
import { type Connection, NetworkFailed } from "../../../ports/network.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { LeafProxyOptions, LeafRemoteOptions } from "../embedded_nats_options.ts";
import { FirstLines } from "../peers/mod.ts";
import { refusalOfTls } from "../security/mod.ts";
import { agreesOnS2, compressesAt, DEFAULT_COMPRESSION } from "./compression.ts";
import type { LeafHost } from "./leaf_host.ts";
import { compressionInfoLine, type HubInfo, type OwnLeafInfo, readHubInfo } from "./leaf_info.ts";
import { LeafLink } from "./leaf_link.ts";
import { type LeafUrl, MAX_WEB_SOCKET_MESSAGE, nameOf } from "./leaf_urls.ts";

/** These are long because a slow line needs seconds for a few packets. */
const DIAL_TIMEOUT: Millis = 5_000;
const PROXY_TIMEOUT: Millis = 10_000;
const INFO_TIMEOUT: Millis = 5_000;
const TLS_TIMEOUT: Millis = 10_000;

export interface HubTarget {
  readonly url: LeafUrl;
  /** The name to expect in the hub's certificate. */
  readonly serverName: string;
  readonly options: LeafRemoteOptions;
  readonly own: OwnLeafInfo;
}

export interface HubConnection {
  readonly link: LeafLink;
  readonly info: HubInfo;
}

export class HubHandshake {
  readonly #host: Pick<LeafHost, "network" | "clock">;
  readonly #target: HubTarget;
  /** The outermost layer so far. Closing it interrupts the step in progress. */
  #connection: Connection | undefined;
  #abortReason: string | undefined;
  #cancelTimeout: Cancel = () => {};

  constructor(host: Pick<LeafHost, "network" | "clock">, target: HubTarget) {
    this.#host = host;
    this.#target = target;
  }

  /** Rejects with NetworkFailed; the connection is closed then. */
  async run(): Promise<HubConnection> {
    try {
      return await this.#handshake();
    } catch (error) {
      void this.#connection?.close();
      const isAborted = this.#abortReason !== undefined && error instanceof NetworkFailed;
      throw isAborted ? new NetworkFailed("ETIMEDOUT", this.#abortReason!) : error;
    } finally {
      this.#cancelTimeout();
    }
  }

  abort(reason: string): void {
    this.#abortReason ??= reason;
    void this.#connection?.close();
  }

  async #handshake(): Promise<HubConnection> {
    const { url, options: { tls, proxy, firstInfoTimeout = INFO_TIMEOUT } } = this.#target;
    const began = this.#host.clock.now();
    let connection = this.#use(await dialInsistently(this.#host, proxy ?? url, { timeout: DIAL_TIMEOUT }));
    if (proxy !== undefined) await this.#tunnel(connection, proxy);
    this.#limit(firstInfoTimeout + TLS_TIMEOUT, "the hub did not complete the handshake");
    const { webSocketPath } = url;
    const wantsTls = url.tls || tls !== undefined;
    // TLS follows the first INFO, unless it has to come before everything.
    const isTlsLater = webSocketPath === undefined && tls?.handshakeFirst !== true;
    if (wantsTls && !isTlsLater) connection = await this.#secure(connection);
    if (webSocketPath !== undefined) connection = await this.#upgrade(connection, webSocketPath);
    const { info, rest } = await readInfo(connection);
    // Connecting and the first INFO take at least two round trips.
    const roundTrip = (this.#host.clock.now() - began) / 2;
    const startsTls = isTlsLater && (wantsTls || info.tlsRequired);
    const link = new LeafLink(startsTls ? await this.#secure(connection) : connection);
    if (!startsTls) link.unread(rest);
    return { link, info: await this.#negotiateCompression(link, info, roundTrip) };
  }

  #use(connection: Connection): Connection {
    this.#connection = connection;
    if (this.#abortReason !== undefined) throw new NetworkFailed("ECLOSED", this.#abortReason);
    return connection;
  }

  #limit(timeout: Millis, what: string): void {
    const { clock } = this.#host;
    this.#cancelTimeout();
    this.#cancelTimeout = clock.wakeAt(clock.now() + timeout, () => this.abort(`${what} within ${timeout / 1_000} s`));
  }

  async #tunnel(connection: Connection, { username = "", password = "", timeout }: LeafProxyOptions): Promise<void> {
    this.#limit(timeout ?? PROXY_TIMEOUT, "the proxy did not reply");
    const target = nameOf(this.#target.url);
    await openTunnel(connection, target, basicLogin(username, password), '"username" and "password" of "proxy"');
  }

  async #secure(plain: Connection): Promise<Connection> {
    const { serverName, options: { tls } } = this.#target;
    const options = { serverName, timeout: TLS_TIMEOUT, ...tls, verify: tls?.insecure !== true };
    const connection = this.#use(await this.#host.network.secureClient(plain, options));
    const refusal = tls === undefined ? undefined : refusalOfTls(connection.tls, tls);
    if (refusal !== undefined) throw new NetworkFailed("", `TLS handshake error: ${refusal}`);
    return connection;
  }

  async #upgrade(connection: Connection, path: string): Promise<Connection> {
    const { url, options: { webSocketCompression, compression: { mode } = DEFAULT_COMPRESSION } } = this.#target;
    const compression = webSocketCompression ?? (mode !== "off" && mode !== "accept");
    const options = { host: nameOf(url), path, compression, maxMessage: MAX_WEB_SOCKET_MESSAGE };
    const upgraded = await this.#host.network.webSocketClient?.(connection, options);
    if (upgraded === undefined) throw new NetworkFailed("ENOTSUP", "this network has no WebSocket");
    return this.#use(upgraded);
  }

  /** Returns the hub's INFO, which it repeats if compression begins. */
  async #negotiateCompression(link: LeafLink, info: HubInfo, roundTrip: Millis): Promise<HubInfo> {
    const { own, options: { compression = DEFAULT_COMPRESSION } } = this.#target;
    if (link.isWebSocket || !agreesOnS2(compression, info.compression)) return info;
    link.compresses = compressesAt(compression, roundTrip);
    // If neither side would compress for a hub this near, the framing and its checksums would only cost CPU time.
    if (!link.compresses && ["s2_auto", "accept"].includes(info.compression)) return info;
    await link.write(compressionInfoLine(own, compression.mode));
    link.startFraming();
    const repeated = await readInfo(link);
    link.unread(repeated.rest);
    return repeated.info;
  }
}

/** `rest` is what arrived after the INFO. */
async function readInfo(connection: Connection): Promise<{ info: HubInfo; rest: Uint8Array }> {
  const lines = new FirstLines(connection);
  const info = readHubInfo(await lines.next("INFO"));
  if (info === undefined) throw new NetworkFailed("", "invalid INFO");
  if (!info.forLeaves) throw new NetworkFailed("", "attempted to connect to wrong port: it is not for leaf nodes");
  return { info, rest: lines.rest };
}
