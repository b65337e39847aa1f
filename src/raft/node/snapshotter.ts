/** Takes a snapshot when the log has grown, and installs another node's snapshot when this node is too far behind. */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { MessageSource, Replica } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { Random } from "../../ports/random.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Entry, NodeId, SnapshotMark } from "../core/mod.ts";
import type { RaftDirectory } from "../disk/mod.ts";
import type { CheckedOptions } from "../raft_options.ts";
import { Abandoned, type Backfill, type IsDeleted, type Snapshot, type SnapshotTransfer } from "../snapshots/mod.ts";
import type { EntryApplier } from "./entry_applier.ts";
import type { RaftNode } from "./raft_node.ts";
import type { StateDigests } from "./state_digests.ts";
import { URGENT_INTERVAL, UrgentSnapshots } from "./urgent_snapshots.ts";
import { FileFailed, isShortage } from "../../ports/files.ts";
import { SLICE_TIME, yieldAfter } from "../../ports/time_slices.ts";
import { reportOversized } from "./oversized_state.ts";
import { RECORD_HEADER } from "../log/mod.ts";

export interface SnapshotterDependencies {
  readonly options: CheckedOptions;
  readonly directory: RaftDirectory;
  readonly node: RaftNode;
  readonly applier: EntryApplier;
  readonly replica: Replica;
  readonly transfer: SnapshotTransfer;
  readonly backfill: Backfill;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly digests: StateDigests;
  /** Considers only the committed part of the log. */
  readonly isDeleted: IsDeleted;
  pinned(): { readonly index: number; readonly term: number } | undefined;
  /** Another node's snapshot has replaced the state. */
  installed(): void;
  stopped(): boolean;
  failed(error: unknown): void;
}

/** The default thresholds exceed this size, so only lower ones can take snapshots of a smaller state sooner. */
const SMALL_STATE = 256 * 1024;
const RETRY_INTERVAL: Millis = 1000;
/** A failed snapshot is retried after one second, with the interval doubling up to this limit. */
const MAX_RETRY_INTERVAL: Millis = 60_000;
/** How long an installation waits to compact the log first. */
const IDLE_TIMEOUT: Millis = 10_000;
const IDLE_CHECK_INTERVAL: Millis = 20;

export class Snapshotter {
  readonly #deps: SnapshotterDependencies;
  #lastIndex: number;
  #entries: number;
  #bytes = 0;
  #bytesLimit = 0;
  #entriesLimit = 0;
  /** The index of the state that is being restored, or was restored last. */
  wantedIndex = 0;
  #isTaking = false;
  #isUsable = false;
  #replacing: Promise<void> = Promise.resolve();
  #isVerifying = false;
  /** Whether a fetched snapshot waits for the work on this node's own state to end. */
  #isSuperseded = false;
  /** The time at which a failed snapshot is retried, however little has been applied since. */
  #retryAt: Millis = Infinity;
  #retryAfter: Millis = 0;
  readonly #urgent: UrgentSnapshots;
  readonly #pause = (): Promise<void> => yieldAfter(this.#deps.clock, SLICE_TIME);

  constructor(deps: SnapshotterDependencies) {
    this.#deps = deps;
    this.#lastIndex = deps.directory.snapshot?.mark.index ?? 0;
    this.#entries = 0;
    this.#drawLimits();
    this.#urgent = new UrgentSnapshots(deps);
    this.#urgent.written(deps.directory.snapshot?.state.length ?? 0);
  }

  /** The index of the newest snapshot. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  /**
   * Restores the newest snapshot, fetching missing messages in the background. Until it is done, this node neither
   * campaigns nor applies entries.
   */
  async recover(): Promise<void> {
    try {
      if (await this.#exclusively(() => this.#restoreOwn())) this.#becomeUsable();
    } catch (error) {
      if (!this.#deps.stopped()) this.#deps.failed(error);
    }
  }

  /** Whether the state is at the newest snapshot or later. */
  get isUsable(): boolean {
    return this.#isUsable;
  }

  /**
   * The message source for this node's own snapshot. Its messages were durable before the snapshot was. If an intact
   * store lacks them and the log deletes their channel, that deletion was applied before this start, so they are not
   * needed.
   */
  get ownSource(): MessageSource {
    const { backfill, isDeleted, directory, replica } = this.#deps;
    if (directory.member.isStoreUnverified || replica.damages.length > 0) return backfill;
    return {
      fetch: (channel, incarnation, from, to, take) => backfill.fetch(channel, incarnation, from, to, take, isDeleted),
      agrees: (channel, incarnation, first, last) => backfill.agrees(channel, incarnation, first, last),
    };
  }

  /** Returns false if it was interrupted or has already been done. */
  async #restoreOwn(): Promise<boolean> {
    if (this.#isUsable) return false;
    const { directory, node, replica } = this.#deps;
    const { snapshot } = directory;
    if (directory.member.renewal === "begun") {
      if (!await this.#untilDone(() => replica.empty())) return false;
      if (!await this.#whenWritable(() => directory.updateMember({ renewal: undefined }))) return false;
    }
    if (directory.member.isStoreUnverified) replica.doubt();
    if (snapshot === undefined) return true;
    node.update((raft) => raft.setElectable(false));
    this.wantedIndex = snapshot.mark.index;
    reportOversized(this.#deps, snapshot.state);
    if (!await this.#untilSuperseded(() => replica.restore(snapshot.state, this.ownSource))) return false;
    this.#recordDigest(snapshot.mark);
    return !directory.member.isStoreUnverified || await this.#untilSuperseded(() => this.#markVerified());
  }

  /** The state now equals a snapshot or the empty state, so entries may be applied to it. */
  #becomeUsable(): void {
    const { directory, node, applier, log } = this.#deps;
    this.#isUsable = true;
    directory.releaseSnapshotStates();
    node.update((raft) => raft.setElectable(true));
    directory.report.tell(log);
    applier.release();
  }

  /** Serialises replacements of the state, which would otherwise mix two states. */
  #exclusively<T>(run: () => Promise<T>): Promise<T> {
    const mine = this.#replacing.then(run);
    this.#replacing = mine.then(() => {}, () => {});
    return mine;
  }

  /**
   * Deletes the unverified data once this node has caught up, because whatever the state does not know then is not this
   * cluster's. Until that is done, every start verifies the store again.
   */
  async dropUnverified(): Promise<void> {
    if (this.#isVerifying) return;
    this.#isVerifying = true;
    await this.#exclusively(async () => {
      const { applier, replica, directory } = this.#deps;
      if (!this.#isUsable || !directory.member.isStoreUnverified) return;
      await applier.hold();
      if (await this.#untilSuperseded(() => replica.endDoubt())) {
        await this.#untilSuperseded(() => this.#markVerified());
      }
      applier.release();
    });
    this.#isVerifying = false;
  }

  /** Durably records that the store matches this node's state. */
  async #markVerified(): Promise<void> {
    await this.#deps.replica.settle();
    this.#deps.directory.updateMember({ isStoreUnverified: false });
  }

  /**
   * Counts applied entries. A snapshot is due once the log has reached a threshold and the last snapshot's size. Snapshots
   * then write no more than the log, and a start replays no more than it restores.
   */
  applied(entry: Entry, count: number, bytes: number): void {
    this.#entries += count;
    this.#bytes += bytes;
    const { stateBytes } = this.#urgent;
    const hasGrown = (this.#entries >= this.#entriesLimit || this.#bytes >= this.#bytesLimit) &&
      (stateBytes < SMALL_STATE || this.#bytes + RECORD_HEADER * this.#entries >= stateBytes);
    const isDue = hasGrown ||
      this.#deps.clock.now() >= this.#retryAt || this.#urgent.isDue;
    if (this.#isTaking || !isDue) return;
    void this.take(entry.index);
  }

  /** Takes a snapshot that a lack of space calls for, even if no more entries are applied. */
  tick(): void {
    if (this.#isTaking || this.#retryAt !== Infinity) return;
    const { idleAt = 0 } = this.#deps.applier;
    this.#urgent.check();
    if (this.#urgent.isDue && idleAt > this.#lastIndex) void this.take(idleAt);
  }

  /** Takes a snapshot at `index`, the applied index. A failure changes nothing. Without `mayTrail` no entry is retained. */
  async take(index: number, mayTrail = true): Promise<void> {
    const { directory, replica, node, applier, log } = this.#deps;
    const term = directory.wal.term(index);
    if (term === undefined || this.#isTaking) return;
    this.#isTaking = true;
    this.#urgent.begun();
    this.#drawLimits();
    this.#retryAt = Infinity;
    try {
      const { identity } = directory.member;
      const mark: SnapshotMark = { index, term, membership: applier.membership, identity };
      const state = await replica.snapshot();
      await replica.settle();
      if (this.#deps.stopped()) return;
      // An older snapshot is dead bytes, which may take only a share of the disk.
      const keep = state.length > directory.budget.slice ? 1 : undefined;
      const write = () => directory.snapshots.write({ mark, state }, this.#deps.pinned, this.#pause, keep);
      await node.lowSpace.lend(state.length, write);
      // Another node's snapshot may have been installed in the meantime.
      this.#lastIndex = Math.max(this.#lastIndex, index);
      this.#retryAfter = 0;
      this.#urgent.written(state.length);
      log.debug(`took snapshot ${index} of ${state.length} bytes`);
      if (this.#deps.stopped()) return;
      const trailingAfter = mayTrail && this.#urgent.allowsTrailingLog ? this.#trailingAfter() : index;
      node.update((raft) => raft.snapshotTaken(mark, trailingAfter));
      // A state that this node built from the log contains no unverified channel.
      if (directory.member.isStoreUnverified) void this.dropUnverified();
    } catch (error) {
      node.lowSpace.spend(error as Error);
      const { isLow } = node.lowSpace;
      if (!isLow || this.#retryAfter === 0) log.error(`Unable to take a snapshot: ${(error as Error).message}`);
      const longest = isLow ? URGENT_INTERVAL : MAX_RETRY_INTERVAL;
      this.#retryAfter = Math.min(Math.max(RETRY_INTERVAL, 2 * this.#retryAfter), longest);
      this.#retryAt = this.#deps.clock.now() + this.#retryAfter;
      this.#retryLater(this.#retryAfter);
    } finally {
      this.#isTaking = false;
    }
  }

  /** Returns the index after which the log's entries fit into `trailingBytes`. */
  #trailingAfter(): number {
    const { directory: { wal, budget }, options } = this.#deps;
    let index = wal.lastIndex;
    for (let bytes = 0; index > wal.baseIndex; index--) {
      bytes += wal.bytesBetween(index, index);
      if (bytes > Math.min(options.trailingBytes, budget.trailingLog)) break;
    }
    return index;
  }

  /** Retries even if no more entries are applied, so that the log is still compacted. */
  #retryLater(after: Millis): void {
    const { clock, applier, stopped } = this.#deps;
    clock.wakeAt(clock.now() + after, () => {
      if (stopped() || this.#isTaking || clock.now() < this.#retryAt) return;
      const index = applier.idleAt;
      if (index === undefined) this.#retryLater(RETRY_INTERVAL);
      else void this.take(index);
    });
  }

  /** Fetches and installs the snapshot that the leader has announced. */
  async install(from: NodeId, mark: SnapshotMark): Promise<void> {
    const { log, transfer, backfill, node } = this.#deps;
    try {
      // The log cannot be compacted during the installation, whose messages may need its space.
      if (!node.lowSpace.isAmple) await this.#compactLog();
      log.notice(`fetching snapshot ${mark.index} from node ${JSON.stringify(from)}`);
      const snapshot = await transfer.fetch(mark, from, this.#pause);
      if (snapshot === undefined || this.#deps.stopped()) return this.#giveUp();
      // The messages that this node's own snapshot lacks are no longer needed.
      if (!this.#isUsable) backfill.interrupt();
      this.#isSuperseded = true;
      await this.#exclusively(() => this.#replaceBy(snapshot));
    } catch (error) {
      if (!this.#deps.stopped()) this.#deps.failed(error);
    }
  }

  /** First waits for a snapshot that is being taken, and for the entries that are being applied. */
  async #compactLog(): Promise<void> {
    const { applier, clock, stopped } = this.#deps;
    const isBusy = () => this.#isTaking || (applier.idleAt === undefined && !applier.isHeld);
    for (const end = clock.now() + IDLE_TIMEOUT; isBusy() && !stopped() && clock.now() < end;) {
      await sleep(clock, IDLE_CHECK_INTERVAL);
    }
    const { idleAt = 0 } = applier;
    if (idleAt > this.#lastIndex) await this.take(idleAt, false);
  }

  async #replaceBy(announced: Snapshot): Promise<void> {
    const { node, applier, log, directory } = this.#deps;
    this.#isSuperseded = false;
    await applier.hold();
    if (!node.update((raft) => raft.mayInstall(announced.mark))) return this.#resume();
    // An interruption leaves a store with parts of both states.
    if (!await this.#whenWritable(() => directory.updateMember({ isStoreUnverified: true }))) return;
    const snapshot = await this.#restoreNewest(announced);
    if (snapshot === undefined) return this.#giveUp();
    const { mark } = snapshot;
    // A stopped node must not write its log. The next start resumes from the snapshot.
    if (!await this.#whenWritable(() => directory.updateMember({ isStoreUnverified: false }))) return;
    this.#lastIndex = mark.index;
    this.#urgent.written(snapshot.state.length);
    this.#recordDigest(mark);
    this.#drawLimits();
    applier.replaced(mark);
    node.update((raft) => raft.snapshotInstalled(mark));
    log.notice(`installed snapshot ${mark.index}`);
    this.#deps.installed();
    this.#becomeUsable();
  }

  /**
   * Restores and stores the snapshot, or a newer one if it does not fit on the disk: its data may have been removed since.
   * Returns the one that it has stored, or `undefined` if it was interrupted.
   */
  async #restoreNewest(snapshot: Snapshot): Promise<Snapshot | undefined> {
    const { node, transfer, backfill, replica } = this.#deps;
    let isFull = false;
    replica.doubt();
    // A failed flush may have dropped restored messages, so both steps are repeated.
    const isDone = await this.#untilDone(async () => {
      const offered = isFull ? node.raft.newerSnapshot : undefined;
      const newer = offered && await transfer.fetch(offered.snapshot, offered.from, this.#pause);
      if (newer !== undefined) {
        snapshot = newer;
        node.update((raft) => raft.installInstead(newer.mark));
        // A channel of the earlier snapshot may have been deleted or recreated.
        replica.doubt();
      }
      this.wantedIndex = snapshot.mark.index;
      node.lowSpace.snapshotFetched(snapshot.state.length);
      try {
        await replica.restore(snapshot.state, backfill);
        await replica.settle();
        if (!this.#deps.stopped()) await this.#store(snapshot);
      } catch (error) {
        isFull ||= (error instanceof StoreFailed || error instanceof FileFailed) && error.code === "full";
        if (!isFull) throw error;
        node.lowSpace.spend(error as Error);
        node.setDisk("store", "full");
        transfer.discard();
        throw error;
      }
    });
    if (isFull) node.setDisk("store", "ok");
    return isDone ? snapshot : undefined;
  }

  /** Only a lack of space or of file descriptors is worth a retry. */
  async #store(snapshot: Snapshot): Promise<void> {
    const { directory, transfer, pinned, failed, node } = this.#deps;
    transfer.finish();
    try {
      await node.lowSpace.lend(snapshot.state.length, () => directory.snapshots.write(snapshot, pinned, this.#pause));
    } catch (error) {
      if (!isShortage(error)) failed(error);
      throw error;
    }
  }

  #recordDigest({ index }: SnapshotMark): void {
    const { digests, replica } = this.#deps;
    digests.clear();
    digests.record(index, replica.digest);
  }

  #giveUp(): void {
    if (this.#deps.stopped()) return;
    this.#deps.node.update((raft) => raft.snapshotFailed());
    this.#resume();
  }

  /** Resumes with the current state, or with its recovery if there is none yet. */
  #resume(): void {
    if (this.#isUsable) this.#deps.applier.release();
    else void this.recover();
  }

  /** Retries until `run` succeeds. Returns false if this server stops or a newer snapshot supersedes the work. */
  async #untilDone(run: () => unknown): Promise<boolean> {
    for (let logged = "";;) {
      try {
        await run();
        return !this.#deps.stopped();
      } catch (error) {
        if (this.#deps.stopped() || error instanceof Abandoned) return false;
        const { message } = error as Error;
        if (message !== logged) this.#deps.log.error(`Unable to restore from a snapshot, trying again: ${message}`);
        logged = message;
        await sleep(this.#deps.clock, RETRY_INTERVAL);
      }
    }
  }

  /** Work on this node's own state yields to a fetched snapshot, which may free the space that the work lacks. */
  #untilSuperseded(run: () => unknown): Promise<boolean> {
    return this.#untilDone(() => {
      if (this.#isSuperseded) throw new Abandoned();
      return run();
    });
  }

  /** Retries `write` while space or file descriptors are lacking. Returns false if this server stops. */
  async #whenWritable(write: () => unknown): Promise<boolean> {
    const { clock, log, stopped } = this.#deps;
    for (let isFirst = true; !stopped(); isFirst = false) {
      try {
        await write();
        break;
      } catch (error) {
        if (!isShortage(error)) throw error;
        if (isFirst) log.error(`Unable to restore from a snapshot, trying again: ${error.message}`);
        await sleep(clock, RETRY_INTERVAL);
      }
    }
    return !stopped();
  }

  /** Raises the thresholds at random by up to half, so that the nodes do not take snapshots at the same time. */
  #drawLimits(): void {
    const { options, random, directory: { budget } } = this.#deps;
    const spread = 1 + random.below(1000) / 2000;
    this.#entries = 0;
    this.#bytes = 0;
    this.#entriesLimit = Math.ceil(options.snapshotEntries * spread);
    this.#bytesLimit = Math.ceil(Math.min(options.snapshotBytes, budget.snapshotInterval) * spread);
  }
}
