/**
 * One connection, whatever protocol it speaks: reads its input within a budget, buffers its output, slows it down for
 * lagging consumers, counts its traffic, and closes it.
 */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { LimitedLog } from "../../../ports/limited_log.ts";
import type { Log } from "../../../ports/log.ts";
import { type Connection, NetworkFailed } from "../../../ports/network.ts";
import type { Millis, Nanos } from "../../../protocol/units.ts";
import type { Limits } from "../embedded_nats_options.ts";
import {
  caughtUp,
  type Consumer,
  drain,
  Outbox,
  type PeerOutput,
  readyInTime,
  type Slabs,
  type Turn,
  uncrowded,
} from "../output/mod.ts";
import type { CloseQueue } from "./close_queue.ts";
import { type InputLimits, InputMeter } from "./input_meter.ts";
import { type BufferSizes, ReadBuffer } from "./read_buffer.ts";
import { ReadBudget, SLICE_TIME, yieldToInput } from "../../../ports/time_slices.ts";
import type { MemoryBudget } from "../../../protocol/memory_budget.ts";
import { memoryOfConnection } from "./connection_memory.ts";

/** Fewer are handled if they take a time slice, as they do if each is announced to many leaf nodes. */
const CHANGES_PER_TURN = 500;

/**
 * How long input is read and discarded after an error. Closing with unread input would reset the connection and lose
 * the error.
 */
const LINGER_TIME: Millis = 100;
/** Reading stops after this many times the maximum payload, so that the write of a far larger message fails. */
const LINGER_PAYLOADS = 4;
/** How long input is still handled after a write has failed. Its end usually comes much earlier. */
const LAST_INPUT_TIME: Millis = 10_000;

/** What every session needs from its server. */
export interface SessionHost extends InputLimits {
  readonly limits: Limits;
  readonly clock: Clock;
  readonly log: Log;
  readonly violations: LimitedLog;
  readonly turn: Turn;
  readonly slabs: Slabs;
  readonly peerOutput: PeerOutput;
  readonly closes: CloseQueue;
  /** The TLS handshakes in progress at all ports but the cluster's. */
  readonly handshakes: { count: number; readonly limit: number };
  readonly memory: MemoryBudget;
  /** The bytes that the subscriptions of one account may take. */
  readonly accountMemory: number;
  /** Collects garbage if memory is short and has grown. */
  reclaimIfGrown(): void;
  /** Returns a random delay of at most `upTo`, for the first ping. */
  spread(upTo: Millis): Millis;
}

export abstract class Transport<Host extends SessionHost = SessionHost> implements Consumer {
  readonly id: number;
  readonly server: Host;
  readonly connection: Connection;
  readonly outbox: Outbox;
  /** Wall time. */
  readonly started: Nanos;
  /** Resolves once the connection is closed. */
  readonly ended: Promise<void>;
  /** Set by `slowDown`: a lagging consumer of this session's messages. */
  congested: Consumer | undefined = undefined;
  /** Set by a recipient that cannot take more messages. The session is not read until it resolves. */
  heldBack: Promise<void> | undefined = undefined;
  stuckWrite = 0;
  /** Counts the reads from the connection. */
  protected reads = 0;
  readonly #buffers: BufferSizes;
  #end: () => void = () => {};
  #closed = false;
  /** Set once a write has failed. */
  #cancelLastInput: Cancel | undefined;
  #inMessages = 0;
  #inBytes = 0;
  #outMessages = 0;
  #outBytes = 0;
  /** What the next line must wait for. */
  #waitFor: Promise<void> | undefined;
  /** Whether the peer has published or changed its interest since the last read. Pings and pongs are not activity. */
  #spoke = false;
  /** The changes of interest in the current read since the last pause, and when the first of them began. */
  #changes = 0;
  #changesSince: Millis = 0;
  #allChanges = 0;
  readonly #meter: InputMeter;

  constructor(id: number, connection: Connection, server: Host, buffers: BufferSizes) {
    const { clock, slabs } = server;
    this.id = id;
    this.connection = connection;
    this.server = server;
    this.started = clock.wall();
    this.#buffers = buffers;
    this.#meter = new InputMeter(this, server);
    this.ended = new Promise((resolve) => this.#end = resolve);
    this.outbox = new Outbox(connection, slabs, clock, { writeFailed: (error) => this.#writeFailed(error) });
  }

  /** Handles the complete frames in `bytes[from, to)` while {@link isReady}, and returns the offset of the rest. */
  protected abstract parse(bytes: Uint8Array, from: number, to: number): number;

  /** Called with the first byte before {@link parse}. Returns `false` if that has closed the session. */
  protected abstract admits(byte: number): boolean;

  /** Called after {@link parse}, when the turn's messages are routed. */
  protected abstract parsed(): void;

  /** The length of the incomplete frame at which {@link parse} has stopped, as far as it is known. */
  protected abstract get frameLength(): number;

  /** Whether the peer has yet to authenticate. */
  protected abstract get isUnauthenticated(): boolean;

  /** Whether the peer may still be sending, such as a message that is too large. */
  protected abstract get isOverrun(): boolean;

  /** Called after a read in which the peer has published or changed its interest. */
  protected abstract wasActive(at: Millis): void;

  /** Cancels the protocol's timers. */
  protected abstract stopTimers(): void;

  /** Drops the references to a read buffer that is no longer used. Cached matches may keep a closed session reachable. */
  protected abstract release(): void;

  /** Called once when the session closes. Its counters no longer change. */
  protected abstract left(reason: string): void;

  /** Empty for a route. */
  abstract get accountName(): string;

  /** Returns the session's name in log lines. */
  abstract toString(): string;

  /** The time from which the write deadline counts; 0 while no write is in flight. */
  get stalledSince(): Millis {
    return this.outbox.writingSince;
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Whether the next frame may be handled. */
  get isReady(): boolean {
    return !this.#closed && this.#waitFor === undefined;
  }

  get inMessages(): number {
    return this.#inMessages;
  }

  get inBytes(): number {
    return this.#inBytes;
  }

  get outMessages(): number {
    return this.#outMessages;
  }

  get outBytes(): number {
    return this.#outBytes;
  }

  /** Serves the connection until it closes. */
  protected async serve(): Promise<void> {
    const { clock, memory, limits } = this.server;
    const base = memoryOfConnection(this.connection);
    const buffer = new ReadBuffer(this.#buffers);
    const budget = new ReadBudget(clock);
    const meter = this.#meter;
    if (this.isUnauthenticated) meter.beginLogin();
    else meter.endLogin(this.#buffers.isReserved);
    const { smallest, kept } = this.#buffers;
    // The budget covers the buffer up to `allowed`, and a reservation covers a larger one.
    let held = 0, allowed = kept;
    const hold = (counted: number) => {
      const needed = base + counted + (this.connection.bufferBytes ?? 0);
      if (needed !== held) memory.hold("connections", needed - held);
      held = needed;
    };
    try {
      while (!this.#closed) {
        const counted = Math.min(Math.max(buffer.bytes.length, meter.isReserving ? smallest : 0), allowed);
        hold(counted);
        meter.isReading = true;
        const count = await this.connection.read(buffer.free);
        meter.received(count);
        if (this.#closed) return;
        if (count === 0) return this.#inputEnded("Client Closed", true);
        const begun = clock.now();
        this.reads++;
        buffer.filled += count;
        let used = this.#push(buffer, 0, buffer.isFull);
        while (this.#waitFor !== undefined) {
          await this.#waitFor;
          this.#waitFor = undefined;
          if (this.#closed) return;
          used = this.#push(buffer, used);
        }
        if (this.#spoke) this.wasActive(begun);
        this.#spoke = false;
        this.#changes = 0;
        // The frame keeps its reservation meanwhile, which holds back the large messages of other connections too.
        if (this.heldBack !== undefined) await this.#waitForCapacity(this.heldBack);
        if (this.congested?.isCrowded && meter.hasReservation) {
          await uncrowded(this.congested, clock, limits.maxPending);
        }
        if (meter.isBeforeLogin && !this.isUnauthenticated) meter.endLogin(this.#buffers.isReserved);
        if (used > 0) meter.frameSince = undefined;
        if (used < buffer.filled) meter.frameSince ??= clock.now();
        const wanted = meter.mayAnticipate(this.frameLength)
          ? this.frameLength
          : buffer.nextStep(used, this.frameLength);
        buffer.isFrugal = meter.isReserving && memory.hasManyClients;
        const isShort = memory.isShortForClients;
        allowed = isShort && meter.isReserving ? Math.max(counted, smallest) : kept;
        const granted = meter.isBeforeLogin ? undefined : meter.reserve(buffer.neededAfter(used, wanted, allowed));
        if (granted !== undefined) {
          hold(counted);
          // Released buffers can be collected only once the event loop has had a turn.
          await granted.then(() => yieldToInput(clock));
        }
        if (this.#closed) return;
        const { length } = buffer.bytes;
        buffer.consume(used, count, wanted, meter.isReserving);
        if (isShort) buffer.shrink();
        if (buffer.bytes.length < length) this.release();
        if (meter.isBeforeLogin) meter.holdForLogin(buffer.bytes.length);
        if (this.congested !== undefined) await this.#waitForConsumer(this.congested);
        if (budget.spend(count, begun)) await budget.pause();
      }
    } catch (error) {
      if (!(error instanceof NetworkFailed)) throw error;
      if (error.code === "EPROTO") return this.closeForViolation(error.message);
      this.#inputEnded(error.code === "ECONNRESET" || error.code === "EPIPE" ? "Client Closed" : "Read Error");
    } finally {
      memory.hold("connections", -held);
    }
  }

  evict(why: string, reason: string): void {
    this.server.violations.error(() => `${this} - ${why}`);
    this.close(reason);
  }

  /** `mayRead`: the peer may have closed only its sending side, and wait for the replies. */
  #inputEnded(reason: string, mayRead = false): void {
    this.server.closes.add(() =>
      this.#cancelLastInput === undefined ? this.close(reason, mayRead) : this.close("Write Error")
    );
  }

  /** A peer that closes with unread output resets the connection. What it sent before is still readable, and counts. */
  #writeFailed(error: unknown): void {
    if (this.#closed) return;
    const { clock } = this.server;
    this.logFailure("Write Error", `Error flushing: ${(error as Error).message}`);
    this.#cancelLastInput = clock.wakeAt(clock.now() + LAST_INPUT_TIME, () => this.close("Write Error"));
  }

  /** Defers the next frame until `done` resolves. */
  protected waitFor(done: Promise<void>): void {
    this.#waitFor = done;
  }

  /** As {@link heldBack}, also for the frames that are read already. With many subscribers, each causes much output. */
  holdNextFrame(ready: Promise<void>): void {
    this.#waitFor ??= readyInTime(ready, this.server.clock);
  }

  /** Whether the server has stopped reading, so that the peer's silence means nothing. */
  protected get isWaiting(): boolean {
    return this.#waitFor !== undefined || this.#meter.isWaiting;
  }

  /** Records a change of interest. A peer may send hundreds of thousands, so other connections get turns between. */
  protected acted(): void {
    this.#spoke = true;
    if (++this.#allChanges % CHANGES_PER_TURN === 0) this.server.reclaimIfGrown();
    const { clock } = this.server;
    const now = clock.now();
    if (this.#changes++ === 0) this.#changesSince = now;
    if (this.#changes < CHANGES_PER_TURN && now - this.#changesSince < SLICE_TIME) return;
    this.#changes = 0;
    this.#waitFor ??= yieldToInput(clock);
  }

  /** Counts a message from the peer. */
  protected published(bytes: number): void {
    this.#spoke = true;
    this.#inMessages++;
    this.#inBytes += bytes;
  }

  /** Counts a message that was queued for the peer. */
  protected received(bytes: number): void {
    this.outbox.hasMessages = true;
    this.#outMessages++;
    this.#outBytes += bytes;
  }

  /** Queues bytes; they go out at the end of the batch. */
  write(bytes: Uint8Array): void {
    if (this.#closed) return;
    this.outbox.write(bytes);
    this.server.turn.mark(this.outbox);
  }

  /** Closes the session for a protocol error. The cause is logged, but not sent. */
  protected closeForViolation(fault: string, reason = "Protocol Violation"): void {
    if (this.#closed) return;
    this.server.log.error(`${this} - ${fault}`);
    this.close(reason, true);
  }

  protected logFailure(_reason: string, logged: string): void {
    this.server.log.error(`${this} - ${logged}`);
  }

  /** Closes the session. With `flush`, pending output is written first. Idempotent. */
  close(reason: string, flush = false): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#cancelLastInput?.();
    this.#meter.close();
    this.stopTimers();
    this.left(reason);
    if (flush && this.outbox.pending > 0) this.#part();
    else this.#disconnect();
  }

  #part(): void {
    const disconnect = () => this.#disconnect();
    drain(this.outbox, this.server.clock, this.isOverrun ? () => this.#linger() : disconnect, disconnect);
  }

  protected get lingerTime(): Millis {
    return LINGER_TIME;
  }

  /** Discards the input that follows an error. */
  #linger(): void {
    this.server.clock.wakeAt(this.server.clock.now() + this.lingerTime, () => this.#disconnect());
    const rest = new Uint8Array(64 * 1024);
    const drop = async () => {
      let allowance = LINGER_PAYLOADS * this.server.limits.maxPayload;
      while (allowance > 0) {
        const count = await this.connection.read(rest);
        if (count === 0) return;
        allowance -= count;
      }
    };
    // The connection is being closed anyway.
    drop().catch(() => {});
  }

  #disconnect(): void {
    this.outbox.close();
    void Promise.resolve(this.connection.close()).then(this.#end);
    // A message in the read buffer may be in the middle of its delivery.
    this.server.clock.soon(() => this.release());
  }

  /** `isCutOff` means that the buffer was full. */
  #push({ bytes, filled }: ReadBuffer, from: number, isCutOff = false): number {
    const { turn } = this.server;
    if (from < filled && !this.admits(bytes[from]!)) return filled;
    turn.begin(this);
    const used = this.parse(bytes, from, filled);
    turn.end(isCutOff);
    this.parsed();
    return used;
  }

  /** Slows this session down to the pace of a lagging consumer, unless that is stuck. */
  #waitForConsumer(consumer: Consumer): Promise<void> {
    this.congested = undefined;
    return caughtUp(consumer, this.server.clock, this.server.limits.maxPending);
  }

  #waitForCapacity(ready: Promise<void>): Promise<void> {
    this.heldBack = undefined;
    return readyInTime(ready, this.server.clock);
  }
}
