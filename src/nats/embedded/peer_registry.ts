/** The connections of one server to other servers: routes within its cluster, and leaf connections. */
import type { Listener } from "../../ports/network.ts";
import type { AccountRegistry } from "./accounts/account_registry.ts";
import type { Authority } from "./authority.ts";
import type { ClientRegistry } from "./client_registry.ts";
import type { ClusterView } from "./cluster_view.ts";
import type { Account } from "./delivery/mod.ts";
import type { ClusterOptions, LeafNodeOptions } from "./embedded_nats_options.ts";
import { type LeafHost, type LeafTable, type LeafView, loadLeaves, noLeaves } from "./leaves/mod.ts";
import type { LocalBuses } from "./local_buses.ts";
import type { PasswordHasher } from "../../ports/password_hasher.ts";
import { loadRoutes, noRoutes, type RouteHost, type RouteTable } from "./routes/mod.ts";
import { ServerComponent } from "./server_component.ts";
import type { RemoteLatency } from "./imports/mod.ts";
import type { TraceLoader } from "./trace_loader.ts";

type LeavesClass = Awaited<ReturnType<typeof loadLeaves>>["Leaves"];

export interface PeerRegistryDependencies {
  readonly accounts: AccountRegistry;
  readonly authority: Authority;
  readonly clients: ClientRegistry;
  readonly buses: LocalBuses;
  readonly measures: RemoteLatency;
  readonly tracing: TraceLoader;
}

export class PeerRegistry extends ServerComponent implements RouteHost, LeafHost {
  readonly accounts: ReadonlyMap<string, Account>;
  readonly measures: RemoteLatency;
  readonly tracing: TraceLoader;
  routes: RouteTable = noRoutes;
  leaves: LeafTable = noLeaves;
  /** Set when the server begins to close. */
  isClosed = false;
  readonly #deps: PeerRegistryDependencies;

  constructor(server: ServerComponent, deps: PeerRegistryDependencies) {
    super(server);
    this.#deps = deps;
    this.accounts = deps.accounts.all;
    this.measures = deps.measures;
    this.tracing = deps.tracing;
  }

  /** Opens the route port and dials the configured routes. Rejects with RoutePortFailed. */
  async joinCluster(options: ClusterOptions, passwords: PasswordHasher | undefined): Promise<void> {
    const { openRoutes } = await loadRoutes();
    const routes = this.routes = await openRoutes(options, this, passwords);
    this.#deps.accounts.onInterestChange = routes.localInterestChanged;
    routes.start();
  }

  /** Opens the leaf port, if there is one, and dials the configured hubs. Rejects with LeafPortFailed. */
  async startLeaves(options: LeafNodeOptions): Promise<void> {
    const { checkLeafNodes, Leaves, listenForLeaves } = await loadLeaves();
    checkLeafNodes(options);
    this.#openLeaves(
      Leaves,
      options,
      options.port === undefined ? undefined : await listenForLeaves(options.port, this),
    );
  }

  #openLeaves(Leaves: LeavesClass, options: LeafNodeOptions, listener: Listener | undefined): void {
    const { jetstreamDomain: domain = "", localAddresses = [] } = this.options;
    const { authority } = this.#deps;
    const leaves = this.leaves = new Leaves(options, this, {
      ...{ domain, localAddresses },
      hasJetStream: () => this.options.jetstream === true,
      authorizationOf: ({ tls, account, ...port }, type) => {
        const authorization = (type === "LEAFNODE_WS" ? port.webSocketAuthorization : undefined) ?? port.authorization;
        return authority.authenticatorOf({ authorization, ...(tls === undefined ? {} : { tls }) }, type, account);
      },
    }, listener);
    leaves.start();
  }

  /** Applies the server's current options. */
  reload(): void {
    const { cluster, leafNodes } = this.options;
    if (cluster !== undefined) this.routes.reload(cluster);
    if (this.leaves !== noLeaves) this.leaves.reload(leafNodes ?? {});
    else if (leafNodes !== undefined) void this.#dialFirstHubs();
  }

  async #dialFirstHubs(): Promise<void> {
    const { Leaves } = await loadLeaves();
    // Another reload or a shutdown may have come meanwhile.
    const { leafNodes } = this.options;
    if (this.isClosed || this.leaves !== noLeaves || leafNodes === undefined) return;
    this.#openLeaves(Leaves, leafNodes, undefined);
  }

  accountOf(name: string | undefined): Account {
    return this.#deps.accounts.get(name);
  }

  /** In operator mode, a peer may name an account before this server has loaded it. */
  accountOfPeer(name: string): Account | undefined {
    const known = this.accounts.get(name);
    const { authority } = this.#deps;
    if (known?.configured !== undefined || !authority.mayExist(name)) return known;
    authority.load(name);
    return this.accountOf(name);
  }

  get clientUrls(): string[] {
    return this.#deps.clients.clientPorts.urls;
  }

  get webSocketUrls(): string[] {
    return this.#deps.clients.clientPorts.webSocketUrls;
  }

  get leafUrls(): readonly string[] {
    return this.leaves.urls;
  }

  /** Clients and leaf nodes learn of the change at once. */
  setCluster(cluster: ClusterView): void {
    this.shared.cluster = cluster;
    this.leaves.clusterChanged();
    this.#deps.clients.broadcastInfo();
  }

  leafJoined(leaf: LeafView): void {
    this.#deps.authority.systemAccount?.leafConnected(leaf);
  }

  leafLeft(leaf: LeafView, reason: string): void {
    const account = this.accounts.get(leaf.accountName);
    if (account !== undefined) this.totals.of(account).add(leaf);
    this.#deps.authority.systemAccount?.leafDisconnected(leaf, reason);
  }

  routeAdded(): void {
    for (const bus of this.#deps.buses.all) bus.topologyGrew();
  }
}
