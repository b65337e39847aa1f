/**
 * Erasure of a stored message (MsgProto). Sequence, subject and timestamp stay, and an unknown field of zeros fills the
 * space between subject and timestamp. The length is unchanged, so the message can be overwritten in place.
 */
import type { Offset } from "../units.ts";
import { VarintReader } from "../bytes/varint.ts";

const SUBJECT_TAG = 2 << 3 | 2;
const TIMESTAMP_TAG = 5 << 3;
/** Field 9, length-delimited, which no release has used. */
const FILLING_TAG = 9 << 3 | 2;

/** A field needs a tag and a length. */
const FILLING_MIN = 2;

const reader = new VarintReader();

/** Erases the content of the message in `bytes[start, end)`. Throws Malformed if the bytes are not a message. */
export function eraseContent(bytes: Uint8Array, start: Offset, end: Offset): void {
  fill(bytes, ...contentOf(bytes, start, end));
}

/** As {@link eraseContent}, but the message becomes as short as it can. Returns its new end. */
export function dropContent(bytes: Uint8Array, start: Offset, end: Offset): Offset {
  const [from, to] = contentOf(bytes, start, end);
  if (to - from < FILLING_MIN) return end;
  fill(bytes, from, from + FILLING_MIN);
  bytes.copyWithin(from + FILLING_MIN, to, end);
  return end - (to - from - FILLING_MIN);
}

/** Returns the range between subject and timestamp. */
function contentOf(bytes: Uint8Array, start: Offset, end: Offset): [from: Offset, to: Offset] {
  let from = start;
  let to = end;
  reader.reset(bytes, start, end);
  while (!reader.done) {
    const at = reader.at;
    const tag = reader.readNumber();
    reader.skip(tag & 7);
    if (tag === TIMESTAMP_TAG) {
      to = at;
      break;
    }
    // Only the sequence precedes the subject.
    if (tag <= SUBJECT_TAG) from = reader.at;
  }
  return [from, to];
}

/** Whether a stored message was erased. `fieldsEnd` is the end of its content fields. */
export function isErased(bytes: Uint8Array, fieldsEnd: Offset, end: Offset): boolean {
  return fieldsEnd < end && bytes[fieldsEnd] === FILLING_TAG;
}

/** Fills `bytes[from, to)` with one padding field. */
function fill(bytes: Uint8Array, from: Offset, to: Offset): void {
  if (to - from < FILLING_MIN) return;
  let lengthBytes = 1;
  while (to - from - 1 - lengthBytes >= 2 ** (7 * lengthBytes)) lengthBytes++;
  let rest = to - from - 1 - lengthBytes;
  let at = from;
  bytes[at++] = FILLING_TAG;
  // A varint may be padded beyond its minimal length.
  for (let i = 1; i < lengthBytes; i++, rest = Math.floor(rest / 128)) bytes[at++] = 0x80 | rest % 128;
  bytes[at++] = rest;
  bytes.fill(0, at, to);
}
