/** A channel's messages in the database, the newest ones also in memory. */
// long: whatever changes which messages there are is in one place
import { bytesOf, DatabaseFailed } from "../../ports/database.ts";
import {
  type ChannelLimits,
  type CompactionRequest,
  type MessageLog,
  type MessageVisitor,
  StoreFailed,
} from "../../ports/store.ts";
import { eraseContent } from "../../protocol/erased_message.ts";
import { type Awaitable, isLater, type Millis, type Nanos, type Offset, type Sequence } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/varint.ts";
import { ReadCursor } from "../memory/mod.ts";
import { exceeds, limitsReached } from "../retention.ts";
import { deleteRemoved } from "./compaction.ts";
import { ask, BACKGROUND_TIMEOUT, type SqlContext, storeFailure } from "./context.ts";
import type { GapRecord } from "./gap_record.ts";
import { type Page, ReadAhead, visitPage } from "./read_ahead.ts";
import { RecentMessages } from "./recent_messages.ts";
import { RowBatch } from "./row_batch.ts";
import { type SizesMark, StoredSizes } from "./stored_sizes.ts";

/** Rows read by one query at most. */
const PAGE_ROWS = 4096;
/** The rows deleted per statement. More would delay other statements. */
const DELETED_AT_ONCE = 5000;
const LARGEST_INTEGER = 2 ** 31 - 1;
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

export class SqlMessageLog implements MessageLog {
  first: Sequence = 0;
  last: Sequence = 0;
  lastTimestamp: Nanos = 0n;
  readonly #context: SqlContext;
  readonly #gaps: GapRecord;
  #limits: ChannelLimits;
  #sizes = new StoredSizes();
  readonly #recent = new RecentMessages();
  readonly #ahead: ReadAhead;
  /** Up to here everything is in the database. */
  #written: Sequence = 0;
  #writtenTimestamp: Nanos = 0n;
  /** The rollback point for a failed write. */
  #mark: SizesMark = this.#sizes.mark();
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
  /** Incremented to invalidate page reads in flight. */
  #epoch = 0;
  /** The limits in the channel's row. */
  #storedLimits: ChannelLimits;
  /** The cached timestamp of the message at {@link first}. */
  #firstTime: { readonly sequence: Sequence; readonly time: Nanos } | undefined;
  #loading: { readonly from: Sequence; readonly to: Sequence; readonly done: Promise<void> } | undefined;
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
    this.#ahead = new ReadAhead(context.pages);
  }

  get count(): number {
    return this.#sizes.count;
  }

  get bytes(): number {
    return this.#sizes.bytes;
  }

  /** Installs the recovered state, then evicts by limits and below `expired`. */
  adopt({ sizes, last, lastTimestamp }: FoundMessages, expired: Sequence, stored: StoredChannel): void {
    this.#sizes = sizes;
    this.#deletedBefore = sizes.first;
    this.last = this.#written = last;
    this.lastTimestamp = this.#writtenTimestamp = lastTimestamp;
    this.#storedLimits = stored.limits;
    this.#storedLast = stored.last;
    this.#setFirst();
    if (sizes.count > 0) this.#gaps.addLoss(sizes.last + 1, last, this.first);
    while (exceeds(this.count, this.bytes, this.#limits)) this.#evict(this.first + 1);
    this.evictBefore(expired);
    this.#setRollbackPoint(this.#sizes.mark(), this.first);
  }

  append(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: Offset, end: Offset): void {
    if (this.#lost !== undefined) throw this.#lost;
    if (sequence <= this.last) return;
    if (sequence > this.last + 1 && sequence !== this.#resumesAt) this.skipTo(sequence);
    this.#sizes.add(sequence, this.#recent.append(sequence, timestamp, fields, start, end));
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
    this.#sizes.evictBefore(before);
    this.#setFirst();
  }

  #setFirst(): void {
    this.first = this.count > 0 ? this.#sizes.first : this.last > 0 ? this.last + 1 : 0;
  }

  setLimits(limits: ChannelLimits): void {
    this.#limits = limits;
  }

  evictBefore(sequence: Sequence, durably = false): void {
    const limit = Math.min(sequence, this.last + 1);
    if (limit <= this.first) return;
    this.#evict(limit);
    this.#floor = limit;
    // An explicit purge is not repeated after a restart, so its rows are deleted now. Maintenance retries a failure.
    if (durably) this.tidy().catch(() => {});
  }

  flush(): Awaitable<void> {
    if (this.#flushing !== undefined) return this.#flushing.then(() => this.flush(), () => this.flush());
    const lost = this.#lost;
    this.#lost = undefined;
    if (lost !== undefined) throw lost;
    if (this.last === this.#written) return;
    return this.#flushing = this.#flush().finally(() => this.#flushing = undefined);
  }

  async #flush(): Promise<void> {
    const { first, last, lastTimestamp } = this;
    const mark = this.#sizes.mark();
    const rows = new RowBatch();
    this.#recent.copyFrom(Math.max(this.#written + 1, first), this.id, rows);
    if (rows.count > 0) {
      try {
        const inDoubtAfter = this.#written < this.#inDoubtUntil ? this.#written : undefined;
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
    this.#written = last;
    this.#writtenTimestamp = lastTimestamp;
    this.#setRollbackPoint(mark, first);
    if (this.#deletable - this.#deletedBefore > DELETED_AT_ONCE) this.tidy().catch(() => {});
  }

  /** Drops the unwritten messages and restores those that they evicted. */
  #rollBack(): void {
    this.#sizes.restore(this.#mark);
    this.#recent.forgetAfter(this.#written);
    this.last = this.#written;
    this.lastTimestamp = this.#writtenTimestamp;
    this.#sizes.evictBefore(this.#floor);
    this.#setFirst();
  }

  /** Makes `mark`, taken when the first sequence was `first`, the rollback point. Earlier evictions become final. */
  #setRollbackPoint(mark: SizesMark, first: Sequence): void {
    this.#mark = this.#sizes.release(mark);
    this.#markedFirst = first;
    this.#recent.trim(first, this.#written, false);
  }

  /** Rows below are not needed any more. */
  get #deletable(): Sequence {
    return Math.min(Math.max(this.#markedFirst, this.#floor), this.#written + 1);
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
      await this.#apply([[text, ...limitColumns(limits), this.id]], BACKGROUND_TIMEOUT);
      this.#storedLimits = limits;
    }
    const until = this.#deletable;
    const last = this.#written;
    if (until > last && last !== this.#storedLast) {
      await this.#apply([["UPDATE Channels SET maxseq = ? WHERE id = ?", last, this.id]], BACKGROUND_TIMEOUT);
      this.#storedLast = last;
    }
    const step = Math.max(DELETED_AT_ONCE, Math.ceil((until - this.#deletedBefore) / MOST_STEPS));
    while (this.#deletedBefore > 0 && this.#deletedBefore < until) {
      const before = this.#isEnding ? until : Math.min(until, this.#deletedBefore + step);
      await this.#apply([["DELETE FROM Messages WHERE id = ? AND seq < ?", this.id, before]], BACKGROUND_TIMEOUT);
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
    const sizes = this.#sizes;
    const remove = async (condition: string, sequences: readonly Sequence[]) => {
      await this.#gaps.begin(sizes, this.last);
      await this.#apply([[`DELETE FROM Messages WHERE id = ${this.id} AND ${condition}`]], BACKGROUND_TIMEOUT);
      sizes.remove(sequences);
      this.#setFirst();
    };
    const last = Math.min(sizes.last, this.#written);
    try {
      await deleteRemoved({ sizes, first: this.first, last, isStopped, delete: remove }, request);
      return true;
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
      this.#context.log.warn(`Channel "${this.channel}" will be compacted later: ${error.message}`);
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
    await this.#gaps.begin(this.#sizes, this.last);
    this.#resumesAt = sequence;
    return true;
  }

  read(from: Sequence, to: Sequence, maxBytes: number, visit: MessageVisitor): Awaitable<Sequence> {
    this.#used = true;
    const cursor = new ReadCursor(Math.max(from, this.first), Math.min(to, this.last), maxBytes, visit);
    const next = () => cursor.stopped ? cursor.next : Math.max(from, to + 1);
    const done = this.#advance(cursor);
    return isLater(done) ? done.then(next) : next();
  }

  #advance(cursor: ReadCursor): Awaitable<void> {
    while (!cursor.done) {
      if (cursor.next >= this.#recent.first || cursor.next > this.#written) return this.#recent.visit(cursor);
      const page = this.#ahead.find(cursor.next);
      if (page === undefined) return this.#load(cursor.next).then(() => this.#advance(cursor));
      this.#loadNext(page);
      visitPage(page, cursor);
    }
  }

  /** Prefetches the next page while this one is sent. Errors are ignored, because the next read retries. */
  #loadNext(page: Page): void {
    const next = page.last + 1;
    if (this.#loading !== undefined || next > this.#written || next >= this.#recent.first) return;
    if (this.#ahead.isWorthNext(page)) this.#load(next).catch(() => {});
  }

  /** Reads a page that begins at `from`, which is in the database. */
  #load(from: Sequence): Promise<void> {
    const other = this.#loading;
    if (other !== undefined && other.from <= from && from <= other.to) return other.done;
    const end = Math.min(this.#recent.first - 1, this.#written);
    const reached = this.#sizes.reach(from, this.#ahead.aheadFrom(from), PAGE_ROWS);
    const last = reached < from ? end : Math.min(end, reached);
    const epoch = this.#epoch;
    const done = this.#query(from, last).then((page) => {
      if (epoch === this.#epoch) this.#ahead.keep(page);
    });
    const loading = { from, to: last, done };
    this.#loading = loading;
    return done.finally(() => {
      if (this.#loading === loading) this.#loading = undefined;
    });
  }

  async #query(first: Sequence, last: Sequence): Promise<Page> {
    const text = "SELECT seq, data FROM Messages WHERE id = ? AND seq >= ? AND seq <= ? ORDER BY seq";
    const found = await ask(this.#context, text, this.id, first, last);
    let bytes = 0;
    const rows = found.map(([sequence, column]) => {
      const data = bytesOf(column);
      bytes += data.length;
      return [Number(sequence), data] as const;
    });
    return { first, last, rows, bytes };
  }

  async sequenceAt(timestamp: Nanos, now?: Nanos): Promise<Sequence> {
    const found = await this.#firstSince(timestamp);
    if (now === undefined || found < this.first || found > this.last) return found;
    const time = this.#recent.timeOf(found) ??
      (this.#firstTime?.sequence === found ? this.#firstTime.time : await this.#timeOf(found));
    return time > now ? await this.#afterOlder(timestamp) : found;
  }

  #firstSince(timestamp: Nanos): Awaitable<Sequence> {
    if (this.last === 0) return 0;
    if (this.count === 0) return this.last + 1;
    const firstTime = this.#recent.timeOf(this.first) ??
      (this.#firstTime?.sequence === this.first ? this.#firstTime.time : undefined);
    if (firstTime === undefined) return this.#findFirstTime().then(() => this.#firstSince(timestamp));
    if (timestamp <= firstTime) return this.first;
    if (timestamp === this.lastTimestamp && this.#sizes.last === this.last) return this.last;
    const later = () => this.#recent.firstSince(this.first, timestamp) ?? this.last + 1;
    const until = Math.min(this.#recent.first - 1, this.#written);
    return until < this.first ? later() : this.#findSince(timestamp, until).then((found) => found ?? later());
  }

  async #findFirstTime(): Promise<void> {
    const { first } = this;
    this.#firstTime = { sequence: first, time: await this.#timeOf(first) };
  }

  async #timeOf(sequence: Sequence): Promise<Nanos> {
    const text = "SELECT timestamp FROM Messages WHERE id = ? AND seq = ?";
    const [row] = await ask(this.#context, text, this.id, sequence);
    return BigInt(String(row?.[0] ?? 0));
  }

  /** Returns the sequence after the last message that is older than `time`. */
  async #afterOlder(time: Nanos): Promise<Sequence> {
    const recent = this.#recent.lastBefore(this.first, time);
    if (recent !== undefined) return recent + 1;
    const text = "SELECT seq FROM Messages WHERE id = ? AND seq >= ? AND timestamp < ? ORDER BY seq DESC LIMIT 1";
    const [row] = await ask(this.#context, text, this.id, this.first, time);
    return row === undefined ? this.first : Number(row[0]) + 1;
  }

  async #findSince(time: Nanos, until: Sequence): Promise<Sequence | undefined> {
    const text =
      "SELECT seq FROM Messages WHERE id = ? AND seq >= ? AND seq <= ? AND timestamp >= ? ORDER BY seq LIMIT 1";
    const [row] = await ask(this.#context, text, this.id, this.first, until, time);
    return row === undefined ? undefined : Number(row[0]);
  }

  async erase(sequence: Sequence): Promise<void> {
    await this.flush();
    const { database, dialect, log } = this.#context;
    try {
      const { rows: [row] } = await this.#query(sequence, sequence);
      if (row === undefined) return;
      const left = row[1].slice();
      eraseContent(left, 0, left.length);
      const text = "UPDATE Messages SET data = ? WHERE id = ? AND seq = ?";
      await database.apply([dialect.statement(text, left, this.id, sequence)]);
    } catch (error) {
      if (!(error instanceof DatabaseFailed || error instanceof StoreFailed || error instanceof Malformed)) throw error;
      const which = `message ${sequence} of channel ${this.channel}`;
      log.error(`The content of ${which}, which was deleted, stays in the database: ${error.message}`);
    }
    this.#epoch++;
    this.#ahead.clear();
  }

  async forgetAfter(sequence: Sequence): Promise<void> {
    if (sequence >= this.last) return;
    await this.flush();
    await this.#quiet();
    if (sequence < this.first) return await this.empty(sequence + 1);
    const text = "SELECT timestamp FROM Messages WHERE id = ? AND seq <= ? ORDER BY seq DESC LIMIT 1";
    const [row] = await ask(this.#context, text, this.id, sequence);
    await this.#apply([
      ["DELETE FROM Messages WHERE id = ? AND seq > ?", this.id, sequence],
      ["UPDATE Channels SET maxseq = 0 WHERE id = ?", this.id],
    ]);
    this.#sizes.forgetAfter(sequence);
    const last = this.#sizes.last;
    this.#recent.forgetAfter(last);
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
    await this.#apply([
      ["DELETE FROM Messages WHERE id = ?", this.id],
      ["UPDATE Channels SET maxseq = ? WHERE id = ?", last, this.id],
    ]);
    this.#sizes.clear();
    this.#recent.forgetAfter(0);
    this.#floor = this.#deletedBefore = 0;
    this.#restart(last, 0n, last);
  }

  /** Resets the state after a truncation: the database matches memory and ends at `last`. */
  #restart(last: Sequence, time: Nanos, storedLast: Sequence): void {
    this.last = this.#written = last;
    this.lastTimestamp = this.#writtenTimestamp = time;
    this.#storedLast = storedLast;
    this.#gaps.forgetAfter(this.count === 0 ? 0 : last);
    this.#lost = undefined;
    this.#epoch++;
    this.#ahead.clear();
    this.#firstTime = undefined;
    this.#setFirst();
    this.#setRollbackPoint(this.#sizes.mark(), this.first);
  }

  async #apply(statements: readonly (readonly [string, ...(number | bigint)[]])[], timeout?: Millis): Promise<void> {
    const { database, dialect } = this.#context;
    try {
      await database.apply(statements.map(([text, ...values]) => dialect.statement(text, ...values)), timeout);
    } catch (error) {
      throw storeFailure(error);
    }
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
    this.#ahead.clear();
  }

  /** Frees idle caches and deletes evicted rows. */
  async maintain(now: Millis): Promise<void> {
    this.#ahead.maintain(now);
    if (!this.#used) this.#recent.trim(this.first, this.#written, true);
    this.#used = false;
    await this.tidy();
  }
}

/** Converts a channel's limits to the values of its row. */
export function limitColumns({ maxMessages, maxBytes, maxAge }: ChannelLimits): [number, number, Nanos] {
  return [Math.min(maxMessages, LARGEST_INTEGER), maxBytes, maxAge];
}
