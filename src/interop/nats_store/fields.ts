/** Reads the variable-length fields of nats-server's indexes and consumer states. */
import { Malformed, VarintReader } from "../../protocol/bytes/varint.ts";

/** A file violates its format, or cannot be decrypted. The message says how; the caller knows the file's name. */
export class CorruptFile extends Error {
  override readonly name = "CorruptFile";
}

/** Every method throws CorruptFile. */
export class BinaryFields {
  readonly #bytes: Uint8Array;
  readonly #reader = new VarintReader();

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#reader.reset(bytes, 0, bytes.length);
  }

  /** Reads the magic byte and the version after it, and returns the version. */
  version(magic: number, newest: number): number {
    const [first, version = 0] = this.bytes(2);
    if (first !== magic) throw new CorruptFile("its first byte is wrong");
    if (version < 1 || version > newest) throw new CorruptFile(`its format version ${version} is unknown`);
    return version;
  }

  /** An unsigned varint below 2^53. */
  unsigned(): number {
    return this.#read(() => this.#reader.readNumber());
  }

  /** An unsigned varint that holds a difference modulo 2^64, and so may be negative. */
  difference(): number {
    return Number(this.#read(() => this.#reader.readInt64()));
  }

  /** A zigzag varint. */
  signed(): bigint {
    const zigzag = BigInt.asUintN(64, this.#read(() => this.#reader.readInt64()));
    return (zigzag >> 1n) ^ -(zigzag & 1n);
  }

  bytes(count: number): Uint8Array {
    const { at } = this.#reader;
    if (count > this.#bytes.length - at) throw new CorruptFile("it ends early");
    this.#reader.at += count;
    return this.#bytes.subarray(at, at + count);
  }

  rest(): Uint8Array {
    return this.bytes(this.#bytes.length - this.#reader.at);
  }

  #read<T>(read: () => T): T {
    try {
      return read();
    } catch (error) {
      if (error instanceof Malformed) throw new CorruptFile(error.message, { cause: error });
      throw error;
    }
  }
}
