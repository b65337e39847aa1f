/** Reads messages that other servers send: `[account] subject [reply | + reply queues… | | queues…] [header-size] size`. */
import { textOf } from "../../wire/frames.ts";
import type { FrameParser } from "../../wire/parser.ts";
import { Message } from "../messages/message.ts";
import type { Provenance } from "../../../protocol/provenance.ts";
import { readProvenance } from "./provenance_line.ts";

const PLUS = 43;
const BAR = 124;
const AT = 64;
const DOT = 46;
const T = 84;
/** `$JS.ACK.` */
const ACK_PREFIX = new Uint8Array([36, 74, 83, 46, 65, 67, 75, 46]);
/** The dots in the shortest form of an ack subject. */
const ACK_DOTS = 8;

/** The current message of a connection. The object is reused. */
export class PeerMessage extends Message {
  /** The queue groups that the message is for, with one character per byte. */
  readonly queues: string[] = [];
  #nextProvenance: Provenance | undefined;

  /** Takes the line that describes the next message. */
  expect(parser: FrameParser): void {
    this.#nextProvenance = readProvenance(parser, this.#nextProvenance);
  }

  /** Whether another server tracks the reply's latency: the reply subject ends in `.T`. */
  get isMeasured(): boolean {
    const { buffer, replyStart, replyEnd } = this;
    return replyEnd > replyStart + 2 && buffer[replyEnd - 1] === T && buffer[replyEnd - 2] === DOT;
  }

  /** Fills the message from a frame whose subject is argument `first`. Returns `false` if the line is malformed. */
  read(parser: FrameParser, first: number, withHeader: boolean): boolean {
    const tokens = parser.tokens;
    this.provenance = this.#nextProvenance;
    this.#nextProvenance = undefined;
    // Arguments before the sizes are told apart by their count.
    const sizes = parser.tokenCount - (withHeader ? 2 : 1);
    const names = sizes - first;
    let reply = names === 2 ? first + 1 : -1;
    let sameTail = parser.canonical;
    this.queues.length = 0;
    if (names > 2) {
      const at = 2 * (first + 1);
      const indicator = tokens[at + 1]! - tokens[at]! === 1 ? parser.buffer[tokens[at]!] : 0;
      if (indicator !== PLUS && indicator !== BAR) return false;
      if (indicator === PLUS) {
        reply = first + 2;
        sameTail = false;
      }
      for (let i = first + (indicator === PLUS ? 3 : 2); i < sizes; i++) {
        this.queues.push(textOf(parser.buffer, tokens[2 * i]!, tokens[2 * i + 1]!));
      }
    }
    this.buffer = this.payload = parser.buffer;
    this.subjectStart = tokens[2 * first]!;
    this.subjectEnd = tokens[2 * first + 1]!;
    this.replyStart = reply < 0 ? 0 : tokens[2 * reply]!;
    this.replyEnd = reply < 0 ? 0 : tokens[2 * reply + 1]!;
    this.shownStart = this.shownEnd = 0;
    const isReaddressed = reply >= 0 && findShownSubject(this);
    this.headerSize = parser.headerSize;
    this.headerSizeStart = withHeader ? tokens[2 * sizes]! : 0;
    this.headerSizeEnd = withHeader ? tokens[2 * sizes + 1]! : 0;
    const size = 2 * (parser.tokenCount - 1);
    this.sizeStart = tokens[size]!;
    this.sizeEnd = tokens[size + 1]!;
    this.payloadStart = parser.payloadStart;
    this.payloadEnd = parser.payloadEnd;
    sameTail = sameTail && !isReaddressed && (!withHeader || parser.headerSize > 0);
    this.tailStart = sameTail ? tokens[reply === first + 1 ? 2 * reply : 2 * sizes]! : -1;
    this.tailEnd = parser.payloadEnd + 2;
    return true;
  }
}

/**
 * Splits `reply@subject` into the reply subject and the shown subject, and returns whether it did. Only JetStream's ack
 * subjects have this form.
 */
function findShownSubject(message: Message): boolean {
  const { buffer, replyStart, replyEnd } = message;
  for (let i = 0; i < ACK_PREFIX.length; i++) if (buffer[replyStart + i] !== ACK_PREFIX[i]) return false;
  // Names and the subject may contain the separator too: it is the first one after the numbers have begun.
  let mark = replyStart;
  for (let dots = 0; mark < replyEnd && (dots < ACK_DOTS || buffer[mark] !== AT); mark++) {
    if (buffer[mark] === DOT) dots++;
  }
  if (mark >= replyEnd - 1) return false;
  message.shownStart = mark + 1;
  message.shownEnd = replyEnd;
  message.replyEnd = mark;
  return true;
}
