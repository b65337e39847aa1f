/** A channel's subscriptions in `subs.dat`: an append-only file of records, rewritten when much of it is dead. */
import { StoreFailed, type SubscriptionLog } from "../../../ports/store.ts";
import type { Awaitable, Millis, Offset, Sequence } from "../../../protocol/units.ts";
import { SubscriptionState } from "../../../protocol/messages/stored_records.ts";
import { compactSubscriptions, rewriteSubscriptions } from "./compaction.ts";
import type { FileContext } from "../context.ts";
import { MAX_TYPED_PAYLOAD, VERSION_SIZE } from "../format/mod.ts";
import { RecordLog } from "./record_log.ts";
import { ACK, DELETE, NEW, PENDING, type SubscriptionReplay, UPDATE } from "./subscription_records.ts";

/** A file above this size that is half dead is compacted without waiting for the interval. */
const SIZE_MAX = 4 * 1024 * 1024;
/** The same for a file that grows by more than {@link BUSY_GROWTH} between two checks. */
const BUSY_SIZE_MAX = 64 * 1024 * 1024;
const BUSY_GROWTH = 256 * 1024;
/** The same on a disk that is almost full. */
const LOW_SPACE_SIZE_MAX = 16 * 1024;

export class FileSubscriptionsLog extends RecordLog implements SubscriptionLog {
  /** The approximate number of live pending records, by subscription id. */
  readonly #pendings = new Map<number, number>();
  /** The number of state and pending records, and of those that are dead. */
  #records = 0;
  #deleted = 0;
  #compactWanted = false;
  #compactedAt: Millis | undefined;
  /** Whether the last compaction failed. The next one then waits for the interval. */
  #hasFailed = false;
  /** The size at the previous check. */
  #sizeBefore = 0;

  constructor(readonly channel: string, directory: string, context: FileContext) {
    super(directory, "subs.dat", context);
  }

  /** Installs the recovered state. `end` is the offset after the last valid record. */
  adopt(replay: SubscriptionReplay, end: Offset): void {
    this.setEnd(end);
    this.handle.unsynced = this.context.unclean;
    this.#count(replay);
  }

  /** Rewrites the file from the recovered state. Must precede any append. Throws the ports' errors. */
  rewrite(replay: SubscriptionReplay): void {
    this.replaced(rewriteSubscriptions(replay, this.handle, this.context));
  }

  #count(replay: SubscriptionReplay): void {
    this.#pendings.clear();
    for (const [id, { pending }] of replay.subscriptions) this.#pendings.set(id, pending.size);
    this.#records = replay.records;
    this.#deleted = replay.deleted;
  }

  create(state: SubscriptionState): void {
    this.#addState(NEW, state);
    this.#records++;
    this.#pendings.set(state.id, 0);
  }

  update(state: SubscriptionState): void {
    this.#addState(UPDATE, state);
    this.#records++;
    if (this.#pendings.has(state.id)) this.#deleted++;
    else this.#pendings.set(state.id, 0);
  }

  #addState(type: number, state: SubscriptionState): void {
    const size = SubscriptionState.size(state);
    if (size > MAX_TYPED_PAYLOAD) {
      throw new StoreFailed(
        "refused",
        `subscription ${state.id} of channel ${this.channel} takes ${size} bytes, more than ${MAX_TYPED_PAYLOAD}`,
      );
    }
    this.buffer.add(type, size, (into, at) => SubscriptionState.encodeInto(state, into, at));
    this.added();
  }

  delete(id: number): void {
    this.buffer.addPair(DELETE, id, 0);
    const pending = this.#pendings.get(id);
    if (pending !== undefined) {
      this.#deleted += 1 + pending;
      this.#pendings.delete(id);
      this.#compactWanted = true;
    }
    this.added();
  }

  addPending(id: number, sequence: Sequence): void {
    this.buffer.addPair(PENDING, id, sequence);
    const pending = this.#pendings.get(id);
    if (pending !== undefined) {
      this.#pendings.set(id, pending + 1);
      this.#records++;
    }
    this.added();
  }

  acknowledge(id: number, sequence: Sequence): void {
    this.buffer.addPair(ACK, id, sequence);
    const pending = this.#pendings.get(id);
    if (pending !== undefined) {
      if (pending > 0) this.#pendings.set(id, pending - 1);
      this.#deleted++;
      this.#compactWanted = true;
    }
    this.added();
  }

  /** Rewrites the file once enough of it is dead. Called about once a second. */
  compactIfDue(now: Millis): Awaitable<void> {
    const { compact, compactMinSize, compactFragmentation, compactInterval } = this.context.options;
    const size = this.end - VERSION_SIZE;
    const isBusy = size - this.#sizeBefore > BUSY_GROWTH;
    this.#sizeBefore = size;
    if (!compact || this.flushes.running) return;
    const fragmentation = this.#records === 0 ? 100 : Math.floor(this.#deleted * 100 / this.#records);
    const { isLowOnSpace, reserve } = this.context;
    if (!isLowOnSpace && (size < compactMinSize || fragmentation < compactFragmentation)) return;
    const sizeMax = isLowOnSpace ? LOW_SPACE_SIZE_MAX : isBusy ? BUSY_SIZE_MAX : SIZE_MAX;
    const isOversized = size > sizeMax && fragmentation >= 50;
    const live = Math.ceil(size * (100 - fragmentation) / 100);
    if (isLowOnSpace && !(isOversized && live <= reserve.available)) return;
    const isTooSoon = this.#compactedAt !== undefined && now - this.#compactedAt < compactInterval * 1000;
    if (isTooSoon ? !isOversized || this.#hasFailed : !isOversized && !this.#compactWanted) return;
    this.#compactWanted = false;
    this.#compactedAt = now;
    return reserve.lend(live, () => this.compact());
  }

  /** Whether time alone can make a compaction due. */
  get awaitsCompaction(): boolean {
    const { compact, compactMinSize } = this.context.options;
    return compact && this.#compactWanted && this.end >= compactMinSize;
  }

  /** Rewrites the file with the live records. A failure is logged and leaves the old file in place. */
  async compact(): Promise<void> {
    try {
      await compactSubscriptions(this, this.context, (replay, end) => {
        this.#count(replay);
        this.#records = replay.subscriptions.size;
        for (const { pending } of replay.subscriptions.values()) this.#records += pending.size;
        this.#deleted = 0;
        this.replaced(end);
      });
      this.#hasFailed = false;
    } catch (error) {
      this.#hasFailed = true;
      this.#cutAfterCompacting();
      this.context.ports.log.error(
        `Unable to compact ${this.handle.path}: ${error instanceof Error ? error.message : error}`,
      );
    }
  }

  #cutAfterCompacting(): void {
    try {
      this.cut();
    } catch (cause) {
      this.context.writer.writeFailed(cause);
    }
  }

  /** The number of subscriptions. */
  get count(): number {
    return this.#pendings.size;
  }
}
