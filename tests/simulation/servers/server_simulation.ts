/**
 * Simulates whole servers (Raft, file store, streaming) and their clients from one seed. After a fault phase and a
 * healing phase, every acknowledged message must be stored once, in order, on every node, and be delivered. Invariants
 * are checked after every event.
 */
import { Malformed } from "../../../src/protocol/bytes/varint.ts";
import { Ack } from "../../../src/protocol/messages/client_messages.ts";
import type { RaftOptions } from "../../../src/raft/raft_options.ts";
import { DEFAULT_LIMITS as DEFAULT_RAFT_LIMITS, type Message, type RaftLimits } from "../../../src/raft/core/mod.ts";
import { Presence } from "../../../src/raft/members/mod.ts";
import { decodeMessage } from "../../../src/raft/wire/wire_format.ts";
import type { ServerSettings } from "../../../src/server/mod.ts";
import { DEFAULT_LIMITS, type ResolvedLimits } from "../../../src/protocol/limits.ts";
import { type MemoryBus, MemoryNet } from "../../support/virtual/memory_bus.ts";
import { randomSurvival } from "../../support/virtual/memory_files.ts";
import type { Survival } from "../../support/virtual/memory_disk.ts";
import { inMacrotask } from "../../support/virtual/microtasks.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import type { SocketNet } from "../../support/virtual/socket_net.ts";
import { VirtualClock } from "../../support/virtual/virtual_clock.ts";
import { type Simulation, type SimulationResult, Violation } from "../simulation.ts";
import { ClusterBook } from "./invariants/cluster_book.ts";
import type { Cluster, ClusterInvariant } from "./invariants/cluster_invariant.ts";
import { clusterInvariants } from "./invariants/cluster_invariants.ts";
import { DeadLetterWatch } from "./dead_letters.ts";
import { Host } from "./host.ts";
import { IDLE, IdleChannel } from "./idle_channel.ts";
import { LinkFaults } from "./faults/link_faults.ts";
import type { WatchedEntry } from "./invariants/log_watch.ts";
import { MessageHistory } from "./invariants/message_history.ts";
import { LossyNetwork } from "./faults/lossy_network.ts";
import { Operator } from "./operator.ts";
import { CHANNELS, Population } from "./population.ts";
import { firstLost, forgetMessages, longestLog } from "./faults/power_loss.ts";
import { Recovery } from "./recovery.ts";
import { type FaultName, ServerFaults } from "./faults/server_faults.ts";
import { ServiceInvariants } from "./invariants/service_invariants.ts";
import type { HeldSubscription } from "./simulated_client.ts";
import { CLUSTER, type ServerCode } from "./simulated_node.ts";
import { StoreFaults } from "./faults/store_faults.ts";
import { Steward } from "./steward.ts";

/** Small, so that the limits are reached. */
const SMALL_LIMITS = {
  ...{ appendBytes: 2_000, windowMessages: 4, windowBytes: 6_000 },
  ...{ uncommittedBytes: 2_000, applyBytes: 3_000, cacheBytes: 3_000 },
};
/** Some fault phases are longer than the ack wait. */
const FAULT_MS = [500, 1_000, 1_800, 2_800] as const;
/** The deadline for recovery after the last fault: a hundred election timeouts, to cover the longest wait. */
const HEALING_MS = 25_000;
/** The interval between recovery checks. */
const SETTLED_EVERY = 40;
const ELECTION_MS = 250;
/** The kinds of Raft messages that are inspected: votes, vote replies and append replies. */
const WATCHED_KINDS: ReadonlySet<number> = new Set([2, 3, 5, 12]);
const RAFT = `_STAN.raft.${CLUSTER}.n.`;
const WHO = `_STAN.raft.${CLUSTER}.who`;
/** The size of the checksum that precedes a presence message. */
const PRESENCE = 4;
const CLIENTS = "_INBOX.c.";
const CONNECTS = `_STAN.discover.${CLUSTER}`;

export interface ServerSimulationOptions {
  readonly seed: number;
  readonly trace?: boolean;
  readonly faultMs?: number;
  /** What the nodes run; a test of the simulator plants bugs here. */
  readonly code?: ServerCode;
  /** Faults that happen more often than others; derived from the seed by default. */
  readonly favourites?: readonly FaultName[];
  /** Whether logs are fsynced; derived from the seed by default. */
  readonly synced?: boolean;
  /** Whether one founder gets a different peer list; derived from the seed by default. */
  readonly mistaken?: boolean;
  /** The inactivity limit of a channel in ms, or 0 for none; derived from the seed by default. */
  readonly idleAfter?: number;
  /** Whether nodes have direct links; by default for two seeds in three. */
  readonly linked?: boolean;
  /** Whether admin commands are sent; by default for one seed in four. */
  readonly hasAdminCommands?: boolean;
  /** Whether some messages are never acknowledged; by default for one seed in three, if logs are fsynced. */
  readonly lettered?: boolean;
  /** Whether message files are corrupted and lost; by default for one seed in five, if logs are fsynced. */
  readonly spoiled?: boolean;
}

export class ServerSimulation implements Cluster {
  readonly clock = new VirtualClock();
  readonly net = new MemoryNet(this.clock);
  readonly random: SeededRandom;
  readonly hosts = new Map<string, Host>();
  readonly book = new ClusterBook();
  readonly history = new MessageHistory();
  readonly idle = new IdleChannel(this.clock, this.history.attempted);
  readonly network: LossyNetwork;
  /** Undefined if there are no direct links. */
  readonly links: LinkFaults | undefined;
  readonly operator: Operator;
  readonly service: ServiceInvariants;
  readonly trace: string[] = [];
  readonly synced: boolean;
  /** Whether client heartbeats are frequent enough that unresponsive clients are evicted. */
  readonly evicts: boolean;
  healedAt: number | undefined;
  /** The inactivity limit of the idle channel in ms; 0 if there is no such channel. */
  readonly idleAfter: number;
  /** True during the fault phase. */
  injectsFaults = true;
  /** Whether retrying publishers keep retrying. */
  retrying = true;
  population!: Population;
  /** Undefined if no admin commands are sent. */
  steward: Steward | undefined;
  /** Undefined if every message is acknowledged. */
  readonly letters: DeadLetterWatch | undefined;
  /** Undefined if no message files are corrupted or lost. */
  storeFaults: StoreFaults | undefined;
  /** The number of power losses on all hosts. */
  losses = 0;
  events = 0;
  #digest = 0;
  #failure: unknown;
  readonly #options: ServerSimulationOptions;
  readonly #faults: ServerFaults;
  readonly #payloads = new Map<string, string>();
  readonly #invariants: readonly ClusterInvariant[] = clusterInvariants();
  readonly #recovery = new Recovery(this);
  readonly #raft: Partial<RaftOptions>;
  readonly limits: RaftLimits;
  readonly settings: Partial<ServerSettings>;

  constructor(options: ServerSimulationOptions) {
    this.#options = options;
    this.random = new SeededRandom(options.seed);
    const { random } = this;
    this.network = new LossyNetwork(this.clock, this.net, random.fork());
    if (options.linked ?? options.seed % 3 > 0) {
      const sent = (from: string, message: Message) => this.#guarded(() => this.#spoke(this.hosts.get(from)!, message));
      this.links = new LinkFaults(this.clock, options.seed, sent);
    }
    this.net.onSend = (from, subject, payload) => this.#guarded(() => this.#sent(from, subject, payload));
    this.net.onArrival = (to, subject, payload) => this.#guarded(() => this.#arrived(to, subject, payload));
    const synced = random.chance(0.85);
    this.synced = options.synced ?? synced;
    const { seed, lettered = seed % 3 === 1 && seed % 5 !== 2 } = options;
    this.letters = lettered && this.synced ? new DeadLetterWatch() : undefined;
    this.evicts = random.chance(0.25);
    const idleAfter = random.pick([0, 0, 0, 80, 200]);
    this.idleAfter = options.idleAfter ?? idleAfter;
    this.operator = new Operator(this);
    this.service = new ServiceInvariants(this, this.history, this.idle, this.#payloads);
    this.#raft = {
      heartbeatTimeout: ELECTION_MS,
      electionTimeout: ELECTION_MS,
      leaseTimeout: 200,
      commitTimeout: 50,
      sync: this.synced,
      allowAddRemoveNode: true,
      logCacheSize: random.pick([0, 4, 512]),
      ...(random.chance(0.5) ? { segmentBytes: random.pick([300, 2_000, 20_000]) } : {}),
      ...(random.chance(0.4) ? { limits: SMALL_LIMITS } : {}),
    };
    this.limits = { ...DEFAULT_RAFT_LIMITS, ...this.#raft.limits };
    const maxMessages = random.pick([0, 0, 0, 30]);
    const limits = { maxChannels: 10, channels: this.limitRows(maxMessages, this.idleAfter) };
    this.settings = { limits, ...this.#heartbeats(), batchMessages: random.pick([4, 64]) };
    this.#faults = new ServerFaults(this, options.favourites);
    const count = random.pick([3, 3, 3, 3, 4, 5]);
    for (const name of ["a", "b", "c", "d", "e"].slice(0, count)) this.hosts.set(name, new Host(this, name));
    this.book.founders = [...this.hosts.keys()];
    const mistaken = random.chance(0.05);
    if (options.mistaken ?? mistaken) mistakePeers(this);
  }

  #heartbeats(): Pick<ServerSettings, "heartbeatInterval" | "heartbeatTimeout" | "heartbeatFailCount"> {
    const usual = { heartbeatTimeout: 1_000, heartbeatFailCount: 3, heartbeatInterval: 60_000 };
    return this.evicts ? { heartbeatTimeout: 60, heartbeatFailCount: 2, heartbeatInterval: 100 } : usual;
  }

  /** Returns the channel limits. `idleAfter` is the inactivity limit of the idle channel, in ms. */
  limitRows(maxMessages: number, idleAfter: number): ResolvedLimits["channels"] {
    if (maxMessages > 0) this.history.isLimited = true;
    const usual = { ...DEFAULT_LIMITS.channels[0]!, maxMessages };
    const ofLetters = this.letters?.limitsOf(usual) ?? [];
    if (this.idleAfter === 0) return [usual, ...ofLetters];
    return [usual, ...ofLetters, { ...usual, pattern: IDLE, maxInactivity: BigInt(idleAfter) * 1_000_000n }];
  }

  run(): void {
    for (const host of this.hosts.values()) host.start();
    this.population = new Population(this);
    const { seed, hasAdminCommands = seed % 4 === 0, spoiled = seed % 5 === 2 && this.synced } = this.#options;
    if (hasAdminCommands) this.steward = new Steward(this, seed);
    if (spoiled) this.storeFaults = new StoreFaults(this, seed);
    this.storeFaults?.plan();
    this.#faults.plan();
    this.links?.plan([...this.hosts.keys()], () => this.injectsFaults, (text) => this.note(text));
    this.operator.watch();
    const end = this.#options.faultMs ?? this.random.pick(FAULT_MS);
    while (this.clock.now() < end) this.#step(end);
    this.#heal();
    this.#settleDown();
    this.#recovery.compare();
    this.note(`${this.service.acks} acks, ${CHANNELS.map((name) => this.history.last(name))} messages`);
  }

  /** Stops everything at once. */
  end(): void {
    for (const host of this.hosts.values()) if (host.up) host.node!.kill();
  }

  note(text: string): void {
    this.events++;
    const line = `${this.clock.now().toFixed(1).padStart(8)}  ${text}`;
    for (let i = 0; i < line.length; i++) this.#digest = Math.imul(this.#digest ^ line.charCodeAt(i), 0x01000193) >>> 0;
    if (this.#options.trace) this.trace.push(line);
  }

  get digest(): number {
    return this.#digest;
  }

  leader(): Host | undefined {
    let leader: Host | undefined;
    for (const host of this.hosts.values()) {
      if (host.running && host.seen.role === "Leader" && host.seen.term > (leader?.seen.term ?? -1)) leader = host;
    }
    return leader;
  }

  /** Randomly chooses which unsynced changes survive a power loss. */
  survival(): Survival {
    return this.random.pick([randomSurvival(this.random), () => 0, () => Infinity]);
  }

  /** Returns a host's start options. The log and snapshot limits vary from start to start. */
  startOptions({ peers, clusterId, machineBoot }: Host): {
    settings: Partial<ServerSettings>;
    raft: Partial<RaftOptions>;
    peers: readonly string[];
    clusterId: string;
    code: ServerCode | undefined;
    sockets: SocketNet | undefined;
  } {
    const { random, book } = this;
    const logs = { snapshotEntries: random.pick([8, 20, 60]), trailingLogs: random.pick([0, 5, 20]) };
    const raft = { ...this.#raft, ...logs, logSnapshots: random.pick([1, 2]), machineBoot: `boot ${machineBoot}` };
    const { settings } = this;
    const sockets = this.links?.socketsFor();
    return { settings, raft, peers: peers ?? book.founders, clusterId, code: this.#options.code, sockets };
  }

  attempted(guid: string, channel: string, payload: string): void {
    this.#payloads.set(guid, payload);
    this.history.guids.set(payload, guid);
    this.history.attempted.set(payload, channel);
  }

  /** All machines lose power with `sync` off. Only entries after the end of the longest surviving log may be lost. */
  losePowerEverywhere(): void {
    for (const host of this.hosts.values()) {
      this.operator.forget(host);
      host.logsBefore.length = 0;
    }
    const longest = longestLog(this.hosts.values());
    const lost = firstLost(longest, this.book);
    const left = forgetMessages(this.history, this.book, lost);
    this.book.forget(lost);
    this.service.forget(lost);
    this.population.forget(left);
    this.losses++;
    this.note(`${longest.host.name} has the longest log: entries from ${lost} on are lost`);
  }

  subscribed(held: HeldSubscription): void {
    this.note(`${held.inbox} subscribed to ${held.channel}`);
    this.service.subscribed(held);
  }

  /** Returns all NATS connections of servers and clients. */
  buses(): MemoryBus[] {
    const servers = [...this.hosts.values()].flatMap((host) => host.up ? host.node!.buses : []);
    return [...servers, ...this.population.clients.map((client) => client.bus)];
  }

  later(after: number, run: () => void): void {
    this.clock.wakeAt(this.clock.now() + after, run);
  }

  appended(host: Host, entry: WatchedEntry, previousTerm: number | undefined, payload: Uint8Array): void {
    this.#guarded(() => {
      const isNew = this.book.entry(entry.index, entry.term) === undefined;
      if (isNew) this.book.note(entry, previousTerm, payload);
      for (const each of this.#invariants) each.appended?.(this, host, entry, previousTerm, isNew);
    });
  }

  cut(host: Host, index: number): void {
    this.#guarded(() => {
      for (const each of this.#invariants) each.cut?.(this, host, index);
    });
  }

  dropped(host: Host, index: number, restarts: boolean): void {
    this.#guarded(() => {
      for (const each of this.#invariants) each.dropped?.(this, host, index, restarts);
    });
  }

  /** Asks `host` for a consistent read. */
  read(host: Host): void {
    const { acknowledged } = this.service;
    const { node, boot } = host;
    const journal = node?.journal;
    if (journal === undefined) return;
    void (journal.followerReads.isAvailable ? journal.followerReads.catchUp() : journal.confirm()).then((confirmed) => {
      if (!confirmed || host.boot !== boot || !host.up) return;
      this.#guarded(() => this.service.read(host, journal.status().applied, acknowledged));
    });
  }

  /** Reports a failure that a client or an invariant has found. */
  failed(error: unknown): void {
    this.#failure ??= error;
  }

  /** A failed check must end the simulation, even if it runs inside a promise. */
  #guarded(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.#failure ??= error;
      throw error;
    }
  }

  /** Advances to the next event, but not past `limit`. */
  #step(limit: number): void {
    this.#live(limit);
    this.events++;
    if (this.#failure !== undefined) throw this.#failure;
    for (const host of this.hosts.values()) {
      // A failed fsync can end a server without any activity on its own clock.
      if (!host.touched && host.node?.fatal === undefined) continue;
      host.touched = false;
      if (host.running) this.#look(host);
      this.operator.supervise(host);
    }
    this.service.happened();
  }

  /** Errors from a process that was killed in mid-operation are ignored. */
  #live(limit: number): void {
    try {
      this.clock.step(limit);
    } catch (error) {
      if (!isFromKilledProcess(error)) throw error;
    }
  }

  #look(host: Host): void {
    const { node } = host;
    if (node!.server === undefined) return;
    const before = host.seen;
    const status = node!.journal!.status();
    // The node has no Raft core yet.
    if (status.term === 0) return;
    if (before.term === 0) this.operator.begun(host);
    if (before.role !== status.role || before.term !== status.term) {
      this.note(`${host.name} ${status.role} in term ${status.term}`);
    }
    for (const each of this.#invariants) each.looked?.(this, host, status, before);
    const { role, term, commit, applied, snapshotIndex } = status;
    host.seen = { role, term, commit, applied, snapshotIndex };
    this.history.compare(host);
    this.service.looked(host);
    this.letters?.looked(host);
    if (this.idleAfter > 0 && this.idle.looked(host)) this.note(`${host.name} deleted ${IDLE}`);
  }

  #hostOf(bus: string): Host | undefined {
    return this.hosts.get(bus.slice(0, bus.indexOf("-")));
  }

  #sent(from: string, subject: string, payload: Uint8Array): void {
    if (subject.startsWith(RAFT)) {
      const isMessage = payload.length > 10 && payload[7] !== 0xff && WATCHED_KINDS.has(payload[9]!) &&
        !subject.endsWith(".s");
      const host = isMessage ? this.#hostOf(from) : undefined;
      if (host?.node?.journal === undefined) return;
      this.#spoke(host, decodeMessage(payload, CLUSTER).message);
    } else if (subject.startsWith(WHO)) {
      const host = this.#hostOf(from);
      if (host === undefined) return;
      const presence = Presence.decode(payload, PRESENCE, payload.length);
      for (const each of this.#invariants) each.told?.(this, host, presence);
    } else if (subject.startsWith(CLIENTS)) {
      const host = this.#hostOf(from);
      if (host !== undefined) this.service.sent(host, subject, payload, this.clock.now());
    } else if (subject === CONNECTS) this.service.connecting(from, this.clock.now());
  }

  /** Called when a node sends a Raft message. */
  #spoke(host: Host, message: Message): void {
    for (const each of this.#invariants) each.sent?.(this, host, message);
  }

  #arrived(to: string, subject: string, payload: Uint8Array): void {
    if (!subject.startsWith("_INBOX.") || subject.startsWith(CLIENTS)) return;
    const host = this.#hostOf(to);
    if (host === undefined) return;
    try {
      this.service.arrived(host, subject, () => Ack.decode(payload).sequence);
    } catch (error) {
      if (!(error instanceof Malformed)) throw error;
    }
  }

  #heal(): void {
    this.note("everything heals");
    this.injectsFaults = false;
    this.healedAt = this.clock.now();
    for (const client of this.population.clients) client.deaf = false;
    this.network.heal();
    this.links?.heal();
    this.operator.heal();
  }

  /** Runs until all nodes hold the same data and every subscriber has every message. */
  #settleDown(): void {
    const end = this.clock.now() + HEALING_MS;
    const leaderBy = this.clock.now() + 10 * 2 * ELECTION_MS;
    let hasLed = false;
    let lookAgain = this.clock.now();
    for (;;) {
      hasLed ||= this.leader()?.serving === true;
      if (this.clock.now() >= lookAgain) {
        if (this.#recovery.isSettled) return;
        lookAgain = this.clock.now() + SETTLED_EVERY;
      }
      if (this.clock.now() >= (hasLed ? end : Math.max(leaderBy, this.operator.busyUntil + leaderBy))) {
        throw new Violation("recovery", `${hasLed ? "not settled" : "no leader"}: ${this.#recovery.lack}`);
      }
      this.#step(lookAgain);
    }
  }
}

/** Gives one founder a different peer list than the others. */
function mistakePeers({ hosts, book, random }: ServerSimulation): void {
  const host = random.pick([...hosts.values()]);
  const { founders } = book;
  host.peers = random.chance(0.5) ? [...founders, "stranger"] : founders.filter((name) => name !== host.name).slice(1);
}

/** Returns whether the error comes from a process that was already killed. */
function isFromKilledProcess(error: unknown): boolean {
  return error instanceof Error && error.message.includes("its process is gone");
}

/** Runs one simulation. */
export async function runServerSimulation(options: ServerSimulationOptions): Promise<SimulationResult> {
  const sim = new ServerSimulation(options);
  let failure: Error | undefined;
  try {
    await inMacrotask(() => sim.run(), (error) => !isFromKilledProcess(error));
  } catch (error) {
    failure = error instanceof Error ? error : new Error(String(error));
  }
  sim.end();
  for (const host of options.trace ? sim.hosts.values() : []) {
    sim.trace.push(...(host.node?.log.lines ?? []).map((line) => `${host.name}: ${line}`));
  }
  const { events, digest, trace } = sim;
  return { seed: options.seed, events, digest, failure, trace };
}

export const serverSimulation: Simulation = {
  name: "servers",
  run: (seed, { trace }) => runServerSimulation({ seed, trace }),
};
