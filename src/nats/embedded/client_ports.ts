/** The client, WebSocket and MQTT ports: the authentication and the INFO of each. */
import type { Address, Listener } from "../../ports/network.ts";
import { hostPort } from "../../protocol/addresses.ts";
import type { Awaitable, Millis } from "../../protocol/units.ts";
import { ownUrls } from "./addresses.ts";
import type { Authority } from "./authority.ts";
import { type AcceptingServer, ClientAcceptor } from "./listeners/client_acceptor.ts";
import { type Client, clientInfo, type ClientLogin, type InfoReader } from "./clients/mod.ts";
import type { ClusterView } from "./cluster_view.ts";
import { shownHostOf } from "./listeners/proxied_connection.ts";
import type { Admission, Authenticator, Credentials } from "./security/mod.ts";
import { WebSocketPort, type WebSocketPortDependencies } from "./listeners/web_socket_port.ts";
import type { MqttPort } from "./mqtt/mod.ts";

export interface ServerWithPorts extends AcceptingServer {
  readonly serverId: string;
  readonly serverName: string;
  readonly version: string;
  readonly cluster: ClusterView;
  readonly lameDuckMode: boolean;
}

export class ClientPorts implements ClientLogin {
  /** Set at the start, if there is one. */
  mqtt: MqttPort | undefined;
  readonly #server: ServerWithPorts;
  readonly authority: Pick<Authority, "authenticatorOf">;
  readonly #acceptor: ClientAcceptor;
  #authenticator: Authenticator;
  #webSocketPort: WebSocketPort | undefined;

  constructor(listener: Listener, server: ServerWithPorts, authority: Pick<Authority, "authenticatorOf">) {
    this.#server = server;
    this.authority = authority;
    this.#authenticator = authority.authenticatorOf(server.options);
    this.#acceptor = new ClientAcceptor(listener, server);
  }

  openWebSocketPort(deps: Omit<WebSocketPortDependencies, "authorizationOf" | "mqtt">): void {
    this.#webSocketPort = new WebSocketPort(this.#server, {
      ...deps,
      mqtt: () => this.mqtt?.options.hasNoPort === true ? undefined : this.mqtt,
      authorizationOf: (options) => this.authority.authenticatorOf(options, "WEBSOCKET"),
    });
  }

  get address(): Address {
    return this.#acceptor.address;
  }

  /** `undefined` without a WebSocket port. */
  get webSocketAddress(): Address | undefined {
    return this.#webSocketPort?.acceptor.address;
  }

  /** For example `ws://127.0.0.1:8080`; empty without a WebSocket port. */
  get webSocketUrl(): string {
    const address = this.webSocketAddress;
    const scheme = this.#server.options.webSocket?.tls === undefined ? "ws" : "wss";
    return address === undefined ? "" : `${scheme}://${hostPort(address.host, address.port)}`;
  }

  /** The `host:port` addresses at which clients reach this server. */
  get urls(): string[] {
    return ownUrls(this.#server.options, this.address.port);
  }

  /** As {@link urls}, for clients that speak WebSocket. */
  get webSocketUrls(): string[] {
    const port = this.#webSocketPort;
    return port === undefined ? [] : ownUrls(port.options, port.acceptor.address.port);
  }

  /** The authenticator of the client port. */
  get authenticator(): Authenticator {
    return this.#authenticator;
  }

  /** The authenticators of all ports. */
  get authenticators(): readonly Authenticator[] {
    return this.#webSocketPort === undefined
      ? [this.#authenticator]
      : [this.#authenticator, this.#webSocketPort.authorization];
  }

  /** Applies the server's current options. */
  reload(): void {
    this.#authenticator = this.authority.authenticatorOf(this.#server.options);
    this.#webSocketPort?.reload();
    this.mqtt?.reload();
  }

  /** Stops accepting. Handshakes in progress continue. */
  stop(): void {
    this.#acceptor.stop();
    this.#webSocketPort?.acceptor.stop();
    this.mqtt?.stop();
  }

  /** Stops accepting and aborts handshakes in progress. Resolves when the ports are free. */
  async close(): Promise<void> {
    await Promise.all([this.#acceptor.close(), this.#webSocketPort?.acceptor.close(), this.mqtt?.close()]);
  }

  get challenges(): boolean {
    return this.#authenticator.challenges;
  }

  knowsUser(name: string, client: Client): boolean {
    return this.#authenticatorFor(client).knows(name);
  }

  hasUsers(client: Client): boolean {
    const { configured, required } = this.#authenticatorFor(client);
    return configured || required;
  }

  anonymous(client: Client): Admission | undefined {
    return this.#authenticatorFor(client).anonymous();
  }

  authTimeoutOf(client: Client): Millis {
    return (this.#mqttPortOf(client) ?? this.#portOf(client))?.authTimeout ?? this.#server.limits.authTimeout;
  }

  authenticate(client: Client): Awaitable<Admission | undefined> {
    const { id, nonce, connection, type, mqttClientId, request: { name, lang, version, protocol } } = client;
    const request = this.#credentialsOf(client);
    return this.#authenticatorFor(client).check({
      ...{ request, nonce, certificate: connection.tls?.peer, address: connection.remote.host },
      peer: { id, kind: "Client", type, mqttClientId, name, lang, version, protocol, tls: connection.tls },
      matchedHash: client.matchedHash,
      explain: (reason) => client.refusalReason = reason,
      postpone: (reason) => {
        // After a reload, an unchecked password must not keep the right to a will.
        client.revoked();
        client.evict(`login postponed: ${reason}`, "Authentication Timeout");
      },
    });
  }

  refusalOf(client: Client): string {
    return this.#authenticatorFor(client).refusalOf(this.#credentialsOf(client));
  }

  infoFor(client: InfoReader): object {
    const port = this.#portOf(client);
    const { serverId, serverName, version, options, limits, cluster, lameDuckMode: lameDuck } = this.#server;
    return clientInfo({
      ...{ serverId, serverName, version, lameDuck },
      options: port?.options ?? options,
      port: (port?.acceptor ?? this).address.port,
      maxPayload: client.limits?.maxPayload ?? limits.maxPayload,
      authRequired: this.#authenticatorFor(client).required,
      cluster: port === undefined ? cluster : { ...cluster, peerUrls: cluster.peerWebSocketUrls },
    }, {
      id: client.id,
      address: shownHostOf(client.connection),
      nonce: client.nonce === "" ? undefined : client.nonce,
    });
  }

  #credentialsOf(client: Client): Credentials {
    const credentials = this.#portOf(client)?.credentialsOf(client) ?? client.request;
    return this.#mqttPortOf(client)?.credentialsOf(credentials) ?? credentials;
  }

  /** Returns the MQTT port if the client speaks MQTT, also over WebSocket. */
  #mqttPortOf({ type }: Partial<Pick<Client, "type">>): MqttPort | undefined {
    return type === "mqtt" ? this.mqtt : undefined;
  }

  /** Returns the WebSocket port if the client arrived on it. */
  #portOf({ connection }: Pick<Client, "connection">): WebSocketPort | undefined {
    return connection.isWebSocket === true ? this.#webSocketPort : undefined;
  }

  #authenticatorFor(client: Pick<Client, "connection"> & Partial<Pick<Client, "type">>): Authenticator {
    return this.#mqttPortOf(client)?.logins.authenticatorOf(client.connection) ?? this.#portOf(client)?.authorization ??
      this.#authenticator;
  }
}
