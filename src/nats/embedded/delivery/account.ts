/** An account: a separate subject space with its subscriptions. */
import { type ByteText, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import type { AccountOptions, Limits } from "../embedded_nats_options.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Nanos } from "../../../protocol/units.ts";
import {
  type Interest,
  type NatsSubscription,
  type Place,
  type RemoteInterest,
  SubjectCache,
  SubjectTree,
} from "../subjects/mod.ts";
import { listenersAt, MEMBER, ownListenersAt, type ServerLink } from "./server_link.ts";
import { yieldToInput } from "../../../ports/time_slices.ts";
import type { MemoryBudget } from "../../../protocol/memory_budget.ts";

/** The account of all users that are not bound to another. */
export const GLOBAL_ACCOUNT = "$G";

/** Subscriptions that are removed in one turn. */
const REMOVALS_PER_TURN = 1_000;

/** The limits that may differ from client to client. */
export type ClientLimits = Pick<Limits, "maxPayload" | "maxControlLine" | "maxSubscriptions">;

/** The interest of this server, including that of its leaf nodes. */
export interface OwnInterest {
  readonly subject: ByteText;
  readonly queue: ByteText | undefined;
  /** The leaf cluster that has the interest; empty for this server and for leaf nodes outside a cluster. */
  readonly leafCluster: ByteText;
  /** The number of subscribers from that origin. */
  readonly count: number;
  /** The number of subscribers from all origins. */
  readonly total: number;
}

/**
 * Receives the changes that routes announce: the first and the last plain subscription, and every change of a queue
 * group.
 */
export type LocalInterestListener = (account: Account, interest: OwnInterest) => void;

/** Receives every change of interest in a subject, local or remote. */
export interface PlaceWatcher {
  changed(subject: ByteText, queue: ByteText | undefined, place: Place): void;
  /** The account's {@link Account.mappedSubjects} have changed. */
  mappingsChanged?(account: Account): void;
}

/** Receives each subscription, and each interest of a leaf node or hub, that is added to or removed from an account. */
export interface InterestListener {
  added(interest: Interest): void;
  removed(interest: Interest): void;
}

export class Account {
  readonly name: string;
  readonly tree: SubjectTree<NatsSubscription, ServerLink>;
  readonly cache: SubjectCache<NatsSubscription, ServerLink>;
  readonly watchers = new Set<PlaceWatcher>();
  /** Each is told of every subject in which another server announces interest. */
  readonly remoteWatchers = new Set<{ announced(subject: ByteText, isSole: boolean): void }>();
  /** The number of connections on this server. */
  connections = 0;
  /** The number of leaf connections. They are included in `connections`. */
  leafNodes = 0;
  /** The known counts on the cluster's other servers. Limits apply to the sum. */
  elsewhere: { readonly connections: number; readonly leafNodes: number } = { connections: 0, leafNodes: 0 };
  /** Called when a connection joins or leaves. */
  connectionsChanged: ((account: Account) => void) | undefined = undefined;
  /** The account's own limits. The server's limits apply too. */
  limits: Pick<AccountOptions, "maxConnections" | "maxLeafNodes" | "maxSubscriptions" | "maxPayload"> = {};
  /** The account's options, and when they were set. */
  configured: { readonly options: AccountOptions; readonly since: Nanos } | undefined = undefined;
  /** Returns the mapped subject; `undefined` if the account has no mappings. */
  map: ((subject: ByteText) => ByteText) | undefined = undefined;
  /** Returns every subject that {@link map} may choose. */
  destinationsOf = (subject: ByteText): ByteText[] => [subject];
  /** The subjects that the mappings apply to. */
  mappedSubjects: ReadonlySet<ByteText> = new Set();
  /** `$JS.<domain>.API.`, with the account's default domain or else the server's. Empty if there is neither. */
  domainPrefix = NO_BYTES;
  /** Whether JetStream's subjects without a domain cross leaf connections. */
  sharesJetStream = false;
  /** Maintains the account's stream imports; `undefined` if it has none. */
  streams: InterestListener | undefined = undefined;
  /** The number of imported services, by local subject. Several accounts may serve one subject. */
  readonly #services = new Map<string, number>();
  readonly #changed: LocalInterestListener;

  constructor(name: string, changed: LocalInterestListener, memory?: MemoryBudget) {
    this.name = name;
    this.tree = new SubjectTree(memory);
    this.cache = new SubjectCache(this.tree, memory?.evictable);
    this.#changed = changed;
  }

  /** Returns the stricter of the account's and the server's limits. */
  limitsWithin(server: Limits): ClientLimits {
    const { maxPayload = Infinity, maxSubscriptions = 0 } = this.limits;
    if (maxPayload >= server.maxPayload && maxSubscriptions === 0) return server;
    const both = maxSubscriptions > 0 && server.maxSubscriptions > 0;
    return {
      maxPayload: Math.min(maxPayload, server.maxPayload),
      maxControlLine: server.maxControlLine,
      maxSubscriptions: both
        ? Math.min(maxSubscriptions, server.maxSubscriptions)
        : maxSubscriptions || server.maxSubscriptions,
    };
  }

  /** Whether the connection limit is exceeded. */
  get exceedsConnectionLimit(): boolean {
    return this.connections + this.elsewhere.connections > (this.limits.maxConnections ?? Infinity);
  }

  /** Whether another leaf connection would exceed a limit. */
  get isAtLeafLimit(): boolean {
    const { connections, leafNodes } = this.elsewhere;
    return this.leafNodes + leafNodes >= (this.limits.maxLeafNodes ?? Infinity) ||
      this.connections + connections >= (this.limits.maxConnections ?? Infinity);
  }

  /** Counts a connection that joins (1) or leaves (-1). */
  count(by: 1 | -1, leafNodes: 0 | 1 | -1 = 0): void {
    this.connections += by;
    this.leafNodes += leafNodes;
    this.connectionsChanged?.(this);
  }

  /** Whether a message on this subject would have a recipient. */
  isHeard(subject: Uint8Array): boolean {
    const { locals, remotes, groups } = this.cache.find(subject, 0, subject.length);
    return remotes.length > 0 || groups.length > 0 || locals.some(({ target }) => target.leadsOn?.(subject) ?? true);
  }

  add(subscription: NatsSubscription): void {
    this.tree.insert(subscription);
    this.#tell(subscription, subscription.place!, 1);
    this.streams?.added(subscription);
  }

  /** Idempotent. */
  remove(subscription: NatsSubscription): void {
    const { place } = subscription;
    if (place === undefined) return;
    this.tree.remove(subscription);
    this.#tell(subscription, place, 0);
    this.streams?.removed(subscription);
  }

  /**
   * Adds a service import. Routes do not announce it: all servers have the same accounts, and each forwards the
   * requests of its own clients and leaf nodes.
   */
  addService(service: NatsSubscription): void {
    this.#services.set(service.subject, (this.#services.get(service.subject) ?? 0) + 1);
    this.tree.insert(service);
    this.#tellWatchers(service, service.place!);
  }

  removeService(service: NatsSubscription): void {
    const place = service.place!;
    const left = (this.#services.get(service.subject) ?? 0) - 1;
    if (left > 0) this.#services.set(service.subject, left);
    else this.#services.delete(service.subject);
    this.tree.remove(service);
    this.#tellWatchers(service, place);
  }

  /** Returns the interest in a subject that routes must announce. */
  ownInterest(place: Place, subject: ByteText, queue: ByteText | undefined, leafCluster = NO_BYTES): OwnInterest {
    const hidden = queue === undefined ? this.#services.get(subject) ?? 0 : 0;
    const count = ownListenersAt(place, leafCluster) - (leafCluster === "" ? hidden : 0);
    return { subject, queue, leafCluster, count, total: listenersAt(place, MEMBER) - hidden };
  }

  addRemote(interest: RemoteInterest<ServerLink>): void {
    this.tree.insertRemote(interest);
    for (const watcher of this.remoteWatchers) {
      watcher.announced(interest.subject, interest.place?.remotes.length === 1);
    }
    this.#tellOfRemote(interest, interest.place!, 1);
    if (interest.route.relation !== "member") this.streams?.added(interest);
  }

  /** Idempotent. */
  removeRemote(interest: RemoteInterest<ServerLink>): void {
    const { place } = interest;
    if (place === undefined) return;
    this.tree.remove(interest);
    this.#tellOfRemote(interest, place, 0);
    this.streams?.removed(interest);
  }

  /** Sets the member count of another server's queue group. */
  setWeight(interest: RemoteInterest<ServerLink>, weight: number): void {
    this.tree.setWeight(interest, weight);
    this.#tellOfRemote(interest, interest.place!, 1);
  }

  /** Removes a connection's subscriptions, and announces one change per subject and queue group. */
  removeAll(subscriptions: Iterable<NatsSubscription>): void {
    const touched = new Map<Place, NatsSubscription>();
    for (const subscription of subscriptions) {
      const { place } = subscription;
      if (place === undefined) continue;
      this.tree.remove(subscription);
      this.streams?.removed(subscription);
      touched.set(place, subscription);
    }
    for (const [place, subscription] of touched) this.#tell(subscription, place, 0);
  }

  /**
   * As {@link removeAll}, in batches so that other work continues. The closed connection receives nothing meanwhile.
   */
  removeGradually(subscriptions: Iterable<NatsSubscription>, clock: Clock): void {
    const rest = subscriptions[Symbol.iterator]();
    const removePart = () => {
      const part: NatsSubscription[] = [];
      for (let next = rest.next(); next.done !== true; next = rest.next()) {
        if (part.push(next.value) === REMOVALS_PER_TURN) break;
      }
      this.removeAll(part);
      if (part.length === REMOVALS_PER_TURN) void yieldToInput(clock).then(removePart);
    };
    removePart();
  }

  #tellOfRemote(interest: RemoteInterest<ServerLink>, place: Place, plainNews: number): void {
    if (interest.route.relation === "leaf") this.#tell(interest, place, plainNews, interest.leafCluster);
    else this.#tellWatchers(interest, place);
  }

  /**
   * Routes announce a plain subscription only when the count has become `plainNews`: 1 for the first, 0 for the last.
   */
  #tell(interest: Interest, place: Place, plainNews: number, leafCluster = NO_BYTES): void {
    this.#tellWatchers(interest, place);
    const { subject, queue } = interest;
    const own = this.ownInterest(place, subject, queue, leafCluster);
    if (queue === undefined && own.count !== plainNews) return;
    this.#changed(this, own);
  }

  #tellWatchers({ subject, queue }: Interest, place: Place): void {
    for (const watcher of this.watchers) watcher.changed(subject, queue, place);
  }
}
