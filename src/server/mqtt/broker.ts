/** The MQTT broker of all accounts, while this server leads. It passes each connection's requests to its account. */
import type { Cancel } from "../../ports/clock.ts";
import type { JetStreamAccounts } from "../../ports/jetstream_accounts.ts";
import { mayYetCommit, NotCommitted } from "../../ports/journal.ts";
import { LimitedLog } from "../../ports/limited_log.ts";
import type { Log } from "../../ports/log.ts";
import { type Counters, type MqttStatus, NODE_TIMEOUT, type NodeLink } from "../../ports/mqtt.ts";
import { type BridgeStatus, idleStatus } from "../../ports/mqtt_bridges.ts";
import type { DeviceTroubles, Fleet } from "../../ports/mqtt_fleet.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { AccountInspector, MqttInspector } from "../../ports/mqtt_inspection.ts";
import { STREAMING_ACCOUNT } from "../../protocol/jetstream/account_channels.ts";
import { type NodeRequest, Reason } from "../../protocol/mqtt/mod.ts";
import type { StateMemory } from "../../protocol/memory_budget.ts";
import type { SessionView } from "../../protocol/monitoring/mqtt_views.ts";
import type { Refusal } from "../../protocol/operations/outcomes.ts";
import type { Millis } from "../../protocol/units.ts";
import { AccountBroker } from "./account_broker.ts";
import { StreamUnusable } from "./broker_stream.ts";
import { DeliveryMemory } from "./delivery_memory.ts";
import type { AccountDependencies, Traffic } from "./dependencies.ts";
import { inspectorOf } from "./inspection.ts";
import { RecordInvalid, STREAM_NAME } from "./records.ts";
import { Peer } from "./session.ts";
import { StreamOutcomes } from "./stream_outcomes.ts";
import { Transfers } from "./transfers.ts";

/** An account is recovered at most once in this time. */
const RECOVERY_INTERVAL: Millis = 1_000;
/** A bug counts as repeated if it occurs within this time after the recovery from another one. */
const REPEAT_TIME: Millis = 5_000;
const REPEATED_FAILURE = "the broker fails repeatedly after a request: see the server's log";

type Provided =
  | "account"
  | "problems"
  | "notice"
  | "warn"
  | "counters"
  | "traffic"
  | "server"
  | "streamIn"
  | "outcomes"
  | "deliveries"
  | "held";

export interface BrokerDependencies extends Omit<AccountDependencies, Provided> {
  readonly log: Log;
  readonly accounts: Pick<JetStreamAccounts, "streaming" | "names" | "limitsOf">;
  readonly release: string;
  /** Resolves when the streams can be read. */
  readonly ready: Promise<void>;
}

interface Served {
  readonly broker: AccountBroker;
  /** The account's name in the replicated state. */
  readonly key: string;
  readonly since: Millis;
  readonly peers: Set<Peer>;
  /** The last failure of its predecessors, and the time since which none has been recovered. */
  outage?: { readonly since: Millis; readonly cause: string; readonly mayPass: boolean };
  /** Set for a while after a bug: the connections with requests since, one of which may repeat the cause. */
  suspects?: { readonly peers: Set<Peer>; until: Millis } | undefined;
}

export class Broker implements MqttInspector {
  readonly #deps: BrokerDependencies;
  readonly #problems: LimitedLog;
  readonly #counters: Counters = { overflowed: 0, refused: 0, uncaptured: 0, dropped: 0, wills: 0 };
  readonly #outcomes = new StreamOutcomes();
  readonly #deliveries: DeliveryMemory;
  /** By the account's name in NATS. */
  readonly #accounts = new Map<string, Served>();
  readonly #links = new Map<NodeLink, Map<number, { readonly peer: Peer; readonly account: Served }>>();
  /** By the account's name in NATS. They outlive the recoveries of its broker. */
  readonly #traffic = new Map<string, Traffic>();
  /** By the account's name in the replicated state: the term in which its last broker began. */
  readonly #terms = new Map<string, number>();
  readonly #services = new Map<string, Cancel>();
  readonly #server: AccountDependencies["server"];
  readonly #transfers: Transfers;
  #stopServing: Cancel | undefined;

  constructor(deps: BrokerDependencies) {
    this.#deps = deps;
    this.#deliveries = new DeliveryMemory(deps.memory.budget, deps.clock);
    this.#server = { release: deps.release, startedAt: deps.clock.now() };
    this.#problems = new LimitedLog(deps.log, deps.clock, "MQTT problems");
    deps.publisher.observer = this.#outcomes;
    this.#transfers = new Transfers({
      clock: deps.clock,
      hasConnections: (link) => (this.#links.get(link)?.size ?? 0) > 0,
      settle: (mayGoOn) => Promise.all(this.#accounts.values().map(({ broker }) => broker.settle(mayGoOn))),
      handle: (link, request) => this.#receive(link, request),
    });
  }

  get status(): MqttStatus {
    const { connections, dropped, limits } = this.#deps.host;
    const accounts = [...this.#accounts.values()].map(({ broker }) => broker.status);
    return {
      ...this.#counters,
      connections,
      dropped: dropped + this.#counters.dropped,
      limits,
      accounts,
      bridges: this.#bridges,
    };
  }

  /** Absent on a follower, and without a `fleet` block. */
  get fleet(): Fleet | undefined {
    const settings = this.#stopServing && this.#deps.host.fleet;
    const served = settings && this.#accounts.get(settings.account);
    return settings &&
      (served?.broker.fleet ?? { ...settings, hosts: [], isLoading: served !== undefined, isCut: false });
  }

  get troubles(): DeviceTroubles {
    return this.#deps.host.troubles;
  }

  get #bridges(): BridgeStatus[] {
    const known = [...this.#accounts.values()].flatMap(({ broker }) => broker.bridges);
    const configured = this.#stopServing === undefined ? [] : this.#deps.host.bridges;
    const absent = configured.filter((each) =>
      !known.some(({ name, account }) => name === each.name && account === each.account)
    );
    return known.concat(absent.map((each) => {
      const cause = this.#isEnabled(each.account)
        ? this.#accounts.get(each.account)?.outage?.cause ?? "its queue is being read"
        : "its account has no JetStream";
      return idleStatus(each, { cause, remedy: "If that lasts, read the server's log." });
    }));
  }

  /** Adds the memory of all accounts to `sums`, and returns what their sessions have not used of their minimums. */
  countMemory(sums: StateMemory): number {
    return this.#accounts.values().reduce((unused, { broker }) => unused + broker.countMemory(sums), 0);
  }

  /** Of all accounts. They may include changes that are not committed yet. */
  get sessions(): SessionView[] {
    return [...this.#accounts.values()].flatMap(({ broker }) => broker.sessions);
  }

  get streamingAccount(): string {
    return this.#deps.accounts.streaming;
  }

  inspect(account: string): AccountInspector | Refusal | undefined {
    if (this.#stopServing === undefined) throw new NotCommitted("busy", "this server does not lead");
    if (!this.#isEnabled(account)) {
      return { kind: "refused", text: `there is no account ${JSON.stringify(account)} with JetStream` };
    }
    this.#openStoredAccounts();
    const served = this.#accounts.get(account);
    const cause = served && this.#outageOf(served);
    return cause === undefined ? served && inspectorOf(served.broker.run) : { kind: "refused", text: cause };
  }

  lead(): void {
    this.#openStoredAccounts();
    this.#servePublishes();
    this.#stopServing = this.#deps.host.serve(this.#term, {
      received: (link, request) => this.#transfers.receive(link, request),
      closed: (link, isLost) => this.#closed(link, isLost),
    });
  }

  /** Runs a planned transfer of the leadership, or a stop, at a point where no client's request is unfinished. */
  whileIdle(transfer: () => Promise<void>): Promise<void> {
    const isServing = this.#stopServing !== undefined && this.#deps.journal.mayServe;
    return isServing ? this.#transfers.during(transfer) : transfer();
  }

  follow(): void {
    this.#transfers.clear();
    this.#stopServing?.();
    this.#stopServing = undefined;
    for (const { broker } of this.#accounts.values()) broker.close();
    for (const stop of this.#services.values()) stop();
    this.#services.clear();
    this.#accounts.clear();
    this.#links.clear();
    this.#problems.close();
  }

  /** Called about once a second. */
  maintain(): void {
    if (this.#stopServing === undefined) return;
    const now = this.#deps.clock.now();
    for (const [name, served] of [...this.#accounts]) {
      const { broker, key, suspects } = served;
      if (suspects !== undefined && !broker.isRecovered) suspects.until = now + REPEAT_TIME;
      else if (suspects !== undefined && suspects.until < now) served.suspects = undefined;
      if (this.#isEnabled(name) && this.#keyOf(name) === key) broker.maintain();
      else this.#drop(name);
    }
    this.#openStoredAccounts();
    this.#servePublishes();
  }

  /** A NATS client may publish a retained message before any MQTT client has connected. */
  #servePublishes(): void {
    const { accounts, host } = this.#deps;
    for (const [name, stop] of this.#services) if (!this.#isEnabled(name) && this.#services.delete(name)) stop();
    for (const name of accounts.names()) {
      if (this.#services.has(name)) continue;
      const stop = host.servePublishes(name, (publish, done) => {
        if (!this.#isEnabled(name)) return;
        (this.#accounts.get(name) ?? this.#open(name, 0, false)).broker.natsPublishes.receive(publish, done);
      });
      this.#services.set(name, stop);
    }
  }

  #trafficOf(account: string): Traffic {
    const traffic = this.#traffic.get(account) ??
      { received: 0, receivedBytes: 0, sent: 0, sentBytes: 0, missed: 0, expired: 0, mostSessions: 0 };
    this.#traffic.set(account, traffic);
    return traffic;
  }

  /** Returns why the account's broker has not been recovered for a long time. */
  #outageOf({ broker, outage }: Served): string | undefined {
    if (outage === undefined || broker.isRecovered || this.#deps.clock.now() - outage.since <= NODE_TIMEOUT) return;
    return `the stream "${STREAM_NAME}" cannot be used: ${outage.cause}`;
  }

  /** Wills, expiry and bridges are due in an account even if no client connects. */
  #openStoredAccounts(): void {
    const { machine, accounts } = this.#deps;
    for (const [key, { streams }] of machine.state.accounts) {
      const name = key === STREAMING_ACCOUNT ? accounts.streaming : key;
      const isDue = streams.has(STREAM_NAME) && !this.#accounts.has(name) && this.#keyOf(name) === key;
      if (isDue && this.#isEnabled(name)) this.#open(name, 0, false);
    }
    for (const { account } of this.#deps.host.bridges) {
      if (!this.#accounts.has(account) && this.#isEnabled(account)) this.#open(account, 0, false);
    }
  }

  get #term(): number {
    return this.#deps.journal.describe?.().term ?? 0;
  }

  #isEnabled(name: string): boolean {
    return this.#deps.accounts.limitsOf(name) !== undefined;
  }

  #keyOf(name: string): string {
    return name === this.#deps.accounts.streaming ? STREAMING_ACCOUNT : name;
  }

  #open(account: string, delay: Millis, wasFull: boolean, inherited: AccountBroker["unwritten"] = []): Served {
    const { machine, ready, clock } = this.#deps;
    const key = this.#keyOf(account);
    const own = { account, machine: machine.forAccount(key), problems: this.#problems, counters: this.#counters };
    const notice = (text: string) => this.#deps.log.notice(text);
    const streamIn = (name: string, stream: string) =>
      machine.state.accounts.get(this.#keyOf(name))?.streams.get(stream);
    const failed = (error: unknown) => this.#recoverFrom(error, account, served);
    const deps = {
      ...this.#deps,
      ...own,
      notice,
      warn: (text: string) => this.#deps.log.warn(text),
      streamIn,
      traffic: this.#trafficOf(account),
      server: this.#server,
      outcomes: this.#outcomes,
      deliveries: this.#deliveries,
      held: { sessionBytes: 0, receipts: 0 },
    };
    const hasPredecessor = this.#terms.get(key) === this.#term;
    this.#terms.set(key, this.#term);
    const broker = new AccountBroker(deps, { ready, delay, hasPredecessor, wasFull, inherited, failed });
    const served: Served = { broker, key, since: clock.now() + delay, peers: new Set() };
    this.#accounts.set(account, served);
    return served;
  }

  #recoverFrom(error: unknown, account: string, { since, broker, key, outage, suspects, peers }: Served): void {
    const now = this.#deps.clock.now();
    const cause = error instanceof Error ? error.message : String(error);
    const isUncommitted = error instanceof NotCommitted;
    if (!isUncommitted || !mayYetCommit(error)) {
      const line = () => `MQTT: recovering account ${JSON.stringify(account)} from "${STREAM_NAME}": ${cause}`;
      this.#problems.refusal(cause, line);
    }
    const delay = Math.max(0, since + RECOVERY_INTERVAL - now);
    const isBug = ![NotCommitted, StreamUnusable, RecordInvalid, StoreFailed].some((each) => error instanceof each);
    const evict = (peer: Peer, reason: number, text: string) => {
      if (!peers.delete(peer)) return;
      this.#links.get(peer.link)?.delete(peer.id);
      peer.send({ kind: "evicted", connection: peer.id, reason, text });
    };
    // A full disk has refused the account's first stream, so there is no session. The next client tries again.
    const hasStream = this.#deps.machine.state.accounts.get(key)?.streams.has(STREAM_NAME) === true;
    if (isUncommitted && error.code === "store" && !hasStream) {
      for (const peer of [...peers]) evict(peer, Reason.busy, cause);
      return this.#drop(account);
    }
    // A node repeats its requests to the next broker until it has a reply.
    for (const peer of isBug ? suspects?.peers ?? [] : []) evict(peer, Reason.unavailable, REPEATED_FAILURE);
    this.#drop(account, () => {
      const tokens = new Set(peers.values().map(({ token }) => token));
      const unwritten = broker.unwritten.filter(({ token }) => tokens.has(token));
      const successor = this.#open(account, delay, isUncommitted && !mayYetCommit(error), unwritten);
      const mayPass = isUncommitted || error instanceof StoreFailed;
      successor.outage = { since: broker.isRecovered ? now : outage?.since ?? now, cause, mayPass };
      if (isBug) successor.suspects = { peers: new Set(), until: now + delay + REPEAT_TIME };
    });
  }

  /** `replace` runs before the connections are told to attach again. */
  #drop(account: string, replace?: () => void): void {
    const served = this.#accounts.get(account);
    this.#accounts.delete(account);
    served?.broker.close();
    replace?.();
    for (const peer of served?.peers ?? []) {
      this.#links.get(peer.link)?.delete(peer.id);
      peer.send({ kind: "detached", connection: peer.id });
    }
  }

  #receive(link: NodeLink, request: NodeRequest): void {
    if (request.kind === "hello") return void this.#links.set(link, new Map());
    if (request.kind === "attached") return this.#closeUnattached(link);
    if (request.kind === "paused") return;
    if (request.kind === "troubles") return this.troubles.heard(link.node, request.rows);
    const connections = this.#links.get(link);
    if (request.kind === "connect" || request.kind === "attach") this.#addPeer(link, request);
    if (request.kind === "forget") {
      const known = connections?.get(request.connection);
      connections?.delete(request.connection);
      return void known?.account.peers.delete(known.peer);
    }
    const known = connections?.get(request.connection);
    if (request.kind !== "attach") known?.account.suspects?.peers.add(known.peer);
    known?.account.broker.receive(known.peer, request);
  }

  #addPeer(link: NodeLink, claim: Extract<NodeRequest, { kind: "connect" | "attach" }>): void {
    const { account: name, connection } = claim;
    const refuse = (text: string, mayPass = false) =>
      link.send({ kind: "evicted", connection, reason: mayPass ? Reason.busy : Reason.unavailable, text });
    if (!this.#isEnabled(name)) {
      return refuse(`account ${JSON.stringify(name)} has no JetStream, which MQTT needs: enable it in the account`);
    }
    const account = this.#accounts.get(name) ?? this.#open(name, 0, false);
    // A node keeps each connection until its close is recorded, so those that have timed out would accumulate.
    const cause = claim.kind === "connect" ? this.#outageOf(account) : undefined;
    if (cause !== undefined) return refuse(cause, account.outage?.mayPass);
    const peer = new Peer(link, connection, claim, this.#trafficOf(name));
    account.peers.add(peer);
    this.#links.get(link)?.set(connection, { peer, account });
  }

  #closed(link: NodeLink, isLost: boolean): void {
    this.#transfers.closed(link);
    for (const { peer, account } of this.#links.get(link)?.values() ?? []) {
      account.peers.delete(peer);
      account.broker.detach(peer);
    }
    this.#links.delete(link);
    if (isLost) this.#closeUnattached(link);
  }

  #closeUnattached({ node }: NodeLink): void {
    for (const { broker } of this.#accounts.values()) broker.closeUnattached(node);
  }
}
