/** Typed arrays as bytes in native byte order, for data that only the same machine reads back. */

/** A piece is missing or malformed. */
export class PiecesMissing extends Error {
  override readonly name = "PiecesMissing";
}

export function pieceOf({ buffer, byteOffset, byteLength }: Uint32Array | Float64Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}

/** Returns pieces in order. Each has its own buffer, whose ownership passes to the caller. */
export class PieceReader {
  readonly #pieces: Iterator<Uint8Array>;
  #peeked: IteratorResult<Uint8Array> | undefined;

  constructor(pieces: Iterable<Uint8Array>) {
    this.#pieces = pieces[Symbol.iterator]();
  }

  get isAtEnd(): boolean {
    return (this.#peeked ??= this.#pieces.next()).done === true;
  }

  /** Throws PiecesMissing, as do the other read methods. */
  bytes(): Uint8Array<ArrayBuffer> {
    const { done, value } = this.#peeked ?? this.#pieces.next();
    this.#peeked = undefined;
    if (done) throw new PiecesMissing("there is no piece left");
    return value as Uint8Array<ArrayBuffer>;
  }

  words(): Uint32Array<ArrayBuffer> {
    const { buffer, length } = this.#aligned(Uint32Array.BYTES_PER_ELEMENT);
    return new Uint32Array(buffer, 0, length / Uint32Array.BYTES_PER_ELEMENT);
  }

  numbers(): Float64Array<ArrayBuffer> {
    const { buffer, length } = this.#aligned(Float64Array.BYTES_PER_ELEMENT);
    return new Float64Array(buffer, 0, length / Float64Array.BYTES_PER_ELEMENT);
  }

  /** Stops reading and releases the source. */
  end(): void {
    this.#pieces.return?.();
  }

  #aligned(size: number): Uint8Array<ArrayBuffer> {
    const bytes = this.bytes();
    if (bytes.length % size > 0 || bytes.byteOffset > 0) throw new PiecesMissing("a piece is not what it should be");
    return bytes;
  }
}
