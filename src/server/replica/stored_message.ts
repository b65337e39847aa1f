/** Locates the fields of a stored message (MsgProto). */
import { MARKS, type PackedMessages } from "../../protocol/operations/operations.ts";
import { varintLength, VarintReader, writeVarint } from "../../protocol/bytes/varint.ts";

/** Tags of a stored message's fields. */
const SUBJECT = 0x12;
const REPLY = 0x1a;
const DATA = 0x22;
const TIMESTAMP = 0x28;

const reader = new VarintReader();

/** Returns the offsets of a stored message's fields 2 to 4, and its timestamp. Throws Malformed. */
export function splitStored(
  buffer: Uint8Array,
  start: number,
  end: number,
): { timestamp: bigint; fieldsStart: number; fieldsEnd: number } {
  let timestamp = 0n;
  let fieldsStart = -1;
  let fieldsEnd = -1;
  reader.reset(buffer, start, end);
  while (!reader.done) {
    const at = reader.at;
    const tag = reader.readNumber();
    if (tag === TIMESTAMP) timestamp = reader.readInt64();
    else reader.skip(tag & 7);
    if (tag !== SUBJECT && tag !== REPLY && tag !== DATA) continue;
    if (fieldsStart < 0) fieldsStart = at;
    fieldsEnd = reader.at;
  }
  if (fieldsStart < 0) fieldsStart = fieldsEnd = start;
  return { timestamp, fieldsStart, fieldsEnd };
}

/** Returns a stored message's fields 2 to 4 with `channel` as the subject; `fields` itself if it has that subject. */
export function fieldsUnder(channel: Uint8Array, fields: Uint8Array): Uint8Array {
  reader.reset(fields, 0, fields.length);
  let rest = 0;
  if (!reader.done && reader.readNumber() === SUBJECT) {
    const length = reader.readNumber();
    rest = reader.at + length;
    if (length === channel.length && channel.every((byte, i) => fields[reader.at + i] === byte)) return fields;
  }
  const head = 1 + varintLength(channel.length);
  const renamed = new Uint8Array(head + channel.length + fields.length - rest);
  renamed[0] = SUBJECT;
  writeVarint(renamed, 1, channel.length);
  renamed.set(channel, head);
  renamed.set(fields.subarray(rest), head + channel.length);
  return renamed;
}

/**
 * Packs stored messages' fields 2 to 4 for a commit that no publisher waits for. `marks` take the place of the guids.
 */
export function packStored(parts: readonly Uint8Array[], marks: readonly Uint8Array[] = []): PackedMessages {
  const bytes = new Uint8Array([...parts, ...marks].reduce((sum, { length }) => sum + length, 0));
  const bounds = new Int32Array(parts.length * MARKS);
  let at = 0;
  parts.forEach((part, i) => {
    bounds[i * MARKS] = at;
    bytes.set(part, at);
    at += part.length;
    bounds[i * MARKS + 1] = at;
    const mark = marks[i];
    if (mark !== undefined) {
      bytes.set(mark, at);
      at += mark.length;
    }
    bounds.fill(at, i * MARKS + 2, (i + 1) * MARKS);
  });
  return { count: parts.length, bytes, bounds };
}
