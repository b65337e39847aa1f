/**
 * Splits the bytes of a NATS connection into frames, however the network has divided them.
 * The parser owns no bytes. It reads the caller's buffer and stores offsets in its own fields, which are valid only
 * during {@link FrameSink.frame}. An incomplete frame stays in the caller's buffer, and is passed again with more
 * bytes.
 */
import { Shape, Verb, type VerbRule } from "./verbs.ts";
import { textOf } from "./frames.ts";
import type { ByteText } from "../../protocol/bytes/byte_text.ts";

/** Why parsing has stopped permanently. */
export const Failure = {
  None: 0,
  /** `-ERR 'Unknown Protocol Operation'`. */
  UnknownOperation: 1,
  /** A wrong argument count, or a size that is not a number. The connection is closed without `-ERR`. */
  Malformed: 2,
  /** `-ERR 'Maximum Payload Violation'`. */
  MaxPayload: 3,
  /** `-ERR 'maximum control line exceeded'`. */
  MaxControlLine: 4,
} as const;

/** One of {@link Failure}. */
export type Failure = (typeof Failure)[keyof typeof Failure];

export interface FrameSink {
  /**
   * Handles the frame that the parser's fields describe. Returns `false` to stop; the caller then pushes the rest
   * later.
   */
  frame(parser: FrameParser): boolean;
}

export interface FrameLimits {
  /** Bytes of a payload; `Infinity` on routes. */
  maxPayload: number;
  /** Bytes of the arguments of a control line, without verb, first blanks and line end. */
  maxControlLine: number;
}

const LF = 10;
const CR = 13;
const SPACE = 32;
const TAB = 9;

/** More bytes are needed. */
const INCOMPLETE = -1;

export class FrameParser {
  /** The caller's buffer, which all offsets are in. */
  buffer: Uint8Array = new Uint8Array(0);
  verb: Verb = Verb.None;
  /** Start and end of each argument, alternating. */
  tokens = new Int32Array(16);
  tokenCount = 0;
  /** The argument text without line end; for Connect, Info and Error. */
  argumentsStart = 0;
  argumentsEnd = 0;
  /** Whether single spaces separate the arguments and the line ends in CR LF, so that it may be copied unchanged. */
  canonical = false;
  /** Header block included. */
  payloadStart = 0;
  payloadEnd = 0;
  /** Bytes of the header block at the start of the payload; 0 without one. */
  headerSize = 0;
  failure: Failure = Failure.None;
  /** After a failure, its offset in the buffer and the end of the input. */
  failedAt = 0;
  end = 0;
  /**
   * Changes with every control line, except between consecutive publishes with identical lines. What is known about the
   * subject then still applies.
   */
  line = 0;
  limits: Readonly<FrameLimits>;
  /** Whether HPUB is accepted. Otherwise it is malformed. */
  headers = true;

  readonly #sink: FrameSink;
  readonly #rules: readonly VerbRule[];
  readonly #publish: VerbRule;
  /** Length of the unfinished frame as far as it is known, counted from its start. */
  #wanted = 0;
  /** Bytes of the unfinished control line that are known to hold no line feed. */
  #searched = 0;
  /** Set while the rest of a line is discarded. */
  #skipping = false;
  /** Where the last frame begins, when it was a publish in this very buffer; -1 otherwise. */
  #last = -1;
  /** Length of its control line. */
  #lineLength = 0;

  constructor(rules: readonly VerbRule[], limits: Readonly<FrameLimits>, sink: FrameSink) {
    this.#rules = rules;
    const publish = rules.find((rule) => rule.verb === Verb.Publish);
    if (publish === undefined) throw new RangeError("a port must take PUB");
    this.#publish = publish;
    this.limits = limits;
    this.#sink = sink;
  }

  /** The known size of the incomplete frame, which the caller's buffer must hold. */
  get wanted(): number {
    return this.#wanted;
  }

  /**
   * Passes the complete frames in `buffer[start, end)` to the sink. Returns the offset of the first unconsumed byte.
   * After a {@link failure} nothing more is parsed.
   */
  push(buffer: Uint8Array, start: number, end: number): number {
    this.buffer = buffer;
    this.#last = -1;
    let at = start;
    while (at < end && this.failure === Failure.None) {
      const next = this.#skipping ? this.#skip(at, end) : this.#next(at, end);
      if (next === INCOMPLETE) {
        if (this.#skipping) at = end;
        break;
      }
      this.#wanted = 0;
      this.#searched = 0;
      at = next;
      if (!this.#sink.frame(this)) break;
    }
    if (this.failure !== Failure.None) {
      this.failedAt = at;
      this.end = end;
    }
    return at;
  }

  /** Parses one frame; returns where the next begins, or INCOMPLETE (also after a failure). */
  #next(at: number, end: number): number {
    if (this.#wanted > end - at) return this.#checkPayloadEnd(at, end);
    const buffer = this.buffer;
    if (this.#last >= 0 && this.#isLastLine(at, end)) return this.#repeat(at, end);
    this.#last = -1;
    this.line++;
    // The most frequent verb is tested first, without a search.
    if (
      end - at > 4 && (buffer[at]! | 32) === 112 && (buffer[at + 1]! | 32) === 117 && (buffer[at + 2]! | 32) === 98 &&
      (buffer[at + 3] === SPACE || buffer[at + 3] === TAB)
    ) {
      return this.#afterVerb(this.#publish, at, at + 3, end);
    }
    const rule = this.#ruleAt(at, end);
    if (rule === undefined) return INCOMPLETE;
    return this.#afterVerb(rule, at, at + rule.name.length, end);
  }

  /** Whether this control line equals the last one. The comparison begins at the end, where lines tend to differ. */
  #isLastLine(at: number, end: number): boolean {
    const last = this.#last;
    const length = this.#lineLength;
    if (end - at < length) return false;
    const buffer = this.buffer;
    for (let i = length - 1; i >= 0; i--) if (buffer[at + i] !== buffer[last + i]) return false;
    return true;
  }

  /** Repeats the last frame with another payload. Many clients publish to one subject many times in a row. */
  #repeat(at: number, end: number): number {
    const ahead = at - this.#last;
    const tokens = this.tokens;
    for (let i = 2 * this.tokenCount - 1; i >= 0; i--) tokens[i] = tokens[i]! + ahead;
    this.argumentsStart += ahead;
    this.argumentsEnd += ahead;
    return this.#takePayload(at, this.payloadStart + ahead, this.payloadEnd - this.payloadStart, end);
  }

  /**
   * Returns the rule for the verb at `at`; `undefined` if more bytes are needed, or after a failure if none can match.
   */
  #ruleAt(at: number, end: number): VerbRule | undefined {
    const buffer = this.buffer;
    const first = lower(buffer[at]!);
    let possible = false;
    for (let r = 0; r < this.#rules.length; r++) {
      const rule = this.#rules[r]!;
      const name = rule.name;
      if (name[0] !== first) continue;
      const length = Math.min(name.length, end - at);
      let i = 1;
      while (i < length && lower(buffer[at + i]!) === name[i]) i++;
      if (i < length) continue;
      if (length === name.length) return rule;
      possible = true;
    }
    if (!possible) this.failure = Failure.UnknownOperation;
    return undefined;
  }

  #afterVerb(rule: VerbRule, start: number, at: number, end: number): number {
    this.verb = rule.verb;
    this.headerSize = 0;
    if (rule.shape === Shape.Ignored) return this.#ignoredRest(at, end);
    if (at >= end) return INCOMPLETE;
    const first = this.buffer[at]!;
    if (!rule.blankOptional && first !== SPACE && first !== TAB) return this.#fail(Failure.UnknownOperation);
    const lineEnd = rule.shape === Shape.Text ? this.#readText(start, at, end) : this.#readTokens(start, at, end);
    if (lineEnd === INCOMPLETE) return INCOMPLETE;
    if (this.argumentsEnd - this.argumentsStart > this.limits.maxControlLine) {
      return this.#fail(Failure.MaxControlLine);
    }
    if (rule.shape === Shape.Text) return lineEnd;
    if (rule.verb === Verb.HeaderPublish && !this.headers) return this.#fail(Failure.Malformed);
    if (this.tokenCount < rule.least || this.tokenCount > rule.most) return this.#fail(Failure.Malformed);
    if (rule.shape === Shape.Arguments) return lineEnd;
    return this.#readPayload(rule.shape === Shape.HeaderPayload, start, lineEnd, end);
  }

  /**
   * PING, PONG and +OK take effect as soon as the verb is complete. The rest of the line is discarded as it arrives.
   */
  #ignoredRest(at: number, end: number): number {
    const buffer = this.buffer;
    for (let i = at; i < end; i++) if (buffer[i] === LF) return i + 1;
    this.#skipping = true;
    this.#wanted = 0;
    return INCOMPLETE;
  }

  #skip(at: number, end: number): number {
    const buffer = this.buffer;
    for (let i = at; i < end; i++) {
      if (buffer[i] !== LF) continue;
      this.#skipping = false;
      return i + 1;
    }
    return INCOMPLETE;
  }

  #readText(start: number, from: number, end: number): number {
    const buffer = this.buffer;
    const at = afterBlanks(buffer, from, end);
    this.argumentsStart = at;
    const feed = this.#lineFeed(start, at, end);
    if (feed === INCOMPLETE) return INCOMPLETE;
    let last = feed;
    if (last > at && buffer[last - 1] === CR) last--;
    this.argumentsEnd = last;
    return feed + 1;
  }

  /** Returns the offset of the line feed, or INCOMPLETE. Fails if the line is already too long. */
  #lineFeed(start: number, argument: number, end: number): number {
    const buffer = this.buffer;
    for (let i = Math.max(argument, start + this.#searched); i < end; i++) if (buffer[i] === LF) return i;
    this.#searched = end - start;
    // The last byte may be a carriage return.
    if (end - argument > this.limits.maxControlLine + 1) return this.#fail(Failure.MaxControlLine);
    return INCOMPLETE;
  }

  #readTokens(start: number, from: number, end: number): number {
    const buffer = this.buffer;
    if (this.#searched > 0 && this.#lineFeed(start, afterBlanks(buffer, from, end), end) === INCOMPLETE) {
      return INCOMPLETE;
    }
    let tokens = this.tokens;
    let count = 0;
    let canonical = true;
    let at = from;
    let byte = 0;
    for (;;) {
      const blanks = at;
      // A CR without LF separates arguments, as it does for the nats-servers that the subject may be forwarded to.
      while (
        at < end &&
        ((byte = buffer[at]!) === SPACE || byte === TAB || (byte === CR && at + 1 < end && buffer[at + 1] !== LF))
      ) at++;
      if (at >= end) break;
      if (count === 0) this.argumentsStart = at;
      if (byte === LF || (byte === CR && at + 1 < end && buffer[at + 1] === LF)) {
        this.tokenCount = count;
        this.argumentsEnd = at;
        this.canonical = canonical && byte === CR && blanks === at;
        return byte === CR ? at + 2 : at + 1;
      }
      if (byte === CR && at + 1 >= end) break;
      canonical = canonical && at - blanks === 1 && buffer[blanks] === SPACE;
      const token = at;
      at = tokenEnd(buffer, at, end);
      if (at >= end) break;
      if (2 * count + 2 > tokens.length) tokens = this.#growTokens();
      tokens[2 * count] = token;
      tokens[2 * count + 1] = at;
      count++;
    }
    return this.#lineFeed(start, afterBlanks(buffer, from, end), end);
  }

  #growTokens(): Int32Array<ArrayBuffer> {
    const grown = new Int32Array(this.tokens.length * 2);
    grown.set(this.tokens);
    this.tokens = grown;
    return grown;
  }

  #readPayload(withHeader: boolean, start: number, lineEnd: number, end: number): number {
    const size = this.#sizeToken(this.tokenCount - 1);
    if (size < 0) return this.#fail(Failure.Malformed);
    if (withHeader) {
      const header = this.#sizeToken(this.tokenCount - 2);
      if (header < 0 || header > size) return this.#fail(Failure.Malformed);
      this.headerSize = header;
    }
    if (size > this.limits.maxPayload) return this.#fail(Failure.MaxPayload);
    this.#lineLength = lineEnd - start;
    return this.#takePayload(start, lineEnd, size, end);
  }

  #takePayload(start: number, payload: number, size: number, end: number): number {
    this.payloadStart = payload;
    this.payloadEnd = payload + size;
    const next = payload + size + 2;
    if (next > end) {
      this.#wanted = next - start;
      return this.#checkPayloadEnd(start, end);
    }
    if (this.buffer[next - 2] !== CR || this.buffer[next - 1] !== LF) return this.#fail(Failure.UnknownOperation);
    this.#last = start;
    return next;
  }

  /** The byte after the payload may already be wrong while the next one is still missing. */
  #checkPayloadEnd(start: number, end: number): number {
    if (this.#wanted === end - start + 1 && this.buffer[end - 1] !== CR) this.failure = Failure.UnknownOperation;
    return INCOMPLETE;
  }

  /** Parses an argument of 1 to 9 digits. Returns -1 for anything else. */
  #sizeToken(index: number): number {
    const from = this.tokens[2 * index]!;
    const to = this.tokens[2 * index + 1]!;
    if (to - from > 9) return -1;
    let value = 0;
    for (let i = from; i < to; i++) {
      const digit = this.buffer[i]! - 48;
      if (digit < 0 || digit > 9) return -1;
      value = value * 10 + digit;
    }
    return value;
  }

  #fail(failure: Failure): number {
    this.failure = failure;
    return INCOMPLETE;
  }
}

/** The end of the token that begins at `at`; `end` if more bytes are needed to find it. */
function tokenEnd(buffer: Uint8Array, at: number, end: number): number {
  let i = at;
  for (; i < end; i++) {
    const byte = buffer[i]!;
    if (byte > SPACE) continue;
    if (byte === SPACE || byte === TAB || byte === LF || byte === CR) return i;
  }
  return end;
}

function afterBlanks(buffer: Uint8Array, at: number, end: number): number {
  let i = at;
  while (i < end && (buffer[i] === SPACE || buffer[i] === TAB)) i++;
  return i;
}

function lower(byte: number): number {
  return byte >= 65 && byte <= 90 ? byte + 32 : byte;
}

/** Returns an argument of the control line that the parser has read. */
export function token(parser: FrameParser, index: number): ByteText {
  return textOf(parser.buffer, parser.tokens[2 * index]!, parser.tokens[2 * index + 1]!);
}
