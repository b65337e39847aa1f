/** A published message as offsets into buffers. The publisher fills it, and the recipients read it. */
import { type ByteText, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import { sameBytes } from "../../../protocol/bytes/bytes.ts";
import { textOf } from "../../wire/frames.ts";
import type { Provenance } from "../../../protocol/provenance.ts";

const none = new Uint8Array(0);
const STATUS_AT = "NATS/1.0".length;
const SPACE = 32;

/**
 * Reused for every message of one publisher. All offsets but the payload's are in `buffer`; the payload may be elsewhere.
 */
export class Message {
  buffer: Uint8Array = none;
  subjectStart = 0;
  subjectEnd = 0;
  /** Equal to `replyEnd` without a reply subject. */
  replyStart = 0;
  replyEnd = 0;
  /**
   * The subject that recipients see, if it differs from the destination; otherwise the offsets are equal. Other servers
   * get it after the reply subject and an `@`.
   */
  shownStart = 0;
  shownEnd = 0;
  /** The size as the publisher spelled it, e.g. `0000002`: it is passed on unchanged. */
  sizeStart = 0;
  sizeEnd = 0;
  /** The header size as spelled; empty without headers. */
  headerSizeStart = 0;
  headerSizeEnd = 0;
  /**
   * If `buffer` has `[reply ][header-size ]size CR LF`, the payload and CR LF exactly as a recipient needs them, they
   * extend from here to `tailEnd`. Otherwise -1.
   */
  tailStart = -1;
  tailEnd = -1;
  /** Header block included, line end not. */
  payload: Uint8Array = none;
  payloadStart = 0;
  payloadEnd = 0;
  /** Bytes of the header block; 0 without one. */
  headerSize = 0;
  /** The leaf cluster that the message comes from, or empty. */
  leafCluster = NO_BYTES;
  /** The session or bus that published the message; `undefined` if it came from a route. */
  origin: object | undefined = undefined;
  /** Whether it is a request or reply from another account. */
  crossed = false;
  /** The original requester of a {@link crossed} message, for services that import another service. */
  requester: object | undefined = undefined;
  /** `undefined` for an ordinary publish. */
  provenance: Provenance | undefined = undefined;
  /** Whether a local subscriber may keep the message from other servers, or has done so. See `MessageBus.claim`. */
  claim: "closed" | "open" | "taken" = "closed";

  get isClaimed(): boolean {
    return this.claim === "taken";
  }

  /** Whether only NATS subscribers may get it. */
  get isServerReply(): boolean {
    return this.provenance?.kind === "reply" || this.isInternal;
  }

  get isInternal(): boolean {
    return this.provenance?.kind === "internal";
  }

  /** Whether it has a reply subject that the server may reply to. */
  get awaitsServer(): boolean {
    return this.hasReply && this.provenance?.kind !== "muted";
  }

  /** Whether its header block has a status, as in `NATS/1.0 100`. */
  get hasStatus(): boolean {
    return this.headerSize > STATUS_AT && this.payload[this.payloadStart + STATUS_AT] === SPACE;
  }

  get hasReply(): boolean {
    return this.replyEnd > this.replyStart;
  }
  get size(): number {
    return this.payloadEnd - this.payloadStart;
  }
  /** The subject with one character per byte, for the rare paths that need a string. */
  get subjectText(): ByteText {
    return textOf(this.buffer, this.subjectStart, this.subjectEnd);
  }
  /** Whether recipients see another subject than the destination, as with a consumer's deliveries. */
  get isRenamed(): boolean {
    const { buffer, shownStart, shownEnd } = this;
    return shownEnd > shownStart &&
      !sameBytes(buffer, shownStart, shownEnd, buffer, this.subjectStart, this.subjectEnd);
  }
  /** As {@link subjectText}, for the subject that recipients see of a message that {@link isRenamed}. */
  get shownText(): ByteText {
    return textOf(this.buffer, this.shownStart, this.shownEnd);
  }
  /** The subject under which the payload was published, or a pattern of it. */
  get publishedText(): ByteText {
    return this.isRenamed ? this.shownText : this.provenance?.sources[0] ?? this.subjectText;
  }
  /** As {@link subjectText}; empty without a reply subject. */
  get replyText(): ByteText {
    return textOf(this.buffer, this.replyStart, this.replyEnd);
  }
}
