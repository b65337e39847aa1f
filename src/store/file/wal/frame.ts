/**
 * The bytes of the write-ahead log. A segment is a series of frames, one per commit. Little-endian:
 *
 *     frame: 0 u32 CRC of the rest   4 "WAL1"   8 u32 generation   12 u32 salt   16 u32 size of the entries   20 entries
 *     entry: 0 u16 kind   2 u16 size of the name   4 u32 size of the bytes   8 f64 offset   16 u32 anchor   20 name, bytes
 *
 * Segments are reused without being erased. Only frames with the generation and the random salt of the first frame count, so
 * neither older frames nor a message's payload can pass for a commit.
 */
import type { OpenFile } from "../../../ports/files.ts";
import type { Offset } from "../../../protocol/units.ts";
import { Checksum } from "../format/mod.ts";
import { readU32 } from "../../../protocol/bytes/bytes.ts";

export const FRAME_HEADER_SIZE = 20;
const ENTRY_HEADER_SIZE = 20;
const MAGIC = 0x314c4157;
const APPEND = 1, REVOKE = 2;
/** The number of bytes that an anchor covers. */
const ANCHOR_SIZE = 32;
const FIRST_SIZE = 4096;

const checksum = new Checksum();
const decoder = new TextDecoder();

/** One use of a segment. */
export interface Generation {
  /** Ascending within one run of the server. */
  readonly number: number;
  readonly salt: number;
}

/** Bytes that were appended to the file `name`, a path within the store's directory. */
export interface AppendEntry {
  readonly kind: "append";
  readonly name: string;
  readonly at: Offset;
  readonly bytes: Uint8Array;
  /** See {@link anchorAt}. It refers to the offset of the file's first entry in this generation, or after a revoke. */
  readonly anchor: number;
}

/** A revoke entry cancels all earlier entries of its file. */
export type Entry = AppendEntry | { readonly kind: "revoke"; readonly name: string };

/** The checksum of the bytes before `at`, which tells the file from a later one of the same name. Throws FileFailed. */
export function anchorAt(file: OpenFile, at: Offset): number {
  const bytes = new Uint8Array(Math.min(at, ANCHOR_SIZE));
  return checksum.of(bytes, 0, file.readAt(bytes, at - bytes.length));
}

/** Collects the entries of the next frame. */
export class FrameBuffer {
  #bytes = new Uint8Array(FIRST_SIZE);
  #view = new DataView(this.#bytes.buffer);
  #end = FRAME_HEADER_SIZE;

  /** The size of the entries. */
  get size(): number {
    return this.#end - FRAME_HEADER_SIZE;
  }

  append(name: Uint8Array, at: Offset, bytes: Uint8Array, anchor: number): void {
    this.#add(APPEND, name, at, bytes, anchor);
  }

  revoke(name: Uint8Array): void {
    this.#add(REVOKE, name, 0, new Uint8Array(0), 0);
  }

  #add(kind: number, name: Uint8Array, at: Offset, bytes: Uint8Array, anchor: number): void {
    const start = this.#end;
    const end = start + ENTRY_HEADER_SIZE + name.length + bytes.length;
    if (end > this.#bytes.length) this.#resize(Math.max(end, 2 * this.#bytes.length));
    const view = this.#view;
    view.setUint16(start, kind, true);
    view.setUint16(start + 2, name.length, true);
    view.setUint32(start + 4, bytes.length, true);
    view.setFloat64(start + 8, at, true);
    view.setUint32(start + 16, anchor, true);
    this.#bytes.set(name, start + ENTRY_HEADER_SIZE);
    this.#bytes.set(bytes, end - bytes.length);
    this.#end = end;
  }

  #resize(size: number): void {
    const bytes = new Uint8Array(size);
    bytes.set(this.#bytes.subarray(0, this.#end));
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }

  /** Empties the buffer and returns its frame, which is valid until the next entry is added. */
  take({ number, salt }: Generation): Uint8Array {
    const view = this.#view;
    const end = this.#end;
    view.setUint32(4, MAGIC, true);
    view.setUint32(8, number, true);
    view.setUint32(12, salt, true);
    view.setUint32(16, this.size, true);
    view.setUint32(0, checksum.of(this.#bytes, 4, end), true);
    this.clear();
    return this.#bytes.subarray(0, end);
  }

  clear(): void {
    this.#end = FRAME_HEADER_SIZE;
  }

  /** Frees the memory of an empty buffer. */
  shrink(): void {
    if (this.size === 0 && this.#bytes.length > FIRST_SIZE) this.#resize(FIRST_SIZE);
  }
}

export interface SegmentContents {
  readonly generation: number;
  readonly entries: readonly Entry[];
  /** The offsets of unreadable frames that intact ones follow. */
  readonly corrupt: readonly Offset[];
}

/** Decodes a segment. Returns `undefined` if it is unused or checkpointed. The entries are views of `bytes`. */
export function readSegment(bytes: Uint8Array): SegmentContents | undefined {
  if (frameEnd(bytes, 0) === undefined) return undefined;
  const entries: Entry[] = [];
  const corrupt: Offset[] = [];
  for (let at: Offset | undefined = 0; at !== undefined;) {
    const end: Offset = frameEnd(bytes, at)!;
    readEntries(bytes.subarray(at + FRAME_HEADER_SIZE, end), entries);
    at = nextFrame(bytes, end);
    if (at !== undefined && at > end) corrupt.push(end);
  }
  return { generation: readU32(bytes, 8), entries, corrupt };
}

/** Returns the end of the frame at `at`, if it is intact and of the same generation as the first one. */
function frameEnd(bytes: Uint8Array, at: Offset): Offset | undefined {
  if (at + FRAME_HEADER_SIZE > bytes.length || readU32(bytes, at + 4) !== MAGIC) return undefined;
  if (readU32(bytes, at + 8) !== readU32(bytes, 8) || readU32(bytes, at + 12) !== readU32(bytes, 12)) return undefined;
  const end = at + FRAME_HEADER_SIZE + readU32(bytes, at + 16);
  return end <= bytes.length && checksum.of(bytes, at + 4, end) === readU32(bytes, at) ? end : undefined;
}

function nextFrame(bytes: Uint8Array, from: Offset): Offset | undefined {
  for (let magic = from + 4; (magic = bytes.indexOf(MAGIC & 0xff, magic)) >= 0; magic++) {
    if (frameEnd(bytes, magic - 4) !== undefined) return magic - 4;
  }
  return undefined;
}

function readEntries(frame: Uint8Array, into: Entry[]): void {
  const view = new DataView(frame.buffer, frame.byteOffset, frame.length);
  for (let start = 0; start + ENTRY_HEADER_SIZE <= frame.length;) {
    const nameEnd = start + ENTRY_HEADER_SIZE + view.getUint16(start + 2, true);
    const end = nameEnd + view.getUint32(start + 4, true);
    const name = decoder.decode(frame.subarray(start + ENTRY_HEADER_SIZE, nameEnd));
    const at = view.getFloat64(start + 8, true);
    const anchor = view.getUint32(start + 16, true);
    const isRevoke = view.getUint16(start, true) === REVOKE;
    into.push(
      isRevoke ? { kind: "revoke", name } : { kind: "append", name, at, anchor, bytes: frame.subarray(nameEnd, end) },
    );
    start = end;
  }
}
