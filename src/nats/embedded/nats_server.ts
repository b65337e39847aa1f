/** The NATS server inside: its state, what it says of itself, buses for this process, reload and end. */
import { Account, Delivery, GLOBAL_ACCOUNT, type LocalInterestListener } from "./delivery/mod.ts";
import { Authority } from "./authority.ts";
import type { Address, Listener, Network } from "../../ports/network.ts";
import { isNobody, type OwnLogin } from "./security/mod.ts";
import { hostPort } from "../../protocol/addresses.ts";
import { Client, type ClientHost } from "./clients/mod.ts";
import { type ClusterView, initialCluster } from "./cluster_view.ts";
import type { Page } from "../../protocol/json_page.ts";
import { ClosedClients, monitoringPage, type ShownServer, viewOfSession } from "./pages/mod.ts";
import { ClientPorts } from "./client_ports.ts";
import { closeOneByOne } from "./lame_duck.ts";
import type { Cancel, Clock } from "../../ports/clock.ts";
import { type EmbeddedNatsOptions, type LeafNodeOptions, type Limits, limitsOf } from "./embedded_nats_options.ts";
import { InProcessBus } from "./in_process_bus.ts";
import { type LeafHost, type LeafTable, Leaves, noLeaves } from "./leaves/mod.ts";
import { LimitedLog } from "../../ports/limited_log.ts";
import type { Log } from "../../ports/log.ts";
import type { MessageBus, WayToNats } from "../../ports/message_bus.ts";
import type { Millis } from "../../protocol/units.ts";
import { newNonce, newServerId } from "./identity.ts";
import { effectiveOptions, notReloadable, reloadSessions } from "./reload.ts";
import { noRoutes, type RouteHost, type Routes, type RouteTable } from "./routes/mod.ts";
import { Nuid } from "../../protocol/nuid.ts";
import type { PasswordHasher } from "../../ports/password_hasher.ts";
import type { Random } from "../../ports/random.ts";
import { MeasuredAnswers } from "./sharing/mod.ts";
import { leafView, requesterView, serverView, type SystemHost, userView } from "./system_account/mod.ts";
import { Slabs, Turn } from "./output/mod.ts";
import { Totals } from "./totals.ts";

/** What the server stands on. */
export interface NatsServerPorts {
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Needed where passwords are configured as bcrypt hashes. The server does not close it. */
  readonly passwords?: PasswordHasher;
}

/** JetStream clients ask for what this release has. */
const JETSTREAM_VERSION = "2.11.0";

export class NatsServer implements ClientHost, RouteHost, LeafHost, ShownServer {
  readonly serverId: string;
  readonly serverName: string;
  readonly version: string;
  readonly limits: Limits;
  readonly network: Network;
  readonly clock: Clock;
  readonly log: Log;
  readonly violations: LimitedLog;
  readonly random: Random;
  readonly turn: Turn;
  readonly delivery: Delivery;
  readonly slabs = new Slabs();
  readonly measures = new MeasuredAnswers(this);
  readonly globalAccount: Account;
  readonly accounts = new Map<string, Account>();
  readonly sessions = new Map<number, Client>();
  readonly closedClients = new ClosedClients();
  readonly buses = new Set<InProcessBus>();
  readonly totals = new Totals();
  readonly entrance: ClientPorts;
  readonly started: bigint;
  /** When the options last changed, wall time. */
  configured: bigint;
  /** As whom the buses of this process count: nobody in the global account until they {@link logIn}. */
  own: { readonly account: Account; readonly user: string };
  infoVersion = 0;
  lameDuckMode = false;
  routes: RouteTable = noRoutes;
  leaves: LeafTable = noLeaves;
  /** What tools are answered in the system account: this server's own pages, unless somebody knows more. */
  pages: SystemHost["pages"] = (path, query) => this.monitoring(path, query);
  #options: EmbeddedNatsOptions;
  readonly #nuid: Nuid;
  readonly #authority: Authority;
  #cluster: ClusterView;
  #lastClientId = 0;
  #closing = false;
  #nextSweep: Cancel | undefined;
  #localInterestChanged: LocalInterestListener = () => {};

  constructor(options: EmbeddedNatsOptions, ports: NatsServerPorts, listener: Listener) {
    this.#options = options;
    this.network = ports.network;
    this.clock = ports.clock;
    this.log = ports.log;
    this.violations = new LimitedLog(ports.log, ports.clock, "violations of permissions");
    this.random = ports.random;
    this.limits = limitsOf(options);
    this.serverId = newServerId(ports.random);
    this.serverName = options.serverName || this.serverId;
    this.version = options.version ?? (options.jetstream === true ? JETSTREAM_VERSION : "2.9.24");
    this.started = this.configured = ports.clock.wall();
    this.turn = new Turn(ports.clock);
    this.delivery = new Delivery(ports.random);
    this.#nuid = new Nuid(ports.random);
    this.#cluster = initialCluster(options.cluster);
    this.globalAccount = this.account(GLOBAL_ACCOUNT);
    this.own = { account: this.globalAccount, user: "" };
    this.#authority = new Authority(this, ports.passwords);
    this.entrance = new ClientPorts(listener, this, this.#authority);
    this.#sweep();
  }

  get options(): EmbeddedNatsOptions {
    return this.#options;
  }

  /** Where clients connect. */
  get address(): Address {
    return this.entrance.address;
  }

  /** e.g. `nats://127.0.0.1:4222`. */
  get url(): string {
    return `nats://${hostPort(this.address.host, this.address.port)}`;
  }

  /** Where other nodes' servers come in, or their clients where no server can. */
  get way(): WayToNats {
    const { cluster, host, tls } = this.#options;
    return { host: cluster?.host ?? host, encrypted: tls !== undefined || cluster?.tls !== undefined };
  }

  get closing(): boolean {
    return this.#closing;
  }

  /**
   * Logs the buses of this process in, those to come as well: they move to the account of whom `login` proves. Who says
   * nothing needs no login within the process, and gets the first account that has users. Answers whether that is all
   * right; if not, they stay where they are. A user's permissions do not concern them.
   */
  async logIn(login: OwnLogin): Promise<boolean> {
    const nonce = newNonce(this.random);
    const request = { user: "", password: "", token: "", nkey: "", signature: "", ...login.answer(nonce) };
    const { certificate, homes = [] } = login;
    const isUnnamed = !this.#authority.hasOperators && isNobody(request) && certificate === undefined;
    const admission = await this.entrance.gate.check({ request, nonce, certificate }) ??
      (isUnnamed ? { account: this.#homes[0]!, user: "" } : undefined);
    if (admission === undefined) return false;
    const isAtHome = !isUnnamed || homes.length === 0 || homes.includes(admission.account.name);
    const own = isAtHome ? admission : { account: this.accountOf(homes[0]), user: "" };
    if (login.owner !== undefined && own.account.name !== login.owner) return false;
    this.own = own;
    for (const bus of this.buses) bus.enterAccount();
    return true;
  }

  /** Names of the accounts with users to whom the buses of this process cannot speak. */
  get otherAccounts(): readonly string[] {
    return this.#homes.filter((account) => account !== this.own.account).map(({ name }) => name);
  }

  /** Accounts that somebody may want streaming in: those with users, but for the system's own. */
  get #homes(): readonly Account[] {
    const inhabited = this.entrance.gates.flatMap((gate) => gate.inhabited);
    const homes = [...new Set(inhabited)].filter(({ name }) => name !== this.#options.systemAccount);
    return homes.length > 0 ? homes : [this.globalAccount];
  }

  /** Whether any client of this server may publish to a subject where the buses of this process listen. */
  isReachable(subject: string): boolean {
    return this.entrance.gates.some((gate) => gate.someoneMayPublish(subject, this.own.account));
  }

  /** A bus of this process. `listed`: monitoring shows it among the connections. */
  openBus(name: string, listed = false): MessageBus {
    const bus = new InProcessBus(name, listed ? ++this.#lastClientId : 0, this);
    this.buses.add(bus);
    return bus;
  }

  /** Where browsers connect; `undefined` when they cannot. */
  get webSocketAddress(): Address | undefined {
    return this.entrance.webSocketAddress;
  }

  /** Answers a monitoring path such as `/varz`; `undefined` for paths that are not NATS' own. */
  monitoring(path: string, query: URLSearchParams): Page | undefined {
    return monitoringPage(this, path, query);
  }

  /** Becomes part of a mesh with other servers. */
  join(routes: Routes): void {
    this.routes = routes;
    this.#localInterestChanged = routes.localInterestChanged;
    routes.start();
  }

  /** Becomes a hub for leaf nodes, or a leaf node itself. */
  openLeaves(options: LeafNodeOptions, listener: Listener | undefined): void {
    const { jetstream = false, jetstreamDomain: domain = "", localAddresses = [] } = this.#options;
    const leaves = new Leaves(options, this, {
      ...{ jetstream, domain, localAddresses },
      authorizationOf: ({ tls, authorization, account }) =>
        this.#authority.gateOf({ authorization, ...(tls === undefined ? {} : { tls }) }, "LEAFNODE", account),
    }, listener);
    this.leaves = leaves;
    leaves.start();
  }

  requesterOf(origin: object, isShared: boolean): object | undefined {
    if (origin instanceof Client) return requesterView(origin, isShared, this);
    if (origin instanceof InProcessBus) return { acc: origin.accountName };
    const leaf = this.leaves.list().find((each) => each === origin);
    return leaf && leafView(leaf, isShared, this);
  }

  tellSystem(subject: string, text: string): void {
    this.#authority.tellSystem(subject, text);
  }

  userInfoOf(client: Client): string {
    return JSON.stringify({ server: serverView(this, 0), data: userView(client, this) });
  }

  get traceView(): string {
    return JSON.stringify(serverView(this, 0));
  }

  clientAdmitted(client: Client): void {
    this.#authority.connected(client);
  }

  clientRefused(client: Client): void {
    this.#authority.refused(client);
  }

  nextConnectionId(): number {
    return ++this.#lastClientId;
  }

  /** The account of a name, made when missing. */
  account(name: string): Account {
    let account = this.accounts.get(name);
    if (account === undefined) {
      account = new Account(name, (...change) => this.#localInterestChanged(...change));
      const { jetstreamDomain: domain = "" } = this.#options;
      account.crowdChanged = (changed) => this.#authority.crowdChanged(changed);
      if (domain !== "") account.domainPrefix = `$JS.${domain}.API.`;
      this.accounts.set(name, account);
    }
    return account;
  }

  accountOf(name: string | undefined): Account {
    return name === undefined ? this.globalAccount : this.account(name);
  }

  /** Where operators say which accounts there are, one may be asked for later than peers speak of it. */
  accountOfPeer(name: string): Account | undefined {
    return this.accounts.get(name) ??
      (this.#authority.mayCome(name) ? this.account(name) : undefined);
  }

  /** Client URLs of this server, as `host:port`. */
  get clientUrls(): string[] {
    return this.entrance.urls;
  }

  /** The same as a URL, e.g. `ws://127.0.0.1:8080`; empty when they cannot. */
  get webSocketUrl(): string {
    return this.entrance.webSocketUrl;
  }

  /** As {@link clientUrls}, for clients that speak WebSocket. */
  get webSocketUrls(): string[] {
    return this.entrance.webSocketUrls;
  }

  get leafUrls(): readonly string[] {
    return this.leaves.urls;
  }

  /** What clients are told of the cluster; they hear of a change at once. */
  setCluster(cluster: ClusterView): void {
    this.#cluster = cluster;
    this.leaves.clusterChanged();
    this.#tellInfo();
  }

  routeAdded(): void {
    for (const bus of this.buses) bus.tellTopology();
  }

  get cluster(): ClusterView {
    return this.#cluster;
  }

  /** Applies what can change while clients are connected; answers the names of what cannot. */
  reload(options: EmbeddedNatsOptions): string[] {
    const before = this.#options;
    const refused = notReloadable(before, options);
    const effective = effectiveOptions(before, options);
    const maxPayload = this.limits.maxPayload;
    this.#options = effective;
    this.configured = this.clock.wall();
    Object.assign(this.limits, limitsOf(effective));
    this.#authority.reload();
    this.entrance.reload();
    if (effective.cluster !== undefined) this.routes.reload(effective.cluster);
    if (this.leaves !== noLeaves) this.leaves.reload(effective.leafNodes ?? {});
    else if (effective.leafNodes !== undefined) this.openLeaves(effective.leafNodes, undefined);
    reloadSessions([...this.sessions.values()], this, before, effective);
    if (maxPayload !== this.limits.maxPayload) this.#tellInfo();
    return refused;
  }

  /** Takes no new clients and sends the present ones away, a few at a time; resolves when all are gone. */
  async lameDuck(): Promise<void> {
    if (this.lameDuckMode || this.#closing) return;
    this.lameDuckMode = true;
    this.#authority.lameDuck();
    this.entrance.stop();
    this.routes.lameDuck();
    this.leaves.lameDuck();
    this.#tellInfo();
    await closeOneByOne({
      clock: this.clock,
      duration: this.limits.lameDuckDuration,
      grace: this.limits.lameDuckGracePeriod,
      sessions: () => [...this.sessions.values()],
    });
  }

  /** Stops; what clients were sent before still goes out, for a second at most. Idempotent. */
  async close(): Promise<void> {
    if (this.#closing) return;
    this.#closing = true;
    this.#nextSweep?.();
    this.violations.close();
    this.measures.close();
    this.#authority.close();
    const accepting = this.entrance.close();
    await Promise.all([this.routes.close(), this.leaves.close()]);
    for (const bus of [...this.buses]) await bus.close();
    const sessions = [...this.sessions.values()];
    for (const session of sessions) session.close("Server Shutdown", true);
    await Promise.all(sessions.map((session) => session.ended));
    await accepting;
  }

  get credentialsRequired(): boolean {
    return this.entrance.gate.required;
  }

  get headers(): boolean {
    return this.#options.noHeaderSupport !== true;
  }

  spread(upTo: Millis): Millis {
    return this.random.below(1_000) / 1_000 * upTo;
  }

  uniqueId(): string {
    return this.#nuid.next();
  }

  slowConsumer(session: Client): void {
    this.totals.slowConsumers++;
    this.log.notice(`${session} - Slow Consumer Detected: MaxPending of ${this.limits.maxPending} Exceeded`);
  }

  clientLeft(session: Client): void {
    this.closedClients.add(viewOfSession(session), this.limits.maxClosedClients);
    if (this.sessions.delete(session.id)) this.totals.add(session);
    this.#authority.disconnected(session);
  }

  busClosed(bus: InProcessBus): void {
    if (this.buses.delete(bus)) this.totals.add(bus);
  }

  #tellInfo(): void {
    this.infoVersion++;
    for (const session of this.sessions.values()) session.tellInfo();
  }

  /** Closes clients whose write has been stuck for too long. */
  #sweep(): void {
    const { writeDeadline } = this.limits;
    const now = this.clock.now();
    for (const session of this.sessions.values()) {
      const since = session.outbox.writingSince;
      if (since === 0 || now - since < writeDeadline) continue;
      this.totals.slowConsumers++;
      this.log.notice(`${session} - Slow Consumer Detected: WriteDeadline of ${writeDeadline / 1000}s exceeded`);
      session.close("Slow Consumer (Write Deadline)");
    }
    this.#nextSweep = this.clock.wakeAt(now + Math.min(1_000, writeDeadline / 4), () => this.#sweep());
  }
}
