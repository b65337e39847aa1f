/** Writes large protobuf fields as lists of pieces, so that no step copies or measures all of their bytes. */
import { type ByteRun, copyBytes } from "../../protocol/bytes/bytes.ts";
import { runAtOnce, type Steps } from "../../protocol/steps.ts";
import type { Offset } from "../../protocol/units.ts";
import { writeVarint } from "../../protocol/bytes/varint.ts";

const LENGTH_DELIMITED = 2;
const CR = 0x0d;
const LF = 0x0a;
const VARINT_MAX = 8;
const SMALLEST_PIECE = 32;
const LARGEST_PIECE = 256 * 1024;
const JOINED_AT_ONCE = 1024 * 1024;
/** Each piece takes as long as copying this many bytes. */
const PIECE_COST = 1024;

export type Pieces = readonly Uint8Array[];

export type Writing = Steps<Pieces>;

/** Returns one occurrence of a length-delimited field. */
export function fieldOf(number: number, body: Pieces): Pieces {
  const head = new Uint8Array(2 * VARINT_MAX);
  const length = body.reduce((sum, piece) => sum + piece.length, 0);
  return [head.subarray(0, writeVarint(head, writeVarint(head, 0, number * 8 + LENGTH_DELIMITED), length)), ...body];
}

/**
 * A copy whose memory can be freed without a garbage collection. It shrinks its buffer instead of detaching it, because
 * the first detached buffer makes V8 discard all compiled code that uses typed arrays.
 */
class FreeablePiece extends Uint8Array<ArrayBuffer> {
  constructor(bytes: Uint8Array) {
    super(new ArrayBuffer(bytes.length, { maxByteLength: bytes.length }));
    this.set(bytes);
  }

  free(): void {
    this.buffer.resize(0);
  }
}

/** Joins the pieces, about {@link JOINED_AT_ONCE} bytes per step. It consumes them, so the bytes never exist twice. */
export function* concatenation(pieces: Pieces): Steps<Uint8Array> {
  const bytes = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0));
  let at = 0;
  let stepEnd = JOINED_AT_ONCE;
  for (const piece of pieces) {
    bytes.set(piece, at);
    at += piece.length;
    if (piece instanceof FreeablePiece) piece.free();
    if (at < (stepEnd -= PIECE_COST)) continue;
    stepEnd = at + JOINED_AT_ONCE;
    yield;
  }
  return bytes;
}

export function concatenated(pieces: Pieces): Uint8Array {
  return runAtOnce(concatenation(pieces));
}

export function written(writing: Writing): Uint8Array {
  return concatenated(runAtOnce(writing));
}

/** Reads what {@link FieldWriter.line} wrote. No line contains CRLF. */
export function* linesOf(bytes: Uint8Array): Iterable<ByteRun> {
  let start = 0;
  for (let end = 0; end < bytes.length; end++) {
    if (bytes[end] !== CR || bytes[end + 1] !== LF) continue;
    yield { bytes, start, end };
    start = end + 2;
  }
  yield { bytes, start, end: bytes.length };
}

/** The body of a bytes field or of a packed one. */
export class FieldWriter {
  readonly #full: Uint8Array[] = [];
  #piece = new Uint8Array(SMALLEST_PIECE);
  #end = 0;
  #lines = 0;

  number(value: number): void {
    this.#reserve(VARINT_MAX);
    this.#end = writeVarint(this.#piece, this.#end, value);
  }

  /** Appends the bytes, after CRLF unless they are the first. */
  line(bytes: Uint8Array, start: Offset, end: Offset): void {
    this.#reserve(2 + end - start);
    if (this.#lines++ > 0) {
      this.#piece[this.#end++] = CR;
      this.#piece[this.#end++] = LF;
    }
    this.#end = copyBytes(bytes, start, end, this.#piece, this.#end);
  }

  /** Returns the field, which is omitted if it is empty. It can be joined only once. */
  field(number: number): Pieces {
    return this.#end + this.#full.length === 0
      ? []
      : fieldOf(number, [...this.#full, this.#piece.subarray(0, this.#end)]);
  }

  #reserve(length: number): void {
    if (this.#end + length <= this.#piece.length) return;
    const full = this.#piece.subarray(0, this.#end);
    const isReused = this.#piece.length >= Math.max(length, LARGEST_PIECE);
    this.#full.push(isReused ? new FreeablePiece(full) : full);
    if (!isReused) this.#piece = new Uint8Array(Math.max(length, Math.min(LARGEST_PIECE, 4 * this.#piece.length)));
    this.#end = 0;
  }
}
