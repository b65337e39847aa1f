/** One connection of any kind: reads and parses its input, enforces its timeouts, and closes it. */
import type { ByteText } from "../../../protocol/byte_text.ts";
import { type Cancel, type Clock, ReadBudget, yieldToInput } from "../../../ports/clock.ts";
import type { Log } from "../../../ports/log.ts";
import { type Connection, NetworkFailed } from "../../../ports/network.ts";
import { type Millis, type Nanos, nanosFromMillis } from "../../../protocol/units.ts";
import { errorFrame, PING, readable } from "../../wire/frames.ts";
import { parseFault } from "../../wire/parse_fault.ts";
import { Failure, type FrameLimits, FrameParser, type FrameSink } from "../../wire/parser.ts";
import type { VerbRule } from "../../wire/verbs.ts";
import type { Limits } from "../embedded_nats_options.ts";
import { caughtUp, type Consumer, drain, Outbox, readyInTime, type Slabs, type Turn } from "../output/mod.ts";
import type { CloseQueue } from "./close_queue.ts";
import { type BufferSizes, ReadBuffer } from "./read_buffer.ts";
import { type PingRules, SessionPings } from "./session_pings.ts";

/** These take a few milliseconds. */
const CHANGES_PER_TURN = 500;

/**
 * How long input is read and discarded after an error. Closing with unread input would reset the connection and lose
 * the error.
 */
const LINGER_TIME: Millis = 100;
/** The first letter of CONNECT, in lower case. */
const LETTER_C = 99;

const nothing = new Uint8Array(0);

/** What every session needs from its server. */
export interface SessionHost {
  readonly limits: Limits;
  readonly clock: Clock;
  readonly log: Log;
  readonly turn: Turn;
  readonly slabs: Slabs;
  readonly closes: CloseQueue;
  /** Returns a random delay of at most `upTo`, for the first ping. */
  spread(upTo: Millis): Millis;
}

/** The fixed properties of one kind of session. */
export interface SessionKind {
  /** The verbs that are accepted. */
  readonly verbs: readonly VerbRule[];
  readonly limits: Readonly<FrameLimits>;
  readonly buffers: BufferSizes;
  readonly pings: PingRules;
}

export abstract class Session<Host extends SessionHost = SessionHost> implements Consumer, FrameSink {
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
  protected readonly parser: FrameParser;
  protected readonly pings: SessionPings;
  readonly #startedAt: Millis;
  readonly #buffers: BufferSizes;
  #end: () => void = () => {};
  #closed = false;
  #inMessages = 0;
  #inBytes = 0;
  #outMessages = 0;
  #outBytes = 0;
  /** What the next line must wait for. */
  #waitFor: Promise<void> | undefined;
  /** Whether the peer has published or changed its interest since the last read. Pings and pongs are not activity. */
  #spoke = false;
  /** The changes of interest in the current read. */
  #changes = 0;
  #identityTimer: Cancel | undefined;

  constructor(id: number, connection: Connection, server: Host, kind: SessionKind) {
    const { clock, slabs, limits } = server;
    this.id = id;
    this.connection = connection;
    this.server = server;
    this.started = clock.wall();
    this.#startedAt = clock.now();
    this.#buffers = kind.buffers;
    this.ended = new Promise((resolve) => this.#end = resolve);
    this.outbox = new Outbox(connection, slabs, clock, {
      writeFailed: (error) => {
        this.logFailure("Write Error", `Error flushing: ${(error as Error).message}`);
        this.close("Write Error");
      },
    });
    this.parser = new FrameParser(kind.verbs, kind.limits, this);
    this.pings = new SessionPings(this, clock, limits, kind.pings);
  }

  /** Handles one frame completely. Returns `false` if the session must wait or has closed. */
  abstract frame(parser: FrameParser): boolean;

  /** Whether the peer has yet to authenticate. */
  protected abstract get isUnauthenticated(): boolean;

  /** Closes a session whose credentials are refused. */
  abstract refuse(): void;

  /** Called once when the session closes. Its counters no longer change. */
  protected abstract left(reason: string): void;

  /** Returns the session's name in log lines. */
  abstract toString(): string;

  /** Whether an unauthenticated peer may send a line that begins with this letter, given in lower case. */
  protected mayPrecedeLogin(letter: number): boolean {
    return letter === LETTER_C;
  }

  /** Called when an unauthenticated peer sends any other line. Either admits the peer or closes the session. */
  protected skippedLogin(): void {
    this.refuse();
  }

  /** The time from which the write deadline counts; 0 while no write is in flight. */
  get stalledSince(): Millis {
    return this.outbox.writingSince;
  }

  /** Whether a ping may be sent now. */
  get pingable(): boolean {
    return true;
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

  /** The round trip of the last ping; 0 before the first. */
  get roundTrip(): Millis {
    return this.pings.roundTrip;
  }

  /** The wall time of the last message in either direction, or of the last change of interest. */
  get lastActivity(): Nanos {
    return this.started + nanosFromMillis(Math.max(this.pings.activeAt, this.outbox.messagesSentAt) - this.#startedAt);
  }

  /** Serves the connection until it closes. */
  protected async serve(): Promise<void> {
    this.pings.start((upTo) => this.server.spread(upTo));
    try {
      await this.#read();
    } catch (error) {
      if (!(error instanceof NetworkFailed)) throw error;
      if (error.code === "EPROTO") return this.closeForViolation(error.message);
      const reason = error.code === "ECONNRESET" || error.code === "EPIPE" ? "Client Closed" : "Read Error";
      this.server.closes.add(() => this.close(reason));
    }
  }

  /** Ends the session unless {@link identified} is called in time. */
  protected expectIdentity(within: Millis): void {
    const { clock } = this.server;
    this.#identityTimer = clock.wakeAt(clock.now() + within, () => {
      this.fail("Authentication Timeout", "Authentication Timeout");
    });
  }

  /** Cancels the authentication timeout. The credentials have arrived, even if they are still being checked. */
  protected identified(): void {
    this.#identityTimer?.();
    this.#identityTimer = undefined;
  }

  /** Defers the next frame until `done` resolves. */
  protected waitFor(done: Promise<void>): void {
    this.#waitFor = done;
  }

  protected get isWaiting(): boolean {
    return this.#waitFor !== undefined;
  }

  /** Records a change of interest. A peer may send hundreds of thousands, so other connections get turns between. */
  protected acted(): void {
    this.#spoke = true;
    if (++this.#changes % CHANGES_PER_TURN === 0) this.waitFor(yieldToInput(this.server.clock));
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

  /** Sends `-ERR` without closing. */
  sendError(text: string): void {
    this.write(errorFrame(text));
  }

  /** Sends `-ERR` and closes. Monitoring shows `reason`, and the log gets `logged`. */
  fail(text: string, reason: string, logged = readable(text as ByteText)): void {
    if (this.#closed) return;
    this.logFailure(reason, logged);
    this.outbox.write(errorFrame(text));
    this.close(reason, true);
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

  ping(): void {
    this.write(PING);
  }

  /** Called when too many pings are unanswered. */
  stale(): void {
    this.fail("Stale Connection", "Stale Connection");
  }

  /** Closes the session. With `flush`, pending output is written first. Idempotent. */
  close(reason: string, flush = false): void {
    if (this.#closed) return;
    this.#closed = true;
    this.pings.stop();
    this.identified();
    this.left(reason);
    if (flush && this.outbox.pending > 0) this.#part();
    else this.#disconnect();
  }

  #part(): void {
    const disconnect = () => this.#disconnect();
    const isLingering = this.parser.failure === Failure.MaxPayload;
    drain(this.outbox, this.server.clock, isLingering ? () => this.#linger() : disconnect, disconnect);
  }

  /** Discards the rest of an oversized message. */
  #linger(): void {
    this.server.clock.wakeAt(this.server.clock.now() + LINGER_TIME, () => this.#disconnect());
    const rest = new Uint8Array(64 * 1024);
    const drop = async () => {
      while (await this.connection.read(rest) > 0);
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

  /** Releases the read buffer, because cached matches may keep the session reachable. */
  protected release(): void {
    this.parser.buffer = nothing;
  }

  async #read(): Promise<void> {
    const { clock } = this.server;
    const buffer = new ReadBuffer(this.#buffers);
    const budget = new ReadBudget(clock);
    while (!this.#closed) {
      const count = await this.connection.read(buffer.free);
      if (this.#closed) return;
      if (count === 0) return this.server.closes.add(() => this.close("Client Closed"));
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
      if (this.#spoke) this.pings.acted(begun);
      this.#spoke = false;
      this.#changes = 0;
      buffer.consume(used, count, this.parser.wanted);
      if (this.congested !== undefined) await this.#waitForConsumer();
      if (this.heldBack !== undefined) await this.#waitForCapacity(this.heldBack);
      if (budget.spend(count, begun)) await budget.pause();
    }
  }

  /**
   * Parses the buffer from `from` on, and returns the offset of the unconsumed rest. `isCutOff` means that the buffer
   * was full.
   */
  #push({ bytes, filled }: ReadBuffer, from: number, isCutOff = false): number {
    if (from < filled && this.isUnauthenticated && !this.mayPrecedeLogin(bytes[from]! | 32)) {
      this.skippedLogin();
      if (this.#closed) return filled;
    }
    const { turn } = this.server;
    turn.begin(this);
    const used = this.parser.push(bytes, from, filled);
    turn.end(isCutOff);
    if (this.parser.failure !== Failure.None) this.parseFailed(this.parser.failure);
    return used;
  }

  /** Handles a parse error. */
  protected parseFailed(failure: Failure): void {
    const fault = parseFault(this.parser, failure);
    if (failure === Failure.UnknownOperation) this.fail("Unknown Protocol Operation", "Protocol Violation", fault);
    else this.closeForViolation(fault);
  }

  /** Slows this session down to the pace of a lagging consumer, unless that is stuck. */
  #waitForConsumer(): Promise<void> {
    const consumer = this.congested!;
    this.congested = undefined;
    return caughtUp(consumer, this.server.clock, this.server.limits.maxPending);
  }

  #waitForCapacity(ready: Promise<void>): Promise<void> {
    this.heldBack = undefined;
    return readyInTime(ready, this.server.clock);
  }
}
