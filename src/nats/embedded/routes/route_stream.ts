/**
 * The byte stream of a route. It can resume on another connection without loss or duplication: each side counts the
 * bytes that it has received, and keeps those that it has sent until the peer confirms them.
 *
 * Invariant: a confirmation waits neither for the window nor behind output that does. Otherwise two servers that send to each
 * other would deadlock. Each write must end with a whole frame, so that a confirmation can follow it.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Address, Connection, TlsInfo } from "../../../ports/network.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Slabs } from "../output/mod.ts";
import { receivedLine } from "./route_info.ts";
import { SentBytes } from "./sent_bytes.ts";

/** Received bytes are confirmed whenever this many are unconfirmed. */
const MUCH = 1024 * 1024;
/** This many are confirmed after a delay. On a slow line, that is the only sign of life for a long time. */
const SOME = 16 * 1024;
const A_WHILE: Millis = 100;

/** The most that is unconfirmed, as a share of the limit on the output for other servers. */
const WINDOW_SHARE = 1 / 8;
const nothing: Uint8Array = new Uint8Array(0);

interface StreamHost {
  readonly slabs: Slabs;
  readonly clock: Clock;
  readonly limits: { readonly maxUnconfirmed: number };
  readonly memory: { readonly buffers: { readonly peerOutput: { readonly limit: number } } };
}

export class RouteStream implements Connection {
  /** The number of bytes received. */
  received = 0;
  #connection: Connection;
  readonly #clock: Clock;
  #reported = 0;
  #reportedAt: Millis = 0;
  readonly #sent: SentBytes;
  /** The limit on unconfirmed bytes. It exceeds {@link MUCH}, at which the peer confirms by itself. */
  readonly #window: () => number;
  /** The position up to which the peer has confirmed the bytes. */
  #confirmed = 0;
  /** Set while the window is full. Resolves after a confirmation or a change of connection. */
  #windowChanged: PromiseWithResolvers<void> | undefined;
  /** The position up to which the operating system has accepted the bytes. */
  #handed = 0;
  /** The pending `write` call. */
  #writer: PromiseWithResolvers<void> | undefined;
  /** The connection with a write in flight. */
  #busy: Connection | undefined;
  /** Set while reading is suspended. Resolves when it continues. */
  #held: PromiseWithResolvers<void> | undefined;
  /** When the pending read began. */
  #readingSince: Millis | undefined;
  /** The bytes that were already read from a new connection. */
  #ahead = nothing;
  /** Whether the peer can resume; `undefined` until its INFO has arrived. */
  #isResumable: boolean | undefined = undefined;
  #isClosed = false;

  constructor(connection: Connection, { slabs, clock, limits, memory }: StreamHost) {
    this.#window = () =>
      Math.max(2 * MUCH, Math.min(limits.maxUnconfirmed, memory.buffers.peerOutput.limit * WINDOW_SHARE));
    this.#connection = connection;
    this.#clock = clock;
    this.#sent = new SentBytes(slabs);
  }

  get local(): Address {
    return this.#connection.local;
  }

  get remote(): Address {
    return this.#connection.remote;
  }

  get tls(): TlsInfo | undefined {
    return this.#connection.tls;
  }

  get isResumable(): boolean {
    return this.#isResumable === true;
  }

  /** Sent bytes are kept only for a peer that can resume. */
  set isResumable(value: boolean) {
    this.#isResumable = value;
    if (!value) this.#sent.forget(this.#handed);
  }

  /** Whether all bytes that have arrived were read. */
  get isWaiting(): boolean {
    return this.#readingSince !== undefined;
  }

  /** For how long this side has waited for bytes. */
  get silence(): Millis {
    return this.#readingSince === undefined ? 0 : this.#clock.now() - this.#readingSince;
  }

  async read(into: Uint8Array): Promise<number> {
    for (;;) {
      if (this.#ahead.length > 0) return this.#arrived(this.#takeAhead(into));
      const connection = this.#connection;
      this.#readingSince = this.#clock.now();
      const result = await connection.read(into).catch((error: unknown) => ({ error }));
      this.#readingSince = undefined;
      while (this.#held !== undefined) await this.#held.promise;
      // Bytes that were not counted arrive again on the new connection.
      if (connection !== this.#connection) continue;
      if (typeof result === "number") return this.#arrived(result);
      throw result.error;
    }
  }

  write(bytes: Uint8Array): Promise<void> {
    if (this.#isResumable === false) return this.#connection.write(bytes);
    if (this.isResumable && !this.#isClosed && this.#sent.end - this.#confirmed > this.#window()) {
      this.#windowChanged = Promise.withResolvers();
      return this.#windowChanged.promise.then(() => this.write(bytes));
    }
    this.#sent.add(bytes);
    this.#writer = Promise.withResolvers();
    void this.#send();
    return this.#writer.promise;
  }

  close(): void | Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.release();
    return this.#connection.close();
  }

  /** Ends this stream and returns its connection, which must have no read or write in flight. */
  detach(): Connection {
    this.#isClosed = true;
    return this.#connection;
  }

  /** Records that the peer has received this many bytes. */
  confirm(count: number): void {
    if (count > this.#confirmed) this.#confirmed = Math.min(count, this.#sent.end);
    this.#sent.forget(Math.min(count, this.#handed));
    this.#windowChanged?.resolve();
  }

  /** Whether the stream can resume for a peer that has received this many bytes. */
  canResume(from: number): boolean {
    return !this.#isClosed && this.isResumable && from >= this.#sent.start && from <= this.#sent.end;
  }

  /** Suspends reading until {@link release} or {@link resume}. Returns the number of bytes received. */
  hold(): number {
    this.#held ??= Promise.withResolvers();
    return this.received;
  }

  release(): void {
    this.#windowChanged?.resolve();
    this.#held?.resolve();
    this.#held = undefined;
    // A write that failed meanwhile must be reported.
    if (this.#sent.end > this.#handed) void this.#send();
  }

  /** Resumes on another connection, from which `ahead` was already read, for a peer that has received `from` bytes. */
  resume(connection: Connection, from: number, ahead = nothing): void {
    const before = this.#connection;
    this.#connection = connection;
    this.#ahead = ahead;
    this.#handed = this.#confirmed = from;
    void before.close();
    this.release();
  }

  async #send(): Promise<void> {
    const connection = this.#connection;
    if (this.#busy === connection) return;
    this.#busy = connection;
    try {
      for (let next = this.#sent.from(this.#handed); next !== undefined; next = this.#sent.from(this.#handed)) {
        await connection.write(next);
        if (connection !== this.#connection) return;
        this.#handed += next.length;
        if (this.#isResumable === false) this.#sent.forget(this.#handed);
        else this.#sent.limit(this.#handed);
      }
      this.#busy = undefined;
      this.#writer?.resolve();
    } catch (error) {
      if (connection !== this.#connection) return;
      this.#busy = undefined;
      if (this.#held === undefined || this.#isClosed) this.#writer?.reject(error);
    }
  }

  #arrived(count: number): number {
    this.received += count;
    const news = this.received - this.#reported;
    // The handshake must be sent first.
    if (this.#isResumable !== true || news < SOME || this.#sent.end === 0) return count;
    const now = this.#clock.now();
    if (news < MUCH && now - this.#reportedAt < A_WHILE) return count;
    this.#reported = this.received;
    this.#reportedAt = now;
    this.#sent.add(receivedLine(this.received));
    void this.#send();
    return count;
  }

  #takeAhead(into: Uint8Array): number {
    const count = Math.min(into.length, this.#ahead.length);
    into.set(this.#ahead.subarray(0, count));
    this.#ahead = this.#ahead.subarray(count);
    return count;
  }
}
