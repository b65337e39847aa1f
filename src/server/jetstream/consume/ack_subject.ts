/**
 * The reply subject of a delivered message. It identifies the delivery, and the client publishes its ack to it:
 *
 *     $JS.ACK.<stream>.<consumer>.<deliveries>.<sequence>.<number>.<timestamp>.<pending>
 *
 * `deliveries` counts this delivery too, `number` is the consumer sequence, `timestamp` is the time at which the message
 * was stored in Unix nanoseconds, and `pending` is the number of messages after it.
 *
 * A server with a domain also accepts the scoped form, which earlier releases sent:
 *
 *     $JS.ACK.<domain>._.<stream>.<consumer>.<deliveries>.<sequence>.<number>.<timestamp>.<pending>.<token>
 */
import { latin1, writeDecimal, writeDigits } from "../../../protocol/bytes/bytes.ts";
import { encodeText } from "../../../protocol/bytes/text.ts";
import type { Nanos, Offset, Sequence } from "../../../protocol/units.ts";

const PREFIX = "$JS.ACK.";
const DOT = 0x2e;
const ZERO = 0x30;
const SECOND: Nanos = 1_000_000_000n;
/** The tokens after the prefix, in the default and in the scoped form. */
const TOKENS = 7;
const SCOPED_TOKENS = 10;
/** The buffer space for the five numbers and their dots. */
const NUMBERS_BYTES = 5 * 21;

export const ALL_ACKS = `${PREFIX}>`;

/** The acks of one stream, in the default form. */
export function streamAcks(stream: string): string {
  return `${PREFIX}${stream}${".*".repeat(TOKENS - 1)}`;
}

/** The acks of a domain, in the scoped form. */
export function scopedAcks(domain: string): string {
  return `${PREFIX}${domain}._${".*".repeat(SCOPED_TOKENS - 2)}`;
}

/** The beginning of a consumer's reply subjects. */
export function ackPrefix(stream: string, consumer: string): Uint8Array {
  return new TextEncoder().encode(`${PREFIX}${stream}.${consumer}.`);
}

export interface AckNumbers {
  readonly deliveries: number;
  readonly sequence: Sequence;
  readonly number: number;
  readonly timestamp: Nanos;
  readonly pending: number;
}

/** Writes reply subjects into one reused buffer. */
export class AckSubjectWriter {
  #buffer = new Uint8Array(512);
  /** The last timestamp without its nanoseconds, and its digits. Converting a whole bigint to text is slow. */
  #second: Nanos = 0n;
  #secondDigits = "";

  /** The result is valid until the next call. */
  write(prefix: Uint8Array, { deliveries, sequence, number, timestamp, pending }: AckNumbers): Uint8Array {
    if (this.#buffer.length < prefix.length + NUMBERS_BYTES) {
      this.#buffer = new Uint8Array(prefix.length + NUMBERS_BYTES);
    }
    const into = this.#buffer;
    into.set(prefix);
    let at = writeDecimal(deliveries, into, prefix.length);
    into[at++] = DOT;
    at = writeDecimal(sequence, into, at);
    into[at++] = DOT;
    at = writeDecimal(number, into, at);
    into[at++] = DOT;
    at = this.#writeTimestamp(timestamp, at);
    into[at++] = DOT;
    return into.subarray(0, writeDecimal(pending, into, at));
  }

  #writeTimestamp(timestamp: Nanos, at: Offset): Offset {
    const into = this.#buffer;
    if (timestamp < SECOND) return encodeText(String(timestamp), into, at);
    let nanos = Number(timestamp - this.#second);
    if (nanos < 0 || nanos >= 1e9) {
      nanos = Number(timestamp % SECOND);
      this.#second = timestamp - BigInt(nanos);
      this.#secondDigits = String(timestamp / SECOND);
    }
    return writeDigits(nanos, 9, into, encodeText(this.#secondDigits, into, at));
  }
}

/** Parses reply subjects. The fields describe the subject that was read last. */
export class AckSubjectReader {
  /** The bounds of `<stream>.<consumer>`. */
  namesStart: Offset = 0;
  namesEnd: Offset = 0;
  deliveries = 0;
  sequence: Sequence = 0;
  number = 0;
  /** Whether the subject names the domain. */
  isScoped = false;
  readonly #acceptsScoped: boolean;
  /** Where each token after the prefix begins, and where one more would. */
  readonly #starts = new Int32Array(SCOPED_TOKENS + 1);
  #timestampStart: Offset = 0;
  #timestampEnd: Offset = 0;

  constructor(domain: string) {
    this.#acceptsScoped = domain !== "";
  }

  /** Returns `false` unless the subject, which begins with the prefix, has exactly one of the two forms. */
  read(buffer: Uint8Array, start: Offset, end: Offset): boolean {
    const starts = this.#starts;
    let count = 1;
    starts[0] = start + PREFIX.length;
    for (let i = starts[0]; i < end; i++) {
      if (buffer[i] !== DOT) continue;
      if (count === SCOPED_TOKENS) return false;
      starts[count++] = i + 1;
    }
    this.isScoped = this.#acceptsScoped && count === SCOPED_TOKENS;
    if (count !== TOKENS && !this.isScoped) return false;
    const at = this.isScoped ? 2 : 0;
    this.namesStart = starts[at]!;
    this.namesEnd = starts[at + 2]! - 1;
    this.deliveries = numberIn(buffer, starts[at + 2]!, starts[at + 3]! - 1);
    this.sequence = numberIn(buffer, starts[at + 3]!, starts[at + 4]! - 1);
    this.number = numberIn(buffer, starts[at + 4]!, starts[at + 5]! - 1);
    this.#timestampStart = starts[at + 5]!;
    this.#timestampEnd = starts[at + 6]! - 1;
    return this.deliveries > 0 && this.sequence > 0 && this.number > 0;
  }

  /** Whether the subject that was read last from `buffer` carries this timestamp. */
  hasTimestamp(buffer: Uint8Array, timestamp: Nanos): boolean {
    return latin1(buffer, this.#timestampStart, this.#timestampEnd) === String(timestamp);
  }
}

/** Returns 0 unless the bytes are a safe integer in decimal. */
function numberIn(buffer: Uint8Array, start: Offset, end: Offset): number {
  let value = 0;
  for (let i = start; i < end; i++) {
    const digit = buffer[i]! - ZERO;
    if (digit < 0 || digit > 9) return 0;
    value = value * 10 + digit;
  }
  return Number.isSafeInteger(value) ? value : 0;
}
