/**
 * Drives the core. Inputs are stepped as they arrive; once per turn, the core's output is written, sent and applied.
 * Under light load the turn follows its input at once. A commit then takes two turns on the leader, one for the proposal
 * and one for the input that completes the quorum, and one turn on a follower.
 */
import { AtTurnEnd, type Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { Random } from "../../ports/random.ts";
import type { Millis } from "../../protocol/units.ts";
import {
  type DataKind,
  type DiskState,
  type Entry,
  type Fetch,
  type LogSummary,
  type MembershipAt,
  type Message,
  type NodeId,
  type Notice,
  type Outgoing,
  type ProposalResult,
  Raft,
  type Ready,
  type RoleChange,
  type SnapshotMark,
  type Ticket,
} from "../core/mod.ts";
import type { RaftDirectory } from "../disk/mod.ts";
import { LogWriter } from "../log/mod.ts";
import type { CheckedOptions } from "../raft_options.ts";
import { entryFrom, ReadKind, type Transport } from "../wire/mod.ts";
import type { EntryApplier } from "./entry_applier.ts";
import { type Activity, Ticker } from "./ticker.ts";
import { LowSpace } from "./low_space.ts";
import type { SpaceReserve } from "../../ports/store.ts";
import { PostponableWrites } from "./postponable_writes.ts";
import { SLICE_TIME } from "../../ports/time_slices.ts";
import type { MemoryReport } from "../../protocol/memory_budget.ts";

/** One tick of the core. */
const TICK_INTERVAL: Millis = 10;
/** The heartbeat interval is the heartbeat timeout divided by this number. */
export const HEARTBEATS_PER_TIMEOUT = 10;
/** The longest delay, in ticks, for followers outside the fastest quorum. */
const APPEND_DELAY = 3;
/** A leader transfers its leadership after this many consecutive fsyncs that exceed its lease. */
const SLOW_SYNC_LIMIT = 3;
/** If the last turn is at least this old, the next one need not wait for the end of the event loop's turn. */
const TURN_INTERVAL: Millis = 0.5;
const READIES_PER_TURN = 64;
/** One obsolete segment is deleted every so many ticks, unless the space is needed. */
const CLEANUP_TICKS = 5;
/** On a disk that allows only smaller segments, preallocation would take a large part of the headroom. */
const PREALLOCATED_SEGMENT_MIN = 512 * 1024;
/** After this many idle ticks, about ten seconds, the entry caches are released. */
const RESTING_TICKS = 100;

/** The messages that may precede an election. */
const ELECTION_MESSAGES: ReadonlySet<Message["kind"]> = new Set(["pre-vote", "vote", "goodbye", "timeout now"]);

export interface NodeEvents {
  /** The role, term or leader has changed. Raised before any consequence of the change. */
  role(change: RoleChange): void;
  /** Raised after each turn. `leading` is true once this node leads and has applied its term's first entry. */
  turned(leading: boolean): void;
  ticked(): void;
  membership(membership: MembershipAt): void;
  identity(identity: string): void;
  install(from: NodeId, snapshot: SnapshotMark): void;
  notice(notice: Notice): void;
  failed(error: unknown): void;
}

export interface NodeDependencies {
  readonly options: CheckedOptions;
  readonly directory: RaftDirectory;
  readonly storeReserve?: SpaceReserve | undefined;
  readonly memory?: MemoryReport | undefined;
  readonly summary: LogSummary;
  readonly founders: readonly NodeId[];
  /** 32 hexadecimal digits, for the first leader of a new cluster. */
  readonly newIdentity: string;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly events: NodeEvents;
}

export class RaftNode {
  readonly raft: Raft;
  readonly lowSpace: LowSpace;
  readonly #deps: NodeDependencies;
  readonly #writer: LogWriter;
  #applier: EntryApplier | undefined;
  /** Messages that wait for a write, in order. */
  #waiting: Outgoing[] = [];
  readonly #nextTurn: AtTurnEnd;
  #turning = false;
  #turnedAt: Millis = -Infinity;
  /** What the last turn has reported. */
  #isLeading = false;
  #stopped = false;
  readonly #ticker: Ticker;
  readonly #postponable: PostponableWrites;
  /** The commit index. It is recorded in the log periodically, so that recovery knows which entries must exist. */
  #commit = 0;
  /** The commit index at the last tick. */
  #commitAtTick = 0;
  #lastTicket: Ticket = 0;
  /** The identity to report once the write `after` is durable. */
  #identity: { readonly identity: string; readonly after: Ticket } | undefined;
  #tickCount = 0;
  /** Consecutive idle ticks. */
  #restingTicks = 0;
  /** Consecutive fsyncs that exceeded the lease. */
  #slowSyncs = 0;
  #disks = { log: "ok" as DiskState, store: "ok" as DiskState, reserve: "ok" as DiskState };
  readonly #reads = new Map<number, (index: number | undefined) => void>();
  /** The time of the leader's last message. */
  leaderContactAt: Millis;
  /** The leader's silence up to this time proves nothing. */
  leaderMayBeBusyUntil: Millis = 0;

  constructor(deps: NodeDependencies) {
    this.#deps = deps;
    const { clock, directory, options } = deps;
    this.leaderContactAt = clock.now();
    this.#nextTurn = new AtTurnEnd(clock, () => this.turn());
    this.#ticker = new Ticker(clock, options.heartbeatTimeout, options.leaseTimeout / 2, () => this.#tick());
    this.#postponable = new PostponableWrites(clock, deps.log);
    this.#writer = new LogWriter(directory.wal, directory.vote, clock, options.sync, {
      freeSpace: (failure) => this.lowSpace.spend(failure),
      stored: (ticket) => {
        this.raft.stored(ticket);
        this.#reportIdentity();
        if (!this.#turning && this.raft.isLightlyLoadedLeader) this.turn();
        else this.schedule();
      },
      disk: (state) => {
        if (state === "ok") this.#slowSyncs = 0;
        this.setDisk("log", state);
      },
      slow: (took) => this.#slowSync(took),
      failed: (error) => deps.events.failed(error),
    }, directory.reserve);
    this.raft = new Raft({
      id: directory.member.nodeId,
      incarnation: directory.member.incarnation,
      identity: directory.member.identity,
      newIdentity: deps.newIdentity,
      founders: deps.founders,
      timeouts: ticksOf(options),
      limits: options.limits,
      hardState: directory.vote.state,
      log: deps.summary,
      applied: deps.summary.snapshot?.index ?? 0,
      distrustLog: directory.member.isLogDistrusted,
      random: deps.random,
      now: ticksAt(clock.now()),
    });
    this.lowSpace = new LowSpace({
      raft: this.raft,
      directory,
      reserve: deps.storeReserve,
      memory: deps.memory,
      clock,
      applied: () => this.#applier?.applied ?? 0,
      changed: (isLow) => this.setDisk("reserve", isLow ? "low" : "ok"),
      handOver: (to) => this.#handOver("is full", to),
    });
    directory.reserve.fallback = (failure) => this.lowSpace.spend(failure);
  }

  /** Starts the node. Committed entries go to `applier`. */
  start(applier: EntryApplier): void {
    this.#applier = applier;
    this.#ticker.start();
    this.schedule();
  }

  /** Steps a message. Messages before {@link start} are dropped. */
  receive(message: Message): void {
    if (this.#stopped || this.#applier === undefined) return;
    const now = this.#deps.clock.now();
    if (message.from === this.raft.leader) this.leaderContactAt = now;
    if (ELECTION_MESSAGES.has(message.kind)) this.#ticker.alert();
    try {
      this.raft.tick(ticksAt(now));
      this.raft.step(message);
    } catch (error) {
      return this.#deps.events.failed(error);
    }
    this.schedule();
  }

  propose(kind: DataKind, payloads: readonly Uint8Array[]): ProposalResult {
    const result = this.raft.propose(kind, payloads);
    this.#ticker.hurry();
    this.schedule();
    return result;
  }

  applied(entry: Entry): void {
    if (this.#stopped) return;
    this.raft.applied(entry.index);
    this.schedule();
  }

  /** See `long_entries.ts`. */
  beforeLongEntry(): void {
    if (this.#stopped || this.raft.role !== "leader") return;
    this.raft.announceCommit();
    this.#send(this.raft.takeMessages());
    this.#deps.transport.push();
  }

  afterLongEntry(took: Millis): void {
    if (this.#stopped) return;
    const now = this.#deps.clock.now();
    this.leaderMayBeBusyUntil = now + took;
    this.raft.appliedSlowly(Math.ceil(took / TICK_INTERVAL), ticksAt(now));
  }

  /** Durably records that entry `index` is committed, unless the disk is full. Throws FileFailed. */
  persistCommitIndex(index: number): void {
    const { wal } = this.#deps.directory;
    wal.mark(Math.min(index, this.#writer.writtenThrough));
    wal.syncNow();
  }

  /** Whether this node leads and holds the lease. */
  get mayServe(): boolean {
    return this.raft.leading && this.#deps.clock.now() / TICK_INTERVAL < this.raft.leaseUntil;
  }

  /**
   * Confirms the leadership with a quorum, and calls `done` with the read index, or with `undefined` on failure. The
   * caller pushes the transport.
   */
  read(done: (index: number | undefined) => void): void {
    if (this.#stopped) return done(undefined);
    const { transport } = this.#deps;
    this.#reads.set(this.raft.read(), done);
    const started = this.raft.startReadRound((id) => transport.takesReadFrames(id));
    if (started === undefined) return this.schedule();
    const request = { kind: ReadKind.roundRequest, number: started.round, value: this.raft.term };
    for (const id of started.voters) transport.sendReadFrame(id, request);
  }

  /** A follower has replied to a read round. */
  confirmRound(id: NodeId, incarnation: string, term: number, round: number): void {
    const results = this.raft.confirmRound(id, incarnation, term, round);
    for (const { read, index } of results) this.#resolveRead(read, index);
  }

  /** Whether the disk of the log or of the store is full. */
  get isDiskFull(): boolean {
    return this.#disks.log === "full" || this.#disks.store === "full";
  }

  /** False if this node may lag for lack of space. */
  get keepsUp(): boolean {
    return !this.isDiskFull && !this.lowSpace.isLow;
  }

  /** On a leader, whether every other voter has reported a full disk within the lease timeout. */
  get arePeerDisksFull(): boolean {
    const leaseTicks = this.#deps.options.leaseTimeout / TICK_INTERVAL;
    const voters = this.raft.status().peers.filter(({ voter }) => voter);
    return voters.every(({ disk, silentTicks }) => disk === "full" && silentTicks < leaseTicks);
  }

  /** Reports the health of the log's or the store's disk. `low` means that it is almost full. */
  setDisk(which: "log" | "store" | "reserve", state: DiskState): void {
    this.#disks[which] = state;
    const { log, store, reserve } = this.#disks;
    this.raft.setDisk(log === "full" || store === "full" ? "full" : reserve === "ok" ? log : reserve);
    this.schedule();
  }

  /** A leader whose fsyncs repeatedly exceed its lease transfers its leadership to a node with a healthy disk. */
  #slowSync(took: Millis): void {
    const { log, options } = this.#deps;
    log.warn(`cluster log: the disk took ${Math.round(took)} ms to sync`);
    this.#slowSyncs = took > options.leaseTimeout ? this.#slowSyncs + 1 : 0;
    if (this.#slowSyncs < SLOW_SYNC_LIMIT || this.raft.role !== "leader") return;
    this.#slowSyncs = 0;
    if (this.raft.status().peers.some((peer) => peer.voter && peer.disk === "ok")) this.#handOver("is too slow");
  }

  /** A transfer in progress continues. */
  #handOver(problem: string, to?: NodeId): void {
    if (this.raft.isTransferring || this.raft.transfer(to).kind === "refused") return;
    this.#deps.log.warn(`the disk of this leader ${problem}: it hands over`);
    this.schedule();
  }

  /**
   * The disk is stalled, so a leader's lease is void. If the stall is `lasting`, the leader steps down and sends only
   * its goodbye, because any other message may depend on an unfinished write.
   */
  diskStalled(lasting: boolean): void {
    if (this.raft.role !== "leader") return;
    if (!lasting) return this.raft.stall();
    this.raft.resign();
    this.#send(this.raft.takeMessages().filter(({ message, after }) => message.kind === "goodbye" && after === 0));
    this.#deps.transport.push();
  }

  /** Passes an input to the core, returns the result, and schedules a turn. */
  update<T>(run: (raft: Raft) => T): T {
    this.#ticker.alert();
    const result = run(this.raft);
    this.schedule();
    return result;
  }

  /** Schedules a turn for when the current input has been handled. */
  schedule(): void {
    if (this.#turning || this.#stopped || this.#applier === undefined) return;
    this.#nextTurn.schedule();
  }

  /**
   * Ends a batch of inputs. The turn runs at once, unless one has just run and entries are in flight; then further inputs
   * may share its fsync.
   */
  endBatch(): void {
    if (!this.#nextTurn.isDue) return;
    if (!this.raft.hasEntriesInFlight || this.#deps.clock.now() - this.#turnedAt >= TURN_INTERVAL) this.turn();
  }

  /** As {@link endBatch}, for replies from other nodes. Under light load a client is waiting for exactly this input. */
  endReplies(): void {
    if (this.#nextTurn.isDue && this.raft.isLightlyLoadedLeader) this.turn();
    else this.endBatch();
  }

  /** Performs the core's pending work now. */
  turn(): void {
    this.#nextTurn.cancel();
    if (this.#stopped || this.#turning) return;
    this.#turning = true;
    let isDone: boolean;
    try {
      const { hasReady } = this.raft;
      // A leadership ends only with a `Ready`, and heartbeats bring the turns in which postponed writes are retried.
      if (!hasReady && this.#isLeading) return;
      isDone = !hasReady || this.#performAll();
      this.#reportIdentity();
      this.#persistTrust();
    } catch (error) {
      this.#deps.events.failed(error);
      return;
    } finally {
      this.#turning = false;
    }
    this.#turnedAt = this.#deps.clock.now();
    if (this.#stopped) return;
    this.#isLeading = this.raft.leading;
    this.#deps.events.turned(this.#isLeading);
    if (!isDone) this.schedule();
  }

  /** Performs the core's work, of which there is some. Returns false if work may be left for another turn. */
  #performAll(): boolean {
    let readingSince: Millis | undefined;
    for (let rounds = 0; rounds === 0 || this.raft.hasReady; rounds++) {
      if (rounds === READIES_PER_TURN || this.#stopped) return false;
      const ready = this.raft.takeReady();
      if (ready.fetches.length > 0) readingSince ??= this.#deps.clock.now();
      this.#perform(ready);
      // Reading a lagging follower's whole window from the log would stall clients.
      if (readingSince !== undefined && this.#deps.clock.now() - readingSince >= SLICE_TIME) return false;
    }
    return true;
  }

  /** Stops after syncing the log. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#ticker.stop();
    this.#writer.finish();
    this.#abandonReads();
  }

  /** Stops without touching the disk again. */
  abandon(): void {
    this.#stopped = true;
    this.#ticker.stop();
    this.#writer.abandon();
    this.#abandonReads();
  }

  /** Persists the distrust, so that it survives a restart. */
  #persistTrust(): void {
    const { directory, options } = this.#deps;
    const isLogDistrusted = this.raft.mayLackEntries;
    if (isLogDistrusted === directory.member.isLogDistrusted) return;
    if (isLogDistrusted) directory.updateMember({ isLogDistrusted, lostSynced: options.sync ? true : undefined });
    else this.#postponable.attempt(() => directory.updateMember({ isLogDistrusted, lostSynced: undefined }));
  }

  #perform(ready: Ready): void {
    const { events } = this.#deps;
    if (ready.roleChange !== undefined) events.role(ready.roleChange);
    this.#lastTicket = Math.max(this.#lastTicket, ready.ticket);
    if (ready.identity !== undefined) this.#identity = { identity: ready.identity, after: this.#lastTicket };
    const leads = this.raft.role === "leader";
    // Entries are sent before the leader writes them, so that all disks work in parallel. Votes wait for their write.
    this.#send(ready.messages);
    if (leads) this.#deps.transport.push();
    this.#writer.write(ready, !leads);
    this.#reportIdentity();
    this.#writer.sync(!leads);
    this.#sendDurable();
    // The leader is waiting for the acknowledgement, so it is sent before anything is applied.
    if (!leads) this.#send(this.raft.takeMessages());
    this.#deps.transport.push();
    if (ready.membership !== undefined) events.membership(ready.membership);
    this.#apply(ready.committed);
    for (const asked of ready.fetches) this.raft.fetched(asked, this.#read(asked));
    if (ready.install !== undefined) events.install(ready.install.from, ready.install.snapshot);
    for (const read of ready.reads) this.#resolveRead(read.read, read.index);
    for (const notice of ready.notices) events.notice(notice);
    this.#commit = ready.commit;
  }

  /** A leader or candidate applies entries at once; a follower batches them. */
  #apply(committed: readonly Entry[]): void {
    if (this.raft.role !== "follower") this.#applier!.push(committed);
    else if (committed.length > 0) this.#applier!.enqueue(committed);
  }

  #send(messages: readonly Outgoing[]): void {
    const durable = this.#writer.durable;
    for (const outgoing of messages) {
      if (outgoing.after > durable) this.#waiting.push(outgoing);
      else this.#deps.transport.send(outgoing.message);
    }
  }

  /**
   * The identity is reported only once its entry is durable, because an identity without a log means that the log was
   * lost.
   */
  #reportIdentity(): void {
    if (this.#identity === undefined || this.#identity.after > this.#writer.durable) return;
    const { identity } = this.#identity;
    if (this.#postponable.attempt(() => this.#deps.events.identity(identity))) this.#identity = undefined;
  }

  #sendDurable(): void {
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#send(waiting);
  }

  #read(asked: Fetch): Entry[] {
    const { wal } = this.#deps.directory;
    const to = Math.min(asked.to, wal.lastIndex);
    if (asked.from <= wal.baseIndex || asked.from > to) return [];
    return wal.read(asked.from, to + 1, asked.maxBytes)
      .map((entry) => entryFrom(entry.kind, entry.index, entry.term, entry.payload));
  }

  #resolveRead(read: number, index: number | undefined): void {
    this.#reads.get(read)?.(index);
    this.#reads.delete(read);
  }

  #abandonReads(): void {
    for (const resolve of this.#reads.values()) resolve(undefined);
    this.#reads.clear();
  }

  #tick(): Activity {
    const { directory, events, clock } = this.#deps;
    this.raft.tick(ticksAt(clock.now()));
    try {
      this.#writer.maintain(
        this.#commit,
        !this.lowSpace.isLow && directory.budget.logSegment >= PREALLOCATED_SEGMENT_MIN,
      );
      if (!this.lowSpace.isAmple) { while (directory.wal.tidy()); }
      else if (++this.#tickCount % CLEANUP_TICKS === 0) directory.wal.tidy();
      this.lowSpace.tick();
      events.ticked();
    } catch (error) {
      this.#ticker.stop();
      events.failed(error);
      return "leaderless";
    }
    this.turn();
    const activity = this.#activity();
    this.#restingTicks = activity === "idle" ? this.#restingTicks + 1 : 0;
    if (this.#restingTicks === RESTING_TICKS) this.#forgetCached();
    return activity;
  }

  /** Releases the caches; entries are read from disk on demand. */
  #forgetCached(): void {
    this.raft.forgetCached();
    this.#deps.directory.wal.forgetCached();
  }

  #activity(): Activity {
    const { clock, options } = this.#deps;
    const wasBusy = this.#commit !== this.#commitAtTick;
    this.#commitAtTick = this.#commit;
    if (this.raft.leader === "") return "leaderless";
    if (wasBusy) return "busy";
    if (this.raft.role === "leader") return this.raft.hasUncommitted ? "busy" : "idle";
    // A missed heartbeat may be the first sign of a failed leader.
    const isHeard = clock.now() - this.leaderContactAt < 3 * options.heartbeatTimeout / HEARTBEATS_PER_TIMEOUT;
    return isHeard ? "idle" : "leaderless";
  }
}

function ticksAt(now: Millis): number {
  return Math.floor(now / TICK_INTERVAL);
}

function ticksOf(options: CheckedOptions) {
  const ticks = (millis: Millis) => Math.max(1, Math.round(millis / TICK_INTERVAL));
  const heartbeatTimeout = Math.max(10, ticks(options.heartbeatTimeout));
  const heartbeatInterval = Math.max(1, Math.floor(heartbeatTimeout / HEARTBEATS_PER_TIMEOUT));
  return {
    heartbeatTimeout,
    electionTimeout: Math.max(heartbeatTimeout, ticks(options.electionTimeout)),
    leaseTimeout: Math.min(heartbeatTimeout, ticks(options.leaseTimeout)),
    heartbeatInterval,
    commitInterval: ticks(options.commitTimeout),
    appendDelay: Math.min(APPEND_DELAY, Math.floor(heartbeatInterval / 3)),
  };
}
