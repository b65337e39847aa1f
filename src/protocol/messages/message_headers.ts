/**
 * The NATS headers of a stored message: an extra MsgProto field, which the Go server and STAN clients skip. It precedes
 * the data field, which is written even if it is empty, because releases without header support preserve only the bytes
 * between fields that they know.
 *
 *     subject [reply] [headers] data
 */
import { copyBytes } from "../bytes/bytes.ts";
import type { Offset } from "../units.ts";
import { varintLength, writeVarint } from "../bytes/varint.ts";

/** Field 100, length-delimited. */
export const HEADERS_TAG = 100 << 3 | 2;
const SUBJECT_TAG = 2 << 3 | 2;
const DATA_TAG = 4 << 3 | 2;
const TIMESTAMP_TAG = 5 << 3;

/** The maximum size of the tags and lengths of headers and data. */
export const HEADERS_OVERHEAD = 2 + 5 + 1 + 5;

/**
 * Writes `from[start, data)` as the headers, if any, and `from[data, end)` as the data. Returns the offset after them.
 */
export function writeHeadersAndData(
  into: Uint8Array,
  at: Offset,
  from: Uint8Array,
  start: Offset,
  data: Offset,
  end: Offset,
): Offset {
  if (data > start) {
    at = writeVarint(into, at, HEADERS_TAG);
    at = writeVarint(into, at, data - start);
    at = copyBytes(from, start, data, into, at);
  } else if (end === data) return at;
  into[at++] = DATA_TAG;
  at = writeVarint(into, at, end - data);
  return copyBytes(from, data, end, into, at);
}

/**
 * The offsets that the last `find` located in a stored message or its fields. Missing headers or data have equal start
 * and end.
 */
export class MessageParts {
  subjectStart: Offset = 0;
  subjectEnd: Offset = 0;
  headersStart: Offset = 0;
  headersEnd: Offset = 0;
  dataStart: Offset = 0;
  dataEnd: Offset = 0;
  /** The offset of the timestamp's varint, or 0 if there is no timestamp. */
  timeStart: Offset = 0;

  /** Locates the parts in `bytes[start, end)`, which must have been written by this server. */
  find(bytes: Uint8Array, start: Offset, end: Offset): void {
    this.subjectStart =
      this.subjectEnd =
      this.headersStart =
      this.headersEnd =
      this.dataStart =
      this.dataEnd =
        start;
    this.timeStart = 0;
    let at = start;
    while (at < end) {
      let tag = bytes[at++]!;
      if (tag >= 0x80) {
        tag = numberAt(bytes, at - 1);
        at = skipNumber(bytes, at - 1);
      }
      if (tag === TIMESTAMP_TAG) this.timeStart = at;
      const valueAt = at;
      while (bytes[at++]! >= 0x80);
      if ((tag & 7) !== 2) continue;
      const value = at === valueAt + 1 ? bytes[valueAt]! : numberAt(bytes, valueAt);
      if (tag === HEADERS_TAG) {
        this.headersStart = at;
        this.headersEnd = at + value;
      } else if (tag === DATA_TAG) {
        this.dataStart = at;
        this.dataEnd = at + value;
      } else if (tag === SUBJECT_TAG) {
        this.subjectStart = at;
        this.subjectEnd = at + value;
      }
      at += value;
    }
  }
}

/** Returns a message's stored fields with its headers replaced. Empty `headers` remove them. */
export function withHeaders(fields: Uint8Array, headers: Uint8Array): Uint8Array {
  const parts = new MessageParts();
  parts.find(fields, 0, fields.length);
  return withContent(fields, headers, fields.subarray(parts.dataStart, parts.dataEnd));
}

/** Returns a message's stored fields with its headers and its data replaced. */
export function withContent(fields: Uint8Array, headers: Uint8Array, data: Uint8Array): Uint8Array {
  const parts = new MessageParts();
  parts.find(fields, 0, fields.length);
  const head = endOfHead(fields, parts);
  const into = new Uint8Array(head + HEADERS_OVERHEAD + headers.length + data.length);
  copyBytes(fields, 0, head, into, 0);
  const content = new Uint8Array(headers.length + data.length);
  content.set(headers);
  content.set(data, headers.length);
  return into.subarray(0, writeHeadersAndData(into, head, content, 0, headers.length, content.length));
}

/** Returns a stored or delivered message without its headers. */
export function withoutHeaders(message: Uint8Array): Uint8Array {
  const parts = new MessageParts();
  parts.find(message, 0, message.length);
  const { headersStart, headersEnd } = parts;
  if (headersEnd === headersStart) return message;
  const head = endOfHead(message, parts);
  const into = new Uint8Array(head + message.length - headersEnd);
  into.set(message.subarray(0, head));
  into.set(message.subarray(headersEnd), head);
  return into;
}

/** Returns the end of the fields that precede headers and data. */
function endOfHead(bytes: Uint8Array, { headersStart, headersEnd, dataStart, dataEnd }: MessageParts): Offset {
  if (headersEnd > headersStart) {
    return headersStart - varintLength(headersEnd - headersStart) - varintLength(HEADERS_TAG);
  }
  return dataEnd > dataStart ? dataStart - varintLength(dataEnd - dataStart) - 1 : bytes.length;
}

/** The low 28 bits of a varint: enough for tags and lengths. */
function numberAt(bytes: Uint8Array, at: Offset): number {
  let value = 0;
  for (let shift = 0; shift < 28; shift += 7) {
    const byte = bytes[at++]!;
    value |= (byte & 0x7f) << shift;
    if (byte < 0x80) break;
  }
  return value;
}

function skipNumber(bytes: Uint8Array, at: Offset): Offset {
  while (bytes[at++]! >= 0x80);
  return at;
}
