/** The byte stream under a leaf connection: compresses it once that is negotiated, and counts what arrives. */
import {
  type Address,
  type Connection,
  NetworkFailed,
  type ReserveInput,
  type TlsInfo,
} from "../../../ports/network.ts";
import { joined } from "../../../protocol/bytes/bytes.ts";
import {
  CHUNK_HEADER_SIZE,
  chunkSize,
  CorruptStream,
  decodeChunk,
  decodingMemory,
  encodeChunks,
  STREAM_IDENTIFIER,
} from "../../../protocol/bytes/s2_stream.ts";

export const READ_SIZE: number = 128 * 1024;
const NOTHING: Uint8Array = new Uint8Array(0);

export class LeafLink implements Connection {
  readonly local: Address;
  readonly remote: Address;
  readonly tls: TlsInfo | undefined;
  readonly isWebSocket: boolean;
  readonly isDeflated: boolean;
  /** Whether the S2 stream has begun, in both directions. */
  isFramed = false;
  /** Whether blocks are compressed, rather than only framed. May change at any time. */
  compresses = false;
  /** The size of one S2 block or WebSocket message. The peer can use neither until all of it has arrived. */
  maxWrite = Infinity;
  readonly #inner: Connection;
  #received = 0;
  #onInput: ((bytes: number) => void) | undefined;
  #reserve: ReserveInput | undefined;
  /** The memory that is reserved for a large chunk. */
  #reserved = 0;
  #hasIdentified = false;
  /** The encoded bytes that are not decoded yet are `#input[#start, #end)`. */
  #input = new Uint8Array(0);
  #start = 0;
  #end = 0;
  /** Decoded bytes that were not read yet. They may be a view of `#input`, which is not reused until they are. */
  #decoded = NOTHING;

  constructor(inner: Connection) {
    this.#inner = inner;
    this.local = inner.local;
    this.remote = inner.remote;
    this.tls = inner.tls;
    this.isWebSocket = inner.isWebSocket === true;
    this.isDeflated = inner.isDeflated === true;
  }

  /** Includes the bytes of incomplete blocks and WebSocket messages. */
  get receivedBytes(): number {
    return this.#inner.receivedBytes ?? this.#received;
  }

  /** A larger buffer has a reservation. */
  get bufferBytes(): number {
    return this.isFramed ? READ_SIZE : 0;
  }

  /** A WebSocket connection has no S2 stream. */
  watchInput(listener: ((bytes: number) => void) | undefined): void {
    this.#onInput = listener;
    this.#inner.watchInput?.(listener);
  }

  limitInput(reserve: ReserveInput): void {
    this.#reserve = reserve;
    this.#inner.limitInput?.(reserve);
  }

  /** Begins the S2 stream. No read may be in flight, and the peer must not have sent plain bytes that are unread. */
  startFraming(): void {
    this.isFramed = true;
    this.#input = new Uint8Array(READ_SIZE);
  }

  /** Puts back bytes that were read too early. */
  unread(bytes: Uint8Array): void {
    this.#decoded = joined([bytes, this.#decoded]);
  }

  async read(into: Uint8Array): Promise<number> {
    if (!this.isFramed && this.#decoded.length === 0) return this.#counted(await this.#inner.read(into));
    try {
      let filled = this.#decodeInto(into);
      while (filled === 0 && await this.#fill()) filled = this.#decodeInto(into);
      return filled;
    } catch (cause) {
      if (!(cause instanceof CorruptStream)) throw cause;
      throw new NetworkFailed("EPROTO", `the compressed stream is corrupt: ${cause.message}`, { cause });
    }
  }

  write(bytes: Uint8Array): Promise<void> {
    return this.isFramed || this.isWebSocket ? this.#writeInParts(bytes) : this.#inner.write(bytes);
  }

  close(): void | Promise<void> {
    return this.#inner.close();
  }

  async #writeInParts(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      const part = bytes.subarray(at, at + this.maxWrite);
      at += part.length;
      await this.#inner.write(this.isFramed ? this.#encode(part) : part);
    }
  }

  #encode(bytes: Uint8Array): Uint8Array {
    const chunks = encodeChunks(bytes, this.compresses);
    if (this.#hasIdentified) return chunks;
    this.#hasIdentified = true;
    return joined([STREAM_IDENTIFIER, chunks]);
  }

  #counted(count: number): number {
    this.#received += count;
    return count;
  }

  /** Decodes the complete chunks that have arrived, as far as `into` has space. Returns the number of bytes. */
  #decodeInto(into: Uint8Array): number {
    let filled = 0;
    while (filled < into.length) {
      if (this.#decoded.length === 0) {
        const end = this.#start + this.#nextSize;
        if (end > this.#end || this.#nextMemory > this.#reserved) break;
        this.#decoded = decodeChunk(this.#input.subarray(this.#start, end));
        this.#start = end;
        this.#onInput?.(this.#end + this.#decoded.length);
      }
      const count = Math.min(this.#decoded.length, into.length - filled);
      into.set(this.#decoded.subarray(0, count), filled);
      this.#decoded = this.#decoded.subarray(count);
      filled += count;
    }
    return filled;
  }

  /** The size of the next chunk, or of its header while that is incomplete. */
  get #nextSize(): number {
    return this.#end - this.#start < CHUNK_HEADER_SIZE ? CHUNK_HEADER_SIZE : chunkSize(this.#input, this.#start);
  }

  /** The memory that the next chunk needs a reservation for. Its decoded size counts once it is complete. */
  get #nextMemory(): number {
    if (this.#reserve === undefined) return 0;
    const size = this.#nextSize;
    const end = this.#start + size;
    const decoded = end > this.#end ? 0 : decodingMemory(this.#input.subarray(this.#start, end));
    return Math.max(size, decoded) > READ_SIZE ? size + decoded : 0;
  }

  /** Reads more of the next chunk, or reserves memory for it. Returns `false` at the end of the stream. */
  async #fill(): Promise<boolean> {
    const memory = this.#nextMemory;
    if (memory !== this.#reserved) await this.#reserve?.(this.#reserved = memory);
    const size = this.#nextSize;
    if (this.#start + size <= this.#end) return true;
    const capacity = Math.max(size, READ_SIZE);
    if (this.#start > 0 || capacity !== this.#input.length) {
      const rest = this.#input.subarray(this.#start, this.#end);
      if (capacity !== this.#input.length) this.#input = new Uint8Array(capacity);
      // This view could keep a large chunk in memory.
      this.#decoded = NOTHING;
      this.#input.set(rest);
      this.#start = 0;
      this.#end = rest.length;
    }
    // Input counts only after its read, and the reads of all connections are in flight at once.
    const count = this.#counted(await this.#inner.read(this.#input.subarray(this.#end, this.#end + READ_SIZE)));
    this.#end += count;
    this.#onInput?.(this.#end);
    return count > 0;
  }
}
