/** All leaf connections of this server, accepted and dialed. */
import { utf8 } from "../../wire/frames.ts";
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import type { Cancel } from "../../../ports/clock.ts";
import type { LeafConnectionState, LeafDrop, LeafDrops, LeafRemoteState } from "../../../ports/leaf_links.ts";
import type { Address, Connection, Listener } from "../../../ports/network.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import type { Account } from "../delivery/mod.ts";
import type { LeafNodeOptions, LeafRemoteOptions } from "../embedded_nats_options.ts";
import { watchWrites } from "../peers/mod.ts";
import { ACCOUNT_EXPIRED } from "../security/mod.ts";
import { AcceptedLeaf } from "./accepted_leaf.ts";
import type { Leaf, LeafRegistry } from "./leaf.ts";
import type { LeafHost } from "./leaf_host.ts";
import type { OwnLeafInfo } from "./leaf_info.ts";
import { LeafPort, type LeafPortDependencies, listenForLeaves } from "./leaf_port.ts";
import type { LeafTable } from "./leaf_table.ts";
import { parseLeafUrl } from "./leaf_urls.ts";
import { RemoteHub } from "./remote_hub.ts";

const REPORTS = { first: 3_600, again: 3_600 };

export interface LeavesDependencies {
  readonly hasJetStream: () => boolean;
  readonly domain: string;
  readonly localAddresses: readonly string[];
  readonly authorizationOf: LeafPortDependencies["authorizationOf"];
}

/** Throws RangeError for a remote with an invalid URL. */
export function checkLeafNodes({ remotes = [] }: LeafNodeOptions): void {
  for (const { urls } of remotes) for (const url of urls) parseLeafUrl(url);
}

export class Leaves implements LeafTable, LeafRegistry {
  readonly past = { inMessages: 0, outMessages: 0, inBytes: 0, outBytes: 0 };
  drops: LeafDrops = { total: 0, last: undefined };
  #options: LeafNodeOptions;
  readonly #host: LeafHost;
  readonly #deps: LeavesDependencies;
  readonly #port: LeafPort | undefined;
  /** The connections that have joined an account. */
  readonly #leaves = new Set<Leaf>();
  readonly #marks = new WeakMap<Account, ByteText>();
  readonly #endWatch: Cancel;
  #hubs: RemoteHub[] = [];
  #clusterName: string | undefined;
  #isClosed = false;

  /** `listener` is required if the options have a port. */
  constructor(options: LeafNodeOptions, host: LeafHost, deps: LeavesDependencies, listener: Listener | undefined) {
    this.#options = options;
    this.#host = host;
    this.#deps = deps;
    this.#clusterName = host.cluster.name;
    const own = () => this.#own();
    if (options.port !== undefined && listener !== undefined) {
      this.#port = new LeafPort(options.port, host, this, { ...deps, listener, own });
    }
    this.#endWatch = watchWrites(host, () => this.#leaves);
  }

  get address(): Address | undefined {
    return this.#port?.address;
  }

  get urls(): readonly string[] {
    return this.#port === undefined || this.#options.port?.noAdvertise === true ? [] : this.#port.urls;
  }

  /**
   * Sends the new addresses to leaf nodes. Hubs learn a new cluster name only from CONNECT, so they are dialed again.
   */
  clusterChanged(): void {
    const { name } = this.#host.cluster;
    for (const leaf of [...this.#leaves]) if (leaf instanceof AcceptedLeaf) this.#port!.tell(leaf);
    if (name !== this.#clusterName) { for (const hub of this.#hubs) hub.renew(); }
    this.#clusterName = name;
  }

  acceptWebSocket(connection: Connection): void {
    if (this.#port === undefined || this.#isClosed) void connection.close();
    else this.#port.acceptWebSocket(connection);
  }

  list(): readonly Leaf[] {
    return [...this.#leaves];
  }

  remotes(): readonly LeafRemoteState[] {
    return this.#hubs.map(({ state }) => state);
  }

  connections(): readonly LeafConnectionState[] {
    const now = this.#host.clock.now();
    return this.list().map((leaf) => ({
      id: leaf.id,
      name: leaf.remoteName,
      domain: leaf.remoteDomain,
      cluster: leaf.leafCluster,
      isHub: leaf.relation === "hub",
      account: leaf.accountName,
      address: hostPort(leaf.host, leaf.port),
      roundTrip: leaf.roundTrip,
      idle: now - leaf.heardAt,
      age: now - leaf.joinedAt,
    }));
  }

  pingRemotes(): void {
    for (const hub of this.#hubs) hub.ping();
  }

  announce(): void {
    if (this.#port === undefined) return;
    const { host } = this.#options.port!;
    this.#host.log.notice(`Listening for leafnode connections on ${hostPort(host, this.#port.address.port)}`);
  }

  /** Begins to dial the hubs. */
  start(): void {
    for (const options of this.#options.remotes ?? []) this.#dial(options);
  }

  #dial(options: LeafRemoteOptions): void {
    const { reconnectDelay, reportFailures = REPORTS } = this.#options;
    const deps = { reconnectDelay, reportFailures, own: () => this.#own(), remotes: () => this.#hubs };
    const hub = new RemoteHub(options, this.#host, this, deps);
    this.#hubs.push(hub);
    hub.start();
  }

  /** Reconnects the connections whose options have changed. */
  reload(options: LeafNodeOptions): void {
    const before = this.#options;
    this.#options = options;
    const same = (one: unknown, other: unknown) => JSON.stringify(one) === JSON.stringify(other);
    const isChanged = options.port !== undefined && !same(before.port, options.port);
    if (isChanged) this.#port?.reload(options.port);
    const hasSameTls = same(before.port?.tls, options.port?.tls);
    for (const leaf of [...this.#leaves]) {
      if (!(leaf instanceof AcceptedLeaf)) continue;
      if (leaf.review !== undefined && hasSameTls) leaf.reauthorize();
      else if (isChanged) leaf.close("Authentication Expired");
    }
    const remotes = [...options.remotes ?? []];
    for (const hub of [...this.#hubs]) {
      const at = remotes.findIndex((remote) => same(remote, hub.options));
      if (at >= 0) remotes.splice(at, 1);
      else {
        this.#hubs = this.#hubs.filter((each) => each !== hub);
        void hub.stop();
      }
    }
    for (const remote of remotes) this.#dial(remote);
  }

  reauthorize(account: string): void {
    for (const leaf of this.#acceptedIn(account)) leaf.reauthorize();
  }

  expire(account: string): void {
    for (const leaf of this.#acceptedIn(account)) leaf.fail(...ACCOUNT_EXPIRED);
  }

  #acceptedIn(account: string): AcceptedLeaf[] {
    return [...this.#leaves].filter((leaf) =>
      leaf instanceof AcceptedLeaf && leaf.accountName === account
    ) as AcceptedLeaf[];
  }

  lameDuck(): void {
    this.#port?.stop();
  }

  /** Pending output is flushed for a second at most. Idempotent. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#endWatch();
    const accepting = this.#port?.close();
    const leaves = [...this.#leaves];
    for (const leaf of leaves) leaf.close("Server Shutdown", true);
    await Promise.all([accepting, ...this.#hubs.map((hub) => hub.stop()), ...leaves.map(({ ended }) => ended)]);
  }

  markOf(account: Account): ByteText {
    let mark = this.#marks.get(account);
    if (mark === undefined) this.#marks.set(account, mark = utf8(`$LDS.${this.#host.uniqueId()}`));
    return mark;
  }

  /** An older connection between the same two accounts of the same server is stale, and is replaced. */
  joined(leaf: Leaf): void {
    if (leaf instanceof AcceptedLeaf && leaf.remoteName !== "") {
      const { remoteName, account, leafCluster } = leaf;
      for (const other of this.#leaves) {
        if (!(other instanceof AcceptedLeaf) || other.remoteName !== remoteName) continue;
        if (other.account !== account || other.leafCluster !== leafCluster) continue;
        if (other.remoteAccount !== leaf.remoteAccount) continue;
        this.#host.log.warn(`${leaf} - Replacing connection from same server`);
        other.fail("Duplicate Remote LeafNode Connection", "Duplicate Remote LeafNode Connection");
      }
    }
    this.#leaves.add(leaf);
    this.#host.routeAdded();
    this.#host.leafJoined(leaf);
  }

  dropped({ remoteName: name }: Leaf, limit: LeafDrop["limit"]): void {
    this.drops = { total: this.drops.total + 1, last: { name, limit, at: this.#host.clock.now() } };
  }

  closed(leaf: Leaf, reason: string): void {
    this.past.inMessages += leaf.inMessages;
    this.past.inBytes += leaf.inBytes;
    this.past.outMessages += leaf.outMessages;
    this.past.outBytes += leaf.outBytes;
    if (this.#leaves.delete(leaf)) this.#host.leafLeft(leaf, reason);
  }

  #own(): OwnLeafInfo {
    const { serverId, serverName, version, headers, cluster } = this.#host;
    const { hasJetStream, domain } = this.#deps;
    return { serverId, serverName, version, headers, jetstream: hasJetStream(), domain, cluster: cluster.name };
  }
}

export { listenForLeaves };
