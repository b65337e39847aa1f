/**
 * A simulated disk for one Raft node. Fault model: writes complete in order, each after a delay. A crash loses an
 * arbitrary part of the writes in flight: any one of the pending hard states may survive, and so may a prefix of the
 * log writes, the last of which may be torn after any entry. Saved snapshots are never lost.
 */
import type { HardState, SnapshotMark } from "../../src/raft/core/mod.ts";
import { LogImage, type LogWrite } from "./raft_log_image.ts";
import type { SeededRandom } from "../support/seeded_random.ts";

/** A snapshot on disk: the mark that the core knows, and the state machine's state. */
export interface SnapshotFile {
  readonly mark: SnapshotMark;
  readonly digest: number;
}

interface PendingWrite {
  readonly ticket: number;
  readonly hardState: HardState | undefined;
  readonly log: LogWrite;
}

/** How many snapshots are kept. */
const SNAPSHOTS_KEPT = 2;

export class RaftDisk {
  incarnation: string;
  identity = "";
  /** Incremented when the disk is rolled back, which may break the promises made since the backup. */
  epoch = 0;
  hardState: HardState = { term: 0, vote: "" };
  /** The durable log. */
  log = new LogImage();
  /** The log as it will be once all writes complete. */
  written = new LogImage();
  /** Newest last. */
  snapshots: SnapshotFile[] = [];
  /** The state machine's persisted state. It may be ahead of the snapshot, but never of the log. */
  machine: SnapshotFile | undefined;
  /** The disk lost entries that it had reported as durable, and the log has not been verified since. */
  distrusted = false;
  #pending: PendingWrite[] = [];

  constructor(incarnation: string) {
    this.incarnation = incarnation;
  }

  get snapshot(): SnapshotFile | undefined {
    return this.snapshots.at(-1);
  }

  write(write: PendingWrite): void {
    this.written.apply(write.log);
    this.#pending.push(write);
  }

  /** Writes up to `ticket` are durable. */
  done(ticket: number): void {
    while (this.#pending.length > 0 && this.#pending[0]!.ticket <= ticket) {
      const { hardState, log } = this.#pending.shift()!;
      if (hardState !== undefined) this.hardState = hardState;
      this.log.apply(log);
    }
  }

  keep(snapshot: SnapshotFile): void {
    this.snapshots.push(snapshot);
    this.snapshots.sort((a, b) => a.mark.index - b.mark.index);
    if (this.snapshots.length > SNAPSHOTS_KEPT) this.snapshots.shift();
  }

  /** Simulates a power loss, which drops an arbitrary part of the writes in flight. */
  crash(random: SeededRandom): void {
    const survivors = random.below(this.#pending.length + 1);
    const hardStates = this.#pending.filter((write) => write.hardState !== undefined);
    const survivor = random.below(hardStates.length + 1);
    if (survivor > 0) this.hardState = hardStates[survivor - 1]!.hardState!;
    this.#pending.forEach(({ log }, i) => {
      if (i < survivors) this.log.apply(log);
      else if (i === survivors && log.restartLogAt === undefined && log.entries.length > 0) {
        this.log.apply(log, random.below(log.entries.length));
      }
    });
    this.#pending = [];
    this.recover();
  }

  /** Returns a backup of the durable state. */
  copy(): RaftDisk {
    const copy = new RaftDisk(this.incarnation);
    const { identity, hardState, machine, distrusted, epoch } = this;
    Object.assign(copy, { identity, hardState, machine, distrusted, epoch, snapshots: this.snapshots.slice() });
    copy.log = this.log.copy();
    copy.recover();
    return copy;
  }

  /** Drops the tail of the log, as a machine crash does when writes are not fsynced. */
  loseEnd(count: number): void {
    const kept = Math.max(this.log.baseIndex, this.snapshot?.mark.index ?? 0, this.log.lastIndex - count);
    this.log.entries.length = kept - this.log.baseIndex;
    this.log.commit = Math.min(this.log.commit, kept);
    if ((this.machine?.mark.index ?? 0) > kept) this.machine = undefined;
    this.distrusted = true;
    this.recover();
  }

  /** Startup recovery: a log that lacks the snapshot's last entry restarts after the snapshot. */
  recover(): void {
    const mark = this.snapshot?.mark;
    if (mark !== undefined && this.log.baseIndex < mark.index && this.log.termAt(mark.index) !== mark.term) {
      this.log.restartAt(mark.index, mark.term);
    }
    const applied = this.machine?.mark.index ?? 0;
    if (applied < (mark?.index ?? 0) || applied > this.log.lastIndex) this.machine = undefined;
    this.written = this.log.copy();
  }
}
