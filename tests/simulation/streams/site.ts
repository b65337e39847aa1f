/** A standalone server or a cluster of three, started from a command line by the production code on simulated disks. */
import { builtIns } from "../../../src/compose/built_ins.ts";
import { optionsOf, raftJournal } from "../../../src/compose/plugins/raft_journal.ts";
import type { System } from "../../../src/compose/registry.ts";
import { type RunningServer, serve } from "../../../src/compose/serve.ts";
import { effectiveOptions } from "../../../src/config/mod.ts";
import { parseCommandLine } from "../../../src/config/with_files.ts";
import type { Millis } from "../../../src/protocol/units.ts";
import { openRaftJournal, type RaftOptions } from "../../../src/raft/mod.ts";
// A server imports this module while it starts, when simulated time cannot wait for the module loader.
import "../../../src/server/jetstream/mod.ts";
import type { MemoryBus } from "../../support/virtual/memory_bus.ts";
import { MemoryFiles, randomSurvival } from "../../support/virtual/memory_files.ts";
import { RecordingLog } from "../../support/recording_log.ts";
import { ProcessClock } from "../../support/virtual/virtual_clock.ts";
import { Violation } from "../simulation.ts";
import type { Environment } from "./workload.ts";
import "../../support/virtual/preloaded.ts";

const NODES = ["a", "b", "c"];
/** Short timeouts and frequent snapshots, so that a few simulated seconds hold elections and snapshot transfers. */
const RAFT = { heartbeatTimeout: 400, electionTimeout: 400, leaseTimeout: 300, snapshotEntries: 150, trailingLogs: 50 };

const DISCOVERY = { peers: [], leastNodes: NODES.length };

/** Counts a process's promotions and stepdowns. */
class LeadershipLog extends RecordingLog {
  changes = 0;
  isReady = false;

  override notice(text: string): void {
    super.notice(text);
    if (text === "Streaming Server is ready") this.isReady = true;
    if (!/performing leader (promotion|stepdown) actions/.test(text)) return;
    this.changes++;
    this.isReady = false;
  }
}

export interface SiteOptions {
  /** Further flags. */
  readonly flags?: readonly string[];
  /** The nodes know only how many they are, as with routes and no `-cluster_peers`. */
  readonly discoversPeers?: boolean;
  /** Further options of a cluster's Raft log. */
  readonly raft?: Partial<RaftOptions>;
  /** Called before a process starts on the disk. */
  readonly prepareDisk?: (disk: MemoryFiles) => void;
}

export class ServerProcess {
  readonly log = new LeadershipLog();
  readonly clock: ProcessClock;
  readonly #site: Site;
  readonly disk: MemoryFiles;
  readonly #buses: MemoryBus[] = [];
  readonly #running: Promise<RunningServer>;
  /** Added to the duration of each asynchronous fsync. */
  syncDelay: Millis = 0;
  /** A fault has happened after which the process may stop by itself, or fail to start. */
  mayStop = false;
  /** What the disk holds once the process is gone. */
  diskAfterExit: MemoryFiles | undefined;

  constructor(site: Site, readonly node: string, readonly name: string, disk: MemoryFiles) {
    const { clock, random } = site.environment;
    this.#site = site;
    this.disk = disk;
    this.clock = new ProcessClock(clock);
    // A slow fsync lets requests arrive while earlier ones are not durable yet.
    const syncs = random.fork();
    disk.onSync = (done) => void this.clock.wakeAt(this.clock.now() + this.syncDelay + syncs.between(0, 20) / 10, done);
    site.options.prepareDisk?.(disk);
    this.#running = this.#serve();
    this.#running.catch((error: Error) => this.#stopped(new Violation("recovery", `${name}: ${error.stack}`)));
  }

  #stopped(violation: Violation): void {
    if (!this.isAlive) return;
    const { fail, note } = this.#site.environment;
    if (!this.mayStop) return fail(violation);
    note(violation.message.split("\n")[0]!);
    this.crash(false);
  }

  get isAlive(): boolean {
    return this.diskAfterExit === undefined;
  }

  /** Ends the process at once. A power loss also drops a random part of what was not synced. */
  crash(losesPower: boolean): void {
    if (!this.isAlive) return;
    const { random } = this.#site.environment;
    this.disk.onCall = undefined;
    this.diskAfterExit = losesPower ? this.disk.afterCrash(randomSurvival(random)) : this.disk.afterKill();
    this.clock.kill();
    for (const bus of this.#buses) void bus.close();
  }

  /** Crashes in the middle of its work, before its `calls`-th next write, fsync or rename. */
  crashAtDiskCall(calls: number, losesPower: boolean): void {
    this.disk.onCall = () => void (--calls === 0 && this.crash(losesPower));
  }

  async stop(): Promise<void> {
    await (await this.#running).stop();
    this.crash(false);
  }

  #serve(): Promise<RunningServer> {
    const { environment: { net, random }, isClustered, options: { flags = [], discoversPeers, raft } } = this.#site;
    const cluster = [
      "-clustered",
      "-cluster_node_id",
      this.node,
      "-cluster_peers",
      NODES.join(),
      "-cluster_links=false",
    ];
    const store = ["-js", "-store", "file", "-dir", "/store", "-file_slice_max_bytes", "2MB", ...flags];
    const args = isClustered ? [...store, ...cluster, "-cluster_log_path", "/raft"] : store;
    const parsed = parseCommandLine(args, { read: () => "", env: () => undefined });
    if (parsed.kind !== "run") throw new Error(`${args.join(" ")} starts no server`);
    const connect = (role: string) => {
      const bus = net.connect(`${this.name}/${role}`, this.clock);
      this.#buses.push(bus);
      if (!this.isAlive) void bus.close();
      return bus;
    };
    const nats = { url: "nats://memory", connect, page: () => undefined, reload() {}, close: () => Promise.resolve() };
    const registry = builtIns().add("bus", "embedded", { start: () => Promise.resolve(nats) });
    registry.add("journal", "raft", {
      ...raftJournal,
      open: (context) => {
        const { system: { files, clock, random, log }, connect: openBus, onFatal } = context;
        const options = { ...optionsOf(context), ...RAFT, reserveBytes: 0, ...raft, ...(discoversPeers && DISCOVERY) };
        return openRaftJournal(options, { openBus, files, clock, random, log, onFatal });
      },
    });
    const system = { clock: this.clock, random: random.fork(), files: this.disk, log: this.log, natsLog: this.log };
    return serve(effectiveOptions(parsed.options, () => undefined), {
      system: system as unknown as System,
      registry,
      runtime: "simulation",
      openFiles: () => ({ open: 0, max: 0 }),
      monitor: () => Promise.resolve(undefined),
      onFatal: (reason) => this.#stopped(new Violation("no false alarm", `${this.name} stopped: ${reason}`)),
    });
  }
}

export class Site {
  /** The latest process of each node. */
  readonly processes = new Map<string, ServerProcess>();
  #boots = 0;

  constructor(
    readonly environment: Environment,
    readonly name: string,
    readonly isClustered: boolean,
    readonly options: SiteOptions = {},
  ) {
    for (const node of isClustered ? NODES : ["solo"]) this.#boot(node, new MemoryFiles());
  }

  /** The only process that considers itself the leader, if there is exactly one. */
  get leader(): ServerProcess | undefined {
    const leaders = [...this.processes.values()].filter(({ isAlive, log }) => isAlive && log.isReady);
    return leaders.length === 1 ? leaders[0] : undefined;
  }

  /** Identifies one uninterrupted leadership of the process with this name. */
  termOf(process: string): string {
    return `${process} ${[...this.processes.values()].find(({ name }) => name === process)?.log.changes}`;
  }

  /** Starts the nodes whose process has ended. */
  restart(): void {
    for (const { node, diskAfterExit } of [...this.processes.values()]) {
      if (diskAfterExit !== undefined) this.#boot(node, diskAfterExit);
    }
  }

  #boot(node: string, disk: MemoryFiles): void {
    this.processes.set(node, new ServerProcess(this, node, `${this.name}/${node}#${++this.#boots}`, disk));
  }
}
