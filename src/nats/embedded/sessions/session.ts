/** The NATS protocol on a connection of any kind: its parser, pings, login timeout and errors. */
import type { Cancel } from "../../../ports/clock.ts";
import type { Connection } from "../../../ports/network.ts";
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import { type Millis, type Nanos, nanosFromMillis } from "../../../protocol/units.ts";
import { errorFrame, PING, readable } from "../../wire/frames.ts";
import { refusalOfUnparsed } from "../../wire/parse_fault.ts";
import { Failure, type FrameLimits, FrameParser, type FrameSink } from "../../wire/parser.ts";
import type { VerbRule } from "../../wire/verbs.ts";
import type { BufferSizes } from "./read_buffer.ts";
import { type PingRules, SessionPings } from "./session_pings.ts";
import { type SessionHost, Transport } from "./transport.ts";

/** A timer that is this late shows that input may be waiting too. */
const BUSY_LAG: Millis = 20;
const EXTENSIONS_MAX = 4;

/** The first letter of CONNECT, in lower case. */
const LETTER_C = 99;

const nothing = new Uint8Array(0);

/** The fixed properties of one kind of session. */
export interface SessionKind {
  /** The verbs that are accepted. */
  readonly verbs: readonly VerbRule[];
  readonly limits: Readonly<FrameLimits>;
  readonly buffers: BufferSizes;
  readonly pings: PingRules;
}

export abstract class Session<Host extends SessionHost = SessionHost> extends Transport<Host> implements FrameSink {
  protected readonly pings: SessionPings;
  readonly #kind: SessionKind;
  readonly #startedAt: Millis;
  #parser: FrameParser | undefined;
  #identityTimer: Cancel | undefined;

  constructor(id: number, connection: Connection, server: Host, kind: SessionKind) {
    super(id, connection, server, kind.buffers);
    this.#startedAt = server.clock.now();
    this.#kind = kind;
    this.pings = new SessionPings(this, server.clock, server.limits, kind.pings);
  }

  /** Handles one frame completely. Returns `false` if the session must wait or has closed. */
  abstract frame(parser: FrameParser): boolean;

  /** Closes a session whose credentials are refused. */
  abstract refuse(): void;

  /** Whether an unauthenticated peer may send a line that begins with this letter, given in lower case. */
  protected mayPrecedeLogin(letter: number): boolean {
    return letter === LETTER_C;
  }

  /** Called when an unauthenticated peer sends any other line. Either admits the peer or closes the session. */
  protected skippedLogin(): void {
    this.refuse();
  }

  /** Created on first use, because an MQTT client needs none. */
  protected get parser(): FrameParser {
    return this.#parser ??= new FrameParser(this.#kind.verbs, this.#kind.limits, this);
  }

  /** Whether a ping may be sent now. */
  get pingable(): boolean {
    return !this.isWaiting;
  }

  /** The round trip of the last ping; 0 before the first. */
  get roundTrip(): Millis {
    return this.pings.roundTrip;
  }

  /** The wall time of the last message in either direction, or of the last change of interest. */
  get lastActivity(): Nanos {
    return this.started + nanosFromMillis(Math.max(this.pings.activeAt, this.outbox.messagesSentAt) - this.#startedAt);
  }

  protected override serve(): Promise<void> {
    this.startPings();
    return super.serve();
  }

  protected startPings(): void {
    this.pings.start((upTo) => this.server.spread(upTo));
  }

  /**
   * Ends the session unless {@link identified} is called in time. The wait begins again if this process was too busy
   * to read, because clients give up after the error.
   */
  protected expectIdentity(within: Millis, extensions = EXTENSIONS_MAX): void {
    const { clock } = this.server;
    const due = clock.now() + within;
    this.#identityTimer = clock.wakeAt(due, () => {
      if (extensions > 0 && clock.now() - due > BUSY_LAG) this.expectIdentity(within, extensions - 1);
      else this.fail("Authentication Timeout", "Authentication Timeout");
    });
  }

  /** Cancels the authentication timeout. The credentials have arrived, even if they are still being checked. */
  protected identified(): void {
    this.#identityTimer?.();
    this.#identityTimer = undefined;
  }

  /** Sends `-ERR` without closing. */
  sendError(text: string): void {
    this.write(errorFrame(text));
  }

  /** Sends `-ERR` and closes. Monitoring shows `reason`, and the log gets `logged`. */
  fail(text: string, reason: string, logged = readable(text as ByteText)): void {
    if (this.closed) return;
    this.logFailure(reason, logged);
    this.outbox.write(errorFrame(text));
    this.close(reason, true);
  }

  ping(): void {
    this.write(PING);
  }

  /** Called when too many pings are unanswered. */
  stale(): void {
    this.fail("Stale Connection", "Stale Connection");
  }

  protected admits(byte: number): boolean {
    if (!this.isUnauthenticated || this.mayPrecedeLogin(byte | 32)) return true;
    this.skippedLogin();
    return !this.closed;
  }

  protected parse(bytes: Uint8Array, from: number, to: number): number {
    return this.parser.push(bytes, from, to);
  }

  protected parsed(): void {
    if (this.parser.failure !== Failure.None) this.parseFailed(this.parser.failure);
  }

  /** Handles a parse error. */
  protected parseFailed(failure: Failure): void {
    const refusal = refusalOfUnparsed(this.parser, failure);
    if (failure === Failure.UnknownOperation) this.fail("Unknown Protocol Operation", "Protocol Violation", refusal);
    else this.closeForViolation(refusal);
  }

  protected get frameLength(): number {
    return this.parser.wanted;
  }

  protected get isOverrun(): boolean {
    return this.parser.failure === Failure.MaxPayload;
  }

  protected wasActive(at: Millis): void {
    this.pings.acted(at);
  }

  protected stopTimers(): void {
    this.pings.stop();
    this.identified();
  }

  protected release(): void {
    if (this.#parser !== undefined) this.#parser.buffer = nothing;
  }
}
