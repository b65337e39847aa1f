/**
 * Batches of publishes that wait to be committed. Messages for new channels have some of their own: the files of these take the
 * store a while, and what is for others goes in between. Messages of one channel stay in order.
 */
import { PublishBatch } from "./publish_batch.ts";

/** Batches whose buffers are kept for later use, as long as there is some. */
const POOLED_BATCHES = 8;
/** New channels in one batch at most. */
const NEW_CHANNELS = 64;

export class PublishQueue {
  readonly #capacity: number;
  readonly #spare: PublishBatch[] = [];
  /** For channels that are there; before it those that are full. */
  #known: PublishBatch;
  readonly #full: PublishBatch[] = [];
  #fullSize = 0;
  /** For new ones; the last one takes more. */
  #new: PublishBatch[] = [];
  #isNewNext = false;
  /** Something was published since the last {@link maintain}. */
  #isUsed = false;

  /** `capacity`: messages in one batch at most. */
  constructor(capacity: number) {
    this.#capacity = capacity;
    this.#known = new PublishBatch(capacity);
  }

  /** The batch that takes the next message into `channel`. */
  batchFor(channel: string, isNew: boolean): PublishBatch {
    // A channel may be there by now, while messages that came before still wait.
    const waits = this.#new.length > 0 && this.#new.some((batch) => batch.holds(channel));
    if (!isNew && !waits) return this.#known;
    const last = this.#new.at(-1);
    if (last !== undefined && (last.holds(channel) || last.channels.length < NEW_CHANNELS)) return last;
    const next = this.#empty();
    this.#new.push(next);
    return next;
  }

  /** Nothing more joins `batch`, which was the last to take a message. `false`: it is one for new channels, and goes on. */
  close(batch: PublishBatch): boolean {
    if (batch !== this.#known) return false;
    this.#full.push(batch);
    this.#fullSize += batch.size;
    this.#known = this.#empty();
    return true;
  }

  /** Bytes that wait here. */
  get size(): number {
    let size = this.#fullSize + this.#known.size;
    for (const batch of this.#new) size += batch.size;
    return size;
  }

  /** Whether a batch that waits here is one that `test` looks for. */
  some(test: (batch: PublishBatch) => boolean): boolean {
    return test(this.#known) || this.#full.some(test) || this.#new.some(test);
  }

  /** Takes out the next batch; `undefined` when nothing waits. */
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

  /** Takes out the first batch that is full; `undefined` when none is. */
  takeFull(): PublishBatch | undefined {
    const batch = this.#full.shift();
    if (batch !== undefined) this.#fullSize -= batch.size;
    return batch;
  }

  /** Called now and then: nothing is kept for later while nobody publishes. */
  maintain(): void {
    if (!this.#isUsed) this.#spare.length = 0;
    this.#isUsed = false;
  }

  /** The batch is done with. */
  release(batch: PublishBatch): void {
    batch.reset();
    this.#isUsed = true;
    if (this.#spare.length < POOLED_BATCHES) this.#spare.push(batch);
  }

  #empty(): PublishBatch {
    return this.#spare.pop() ?? new PublishBatch(this.#capacity);
  }
}
