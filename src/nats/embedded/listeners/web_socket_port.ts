/** The WebSocket port: its handshake, and the options that differ from those of the client port. */
import { type Connection, type Listener, NetworkFailed, type WebSocketHandshake } from "../../../ports/network.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import type { Millis } from "../../../protocol/units.ts";
import { type AcceptingServer, ClientAcceptor } from "./client_acceptor.ts";
import { demandsCertificates, type EmbeddedNatsOptions, limitsOf } from "../embedded_nats_options.ts";
import type { InputHolder } from "../sessions/mod.ts";
import { secure } from "./tls_handshake.ts";
import { type LeafTable, MAX_WEB_SOCKET_MESSAGE, WEB_SOCKET_PATH } from "../leaves/mod.ts";
import { type Authenticator, cookieCredentials, type Credentials, refusalOfOrigin } from "../security/mod.ts";

const HANDSHAKE_TIMEOUT: Millis = 5_000;
/**
 * How far a frame may exceed the maximum payload. A client sends its whole reconnect buffer, 8 MiB by default, at once.
 */
const FRAME_OVERHEAD = 16 * 1024 * 1024;
/** The same on a server with less than 256 MB. A message is held twice while it is assembled. */
const SMALL_FRAME_OVERHEAD = 8 * 1024 * 1024;
const NO_LEAF_PORT = 'leaf nodes are not accepted: set "port" in "leafnodes", which enables them here too';
const MQTT_PATH = "/mqtt";
/** Clients of MQTT 3.1 offer the second one. */
const MQTT_PROTOCOLS = ["mqtt", "mqttv3.1"];

/** The port could not be opened. */
export class WebSocketPortFailed extends NetworkFailed {}

export interface WebSocketPortDependencies {
  readonly listener: Listener;
  readonly handshake: WebSocketHandshake;
  /** Takes the connections that ask for `/leafnode`. */
  leaves(): Pick<LeafTable, "address" | "acceptWebSocket">;
  /** Takes the connections that ask for `/mqtt` or for MQTT's subprotocol. Without it, NATS clients may use that path like any other. */
  mqtt(): { accept(connection: Connection): void } | undefined;
  authorizationOf(options: EmbeddedNatsOptions): Authenticator;
}

export class WebSocketPort {
  readonly acceptor: ClientAcceptor;
  readonly #deps: WebSocketPortDependencies;
  readonly #server: AcceptingServer;
  /** The credentials from each connection's cookies. */
  readonly #shown = new WeakMap<Connection, Partial<Credentials>>();
  #options: EmbeddedNatsOptions;
  #authorization: Authenticator;

  constructor(server: AcceptingServer, deps: WebSocketPortDependencies) {
    this.#server = server;
    this.#deps = deps;
    this.#options = overWebSocket(server.options);
    this.#authorization = deps.authorizationOf(this.#options);
    this.acceptor = new ClientAcceptor(deps.listener, server, (connection) => this.#letIn(connection));
  }

  /** The server's options, with this port's overrides. */
  get options(): EmbeddedNatsOptions {
    return this.#options;
  }

  get authorization(): Authenticator {
    return this.#authorization;
  }

  get authTimeout(): Millis {
    return limitsOf(this.#options).authTimeout;
  }

  /** Applies the server's current options. */
  reload(): void {
    this.#options = overWebSocket(this.#server.options);
    this.#authorization = this.#deps.authorizationOf(this.#options);
  }

  /** Returns the credentials in CONNECT, completed from the cookies. */
  credentialsOf(
    { connection, request }: { readonly connection: Connection; readonly request: Credentials },
  ): Credentials {
    const shown = this.#shown.get(connection);
    if (shown === undefined) return request;
    return {
      user: request.user || (shown.user ?? ""),
      password: request.password || (shown.password ?? ""),
      token: request.token || (shown.token ?? ""),
      jwt: request.jwt || (shown.jwt ?? ""),
      nkey: request.nkey,
      signature: request.signature,
      proxySignature: request.proxySignature ?? "",
    };
  }

  async #letIn(connection: Connection): Promise<Connection | undefined> {
    const { options, network, limits, loginBuffers, handshakes, violations } = this.#server;
    const { tls, compression = false, handshakeTimeout = HANDSHAKE_TIMEOUT, cookies, ...rules } = options.webSocket!;
    if (tls !== undefined) await this.acceptor.handshakes.admit(connection);
    const secured = tls === undefined
      ? connection
      : await secure(connection, { network, handshakes, tls: { timeout: handshakeTimeout, ...tls } });
    let shown: Partial<Credentials> | undefined;
    const overhead = this.#server.accountMemory < 4 * FRAME_OVERHEAD ? SMALL_FRAME_OVERHEAD : FRAME_OVERHEAD;
    let isLeaf = false;
    let isMqtt = false;
    const holder: InputHolder = {
      evict: (why) => {
        violations.error(() => `${hostPort(connection.remote.host, connection.remote.port)} - ${why}`);
        void secured.close();
      },
    };
    const inside = await this.#deps.handshake(secured, {
      onInput: (bytes) => loginBuffers.hold(holder, bytes),
      allowsCompression: () => compression || (isLeaf && options.leafNodes?.port?.compression?.mode !== "off"),
      timeout: handshakeTimeout,
      headers: rules.headers,
      maxMessageOf: (_request, isDeflated) => {
        // A compressed message is held whole, and once more while it is joined.
        const ofLeaf = Math.min(MAX_WEB_SOCKET_MESSAGE, isDeflated ? this.#server.accountMemory : Infinity);
        return Math.max(limits.maxPayload + overhead, isLeaf ? ofLeaf : 0);
      },
      protocolOf: ({ protocols = [] }) => protocolAmong(protocols, isMqtt),
      isBinaryOnly: () => isMqtt,
      refusalOf: (request) => {
        const wantsMqtt = request.path.endsWith(MQTT_PATH) || request.protocols?.some(isMqttProtocol) === true;
        isMqtt = wantsMqtt && this.#deps.mqtt() !== undefined;
        isLeaf = !isMqtt && request.path.endsWith(WEB_SOCKET_PATH);
        if (isLeaf && this.#deps.leaves().address === undefined) return NO_LEAF_PORT;
        if (cookies !== undefined) shown = cookieCredentials(request.cookies, cookies);
        return refusalOfOrigin(request, rules);
      },
    }).finally(() => loginBuffers.release(holder));
    if (isLeaf) return void this.#deps.leaves().acceptWebSocket(inside);
    if (shown !== undefined) this.#shown.set(inside, shown);
    const mqtt = isMqtt ? this.#deps.mqtt() : undefined;
    return mqtt === undefined ? inside : void mqtt.accept(inside);
  }
}

function isMqttProtocol(name: string): boolean {
  return MQTT_PROTOCOLS.includes(name.toLowerCase());
}

/** NATS has no subprotocol, but a browser fails unless one of those that it offers is selected. */
function protocolAmong(offered: readonly string[], isMqtt: boolean): string | undefined {
  if (!isMqtt) return offered.find((name) => !isMqttProtocol(name));
  return offered.includes("mqtt") ? "mqtt" : offered.find((name) => /^mqtt/i.test(name));
}

function overWebSocket(options: EmbeddedNatsOptions): EmbeddedNatsOptions {
  const { webSocket, tls: _, clientAdvertise: __, ...rest } = options;
  const { host, port, advertise, tls, authorization } = webSocket!;
  return {
    ...{ ...rest, host, port },
    ...(tls === undefined ? {} : { tls }),
    ...(advertise === undefined ? {} : { clientAdvertise: advertise }),
    ...(authorization === undefined ? {} : { authorization }),
  };
}

/** Opens the port that the options describe. Rejects with {@link WebSocketPortFailed}. */
export async function listenForWebSockets(
  { webSocket }: EmbeddedNatsOptions,
  { network }: Pick<AcceptingServer, "network">,
): Promise<Pick<WebSocketPortDependencies, "listener" | "handshake">> {
  const { host, port, tls } = webSocket!;
  try {
    const handshake = await network.webSockets?.();
    if (handshake === undefined) throw new NetworkFailed("ENOTSUP", "there is no WebSocket here");
    const listening = { host, port, verifiesClients: demandsCertificates(tls), forWebSocket: tls === undefined };
    return { handshake, listener: await network.listen(listening) };
  } catch (cause) {
    if (!(cause instanceof NetworkFailed)) throw cause;
    throw new WebSocketPortFailed(cause.code, cause.message, { cause });
  }
}
