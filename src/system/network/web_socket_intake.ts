/**
 * Pauses the input of a WebSocket connection until there is memory for its compressed message. The package
 * buffers such a message whole, so the reader cannot do that.
 *
 * Invariants:
 * - A connection has at most one reserved message, which is either incomplete or not read yet.
 * - After the login, no further chunk is decoded and no message inflated until the reader has taken all earlier ones.
 */
import type { ReserveInput } from "../../ports/network.ts";
import { READ_MIN } from "./byte_stream.ts";
import type { FrameReceiver, WebSocketEnd } from "./web_socket_library.ts";
import { passOnParts, UNCOUNTED_MESSAGE } from "./web_socket_parts.ts";

const LARGE_MESSAGE = 64 * 1024;
/** Reservations for large messages are multiples of this, so that a fragmented message seldom needs a second one. */
const GRANULE = 1024 * 1024;
/** The most that one byte of deflate's output can stand for. */
const MAX_INFLATION = 1032;
/** A smaller compressed frame is counted only after its inflation, so that small messages never wait. */
const LARGE_COMPRESSED_FRAME = 256;

export class Intake {
  readonly #receiver: FrameReceiver;
  readonly #isDrained: () => boolean;
  #reserve: ReserveInput | undefined;
  #reserved = 0;
  /** Whether a message has ended since the last reservation. */
  #hasEnded = false;
  /** Continues the input once the reader has taken all messages. */
  #resume: (() => void) | undefined;
  /** Pending while the first reservation waits. */
  #first: Promise<void> | undefined;

  /** `isDrained`: whether the reader waits, and no complete message is left. */
  constructor(socket: WebSocketEnd, isDrained: () => boolean) {
    const receiver = this.#receiver = socket._receiver;
    this.#isDrained = isDrained;
    socket.on("message", () => this.#hasEnded = true);
    const write = receiver._write.bind(receiver);
    receiver._write = (chunk, encoding, done) =>
      write(chunk, encoding, (error) => {
        if (error) return done(error);
        if (this.#reserve !== undefined) passOnParts(receiver);
        this.#admit(this.#incomplete, done);
      });
  }

  get holdsLargeMessage(): boolean {
    return this.#incomplete > LARGE_MESSAGE;
  }

  limit(reserve: ReserveInput): void {
    this.#reserve = reserve;
    this.#receiver._writableState.highWaterMark = READ_MIN;
    passOnParts(this.#receiver);
    if (this.#incomplete > UNCOUNTED_MESSAGE) {
      this.#first = this.#reserveFor(this.#incomplete)?.then(() => this.#first = undefined);
    }
  }

  /** Calls `inflate` once the output of a compressed frame of this size fits. */
  admitInflation(size: number, inflate: () => void): void {
    const { _messageLength: before, _maxPayload: most } = this.#receiver;
    this.#admit(size < LARGE_COMPRESSED_FRAME ? before : Math.min(most, before + size * MAX_INFLATION), inflate);
  }

  /** Called when the reader begins to wait. */
  drained(): void {
    const resume = this.#resume;
    if (resume === undefined || !this.#isDrained()) return;
    this.#resume = undefined;
    resume();
  }

  /** The reader has gone. One more chunk is decoded, which has the close frame of a peer that was idle. */
  close(): void {
    const resume = this.#reserved === 0 && this.#incomplete === 0 ? this.#resume : undefined;
    this.#resume = undefined;
    resume?.();
  }

  /** The announced and the inflated size of the compressed message that is being received. */
  get #incomplete(): number {
    const { _totalPayloadLength: announced, _messageLength: inflated, _compressed: isCompressed } = this.#receiver;
    return isCompressed ? announced + inflated : 0;
  }

  #admit(bytes: number, proceed: () => void): void {
    const isCounted = bytes > UNCOUNTED_MESSAGE;
    if (this.#reserve === undefined) return proceed();
    if (isCounted && bytes <= this.#reserved && !this.#hasEnded && this.#first === undefined) return proceed();
    this.#resume = !isCounted && this.#reserved === 0 ? proceed : () => {
      // The next message waits behind those of other connections.
      if (this.#hasEnded) this.#reserveFor(0);
      const granted = this.#reserveFor(isCounted ? bytes : 0) ?? this.#first;
      if (granted === undefined) proceed();
      else void granted.then(proceed);
    };
    this.drained();
  }

  #reserveFor(bytes: number): Promise<void> | undefined {
    this.#hasEnded = false;
    this.#reserved = bytes <= LARGE_MESSAGE ? bytes : Math.ceil(bytes / GRANULE) * GRANULE;
    return this.#reserve?.(this.#reserved);
  }
}
