/** Resynchronizes on the next valid record after a corrupt region of unknown length. */
import type { OpenFile } from "../../../ports/files.ts";
import type { Offset } from "../../../protocol/units.ts";
import type { Checksum } from "./checksum.ts";
import { HEADER_SIZE, MAX_PAYLOAD, MAX_TYPED_PAYLOAD, type RecordScanner } from "./record.ts";
import { readU32 } from "../../../protocol/bytes/bytes.ts";

/** The size of the search window. Windows overlap by half, so a record of up to half this size fits entirely in one. */
const WINDOW = 4 * 1024 * 1024;
/** The highest type of a record. */
const MAX_TYPE = 5;
/** The first byte of a stored message. */
const SEQUENCE_TAG = 0x08;

/** Returns the offset of the first valid record in `[from, until)`, or `undefined` if there is none nearby. */
export function nextRecord(
  file: OpenFile,
  from: Offset,
  typed: boolean,
  checksum: Checksum,
  until: Offset = file.size(),
): Offset | undefined {
  const end = Math.min(until, from + MAX_PAYLOAD);
  for (let base = from; base < end; base += WINDOW / 2) {
    const bytes = new Uint8Array(Math.min(WINDOW, file.size() - base));
    const found = firstRecord(bytes, file.readAt(bytes, base), typed, checksum);
    if (found !== undefined) return base + found < end ? base + found : undefined;
    if (bytes.length < WINDOW) return undefined;
  }
  return undefined;
}

function firstRecord(bytes: Uint8Array, length: number, typed: boolean, checksum: Checksum): number | undefined {
  for (let at = 0; at + HEADER_SIZE < length; at++) {
    const word = readU32(bytes, at);
    const type = typed ? word >>> 24 : 0;
    const size = typed ? word & MAX_TYPED_PAYLOAD : word;
    if (size === 0 || at + HEADER_SIZE + size > length) continue;
    if (typed ? type === 0 || type > MAX_TYPE : bytes[at + HEADER_SIZE] !== SEQUENCE_TAG) continue;
    if (checksum.of(bytes, at + HEADER_SIZE, at + HEADER_SIZE + size) === readU32(bytes, at + 4)) return at;
  }
  return undefined;
}

/** Returns the payload of a record of which only the size field is corrupt: one whose checksum matches up to `end`. */
export function payloadUntil(
  file: OpenFile,
  { at, crc }: RecordScanner,
  end: Offset,
  checksum: Checksum,
): Uint8Array | undefined {
  const size = end - at - HEADER_SIZE;
  if (size <= 0 || size > MAX_PAYLOAD) return undefined;
  const payload = new Uint8Array(size);
  file.readAt(payload, at + HEADER_SIZE);
  return checksum.of(payload, 0, size) === crc ? payload : undefined;
}
