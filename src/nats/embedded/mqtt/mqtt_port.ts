/** The MQTT port of one server: it accepts connections, links them to the broker, and hosts the broker on the leader. */
import { type Cancel, sleep } from "../../../ports/clock.ts";
import type { AccountTap, MqttHost, NatsPublishHandler, NodeListener } from "../../../ports/mqtt.ts";
import type { SessionRights } from "../../../ports/mqtt_rights.ts";
import type { FleetSettings } from "../../../ports/mqtt_fleet.ts";
import type { Dialing } from "../../../ports/mqtt_bridges.ts";
import {
  type Address,
  type Connection,
  GoneBeforeHandshake,
  type Listener,
  NetworkFailed,
} from "../../../ports/network.ts";
import type { Random } from "../../../ports/random.ts";
import type { BridgeUrl } from "../../../protocol/bridge_settings.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import { required } from "../../../protocol/assert.ts";
import { MQTT_ACCOUNT } from "../../../protocol/mqtt_names.ts";
import type { Content, MqttMessage } from "../../../protocol/mqtt/mod.ts";
import { isUserJwt } from "../../../protocol/accounts/nats_jwt.ts";
import type { Millis } from "../../../protocol/units.ts";
import { type AcceptingServer, ClientAcceptor } from "../listeners/client_acceptor.ts";
import type { Client } from "../clients/mod.ts";
import { ConnectionRate } from "../listeners/connection_rate.ts";
import type { Account } from "../delivery/mod.ts";
import { clientLimitOf, type EmbeddedNatsOptions, limitsOf } from "../embedded_nats_options.ts";
import type { BridgeOptions, MqttOptions } from "../mqtt_options.ts";
import type { Authenticator, ConnectionType, Credentials } from "../security/mod.ts";
import { secure } from "../listeners/tls_handshake.ts";
import { dialBridge } from "./bridge_dial.ts";
import { packetSizeOf } from "./connect.ts";
import { admitMessage } from "./rights.ts";
import { BrokerLinks } from "./broker_links.ts";
import { ConnectQueue } from "./connect_queue.ts";
import { Logins } from "./logins.ts";
import { type ClientPort, MqttClient } from "./mqtt_client.ts";
import { KeptDeliveries } from "./kept_deliveries.ts";
import { Names } from "./names.ts";
import { NodeChannel, TICK } from "./node_channel.ts";
import { PublishService } from "./publish_service.ts";
import { Tap } from "./tap.ts";
import { Troubles } from "./troubles.ts";
import { Uplink } from "./uplink.ts";
import { memoryOfConnection, NO_MEMORY_TO_CONNECT } from "../sessions/mod.ts";

/** How long a shutdown waits for the broker to record that the connections have closed. */
const FAREWELL_TIME: Millis = 1_000;
/** The same for a DISCONNECT that cancels a will. It allows for an election. */
const CANCELLATION_TIME: Millis = 5_000;
const FAREWELL_POLL_INTERVAL: Millis = 5;

/** This many connections beyond the limit wait for their CONNECT, so that CONNACK can tell the reason. */
const SURPLUS_MAX = 16;
const NO_BRIDGES: readonly BridgeOptions[] = [];

export interface MqttPortDependencies {
  readonly server: AcceptingServer & { readonly serverId: string; uniqueId(): string };
  readonly listener: Listener;
  /** For {@link MqttOptions.tlsPort}. */
  readonly tlsListener: Listener | undefined;
  account(name: string): Account;
  /** `undefined` for a server without routes. */
  clusterName(): string | undefined;
  authenticatorOf(options: Pick<EmbeddedNatsOptions, "authorization" | "tls">, type: ConnectionType): Authenticator;
}

export class MqttPort implements MqttHost, ClientPort {
  readonly acceptor: ClientAcceptor;
  readonly names = new Names();
  readonly connects = new ConnectQueue();
  readonly uplink: Uplink;
  readonly kept: KeptDeliveries;
  readonly troubles: Troubles;
  dropped = 0;
  logins: Logins;
  rightsVersion = 0;
  readonly #tlsAcceptor: ClientAcceptor | undefined;
  readonly #deps: MqttPortDependencies;
  readonly #channel: NodeChannel | undefined;
  readonly #rate: ConnectionRate;
  #links: BrokerLinks | undefined;
  #cancelTick: Cancel | undefined;
  #isStopping = false;

  constructor(deps: MqttPortDependencies) {
    const { server, server: { clock, delivery, limits, serverId } } = deps;
    this.#deps = deps;
    this.kept = new KeptDeliveries(server.memory);
    this.troubles = new Troubles(clock);
    this.logins = this.#currentLogins();
    const { group, node = serverId } = this.options;
    this.#channel = server.options.cluster &&
      new NodeChannel({ account: deps.account(MQTT_ACCOUNT), clock, delivery, limits, serverId, group });
    this.uplink = new Uplink(this.#channel, { node, process: serverId });
    this.uplink.pendingLimit = server.accountMemory / 4;
    this.#rate = new ConnectionRate(clock, server.log);
    const { listener, tlsListener } = deps;
    this.acceptor = new ClientAcceptor(listener, server, (each) => this.#handshake(each, tlsListener === undefined));
    this.#tlsAcceptor = tlsListener && new ClientAcceptor(tlsListener, server, (each) => this.#handshake(each, true));
    this.#tickLater();
  }

  get options(): MqttOptions {
    return required(this.#deps.server.options.mqtt, "the options of the MQTT port");
  }

  get limits(): MqttOptions {
    return this.options;
  }

  get accountMemory(): number {
    return this.#deps.server.accountMemory;
  }

  get address(): Address {
    return this.acceptor.address;
  }

  get bridges(): readonly BridgeOptions[] {
    return this.options.bridges ?? NO_BRIDGES;
  }

  get fleet(): FleetSettings | undefined {
    return this.options.fleet;
  }

  get random(): Random {
    return this.#deps.server.random;
  }

  get maxPacketSize(): number {
    return packetSizeOf(this.#deps.server.limits.maxPayload);
  }

  dial(bridge: string, url: BridgeUrl): Dialing {
    const options = this.bridges.find(({ name }) => name === bridge);
    // A reload has changed the bridge, and the broker has yet to notice.
    const isCurrent = options?.urls.some((each) => JSON.stringify(each) === JSON.stringify(url)) === true;
    if (isCurrent) return dialBridge(this.#deps.server, options, url);
    return { abort: () => {}, connection: Promise.reject(new NetworkFailed("ECLOSED", "its settings have changed")) };
  }

  admit(account: string, content: Content): MqttMessage | string {
    const { server } = this.#deps;
    const name = this.names.ofTopic(content.topic);
    const user = { permissions: undefined, account: this.#deps.account(account), limits: server.limits, server };
    const message = name && admitMessage(user, this.names, name, content);
    return message === undefined ? "its topic is invalid" : "reason" in message ? message.text : message;
  }

  /** For example `mqtt://127.0.0.1:1883`; empty without a port. */
  get url(): string {
    if (this.options.hasNoPort === true) return "";
    const isPlain = this.options.tls === undefined || this.#tlsAcceptor !== undefined;
    return `${isPlain ? "mqtt" : "mqtts"}://${hostPort(this.address.host, this.address.port)}`;
  }

  /** `undefined` without a second port. */
  get tlsUrl(): string | undefined {
    const address = this.#tlsAcceptor?.address;
    return address && `mqtts://${hostPort(address.host, address.port)}`;
  }

  get connections(): number {
    return this.#clients.length;
  }

  get #clients(): Client[] {
    return [...this.#deps.server.sessions.values()].filter(({ type }) => type === "mqtt");
  }

  get authTimeout(): Millis {
    return limitsOf({ ...this.#deps.server.options, authorization: this.options.authorization }).authTimeout;
  }

  uniqueId(): string {
    return this.#deps.server.uniqueId();
  }

  /** MQTT has only a user name and a password, so the password is also the token or the bearer JWT. */
  credentialsOf(given: Credentials): Credentials {
    const isJwt = given.password.startsWith("eyJ") && isUserJwt(given.password);
    const { user, password, passwordBytes, token, nkey, signature, jwt = "" } = given;
    return { user, password, passwordBytes, token: token || password, nkey, signature, jwt: isJwt ? password : jwt };
  }

  /** Applies the server's current options. */
  reload(): void {
    this.logins = this.#currentLogins();
    this.rightsVersion++;
  }

  rightsOf(account: string, login: string, clientId: string): SessionRights | undefined {
    return this.logins.rightsOf(login, this.#deps.account(account), clientId);
  }

  /** Serves a connection whose TLS or WebSocket handshake is complete. */
  accept(connection: Connection): void {
    const { server } = this.#deps;
    if (this.#isStopping) return void connection.close();
    const client = new MqttClient(server.nextConnectionId(), connection, server, this);
    server.totals.connections++;
    const surplus = server.sessions.size - clientLimitOf(server.options);
    const bytes = memoryOfConnection(connection);
    const lacksMemory = !server.memory.admitsClient(bytes);
    if (lacksMemory) {
      server.memory.refusedConnections++;
      server.violations.error(() => `${client} - ${NO_MEMORY_TO_CONNECT}`);
    }
    client.isSurplus = surplus >= 0 || lacksMemory;
    if (surplus >= SURPLUS_MAX || (lacksMemory && !server.memory.admitsClient(-SURPLUS_MAX * bytes))) {
      server.violations.error(() => `${client} - maximum connections exceeded`);
      return client.close("Maximum Connections Exceeded");
    }
    server.sessions.set(client.id, client);
    void client.run();
  }

  serve(term: number, listener: NodeListener): Cancel {
    const links = this.#links = this.#channel && new BrokerLinks(this.#channel, term, listener);
    const withdraw = this.uplink.offerLocal(term, listener);
    return () => {
      if (this.#links === links) this.#links = undefined;
      links?.close();
      withdraw();
    };
  }

  servePublishes(name: string, handler: NatsPublishHandler): Cancel {
    const { server: { clock, delivery, violations } } = this.#deps;
    const account = this.#deps.account(name);
    const report = (text: string) => violations.error(() => `MQTT: in account ${JSON.stringify(name)}, ${text}`);
    const service = new PublishService({ account, clock, delivery, names: this.names, handler, report });
    return () => service.close();
  }

  tap(account: string, handler: (message: MqttMessage, isServerReply: boolean) => boolean): AccountTap {
    const { clock, delivery, serverId } = this.#deps.server;
    const scope = `${this.#deps.clusterName() ?? serverId} ${this.options.group}`;
    const { names } = this;
    return new Tap({
      account: this.#deps.account(account),
      clock,
      delivery,
      names,
      id: this.uniqueId(),
      scope,
      handler,
    });
  }

  /** Closes the connections while the broker still runs, so that their wills and acks need not wait for a timeout. */
  async disconnectAll(): Promise<void> {
    const { clock } = this.#deps.server;
    this.#isStopping = true;
    const { attachments } = this.uplink;
    // A client takes the close of its connection for the confirmation of its DISCONNECT.
    for (const client of this.#clients) {
      if (attachments.get(client.id)?.isCancellingWill !== true) client.close("Server Shutdown", true);
    }
    const limit = () => attachments.values().some((each) => each.isCancellingWill) ? CANCELLATION_TIME : FAREWELL_TIME;
    const start = clock.now();
    while (attachments.size > 0 && clock.now() - start < limit()) await sleep(clock, FAREWELL_POLL_INTERVAL);
  }

  /** Stops accepting. Handshakes in progress continue. */
  stop(): void {
    this.acceptor.stop();
    this.#tlsAcceptor?.stop();
  }

  /** Resolves when the ports are free. */
  async close(): Promise<void> {
    this.#isStopping = true;
    this.#cancelTick?.();
    this.#rate.close();
    await Promise.all([this.acceptor.close(), this.#tlsAcceptor?.close()]);
  }

  async #handshake(connection: Connection, usesTls: boolean): Promise<undefined> {
    const { network, handshakes } = this.#deps.server;
    const tls = usesTls ? this.options.tls : undefined;
    if (tls === undefined) this.accept(connection);
    else if (!this.#rate.admits(tls.connectionRateLimit ?? 0)) void connection.close();
    else {
      await this.acceptor.handshakes.admit(connection);
      this.accept(
        await secure(connection, { network, handshakes, tls }).catch((error) => this.#failed(connection, error)),
      );
    }
    return undefined;
  }

  /** A health check that only connects is no trouble. */
  #failed({ remote: { host } }: Connection, error: unknown): never {
    if (error instanceof NetworkFailed && !(error instanceof GoneBeforeHandshake)) {
      const unknown = { account: "", client: "", user: "", topic: "", isKnown: false };
      this.troubles.add({ kind: "failed_handshake", host, text: error.message, ...unknown });
    }
    throw error;
  }

  #currentLogins(): Logins {
    const { server: { clock, options: { webSocket } }, authenticatorOf } = this.#deps;
    return new Logins({ clock, options: this.options, webSocketTls: webSocket?.tls, authenticatorOf });
  }

  #tickLater(): void {
    const { clock } = this.#deps.server;
    this.#cancelTick = clock.wakeAt(clock.now() + TICK, () => {
      this.#tickLater();
      this.#links?.tick();
      this.uplink.tick();
      const rows = this.#links === undefined && this.#channel !== undefined ? this.troubles.takeReport() : undefined;
      if (rows !== undefined) this.uplink.send({ kind: "troubles", rows });
    });
  }
}
