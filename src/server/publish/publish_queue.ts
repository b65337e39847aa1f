/**
 * The batches that wait to be committed. Messages for new channels have their own batches, which alternate with the
 * others, because creating a channel's files is slow. The messages of one channel stay in order.
 */
import { PublishBatch } from "./publish_batch.ts";

/** The number of empty batches kept for reuse while publishes arrive. */
const POOLED_BATCHES = 8;
/** The limit of new channels per batch. */
const NEW_CHANNELS = 64;

export class PublishQueue {
  readonly #capacity: number;
  readonly #pooledBytes: number;
  readonly #pool: PublishBatch[] = [];
  /** The open batch for existing channels. The full batches precede it. */
  #known: PublishBatch;
  readonly #full: PublishBatch[] = [];
  #fullSize = 0;
  /** The batches for new channels, of which the last is open. */
  #new: PublishBatch[] = [];
  #isNewNext = false;
  /** Something was published since the last {@link maintain}. */
  #isUsed = false;

  /** `capacity` is the maximum number of messages per batch. A batch of more than `pooledBytes` is not reused. */
  constructor(capacity: number, pooledBytes = Infinity) {
    this.#pooledBytes = pooledBytes;
    this.#capacity = capacity;
    this.#known = new PublishBatch(capacity);
  }

  /** Returns the batch that takes the next message for `channel`. */
  batchFor(channel: string, isNew: boolean): PublishBatch {
    // The channel may exist by now while earlier messages for it are still queued.
    const waits = this.#new.length > 0 && this.#new.some((batch) => batch.holds(channel));
    if (!isNew && !waits) return this.#known;
    const last = this.#new.at(-1);
    if (last !== undefined && (last.holds(channel) || last.channels.length < NEW_CHANNELS)) return last;
    const next = this.#empty();
    this.#new.push(next);
    return next;
  }

  /** Closes `batch`, which took the last message. Returns false for a batch for new channels, which stays open. */
  close(batch: PublishBatch): boolean {
    if (batch !== this.#known) return false;
    this.#full.push(batch);
    this.#fullSize += batch.size;
    this.#known = this.#empty();
    return true;
  }

  /** The size of the queued messages. */
  get size(): number {
    let size = this.#fullSize + this.#known.size;
    for (const batch of this.#new) size += batch.size;
    return size;
  }

  /** Whether any queued batch passes `test`. */
  some(test: (batch: PublishBatch) => boolean): boolean {
    return test(this.#known) || this.#full.some(test) || this.#new.some(test);
  }

  /** Removes and returns the next batch, if there is one. */
  take(): PublishBatch | undefined {
    const isKnownWaiting = this.#full.length > 0 || this.#known.count > 0;
    this.#isNewNext = this.#new.length > 0 && (!this.#isNewNext || !isKnownWaiting);
    if (this.#isNewNext) return this.#new.shift();
    const full = this.takeFull();
    if (full !== undefined) return full;
    if (this.#known.count === 0) return undefined;
    const batch = this.#known;
    this.#known = this.#empty();
    return batch;
  }

  /** Removes and returns the first full batch, if there is one. */
  takeFull(): PublishBatch | undefined {
    const batch = this.#full.shift();
    if (batch !== undefined) this.#fullSize -= batch.size;
    return batch;
  }

  /** Frees the pooled batches while nothing is published. Called periodically. */
  maintain(): void {
    if (!this.#isUsed) this.#pool.length = 0;
    this.#isUsed = false;
  }

  /** Returns a finished batch to the pool. */
  release(batch: PublishBatch): void {
    const isSmall = batch.size <= this.#pooledBytes;
    batch.reset();
    this.#isUsed = true;
    if (isSmall && this.#pool.length < POOLED_BATCHES) this.#pool.push(batch);
  }

  #empty(): PublishBatch {
    return this.#pool.pop() ?? new PublishBatch(this.#capacity);
  }
}
