/** One machine of the servers simulation. Its disk persists across kills, power losses and restarts. */
import type { RaftJournalStatus } from "../../../src/raft/status.ts";
import { readMember } from "../../../src/raft/members/mod.ts";
import type { ServerSettings } from "../../../src/server/mod.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { ProcessClock } from "../../support/virtual/virtual_clock.ts";
import { LogWatch } from "./invariants/log_watch.ts";
import type { ServerSimulation } from "./server_simulation.ts";
import { CLUSTER, SimulatedNode } from "./simulated_node.ts";

/** The state of a process at the previous check. */
export interface Seen {
  readonly role: RaftJournalStatus["role"];
  readonly term: number;
  readonly commit: number;
  readonly applied: number;
  readonly snapshotIndex: number;
}

const NOTHING_SEEN: Seen = { role: "Follower", term: 0, commit: 0, applied: 0, snapshotIndex: 0 };
const MEMBER = "/raft/sim/member";

export class Host {
  files = new MemoryFiles();
  node: SimulatedNode | undefined;
  log: LogWatch;
  /** The host's own log, while another directory replaces it. */
  logAside: LogWatch | undefined;
  /** Counts the starts of the server. */
  boot = 0;
  seen: Seen = NOTHING_SEEN;
  /** The server has been active since the previous check. */
  touched = false;
  /** Matches the fatal error that an injected fault justifies. */
  excuse: RegExp | undefined;
  /** A bit on its disk was flipped. */
  isRotten = false;
  /** Messages in its store are corrupt or lost, and must be fetched again. */
  isSpoiled = false;
  /** Chosen when its directory is created; distinguishes the node from an earlier one with the same name. */
  incarnation = "";
  /** Incremented when the disk is rolled back, which may break its promises as a wipe does. */
  epoch = 0;
  /** By channel: the latest sequence that was compared with the expected history. */
  readonly compared = new Map<string, number>();
  startedAt = 0;
  /** Until this time its disk may lag the server, because it was full. */
  lagsUntil = 0;
  /** Overrides of the simulation's server settings. */
  settings: Partial<ServerSettings> = {};
  /** Its peer list, if it was given a different one than the other nodes. */
  peers: readonly string[] | undefined;
  /**
   * The founders in the peer list of this start. Empty if that list names no other node, so that an earlier one
   * applies.
   */
  founders = "";
  /** Its log was not empty at startup, so its original founders apply. */
  hadLog = false;
  /** The configured cluster ID. */
  clusterId = CLUSTER;
  /** Counts machine boots, each of which follows a power loss. */
  machineBoot = 1;
  /** With `sync` off: its log before each power loss, kept while the server distrusts the remaining log. */
  readonly logsBefore: LogWatch[] = [];
  /** The rate of its clock. */
  speed = 1;
  readonly #sim: ServerSimulation;

  constructor(sim: ServerSimulation, readonly name: string) {
    this.#sim = sim;
    this.log = this.#watch();
    this.speed = sim.random.pick([1, 1, 1, 0.9, 0.95, 1.05, 1.1]);
  }

  /** The log on its own disk, even while it runs on another directory. */
  get ownLog(): LogWatch {
    return this.logAside ?? this.log;
  }

  /**
   * Returns whether its own log holds this entry (durably, with `sync` on), or held it until a power loss with `sync`
   * off.
   */
  vouchesFor(index: number, term: number, synced: boolean): boolean {
    if (this.ownLog.isDurable(index, term)) return true;
    return !synced && [this.ownLog, ...this.logsBefore].some((log) => log.termAt(index) === term);
  }

  get up(): boolean {
    return this.node?.alive === true;
  }

  get running(): boolean {
    return this.up && this.node!.frozen === false && this.node!.journal !== undefined;
  }

  get lagging(): boolean {
    return this.#sim.clock.now() < this.lagsUntil;
  }

  /** Whether its server would serve clients now. */
  get serving(): boolean {
    return this.node?.serving === true;
  }

  /** Starts the server on the current disk, unless it is running. */
  start(): void {
    if (this.up) return;
    const sim = this.#sim;
    this.boot++;
    this.seen = NOTHING_SEEN;
    this.compared.clear();
    this.log = this.#watch();
    this.files.watcher = this.log;
    const clock = new ProcessClock(sim.clock);
    clock.pace(this.speed, sim.random.below(1_000_000));
    clock.onRun = () => this.touched = true;
    this.touched = true;
    this.startedAt = sim.clock.now();
    sim.note(`${this.name} starts (boot ${this.boot})`);
    const { settings, raft, peers, clusterId, code, sockets } = sim.startOptions(this);
    const founders = [...new Set([this.name, ...peers])];
    this.founders = founders.length > 1 ? founders.sort().join() : "";
    this.hadLog = this.log.lastIndex > 0;
    this.node = new SimulatedNode(sim, this.name, this.files, peers, { ...settings, ...this.settings }, clock, {
      ...{ raft, clusterId, store: { sync: sim.synced } },
      ...(code === undefined ? {} : { code }),
      ...(sockets === undefined ? {} : { sockets }),
    });
  }

  /** Like SIGKILL: unsynced writes survive. */
  kill(): void {
    this.#end(() => this.files.afterKill());
  }

  /** Simulates a power loss, which drops part of the unsynced writes. */
  losePower(): void {
    this.#end(() => this.files.afterCrash(this.#sim.survival()));
    this.machineBoot++;
    if (this.#sim.synced) return;
    this.logsBefore.push(this.ownLog);
    this.log = this.#watch();
  }

  /** Simulates a power loss on a disk that lied about fsync, and returns what survives. */
  loseLies(): MemoryFiles {
    const left = this.files.afterCrash(this.#sim.survival());
    this.files.settle();
    return left;
  }

  /** Replaces the disk while the server is down. */
  exchangeDisk(files: MemoryFiles): void {
    this.#end(() => files);
    this.isRotten = false;
    this.log = this.#watch();
    this.epoch++;
  }

  /** Like {@link exchangeDisk}, but no data was lost. */
  putBack(files: MemoryFiles): void {
    this.#end(() => files);
    this.log = this.#watch();
  }

  /** Returns the incarnation on the disk; empty if there is none. */
  readIncarnation(): string {
    const { files } = this;
    const { failsRead } = files;
    files.failsRead = undefined;
    try {
      return this.incarnation = readMember(files, MEMBER)?.incarnation ?? "";
    } catch {
      return this.incarnation;
    } finally {
      files.failsRead = failsRead;
    }
  }

  /** Whether its disk records a cluster identity. */
  get knowsCluster(): boolean {
    try {
      return (readMember(this.files, MEMBER)?.identity ?? "") !== "";
    } catch {
      return false;
    }
  }

  #end(left: () => MemoryFiles): void {
    // Only {@link loseLies} drops data that the disk lied about.
    if (this.files.lies) this.files.settle();
    const files = left();
    if (this.up) {
      this.#sim.note(`${this.name} is gone`);
      this.node!.kill();
    }
    this.files = files;
  }

  #watch(): LogWatch {
    return new LogWatch(this.files, {
      appended: (entry, previousTerm, payload) => this.#sim.appended(this, entry, previousTerm, payload),
      cutFrom: (index) => this.#sim.cut(this, index),
      dropped: (index, restarts) => this.#sim.dropped(this, index, restarts),
    });
  }
}
