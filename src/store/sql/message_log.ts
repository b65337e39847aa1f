/** A channel's messages in the database, the newest ones also in memory. This file has all that changes them. */
import {
  type ChannelLimits,
  type CompactionRequest,
  type MessageLog,
  type MessageVisitor,
  StoreFailed,
} from "../../ports/store.ts";
import { type Awaitable, isLater, type Millis, type Nanos, type Offset, type Sequence } from "../../protocol/units.ts";
import { exceeds, limitsReached } from "../retention.ts";
import { limitColumns } from "./column_limits.ts";
import { deleteRemoved } from "./compaction.ts";
import { ask, BACKGROUND_TIMEOUT, execute, type SqlContext } from "./context.ts";
import { eraseRow } from "./erasure.ts";
import type { GapRecord } from "./gap_record.ts";
import type { LogView } from "./log_view.ts";
import { PageReader } from "./page_reader.ts";
import { RecentMessages } from "./recent_messages.ts";
import { RowBatch } from "./row_batch.ts";
import { type SizesMark, StoredSizes } from "./stored_sizes.ts";
import { TimeSearch } from "./time_search.ts";
import { channelTitle } from "../../protocol/channel_labels.ts";

/** The rows deleted per statement. More would delay other statements. */
const DELETED_AT_ONCE = 5000;
/** Bounds the number of DELETE statements for a channel with large sequence gaps. */
const MOST_STEPS = 1000;

/** What recovery found. */
export interface FoundMessages {
  readonly sizes: StoredSizes;
  readonly last: Sequence;
  readonly lastTimestamp: Nanos;
}

/** The values in the channel's row. */
export interface StoredChannel {
  readonly limits: ChannelLimits;
  readonly last: Sequence;
}

export class SqlMessageLog implements MessageLog, LogView {
  first: Sequence = 0;
  last: Sequence = 0;
  lastTimestamp: Nanos = 0n;
  readonly #context: SqlContext;
  readonly #gaps: GapRecord;
  #limits: ChannelLimits;
  sizes = new StoredSizes();
  readonly recent = new RecentMessages();
  readonly #pages: PageReader;
  readonly #times: TimeSearch;
  written: Sequence = 0;
  #writtenTimestamp: Nanos = 0n;
  /** The rollback point for a failed write. */
  #mark: SizesMark = this.sizes.mark();
  /** The value of {@link first} at `#mark`. */
  #markedFirst: Sequence = 0;
  /** Sequences below this were evicted explicitly, and stay evicted after a rollback. */
  #floor: Sequence = 0;
  /** Failed writes up to this sequence are in doubt: the database may still commit them, even after later writes. */
  #inDoubtUntil: Sequence = 0;
  /** Messages appended during a failed write are rolled back too. The next flush throws this error. */
  #lost: StoreFailed | undefined;
  #flushing: Promise<void> | undefined;
  #deleting: Promise<void> | undefined;
  #compaction: { readonly done: Promise<boolean>; isStopped: boolean } | undefined;
  /** The gap before this sequence is one of removed messages. */
  #resumesAt: Sequence = 0;
  #isEnding = false;
  /** Rows below are deleted. */
  #deletedBefore: Sequence = 0;
  /** The `maxseq` of the channel's row, which preserves the last sequence when no messages remain. */
  #storedLast: Sequence = 0;
  /** The limits in the channel's row. */
  #storedLimits: ChannelLimits;
  #used = false;
  #warned = false;

  constructor(
    readonly channel: string,
    readonly id: number,
    limits: ChannelLimits,
    context: SqlContext,
    gaps: GapRecord,
  ) {
    this.#gaps = gaps;
    this.#limits = this.#storedLimits = limits;
    this.#context = context;
    this.#pages = new PageReader(this, context);
    this.#times = new TimeSearch(this, context);
  }

  get count(): number {
    return this.sizes.count;
  }

  get bytes(): number {
    return this.sizes.bytes;
  }

  /** Installs the recovered state, then evicts by limits and below `expired`. */
  adopt({ sizes, last, lastTimestamp }: FoundMessages, expired: Sequence, stored: StoredChannel): void {
    this.sizes = sizes;
    this.#deletedBefore = sizes.first;
    this.last = this.written = last;
    this.lastTimestamp = this.#writtenTimestamp = lastTimestamp;
    this.#storedLimits = stored.limits;
    this.#storedLast = stored.last;
    this.#setFirst();
    if (sizes.count > 0) this.#gaps.addLoss(sizes.last + 1, last, this.first);
    while (exceeds(this.count, this.bytes, this.#limits)) this.#evict(this.first + 1);
    this.evictBefore(expired);
    this.#setRollbackPoint(this.sizes.mark(), this.first);
  }

  append(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: Offset, end: Offset): void {
    if (this.#lost !== undefined) throw this.#lost;
    if (sequence <= this.last) return;
    if (sequence > this.last + 1 && sequence !== this.#resumesAt) this.skipTo(sequence);
    this.sizes.add(sequence, this.recent.append(sequence, timestamp, fields, start, end));
    if (this.count === 1) this.first = sequence;
    this.last = sequence;
    this.lastTimestamp = timestamp;
    if (!exceeds(this.count, this.bytes, this.#limits)) return;
    if (!this.#warned) {
      this.#warned = true;
      this.#context.log.warn(limitsReached(this.channel, this.count, this.bytes, this.#limits));
    }
    while (exceeds(this.count, this.bytes, this.#limits)) this.#evict(this.first + 1);
  }

  #evict(before: Sequence): void {
    this.sizes.evictBefore(before);
    this.#setFirst();
  }

  #setFirst(): void {
    this.first = this.count > 0 ? this.sizes.first : this.last > 0 ? this.last + 1 : 0;
  }

  setLimits(limits: ChannelLimits): void {
    this.#limits = limits;
  }

  evictBefore(sequence: Sequence): void {
    const limit = Math.min(sequence, this.last + 1);
    if (limit <= this.first) return;
    this.#evict(limit);
    this.#floor = limit;
  }

  /** An explicit purge is not repeated after a restart, so its rows must go. A deletion in flight may end below them. */
  async persistEvictions(): Promise<void> {
    await this.#deleting;
    await this.tidy();
  }

  flush(): Awaitable<void> {
    if (this.#flushing !== undefined) return this.#flushing.then(() => this.flush(), () => this.flush());
    const lost = this.#lost;
    this.#lost = undefined;
    if (lost !== undefined) throw lost;
    if (this.last === this.written) return;
    return this.#flushing = this.#flush().finally(() => this.#flushing = undefined);
  }

  async #flush(): Promise<void> {
    const { first, last, lastTimestamp } = this;
    const mark = this.sizes.mark();
    const rows = new RowBatch();
    this.recent.copyFrom(Math.max(this.written + 1, first), this.id, rows);
    if (rows.count > 0) {
      try {
        const inDoubtAfter = this.written < this.#inDoubtUntil ? this.written : undefined;
        const recorded = this.#gaps.flush();
        if (isLater(recorded)) await recorded;
        await this.#context.writer.write({ channel: this.id, name: this.channel, rows, inDoubtAfter });
      } catch (error) {
        this.#inDoubtUntil = Math.max(this.#inDoubtUntil, last);
        if (this.last > last && error instanceof StoreFailed) this.#lost = error;
        this.#rollBack();
        throw error;
      }
      if (this.#deletedBefore === 0) this.#deletedBefore = rows.sequences[0]!;
    }
    this.written = last;
    this.#writtenTimestamp = lastTimestamp;
    this.#setRollbackPoint(mark, first);
    if (this.#deletable - this.#deletedBefore > DELETED_AT_ONCE) this.tidy().catch(() => {});
  }

  /** Drops the unwritten messages and restores those that they evicted. */
  #rollBack(): void {
    this.sizes.restore(this.#mark);
    this.recent.forgetAfter(this.written);
    this.last = this.written;
    this.lastTimestamp = this.#writtenTimestamp;
    this.sizes.evictBefore(this.#floor);
    this.#setFirst();
  }

  /** Makes `mark`, taken when the first sequence was `first`, the rollback point. Earlier evictions become final. */
  #setRollbackPoint(mark: SizesMark, first: Sequence): void {
    this.#mark = this.sizes.release(mark);
    this.#markedFirst = first;
    this.recent.trim(first, this.written, false);
  }

  /** Rows below are not needed any more. */
  get #deletable(): Sequence {
    return Math.min(Math.max(this.#markedFirst, this.#floor), this.written + 1);
  }

  /**
   * Deletes evicted rows, and updates the limits and last sequence in the channel's row. Rejects with StoreFailed,
   * leaving the rest to the next call.
   */
  tidy(): Promise<void> {
    return this.#deleting ??= this.#tidy().finally(() => this.#deleting = undefined);
  }

  /** Like {@link tidy}, for shutdown: no other request is waiting, so one faster statement deletes everything. */
  async finish(): Promise<void> {
    this.#isEnding = true;
    await this.#stopCompaction();
    await this.#deleting?.catch(() => {});
    await this.tidy();
  }

  async #tidy(): Promise<void> {
    const limits = this.#limits;
    if (String(limitColumns(limits)) !== String(limitColumns(this.#storedLimits))) {
      const text = "UPDATE Channels SET maxmsgs = ?, maxbytes = ?, maxage = ? WHERE id = ?";
      await execute(this.#context, [[text, ...limitColumns(limits), this.id]], BACKGROUND_TIMEOUT);
      this.#storedLimits = limits;
    }
    const until = this.#deletable;
    const last = this.written;
    if (until > last && last !== this.#storedLast) {
      await execute(
        this.#context,
        [["UPDATE Channels SET maxseq = ? WHERE id = ?", last, this.id]],
        BACKGROUND_TIMEOUT,
      );
      this.#storedLast = last;
    }
    const step = Math.max(DELETED_AT_ONCE, Math.ceil((until - this.#deletedBefore) / MOST_STEPS));
    while (this.#deletedBefore > 0 && this.#deletedBefore < until) {
      const before = this.#isEnding ? until : Math.min(until, this.#deletedBefore + step);
      await execute(
        this.#context,
        [["DELETE FROM Messages WHERE id = ? AND seq < ?", this.id, before]],
        BACKGROUND_TIMEOUT,
      );
      this.#deletedBefore = before;
    }
  }

  get footprint(): number {
    return this.bytes;
  }

  async compact(request: CompactionRequest): Promise<boolean> {
    await this.#stopCompaction();
    const compaction = { isStopped: this.#isEnding, done: Promise.resolve(true) };
    compaction.done = this.#compact(request, () => compaction.isStopped);
    this.#compaction = compaction;
    return await compaction.done;
  }

  async #compact(request: CompactionRequest, isStopped: () => boolean): Promise<boolean> {
    const sizes = this.sizes;
    const remove = async (condition: string, sequences: readonly Sequence[]) => {
      await this.#gaps.begin(sizes, this.last);
      await execute(
        this.#context,
        [[`DELETE FROM Messages WHERE id = ${this.id} AND ${condition}`]],
        BACKGROUND_TIMEOUT,
      );
      sizes.remove(sequences);
      this.#setFirst();
    };
    const last = Math.min(sizes.last, this.written);
    try {
      await deleteRemoved({ sizes, first: this.first, last, isStopped, delete: remove }, request);
      return true;
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
      this.#context.log.warn(`${channelTitle(this.channel)} will be compacted later: ${error.message}`);
      return false;
    }
  }

  /** Sequences may be used again after a truncation, so no deletion may outlive it. */
  async #stopCompaction(): Promise<void> {
    const compaction = this.#compaction;
    if (compaction === undefined) return;
    compaction.isStopped = true;
    await compaction.done;
  }

  wasCompacted(sequence: Sequence): boolean {
    return this.#gaps.wasCompacted(sequence);
  }

  async skipRemoved(sequence: Sequence): Promise<boolean> {
    if (this.count === 0) return false;
    await this.#gaps.begin(this.sizes, this.last);
    this.#resumesAt = sequence;
    return true;
  }

  read(from: Sequence, to: Sequence, maxBytes: number, visit: MessageVisitor): Awaitable<Sequence> {
    this.#used = true;
    return this.#pages.read(from, to, maxBytes, visit);
  }

  sequenceAt(timestamp: Nanos): Promise<Sequence> {
    return this.searchFrom(0, timestamp);
  }

  searchFrom(from: Sequence, timestamp: Nanos): Promise<Sequence> {
    return this.#times.searchFrom(from, timestamp);
  }

  async erase(sequence: Sequence): Promise<void> {
    await this.flush();
    await eraseRow(this.#context, this.#pages, this, sequence);
    this.#pages.invalidate();
  }

  async forgetAfter(sequence: Sequence): Promise<void> {
    if (sequence >= this.last) return;
    await this.flush();
    await this.#quiet();
    if (sequence < this.first) return await this.empty(sequence + 1);
    const text = "SELECT timestamp FROM Messages WHERE id = ? AND seq <= ? ORDER BY seq DESC LIMIT 1";
    const [row] = await ask(this.#context, text, this.id, sequence);
    await execute(this.#context, [
      ["DELETE FROM Messages WHERE id = ? AND seq > ?", this.id, sequence],
      ["UPDATE Channels SET maxseq = 0 WHERE id = ?", this.id],
    ]);
    this.sizes.forgetAfter(sequence);
    const last = this.sizes.last;
    this.recent.forgetAfter(last);
    if (this.wasCompacted(sequence)) this.#resumesAt = sequence + 1;
    this.#restart(last, BigInt(String(row?.[0] ?? 0)), 0);
  }

  skipTo(sequence: Sequence): void {
    this.#gaps.addLoss(this.last + 1, sequence - 1, this.first);
    this.last = sequence - 1;
    this.#setFirst();
  }

  async empty(restartAt: Sequence = 0): Promise<void> {
    await this.#quiet();
    const last = restartAt > 0 ? restartAt - 1 : 0;
    await execute(this.#context, [
      ["DELETE FROM Messages WHERE id = ?", this.id],
      ["UPDATE Channels SET maxseq = ? WHERE id = ?", last, this.id],
    ]);
    this.sizes.clear();
    this.recent.forgetAfter(0);
    this.#floor = this.#deletedBefore = 0;
    this.#restart(last, 0n, last);
  }

  /** Resets the state after a truncation: the database matches memory and ends at `last`. */
  #restart(last: Sequence, time: Nanos, storedLast: Sequence): void {
    this.last = this.written = last;
    this.lastTimestamp = this.#writtenTimestamp = time;
    this.#storedLast = storedLast;
    this.#gaps.forgetAfter(this.count === 0 ? 0 : last);
    this.#lost = undefined;
    this.#pages.invalidate();
    this.#times.invalidate();
    this.#setFirst();
    this.#setRollbackPoint(this.sizes.mark(), this.first);
  }

  /** Waits for the flushes and deletions in flight. Their own callers receive their errors. */
  async #quiet(): Promise<void> {
    await this.#stopCompaction();
    while (this.#flushing !== undefined || this.#deleting !== undefined) {
      await this.#flushing?.catch(() => {});
      await this.#deleting?.catch(() => {});
    }
  }

  /** Called when the channel is deleted. Waits for the statements in flight and drops the cache. */
  async close(): Promise<void> {
    this.#isEnding = true;
    await this.#quiet();
    this.#pages.invalidate();
  }

  /** Frees idle caches and deletes evicted rows. */
  async maintain(now: Millis): Promise<void> {
    this.#pages.maintain(now);
    if (!this.#used) this.recent.trim(this.first, this.written, true);
    this.#used = false;
    await this.tidy();
  }
}
