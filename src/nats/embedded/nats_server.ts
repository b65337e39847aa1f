/** The embedded NATS server: connects its components, and takes them through reload, lame duck mode and shutdown. */
import type { MessageBus } from "../../ports/message_bus.ts";
import type { Address, Listener } from "../../ports/network.ts";
import type { Page } from "../../protocol/json/json_page.ts";
import type { Nanos } from "../../protocol/units.ts";
import { AccountRegistry } from "./accounts/account_registry.ts";
import { Authority } from "./authority.ts";
import { ClientRegistry } from "./client_registry.ts";
import { Client } from "./clients/mod.ts";
import type { Account } from "./delivery/mod.ts";
import { type EmbeddedNatsOptions, limitsOf } from "./embedded_nats_options.ts";
import { InProcessBus } from "./bus/in_process_bus.ts";
import { closeOneByOne } from "./lame_duck.ts";
import type { LeafTable } from "./leaves/mod.ts";
import { LocalBuses } from "./local_buses.ts";
import { monitoringPage, monitoringPieces } from "./pages/mod.ts";
import { PeerRegistry } from "./peer_registry.ts";
import { effectiveOptions, expireAll, notReloadable, reauthorizeAll, reloadSessions } from "./reload.ts";
import type { RouteTable } from "./routes/mod.ts";
import type { OwnLogin } from "./security/mod.ts";
import { type NatsServerPorts, ServerComponent } from "./server_component.ts";
import { RemoteLatency } from "./imports/mod.ts";
import { leafView, requesterView, serverView, type SystemAccount, type SystemHost } from "./system_account/mod.ts";
import { TraceLoader } from "./trace_loader.ts";
import type { OperatorMode } from "./operators/mod.ts";
import type { MqttPort } from "./mqtt/mod.ts";

export class NatsServer extends ServerComponent implements SystemHost {
  readonly clients: ClientRegistry;
  readonly peers: PeerRegistry;
  readonly localBuses: LocalBuses;
  readonly measures: RemoteLatency;
  readonly accounts: ReadonlyMap<string, Account>;
  readonly sessions: ReadonlyMap<number, Client>;
  /** The wall time of the start, and of the last reload. */
  readonly started: Nanos;
  configured: Nanos;
  closing = false;
  /** The monitoring pages that the system account serves. The owner may replace them with pages that know more. */
  pages: SystemHost["pages"] = (path, query) => this.monitoring(path, query);
  metaRequest: SystemHost["metaRequest"];
  reloadConfiguration: SystemHost["reloadConfiguration"];
  readonly #accounts: AccountRegistry;
  readonly #authority: Authority;

  constructor(
    options: EmbeddedNatsOptions,
    ports: NatsServerPorts & { readonly operatorMode?: OperatorMode },
    listener: Listener,
  ) {
    super({ options, ...ports });
    this.started = this.configured = this.clock.wall();
    const accounts = this.#accounts = new AccountRegistry(() => this.options.jetstreamDomain, this.memory);
    this.accounts = accounts.all;
    const requesterOf = (origin: object, isShared: boolean) => this.#requesterOf(origin, isShared);
    const measures = this.measures = new RemoteLatency({
      ...{ clock: this.clock, serverId: this.serverId, requesterOf },
      tellSystem: (subject, text) => authority.systemAccount?.say(subject, text),
    });
    const buses = this.localBuses = new LocalBuses(
      this,
      accounts,
      () => clients.clientPorts,
      (name) => authority.load(name),
      (origin) => requesterOf(origin, true),
      (id) => id === this.serverId || this.routes.list().some(({ remoteId }) => remoteId === id),
      () => clients.storedReads,
    );
    const authority: Authority = this.#authority = new Authority(this, {
      operatorMode: ports.operatorMode,
      ...{ accounts, buses, requesterOf, passwords: ports.passwords, key: ports.key },
      accountChanged: (name) => {
        reauthorizeAll(this.sessions.values(), name, clients);
        this.leaves.reauthorize(name);
        if (this.mqtt !== undefined) this.mqtt.rightsVersion++;
        buses.applyAccount();
      },
      accountExpired: (name) => {
        expireAll(this.sessions.values(), name);
        this.leaves.expire(name);
        buses.applyAccount();
      },
    });
    const tracing = new TraceLoader(async () => {
      const { MessageTracer } = await import("./tracing/mod.ts");
      return new MessageTracer(this, () => serverView(this, 0));
    }, this.log);
    const clients: ClientRegistry = this.clients = new ClientRegistry(this, {
      ...{ listener, authority, tracing, globalAccount: accounts.global },
      lacksJetStream: (account) => buses.lacksJetStream(account),
    });
    this.sessions = clients.sessions;
    this.peers = new PeerRegistry(this, { accounts, authority, clients, buses, measures, tracing });
    accounts.onConnectionsChange = (account) => authority.systemAccount?.connectionsChanged(account);
    authority.openSystemAccount();
  }

  /** The address of the client port. */
  get address(): Address {
    return this.clients.clientPorts.address;
  }

  /** For example `nats://127.0.0.1:4222`. */
  get url(): string {
    return this.localBuses.url;
  }

  /** `undefined` without a WebSocket port. */
  get webSocketAddress(): Address | undefined {
    return this.clients.clientPorts.webSocketAddress;
  }

  /** For example `ws://127.0.0.1:8080`; empty without a WebSocket port. */
  get webSocketUrl(): string {
    return this.clients.clientPorts.webSocketUrl;
  }

  /** `undefined` without an MQTT port. */
  get mqtt(): MqttPort | undefined {
    return this.clients.clientPorts.mqtt;
  }

  get routes(): RouteTable {
    return this.peers.routes;
  }

  get leaves(): LeafTable {
    return this.peers.leaves;
  }

  get globalAccount(): Account {
    return this.#accounts.global;
  }

  /** Returns the account of this name, creating it if necessary. */
  account(name: string): Account {
    return this.#accounts.get(name);
  }

  /** The account and user of the in-process buses. */
  get own(): LocalBuses["own"] {
    return this.localBuses.own;
  }

  /** See {@link LocalBuses.otherAccounts}. */
  get otherAccounts(): readonly string[] {
    return this.localBuses.otherAccounts;
  }

  /** See {@link LocalBuses.logIn}. */
  logIn(login: OwnLogin): Promise<boolean> {
    return this.localBuses.logIn(login);
  }

  /** See {@link LocalBuses.isReachable}. */
  isReachable(subject: string): boolean {
    return this.localBuses.isReachable(subject);
  }

  /** See {@link LocalBuses.open}. */
  openBus(name: string, listed = false): MessageBus {
    return this.localBuses.open(name, listed);
  }

  /** Returns a monitoring page such as `/varz`, or `undefined` for a path that NATS does not serve. */
  monitoring(path: string, query: URLSearchParams): Page | undefined {
    return monitoringPage(this, path, query);
  }

  /** Returns the JSON of a page that is too long to serialize at once, or `undefined` for any other request. */
  monitoringPieces(path: string, query: URLSearchParams): Iterable<string> | undefined {
    return monitoringPieces(this, path, query);
  }

  /** Publishes in the system account, if there is one. */
  get systemEvents(): SystemAccount["events"] | undefined {
    return this.#authority.systemAccount?.events;
  }

  /** Sets what a RELOAD request in the system account does. The requester gets the message of a rejection. */
  onReloadRequest(reload: () => Promise<void>): void {
    this.reloadConfiguration = reload;
  }

  /** Applies the options that can change at run time. Returns the names of the changed options that need a restart. */
  reload(options: EmbeddedNatsOptions): string[] {
    const before = this.options;
    const { maxPayload } = this.limits;
    const effective = this.shared.options = effectiveOptions(before, options);
    this.configured = this.clock.wall();
    Object.assign(this.limits, limitsOf(effective));
    this.#authority.reload();
    this.localBuses.applyAccount();
    this.clients.clientPorts.reload();
    this.peers.reload();
    reloadSessions([...this.sessions.values()], this.clients, before, effective);
    if (maxPayload !== this.limits.maxPayload || before.jetstream !== effective.jetstream) this.clients.broadcastInfo();
    return notReloadable(before, options);
  }

  /** Stops accepting clients and closes the present ones gradually. Resolves when all are gone. */
  async lameDuck(): Promise<void> {
    if (this.lameDuckMode || this.closing) return;
    this.shared.lameDuckMode = true;
    this.#authority.systemAccount?.leaving("LAMEDUCK");
    this.clients.clientPorts.stop();
    this.routes.lameDuck();
    this.leaves.lameDuck();
    this.clients.broadcastInfo();
    await closeOneByOne({
      clock: this.clock,
      duration: this.limits.lameDuckDuration,
      grace: this.limits.lameDuckGracePeriod,
      sessions: () => [...this.sessions.values()],
    });
  }

  /** Stops the server. Pending output is flushed for a second at most. Idempotent. */
  async close(): Promise<void> {
    if (this.closing) return;
    this.closing = this.peers.isClosed = true;
    this.violations.close();
    this.measures.close();
    this.#authority.close();
    const accepting = this.clients.clientPorts.close();
    await Promise.all([this.routes.close(), this.leaves.close()]);
    for (const bus of [...this.localBuses.all]) await bus.close();
    await this.clients.closeAll();
    await accepting;
  }

  /** Describes the publisher of a message to a service in another account. */
  #requesterOf(origin: object, isShared: boolean): object | undefined {
    if (origin instanceof Client) return requesterView(origin, isShared, this);
    if (origin instanceof InProcessBus) return { acc: origin.accountName };
    const leaf = this.leaves.list().find((each) => each === origin);
    return leaf && leafView(leaf, isShared, this);
  }
}
