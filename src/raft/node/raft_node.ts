/**
 * The loop around the core: inputs go in as they come; once a turn, what the core owes is written, sent and applied.
 * Knows no operations: entries are bytes here.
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
import { entryFrom, type Transport } from "../wire/mod.ts";
import type { EntryApplier } from "./entry_applier.ts";
import { type Activity, Ticker } from "./ticker.ts";

/** One tick of the core. */
const TICK_INTERVAL: Millis = 10;
/** So many heartbeats go out in the time after which a follower misses its leader: the interval follows from the option. */
const HEARTBEATS_PER_TIMEOUT = 10;
/** Ticks that followers whom no majority needs wait for entries, at most. */
const APPEND_DELAY = 3;
/** A leader hands over after so many syncs in a row that take longer than its lease. */
const SLOW_SYNC_LIMIT = 3;
/** So long after one turn the next one need not wait for the end of the process's turn. */
const TURN_INTERVAL: Millis = 0.5;
/** Every so many ticks a file of the log that is no longer needed is removed: not all at once. */
const CLEANUP_TICKS = 5;
/** After so many ticks with nothing to do, some ten seconds, no entries are kept in memory. */
const RESTING_TICKS = 100;

/** Messages after which an election may come. */
const ELECTION_MESSAGES: ReadonlySet<Message["kind"]> = new Set(["pre-vote", "vote", "goodbye", "timeout now"]);

export interface NodeEvents {
  /** Role, term or leader changed. Before anything that follows from it. */
  role(change: RoleChange): void;
  /** After each turn: whether this node leads and has applied its term's first entry. */
  turned(leading: boolean): void;
  membership(membership: MembershipAt): void;
  identity(identity: string): void;
  install(from: NodeId, snapshot: SnapshotMark): void;
  notice(notice: Notice): void;
  failed(error: unknown): void;
}

export interface NodeDependencies {
  readonly options: CheckedOptions;
  readonly directory: RaftDirectory;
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
  readonly #parts: NodeDependencies;
  readonly #writer: LogWriter;
  #applier: EntryApplier | undefined;
  /** Messages that wait for a write, in order. */
  #waiting: Outgoing[] = [];
  readonly #nextTurn: AtTurnEnd;
  #turning = false;
  #turnedAt: Millis = -Infinity;
  #stopped = false;
  readonly #ticker: Ticker;
  /** The newest commit index known; noted in the log now and then, so that a start knows how much must be there. */
  #commit = 0;
  /** What {@link #commit} was at the last tick. */
  #commitAtTick = 0;
  #lastTicket: Ticket = 0;
  /** To be told once what was written up to a ticket is durable. */
  #identity: { readonly identity: string; readonly after: Ticket } | undefined;
  #tickCount = 0;
  /** In a row without anything to do. */
  #restingTicks = 0;
  /** Syncs in a row that took longer than a lease. */
  #slowSyncs = 0;
  #disks = { log: "ok" as DiskState, store: "ok" as DiskState };
  readonly #reads = new Map<number, (index: number | undefined) => void>();
  /** When the leader was last heard. */
  leaderContactAt: Millis;

  constructor(parts: NodeDependencies) {
    this.#parts = parts;
    const { clock, directory, options } = parts;
    this.leaderContactAt = clock.now();
    this.#nextTurn = new AtTurnEnd(clock, () => this.turn());
    this.#ticker = new Ticker(clock, options.heartbeatTimeout, options.leaseTimeout / 2, () => this.#tick());
    this.#writer = new LogWriter(directory.wal, directory.vote, clock, options.sync, {
      stored: (ticket) => {
        this.raft.stored(ticket);
        this.#reportIdentity();
        this.schedule();
        this.#endWait();
      },
      disk: (state) => {
        if (state === "ok") this.#slowSyncs = 0;
        this.setDisk("log", state);
      },
      slow: (took) => this.#slowSync(took),
      failed: (error) => parts.events.failed(error),
    }, directory.reserve);
    this.raft = new Raft({
      id: directory.member.nodeId,
      incarnation: directory.member.incarnation,
      identity: directory.member.identity,
      newIdentity: parts.newIdentity,
      founders: parts.founders,
      timeouts: ticksOf(options),
      limits: options.limits,
      hardState: directory.vote.state,
      log: parts.summary,
      applied: parts.summary.snapshot?.index ?? 0,
      distrustLog: directory.member.distrusted,
      random: parts.random,
      now: this.#ticks(),
    });
  }

  /** Begins to live; committed entries go to `applying`. */
  start(applier: EntryApplier): void {
    this.#applier = applier;
    this.#ticker.start();
    this.schedule();
  }

  /** A message came in; before {@link start} it is lost, as if this node were not there yet. */
  receive(message: Message): void {
    if (this.#stopped || this.#applier === undefined) return;
    if (message.from === this.raft.leader) this.leaderContactAt = this.#parts.clock.now();
    if (ELECTION_MESSAGES.has(message.kind)) this.#ticker.alert();
    try {
      this.raft.tick(this.#ticks());
      this.raft.step(message);
    } catch (error) {
      return this.#parts.events.failed(error);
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

  /** Entry `index` is committed: notes that durably, unless the disk is full. Throws FileFailed. */
  persistCommitIndex(index: number): void {
    const { wal } = this.#parts.directory;
    wal.mark(Math.min(index, this.#writer.writtenThrough));
    wal.syncNow();
  }

  /** Whether this leader may speak for the cluster at this moment: no other node may lead yet. */
  get mayServe(): boolean {
    return this.raft.leading && this.#parts.clock.now() / TICK_INTERVAL < this.raft.leaseUntil;
  }

  /** Confirms leadership with a majority; the index from which on this node's state is fresh, or `undefined`. */
  read(): Promise<number | undefined> {
    if (this.#stopped) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      this.#reads.set(this.raft.read(), resolve);
      this.schedule();
    });
  }

  /** Whether there is no room on the disk of the log or the store. */
  get isDiskFull(): boolean {
    return this.#disks.log === "full" || this.#disks.store === "full";
  }

  /** On a leader, whether every other voter has reported a full disk within the lease timeout. */
  get arePeerDisksFull(): boolean {
    const leaseTicks = this.#parts.options.leaseTimeout / TICK_INTERVAL;
    const voters = this.raft.status().peers.filter(({ voter }) => voter);
    return voters.every(({ disk, silentTicks }) => disk === "full" && silentTicks < leaseTicks);
  }

  /** How the disk below the log or the store does. */
  setDisk(which: "log" | "store", state: DiskState): void {
    this.#disks[which] = state;
    const { log, store } = this.#disks;
    this.raft.setDisk(log === "full" || store === "full" ? "full" : log);
    this.schedule();
  }

  /** A leader whose disk is slower than its lease, again and again, hands over to a node whose disk is not. */
  #slowSync(took: Millis): void {
    const { log, options } = this.#parts;
    log.warn(`cluster log: the disk took ${Math.round(took)} ms to sync`);
    this.#slowSyncs = took > options.leaseTimeout ? this.#slowSyncs + 1 : 0;
    if (this.#slowSyncs < SLOW_SYNC_LIMIT || this.raft.role !== "leader") return;
    this.#slowSyncs = 0;
    const better = this.raft.status().peers.some((peer) => peer.voter && peer.disk === "ok");
    if (!better || this.raft.transfer().kind === "refused") return;
    log.warn("the disk of this leader is too slow: it hands over");
    this.schedule();
  }

  /**
   * The disk does not answer, and this node stands still until it does: whoever leads has no lease from now on. If that is
   * `lasting`, it steps down, and says nothing but that: all else may build on what the disk has not done.
   */
  diskStalled(lasting: boolean): void {
    if (this.raft.role !== "leader") return;
    if (!lasting) return this.raft.stall();
    this.raft.resign();
    this.#send(this.raft.takeMessages().filter(({ message, after }) => message.kind === "goodbye" && after === 0));
    this.#parts.transport.push();
  }

  /** Gives the core an input, and answers what that answers; what the core owes after it is done in this turn. */
  update<T>(run: (raft: Raft) => T): T {
    this.#ticker.alert();
    const result = run(this.raft);
    this.schedule();
    return result;
  }

  /** Once the input of this turn is handled, does what the core owes. */
  schedule(): void {
    if (this.#turning || this.#stopped || this.#applier === undefined) return;
    this.#nextTurn.schedule();
  }

  /**
   * What came together has been handed in: does what the core owes, at once where nothing was done a moment ago. Otherwise
   * more may come in this turn, and shares a sync.
   */
  endBatch(): void {
    if (this.#nextTurn.isDue && this.#parts.clock.now() - this.#turnedAt >= TURN_INTERVAL) this.turn();
  }

  /** As {@link endBatch}, for answers. */
  endReplies(): void {
    this.#endWait();
    this.endBatch();
  }

  /** With little under way a client waits for just what came now: does at once what the core owes. */
  #endWait(): void {
    if (this.#nextTurn.isDue && this.raft.isLightlyLoadedLeader) this.turn();
  }

  /** Does now what the core owes. */
  turn(): void {
    this.#nextTurn.cancel();
    if (this.#stopped || this.#turning) return;
    this.#turning = true;
    try {
      for (let rounds = 0; this.raft.hasReady && rounds < 64 && !this.#stopped; rounds++) {
        this.#perform(this.raft.takeReady());
      }
      this.#persistTrust();
    } catch (error) {
      this.#parts.events.failed(error);
      return;
    } finally {
      this.#turning = false;
    }
    this.#turnedAt = this.#parts.clock.now();
    if (this.#stopped) return;
    this.#parts.events.turned(this.raft.leading);
    if (this.raft.hasReady) this.schedule();
  }

  /** Stops at once; what was written is synced. */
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

  /** A log that is not trusted stays so over a restart. */
  #persistTrust(): void {
    const { directory, options } = this.#parts;
    const distrusted = this.raft.mayLackEntries;
    if (distrusted === directory.member.distrusted) return;
    directory.updateMember({ distrusted, lostSynced: distrusted && options.sync ? true : undefined });
  }

  #perform(ready: Ready): void {
    const { events } = this.#parts;
    if (ready.roleChange !== undefined) events.role(ready.roleChange);
    this.#lastTicket = Math.max(this.#lastTicket, ready.ticket);
    if (ready.identity !== undefined) this.#identity = { identity: ready.identity, after: this.#lastTicket };
    const leads = this.raft.role === "leader";
    // Followers write at the same time as their leader; what speaks of a vote waits until that is durable, here as there.
    this.#send(ready.messages);
    if (leads) this.#parts.transport.push();
    this.#writer.write(ready, !leads);
    this.#reportIdentity();
    this.#writer.sync(!leads);
    this.#sendDurable();
    // A leader waits for what a follower has to say of this: before anything is applied.
    if (!leads) this.#send(this.raft.takeMessages());
    this.#parts.transport.push();
    if (ready.membership !== undefined) events.membership(ready.membership);
    this.#apply(ready.committed);
    for (const asked of ready.fetches) this.raft.fetched(asked, this.#read(asked));
    if (ready.install !== undefined) events.install(ready.install.from, ready.install.snapshot);
    for (const read of ready.reads) this.#resolveRead(read.read, read.index);
    for (const notice of ready.notices) events.notice(notice);
    this.#commit = ready.commit;
  }

  /** Whoever leads, or may soon, applies what it has at once. */
  #apply(committed: readonly Entry[]): void {
    if (this.raft.role !== "follower") this.#applier!.push(committed);
    else if (committed.length > 0) this.#applier!.gather(committed);
  }

  #send(messages: readonly Outgoing[]): void {
    const durable = this.#writer.durable;
    for (const outgoing of messages) {
      if (outgoing.after > durable) this.#waiting.push(outgoing);
      else this.#parts.transport.send(outgoing.message);
    }
  }

  /** A member that knows its cluster without a log has lost it: the log that tells it is durable first. */
  #reportIdentity(): void {
    if (this.#identity === undefined || this.#identity.after > this.#writer.durable) return;
    const { identity } = this.#identity;
    this.#identity = undefined;
    this.#parts.events.identity(identity);
  }

  #sendDurable(): void {
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#send(waiting);
  }

  #read(asked: Fetch): Entry[] {
    const { wal } = this.#parts.directory;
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
    const { directory, events } = this.#parts;
    this.raft.tick(this.#ticks());
    try {
      this.#writer.maintain(this.#commit);
      if (++this.#tickCount % CLEANUP_TICKS === 0) directory.wal.tidy();
    } catch (error) {
      this.#ticker.stop();
      events.failed(error);
      return "alone";
    }
    this.turn();
    const activity = this.#activity();
    this.#restingTicks = activity === "idle" ? this.#restingTicks + 1 : 0;
    if (this.#restingTicks === RESTING_TICKS) this.#forgetCached();
    return activity;
  }

  /** Who needs entries from now on reads them from the disk. */
  #forgetCached(): void {
    this.raft.forgetCached();
    this.#parts.directory.wal.forgetCached();
  }

  #activity(): Activity {
    const { clock, options } = this.#parts;
    const wasBusy = this.#commit !== this.#commitAtTick;
    this.#commitAtTick = this.#commit;
    if (this.raft.leader === "") return "alone";
    if (wasBusy) return "busy";
    if (this.raft.role === "leader") return this.raft.hasUncommitted ? "busy" : "idle";
    // A heartbeat that is missing may be the first of many.
    const isHeard = clock.now() - this.leaderContactAt < 3 * options.heartbeatTimeout / HEARTBEATS_PER_TIMEOUT;
    return isHeard ? "idle" : "alone";
  }

  #ticks(): number {
    return Math.floor(this.#parts.clock.now() / TICK_INTERVAL);
  }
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
