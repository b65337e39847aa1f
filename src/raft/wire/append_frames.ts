/**
 * The frames of steady replication on a direct link: an append and its reply, without names. They have the addressing of
 * the last whole message on that link. Numbers are little-endian.
 *
 *     0 u32 CRC-32C of the rest of the head   4 u32 number of entries   8 u8 frame kind   9 u8 disk   10 u64 term
 *     reply:  18 u64 match
 *     append: 18 u64 sequence   26 u64 previous index   34 u64 previous term   42 u64 commit   50 u64 comparison
 *             for each entry: 0 u8 kind   1 u64 term   9 u32 payload length   13 u32 CRC-32 (zlib) of the payload
 *             then the payloads, back to back
 *
 * The checksum continues that of the addressing, so a receiver that has missed a change of it drops the frame. A whole
 * message has its format in the place of the frame kind, and no frame has the length of a read frame.
 */
import { copyBytes } from "../../protocol/bytes/bytes.ts";
import { fromHalves } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import type { Append, AppendReply, Entry, Header, Message } from "../core/mod.ts";
import { checksumOf, crc32c } from "./checksums.ts";
import { DISKS, entryKind, entryPayload, type Envelope, readEntry } from "./wire_format.ts";

const APPEND = 0x80, REPLY = 0x81;
const KIND_AT = 8;
const REPLY_BYTES = 26, APPEND_BYTES = 58, ENTRY_BYTES = 17;
/** An append with more entries is sent as a whole message. */
export const FRAME_ENTRIES_MAX = 256;

const head = new Uint8Array(APPEND_BYTES + FRAME_ENTRIES_MAX * ENTRY_BYTES);
const view = new DataView(head.buffer);
const replyHead = head.subarray(0, REPLY_BYTES);
const encoder = new TextEncoder();

/** What both ends of a link know from its last whole message. */
export class LinkAddressing {
  readonly envelope: Envelope;
  readonly header: Omit<Header, "term">;
  readonly checksum: number;

  constructor(envelope: Envelope, { from, incarnation, to, expected, identity, founders }: Header) {
    this.envelope = envelope;
    this.header = { from, incarnation, to, expected, identity, founders };
    const texts = [envelope.fromBoot, envelope.toBoot, from, incarnation, to, expected, identity, founders];
    this.checksum = crc32c(encoder.encode(texts.join("\0")));
  }

  /** Whether a whole message has this addressing. */
  isOf({ fromBoot, toBoot, maxPayload }: Envelope, message: Header): boolean {
    const { envelope, header } = this;
    return fromBoot === envelope.fromBoot && maxPayload === envelope.maxPayload && message.from === header.from &&
      message.incarnation === header.incarnation && message.to === header.to && this.#isAlike(message, toBoot);
  }

  /** Whether a frame can carry this message of the same sender for the same node. */
  covers(message: Message, toBoot: string): message is Append | AppendReply {
    return (message.kind === "append"
      ? message.entries.length <= FRAME_ENTRIES_MAX
      : message.kind === "append reply") &&
      this.#isAlike(message, toBoot);
  }

  /** Compares what can change while the sender runs. */
  #isAlike({ expected, identity, founders }: Header, toBoot: string): boolean {
    const { header } = this;
    return expected === header.expected && identity === header.identity && founders === header.founders &&
      toBoot === this.envelope.toBoot;
  }
}

export function isAppendFrame(bytes: Uint8Array): boolean {
  return bytes[KIND_AT] === APPEND || bytes[KIND_AT] === REPLY;
}

/** Returns the head and the payloads. The head is valid until the next call of either function. */
export function encodeAppendFrame(message: Append | AppendReply, { checksum }: LinkAddressing): Uint8Array[] {
  setNumber(10, message.term);
  if (message.kind === "append reply") {
    view.setUint32(4, 0, true);
    head[KIND_AT] = REPLY;
    head[9] = DISKS.indexOf(message.disk);
    setNumber(18, message.match);
    view.setUint32(0, crc32c(head, 4, REPLY_BYTES, checksum), true);
    return [replyHead];
  }
  const { entries } = message;
  const end = APPEND_BYTES + entries.length * ENTRY_BYTES;
  const parts: Uint8Array[] = [head.subarray(0, end)];
  view.setUint32(4, entries.length, true);
  head[KIND_AT] = APPEND;
  head[9] = 0;
  setNumber(18, message.sequence);
  setNumber(26, message.prevIndex);
  setNumber(34, message.prevTerm);
  setNumber(42, message.commit);
  setNumber(50, message.comparison);
  let at = APPEND_BYTES;
  for (const entry of entries) {
    const payload = entryPayload(entry);
    head[at] = entryKind(entry);
    setNumber(at + 1, entry.term);
    view.setUint32(at + 9, payload.length, true);
    view.setUint32(at + 13, checksumOf(payload), true);
    parts.push(payload);
    at += ENTRY_BYTES;
  }
  view.setUint32(0, crc32c(head, 4, end, checksum), true);
  return parts;
}

/** Takes ownership of `frame`. Throws Malformed. */
export function decodeAppendFrame(frame: Uint8Array, { header, checksum }: LinkAddressing): Append | AppendReply {
  const isReply = frame[KIND_AT] === REPLY;
  const start = isReply ? REPLY_BYTES : APPEND_BYTES;
  if (frame.length < start) throw new Malformed("frame cut off", frame.length);
  copyBytes(frame, 0, KIND_AT, head, 0);
  const end = start + view.getUint32(4, true) * ENTRY_BYTES;
  if (end > frame.length || end > head.length) throw new Malformed("frame cut off", frame.length);
  copyBytes(frame, 0, end, head, 0);
  if (view.getUint32(0, true) !== crc32c(head, 4, end, checksum)) throw new Malformed("checksum of a frame", 0);
  const { from, incarnation, to, expected, identity, founders } = header;
  const term = numberAt(10);
  if (isReply) {
    const disk = DISKS[view.getUint8(9)] ?? "ok";
    return {
      kind: "append reply",
      from,
      incarnation,
      to,
      expected,
      identity,
      founders,
      term,
      match: numberAt(18),
      disk,
    };
  }
  const prevIndex = numberAt(26);
  const entries: Entry[] = [];
  for (let at = start, payloadAt = end; at < end; at += ENTRY_BYTES) {
    const length = view.getUint32(at + 9, true);
    const index = prevIndex + entries.length + 1;
    entries.push(
      readEntry(frame, payloadAt, length, view.getUint32(at + 13, true), view.getUint8(at), index, numberAt(at + 1)),
    );
    payloadAt += length;
  }
  return {
    kind: "append",
    from,
    incarnation,
    to,
    expected,
    identity,
    founders,
    term,
    sequence: numberAt(18),
    prevIndex,
    prevTerm: numberAt(34),
    commit: numberAt(42),
    comparison: numberAt(50),
    entries,
  };
}

function setNumber(at: number, value: number): void {
  view.setUint32(at, value, true);
  view.setUint32(at + 4, value / 0x1_0000_0000, true);
}

function numberAt(at: number): number {
  const value = fromHalves(view.getUint32(at, true), view.getUint32(at + 4, true));
  if (value > Number.MAX_SAFE_INTEGER) throw new Malformed("number above 2^53", at);
  return value;
}
