/**
 * The pending output of one connection. A writer reserves space, and then fills {@link Outbox.buffer} from {@link
 * Outbox.length} on. One write is in flight while the next buffer fills.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Connection } from "../../../ports/network.ts";
import { copyBytes } from "../../../protocol/bytes/bytes.ts";
import type { Millis } from "../../../protocol/units.ts";
import { LARGE_SLAB, type Slabs } from "./slabs.ts";
import { SHARED_FROM, type SharedPayload, type SharedPayloads } from "./shared_payloads.ts";

const empty = new Uint8Array(0);
/** A shared payload is written in parts of this size, because TLS and WebSocket copy each write. */
const SHARED_PART = 16 * 1024;
/** What an outbox takes for each shared payload. */
const REFERENCE_BYTES = 256;
/** So few bytes before a shared payload are copied, so that they do not keep a buffer. */
const HEAD_MAX = 1024;
/** A peer whose write has taken this long has stopped reading. */
export const STALLED: Millis = 2_000;

interface Full {
  readonly slab: Uint8Array;
  readonly length: number;
  /** The unused end of a buffer that the next frame did not fit into. */
  readonly slack?: number;
  /** Set if the bytes end the frame of a shared payload. */
  readonly endsFrame?: true;
  /** Set if the bytes are a shared payload, with how many of them are written or being written. */
  readonly shared?: { readonly payload: SharedPayload; taken: number } | undefined;
}

export interface OutboxOwner {
  /** Called once if a write fails. All later output is discarded. */
  writeFailed(error: unknown): void;
}

/** The memory of several outboxes, which they keep up to date. */
export interface OutputTotal {
  /** The sum of {@link Outbox.memory}. */
  unshared: number;
  readonly payloads: SharedPayloads;
}

export class Outbox {
  /** Where the next bytes go, at {@link length}; changes with every {@link reserve}. */
  buffer: Uint8Array = empty;
  length = 0;
  /** The bytes in full buffers and in the write in flight. */
  queued = 0;
  /** The bytes that the connection has taken. */
  written = 0;
  /** When the write in flight began, on the monotonic clock; 0 if there is none. */
  writingSince = 0;
  /** Set while the connection waits for its turn to be flushed. */
  dirty = false;
  /** Set when a message is queued. Pings and other control lines do not count as activity. */
  hasMessages = false;
  /** When messages last began to go out, on the monotonic clock; 0 before the first. */
  messagesSentAt: Millis = 0;

  /** Unset once a write has failed. */
  #connection: Connection | undefined;
  readonly #slabs: Slabs;
  readonly #clock: Clock;
  readonly #owner: OutboxOwner;
  #full: Full[] = [];
  /** The part of {@link queued} that is shared with other outboxes, less this one's references. */
  #sharedBytes = 0;
  #slack = 0;
  #total: OutputTotal | undefined;
  /** This outbox's part of the total. */
  #counted = 0;
  /** The shared payload that is being written. */
  #sharing: Full["shared"];
  #writing = false;
  #closed = false;
  #waiters: { readonly below: number; readonly wake: () => void }[] = [];

  constructor(connection: Connection, slabs: Slabs, clock: Clock, owner: OutboxOwner) {
    this.#connection = connection;
    this.#slabs = slabs;
    this.#clock = clock;
    this.#owner = owner;
  }

  /** The bytes that are not written yet. */
  get pending(): number {
    return this.queued + this.length;
  }

  /** The memory that only this outbox holds. */
  get memory(): number {
    return this.queued - this.#sharedBytes + this.#slack + this.buffer.length;
  }

  /** Counts this outbox's {@link memory} in `total`, until it closes. */
  countIn(total: OutputTotal): void {
    this.#total = total;
    this.#count();
  }

  get #payloads(): SharedPayloads {
    return (this.#total ?? this.#slabs).payloads;
  }

  #count(): void {
    if (this.#total === undefined) return;
    const memory = this.#closed ? 0 : this.memory;
    this.#total.unshared += memory - this.#counted;
    this.#counted = memory;
  }

  /** How long the write in flight has taken; 0 if there is none. */
  writeTime(now: Millis): Millis {
    return this.writingSince === 0 ? 0 : now - this.writingSince;
  }

  /** Whether the peer has stopped reading. */
  isStalled(now: Millis): boolean {
    return this.writeTime(now) >= STALLED;
  }

  /** Whether a payload of this size should go through {@link share}. */
  shares(size: number): boolean {
    return size >= SHARED_FROM && this.#slabs.payloads.isEnabled;
  }

  /** Adds bytes that other outboxes may have too. */
  share(bytes: Uint8Array): void {
    if (this.#closed) return;
    const { buffer, length } = this;
    const slab = length <= HEAD_MAX ? buffer.slice(0, length) : buffer;
    if (length > 0) this.#full.push({ slab, length, slack: slab.length - length });
    this.#slack += slab.length - length;
    if (length > HEAD_MAX) this.buffer = empty;
    const payload = this.#payloads.hold(bytes);
    this.#full.push({ slab: payload.bytes, length: bytes.length, shared: { payload, taken: 0 } });
    this.length = 0;
    this.queued += length + bytes.length;
    this.#sharedBytes += bytes.length - REFERENCE_BYTES;
  }

  /** Adds the constant `bytes` that follow a shared payload. Only then can {@link writeAhead} find the frame's end. */
  endFrame(bytes: Uint8Array): void {
    if (this.#closed) return;
    this.#full.push({ slab: bytes, length: bytes.length, endsFrame: true });
    this.queued += bytes.length;
    this.#count();
  }

  /** Switches to another stream to the same peer, after a TLS handshake. Nothing may be pending. */
  use(connection: Connection): void {
    this.#connection = connection;
  }

  /** Reserves `size` bytes at {@link length}. */
  reserve(size: number): void {
    if (this.length + size <= this.buffer.length) return;
    this.#enlarge(size);
    this.#count();
  }

  write(bytes: Uint8Array): void {
    if (this.#closed) return;
    this.reserve(bytes.length);
    this.length = copyBytes(bytes, 0, bytes.length, this.buffer, this.length);
  }

  /** Adds a whole line ahead of the full buffers. Only a shared payload splits a frame between buffers. */
  writeAhead(line: Uint8Array): void {
    if (this.#full.length === 0) return this.write(line);
    const next = this.#full.findIndex(({ shared, endsFrame }) => shared === undefined && endsFrame === undefined);
    this.#full.splice(next < 0 ? this.#full.length : next, 0, { slab: line, length: line.length });
    this.queued += line.length;
  }

  /** Starts writing. If a write is in flight, the new bytes follow it automatically. */
  flush(): void {
    if (!this.#writing && !this.#closed && this.pending > 0) void this.#send();
  }

  /** Resolves when fewer than `below` bytes are pending, or the outbox is closed. */
  drained(below: number): Promise<void> {
    if (this.#closed || this.pending < below) return Promise.resolve();
    return new Promise((wake) => this.#waiters.push({ below, wake }));
  }

  /** Discards the pending bytes. */
  close(): void {
    this.#closed = true;
    for (const { shared } of [...this.#full, { shared: this.#sharing }]) {
      if (shared !== undefined) this.#payloads.release(shared.payload);
    }
    this.#sharing = undefined;
    this.#sharedBytes = this.#slack = 0;
    this.#full = [];
    this.length = 0;
    this.queued = 0;
    this.buffer = empty;
    this.#count();
    this.#wakeAll();
  }

  #enlarge(size: number): void {
    const staysSmall = this.#slabs.isShort && this.pending < LARGE_SLAB;
    const small = !staysSmall && this.buffer.length < LARGE_SLAB && this.length + size <= LARGE_SLAB;
    if (this.length > 0 && !small) {
      const slack = this.buffer.length - this.length;
      this.#full.push({ slab: this.buffer, length: this.length, slack });
      this.#slack += slack;
      this.queued += this.length;
      this.length = 0;
      this.buffer = this.#slabs.take(staysSmall ? size : Math.max(size, LARGE_SLAB));
      return;
    }
    const slab = this.#slabs.take(this.length + size);
    copyBytes(this.buffer, 0, this.length, slab, 0);
    this.#slabs.give(this.buffer);
    this.buffer = slab;
  }

  async #send(): Promise<void> {
    this.#writing = true;
    try {
      while (!this.#closed && this.pending > 0) {
        const { slab, length, slack = 0, shared } = this.#next();
        this.writingSince = this.#clock.now();
        if (this.hasMessages) this.messagesSentAt = this.writingSince;
        this.hasMessages = false;
        try {
          await this.#connection?.write(slab.subarray(0, length));
        } catch (error) {
          this.#connection = undefined;
          if (!this.#closed) this.#owner.writeFailed(error);
        }
        if (this.#closed) break;
        this.queued -= length;
        this.#slack -= slack;
        this.written += length;
        if (shared === undefined) this.#slabs.give(slab);
        else this.#wroteShared(shared, length);
        this.#count();
        if (this.#waiters.length > 0) this.#wakeAll();
      }
    } finally {
      this.#writing = false;
      this.writingSince = 0;
    }
    // A buffer is left over if the output has ended with a shared payload.
    if (this.buffer !== empty && this.length === 0) {
      this.#slabs.give(this.buffer);
      this.buffer = empty;
      this.#count();
    }
  }

  #next(): Full {
    const full = this.#sharing === undefined ? this.#full.shift() : undefined;
    const shared = this.#sharing ??= full?.shared;
    if (shared !== undefined) {
      const slab = shared.payload.bytes.subarray(shared.taken, shared.taken += SHARED_PART);
      return { slab, length: slab.length, shared };
    }
    if (full !== undefined) return full;
    const current = { slab: this.buffer, length: this.length };
    this.queued += this.length;
    this.buffer = empty;
    this.length = 0;
    return current;
  }

  #wroteShared({ payload, taken }: NonNullable<Full["shared"]>, length: number): void {
    this.#sharedBytes -= length;
    if (taken < payload.bytes.length) return;
    this.#sharedBytes += REFERENCE_BYTES;
    this.#sharing = undefined;
    this.#payloads.release(payload);
  }

  #wakeAll(): void {
    const pending = this.pending;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) {
      if (this.#closed || pending < waiter.below) waiter.wake();
      else this.#waiters.push(waiter);
    }
  }
}
