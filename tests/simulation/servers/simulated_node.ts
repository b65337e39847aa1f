/** A clustered production server on a simulated clock, network and disk. It can be killed, partitioned and paused. */
import { MemoryBudget } from "../../../src/protocol/memory_budget.ts";
import type { Clock } from "../../../src/ports/clock.ts";
import type { Files } from "../../../src/ports/files.ts";
import type { MessageBus } from "../../../src/ports/message_bus.ts";
import type { Network } from "../../../src/ports/network.ts";
import { openRaftJournal, type RaftJournal } from "../../../src/raft/mod.ts";
import { Administration } from "../../../src/server/admin/mod.ts";
import { Failover } from "../../../src/server/failover/failover.ts";
import { JetStream } from "../../../src/server/jetstream/mod.ts";
import { type ServerSettings, StreamingServer } from "../../../src/server/mod.ts";
import { committedLimits, messagesOnly, openFileStore, type OpenFileStoreOptions } from "../../../src/store/mod.ts";
import { DEFAULT_LIMITS } from "../../../src/protocol/limits.ts";
import type { MemoryBus, MemoryNet } from "../../support/virtual/memory_bus.ts";
import type { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { RecordingLog } from "../../support/recording_log.ts";
import type { SeededRandom } from "../../support/seeded_random.ts";
import type { SocketNet, SocketProcess } from "../../support/virtual/socket_net.ts";
import { ProcessClock, type VirtualClock } from "../../support/virtual/virtual_clock.ts";

export const CLUSTER = "sim";

/** The production code that a node runs. Tests of the simulator substitute a mutated copy. */
export interface ServerCode {
  readonly openRaftJournal: typeof openRaftJournal;
  readonly StreamingServer: typeof StreamingServer;
  readonly messagesOnly: typeof messagesOnly;
  readonly openFileStore: typeof openFileStore;
  readonly Administration: typeof Administration;
  readonly Failover: typeof Failover;
}

const PRODUCTION: ServerCode = {
  openRaftJournal,
  StreamingServer,
  messagesOnly,
  openFileStore,
  Administration,
  Failover,
};

/** Overrides of a node's defaults. */
export interface NodeOptions {
  readonly code?: ServerCode;
  /** Used in the names of its connections; the node's name by default. */
  readonly label?: string;
  readonly clusterId?: string;
  /** Whether JetStream clients are served. */
  readonly jetstream?: boolean;
  readonly raft?: Partial<Parameters<typeof openRaftJournal>[0]>;
  readonly store?: Partial<OpenFileStoreOptions>;
  /** The network for direct links; without it there are none. */
  readonly sockets?: SocketNet;
  /**
   * The node's environment if it shares a machine with a NATS server. By default it has its own, and the simulation's
   * net.
   */
  readonly machine?: {
    readonly clock: Clock;
    readonly files: Files;
    readonly network: Network;
    openBus(name: string): MessageBus;
  };
}

/** The parts of a simulation that a node depends on. */
export interface NodeFixture {
  readonly clock: VirtualClock;
  readonly net: MemoryNet;
  readonly random: SeededRandom;
  note(text: string): void;
}

export class SimulatedNode {
  readonly clock: ProcessClock;
  readonly log = new RecordingLog();
  readonly buses: MemoryBus[] = [];
  journal: RaftJournal | undefined;
  server: StreamingServer | undefined;
  alive = true;
  frozen = false;
  /** The reason why the node stopped itself, if it did. */
  fatal: string | undefined;
  /** Resolves when the start has succeeded or failed; never rejects. */
  readonly started: Promise<void>;
  readonly #network: SocketProcess | undefined;

  constructor(
    readonly sim: NodeFixture,
    readonly name: string,
    readonly files: MemoryFiles,
    peers: readonly string[],
    settings: Partial<ServerSettings> = {},
    clock: ProcessClock = new ProcessClock(sim.clock),
    readonly options: NodeOptions = {},
  ) {
    this.clock = clock;
    this.#network = options.sockets?.process(name, clock);
    this.started = this.#start(peers, settings).catch((error: Error) => {
      if (this.alive) this.#fail(error.message);
    });
  }

  /** Whether this node would serve clients now. */
  get serving(): boolean {
    return this.alive && !this.frozen && this.server !== undefined && this.journal?.mayServe === true;
  }

  /** Like SIGKILL. */
  kill(): void {
    this.alive = false;
    this.clock.kill();
    this.files.switchOff();
    this.#network?.kill();
    for (const bus of this.buses) void bus.close();
  }

  freeze(): void {
    this.frozen = true;
    this.clock.freeze();
  }

  thaw(): void {
    this.frozen = false;
    this.clock.thaw();
  }

  async #start(peers: readonly string[], settings: Partial<ServerSettings>): Promise<void> {
    const { log } = this;
    const { clock, files } = this.options.machine ?? this;
    const random = this.sim.random.fork();
    const ports = { files, clock, random, log };
    const network = this.options.machine?.network ?? this.#network;
    const sizes = { bufferSize: 4096, readBufferSize: 4096, flushLag: 50 };
    const code = this.options.code ?? PRODUCTION;
    const place = { directory: "/store", limits: committedLimits, replicated: true, ...sizes, ...this.options.store };
    const store = code.messagesOnly(code.openFileStore(place, ports));
    if (!await store.tryLock()) throw new Error("the store is in use");
    this.server = await code.StreamingServer.open(
      {
        memory: new MemoryBudget(),
        settings: {
          clusterId: this.options.clusterId ?? CLUSTER,
          discoverPrefix: "_STAN.discover",
          clustered: true,
          replaceDurable: false,
          batchMessages: 64,
          limits: DEFAULT_LIMITS,
          heartbeatInterval: 5_000,
          heartbeatTimeout: 1_000,
          heartbeatFailCount: 3,
          ...settings,
        },
        store,
        administration: () => code,
        failover: code,
        ...(this.options.jetstream === true
          ? { jetstream: (parts) => new JetStream({ ...parts, domain: "", clusterName: "" }) }
          : {}),
        bus: this.#connect("general"),
        ...ports,
        journal: (recovered) =>
          this.journal = code.openRaftJournal({
            clusterId: this.options.clusterId ?? CLUSTER,
            nodeId: this.name,
            peers,
            logPath: "/raft",
            store: {
              recovered: recovered !== undefined,
              nodeId: recovered?.info?.nodeId ?? "",
              identity: recovered?.info?.clusterIdentity ?? "",
              unknown: recovered !== undefined && recovered.info === undefined,
            },
            snapshotEntries: 40,
            trailingLogs: 20,
            reserveBytes: 0,
            ...this.options.raft,
          }, {
            openBus: (role) => this.#connect(role),
            ...ports,
            ...(network === undefined ? {} : { network }),
            onFatal: (reason) => this.#fail(reason),
          }),
        onFatal: (reason) => this.#fail(reason),
      },
      `server-${this.name}`,
      clock.wall(),
    );
    await this.server.start();
  }

  #connect(role: string): MessageBus {
    const { machine, label = this.name } = this.options;
    if (machine !== undefined) return machine.openBus(`${label}-${role}`);
    const bus = this.sim.net.connect(`${label}-${role}`, this.clock);
    this.buses.push(bus);
    return bus;
  }

  #fail(reason: string): void {
    if (!this.alive) return;
    this.fatal = reason;
    this.sim.note(`${this.name} stops: ${reason}`);
    this.kill();
  }
}
