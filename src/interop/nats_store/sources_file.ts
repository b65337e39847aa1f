/**
 * The file in which nats-server 2.15 keeps its position in each source of a stream. It has no checksum and is not encrypted.
 *
 *     | version 1 | count u64 | the stream's next sequence u64 | count × | name | position varint | identity | |
 */
import { joined, viewOf } from "../../protocol/bytes/bytes.ts";
import type { SourcesState } from "../../protocol/jetstream/mod.ts";
import { varintLength, writeVarint } from "../../protocol/bytes/varint.ts";
import { BinaryFields, CorruptFile } from "./fields.ts";

export const SOURCES_FILE = "sources.db";
const VERSION = 1;
const HEAD = 17;

/** Throws CorruptFile. */
export function readSourcesState(bytes: Uint8Array): SourcesState {
  const fields = new BinaryFields(bytes);
  const head = viewOf(fields.bytes(HEAD));
  if (head.getUint8(0) !== VERSION) throw new CorruptFile(`its format version ${head.getUint8(0)} is unknown`);
  const positions: [string, number][] = [];
  for (let left = head.getBigUint64(1, true); left > 0n; left--) {
    positions.push([new TextDecoder().decode(fields.bytes(fields.unsigned())), fields.unsigned()]);
    fields.bytes(fields.unsigned());
  }
  return { upTo: Number(head.getBigUint64(9, true)) - 1, positions };
}

export function encodeSourcesState({ upTo, positions }: SourcesState): Uint8Array {
  const head = new Uint8Array(HEAD).fill(VERSION, 0, 1);
  viewOf(head).setBigUint64(1, BigInt(positions.length), true);
  viewOf(head).setBigUint64(9, BigInt(upTo + 1), true);
  const entries = positions.flatMap(([text, position]) => {
    const name = new TextEncoder().encode(text);
    return [varint(name.length), name, varint(position), varint(0)];
  });
  return joined([head, ...entries]);
}

function varint(value: number): Uint8Array {
  const bytes = new Uint8Array(varintLength(value));
  writeVarint(bytes, 0, value);
  return bytes;
}
