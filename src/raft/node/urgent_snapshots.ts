/** Decides when a lack of disk space, or a state that has shrunk, calls for a snapshot that retains no log entries. */
import type { Clock } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";
import type { RaftDirectory } from "../disk/mod.ts";
import type { CheckedOptions } from "../raft_options.ts";
import type { RaftNode } from "./raft_node.ts";
import type { Replica } from "../../ports/journal.ts";

/** The interval of snapshots that may free nothing: after a failure, or for a member that is out of space. */
export const URGENT_INTERVAL: Millis = 5_000;
/** The interval at which a snapshot that takes a large part of a low disk is replaced, in case the state has shrunk. */
const REPLACEMENT_INTERVAL: Millis = 15_000;
/** Less freed memory is not worth a snapshot. */
const FREED_MIN = 16 * 1024 * 1024;

interface Dependencies {
  readonly options: CheckedOptions;
  readonly directory: RaftDirectory;
  readonly node: RaftNode;
  readonly replica: Pick<Replica, "memory">;
  readonly clock: Clock;
}

export class UrgentSnapshots {
  /** As of the last {@link check}. */
  isDue = false;
  readonly #deps: Dependencies;
  #begunAt: Millis = -Infinity;
  /** The smallest size of the log since the last snapshot. */
  #shortestLog = 0;
  #stateBytes = 0;
  /** The most memory that the state has taken since the log was last dropped for its sake. */
  #peak = 0;
  /** Whether the state had shrunk when the last snapshot began. */
  #dropsPeak = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Whether the log may keep entries for lagging members after a snapshot. */
  get allowsTrailingLog(): boolean {
    return !this.#deps.node.lowSpace.isLow && !this.#isAwaited && !this.#dropsPeak;
  }

  /** The size of the newest snapshot. */
  get stateBytes(): number {
    return this.#stateBytes;
  }

  check(): void {
    const { node, clock, directory } = this.#deps;
    const isRecent = clock.now() < this.#begunAt + URGENT_INTERVAL;
    this.#peak = Math.max(this.#peak, this.#memory);
    this.isDue = !isRecent && (this.#isAwaited || this.#hasShrunk);
    if (!node.lowSpace.isLow) return;
    const { wal: { bytes }, budget } = directory;
    this.#shortestLog = Math.min(this.#shortestLog, bytes);
    // A snapshot must free more than it writes, and what the last one could not free waits for the interval.
    const worthwhile = Math.max(this.#stateBytes, Math.min(budget.logSegment, this.#deps.options.segmentBytes));
    this.isDue ||= bytes - (isRecent ? this.#shortestLog : 0) > worthwhile;
    this.isDue ||= this.#stateBytes > budget.slice && clock.now() >= this.#begunAt + REPLACEMENT_INTERVAL;
  }

  begun(): void {
    this.isDue = false;
    this.#dropsPeak = this.#hasShrunk;
    this.#begunAt = this.#deps.clock.now();
    this.#shortestLog = Infinity;
    this.#deps.node.lowSpace.snapshotBegun();
  }

  written(stateBytes: number): void {
    this.#stateBytes = stateBytes;
    if (this.#dropsPeak) this.#peak = 0;
    this.#deps.node.lowSpace.snapshotWritten(stateBytes);
  }

  get #memory(): number {
    return this.#deps.replica.memory?.lasting ?? 0;
  }

  /** A start, and a member that catches up, pass through every state in the log. So a purge helps them only after a snapshot. */
  get #hasShrunk(): boolean {
    return this.#peak - this.#memory > Math.max(FREED_MIN, this.#memory);
  }

  /** Whether a member is out of space. It learns of later removals only from a snapshot. */
  get #isAwaited(): boolean {
    const { raft } = this.#deps.node;
    return raft.livePeers.some(({ disk, match }) => disk === "full" && match < raft.lastIndex);
  }
}
