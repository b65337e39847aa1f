/**
 * The output of one connection. Frames are written directly into slabs, full slabs are queued, and one write is in
 * flight. A burst costs one write per turn, or one per slab.
 */
import { AtTurnEnd, type Clock } from "../../ports/clock.ts";
import type { Connection } from "../../ports/network.ts";

/** One slab, bytes. */
const SLAB_SIZE = 256 * 1024;

/** With nothing in flight, this many bytes go out before the turn ends, so that the peer works meanwhile. */
const EAGER_SIZE = 64 * 1024;

/** The limits on slabs that are kept for reuse. The size holds one Raft log entry with its frame. */
const MAX_SPARE_SLABS = 4;
const MAX_SPARE_SIZE = 1024 * 1024;

interface Filled {
  readonly slab: Uint8Array;
  readonly length: number;
}

export class OutputBuffer {
  /** The slab for the next frame, after a successful {@link reserve}. */
  slab: Uint8Array = new Uint8Array(SLAB_SIZE);
  /** The offset in {@link slab} of the next frame. */
  at = 0;

  readonly #connection: Connection;
  readonly #flush: AtTurnEnd;
  readonly #limit: number;
  readonly #onFailure: (error: unknown) => void;
  readonly #queue: Filled[] = [];
  /** The references are weak, because an idle connection needs no spare slabs. */
  readonly #spare: WeakRef<Uint8Array>[] = [];
  /** The bytes in the queue and in flight. */
  #queued = 0;
  #writing = false;
  #closed = false;
  #whenEmpty: (() => void)[] = [];
  /** Bytes handed to the connection so far. */
  written = 0;

  /** `limit` is the maximum of pending bytes. `onFailure` is called once if a write fails. */
  constructor(connection: Connection, clock: Clock, limit: number, onFailure: (error: unknown) => void) {
    this.#connection = connection;
    this.#flush = new AtTurnEnd(clock, () => this.push());
    this.#limit = limit;
    this.#onFailure = onFailure;
  }

  /** Bytes that wait to be written or are being written. */
  get pending(): number {
    return this.#queued + this.at;
  }

  /** Reserves contiguous space for a frame. Returns `false` if that would exceed the limit. */
  reserve(count: number): boolean {
    if (this.#queued + this.at + count > this.#limit || this.#closed) return false;
    if (this.at + count > this.slab.length) this.#nextSlab(count);
    return true;
  }

  /** Ends a frame: everything before the offset `end` of {@link slab} goes out at the end of the turn at the latest. */
  advance(end: number): void {
    this.at = end;
    if (this.#writing) return;
    if (end >= EAGER_SIZE) this.#start();
    else this.#flush.schedule();
  }

  /** Copies `bytes` whole, whatever the limit: for the few frames that must not be lost. */
  append(bytes: Uint8Array): void {
    if (this.#closed) return;
    if (this.at + bytes.length > this.slab.length) this.#nextSlab(bytes.length);
    this.slab.set(bytes, this.at);
    this.advance(this.at + bytes.length);
  }

  /** Starts writing now. If a write is in flight, the new bytes follow it automatically. */
  push(): void {
    if (!this.#writing) this.#start();
  }

  /** Resolves when nothing is pending, or when the buffer is closed. */
  drained(): Promise<void> {
    if (this.#closed || this.pending === 0) return Promise.resolve();
    return new Promise((resolve) => this.#whenEmpty.push(resolve));
  }

  /** Drops what was not sent. Idempotent. */
  close(): void {
    this.#closed = true;
    this.#queue.length = 0;
    this.#queued = 0;
    this.at = 0;
    this.#tellEmpty();
  }

  #nextSlab(count: number): void {
    this.#enqueue();
    this.slab = this.#freeSlab(count);
    if (!this.#writing) this.#start();
  }

  #freeSlab(count: number): Uint8Array {
    for (let at = this.#spare.length - 1; at >= 0; at--) {
      const slab = this.#spare[at]!.deref();
      if (slab !== undefined && slab.length < count) continue;
      this.#spare.splice(at, 1);
      if (slab !== undefined) return slab;
    }
    return new Uint8Array(Math.max(count, SLAB_SIZE));
  }

  #enqueue(): void {
    if (this.at === 0) return;
    this.#queue.push({ slab: this.slab, length: this.at });
    this.#queued += this.at;
    this.at = 0;
  }

  #start(): void {
    if (this.#closed || this.pending === 0) return;
    this.#writing = true;
    this.#flush.cancel();
    this.#write();
  }

  /** Writes until nothing is left. Never rejects. */
  async #write(): Promise<void> {
    try {
      for (let next = this.#take(); next !== undefined; next = this.#take()) {
        await this.#connection.write(next.slab.subarray(0, next.length));
        if (this.#closed) return;
        this.#queued -= next.length;
        this.written += next.length;
        if (next.slab.length <= MAX_SPARE_SIZE && this.#spare.length < MAX_SPARE_SLABS) {
          this.#spare.push(new WeakRef(next.slab));
        }
      }
    } catch (error) {
      if (this.#closed) return;
      this.close();
      this.#onFailure(error);
      return;
    }
    // This is synchronous with the last check for pending bytes, so a later frame starts the next write itself.
    this.#writing = false;
    this.#tellEmpty();
  }

  #take(): Filled | undefined {
    if (this.#queue.length === 0 && this.at > 0) {
      this.#enqueue();
      this.slab = this.#freeSlab(SLAB_SIZE);
    }
    return this.#queue.shift();
  }

  #tellEmpty(): void {
    const waiting = this.#whenEmpty;
    this.#whenEmpty = [];
    for (const resolve of waiting) resolve();
  }
}
