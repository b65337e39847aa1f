/**
 * Lets the leader read another node's old directory. A transfer is a stream of bytes, which the leader requests chunk by
 * chunk, so neither a large message nor a large inventory exceeds `max_payload`. A request can be repeated.
 */
import { CorruptFile } from "../nats_store/mod.ts";
import { FileFailed } from "../../ports/files.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import { joined } from "../../protocol/bytes/bytes.ts";
import type { LoadedMessage } from "../../protocol/jetstream/mod.ts";
import type { Millis } from "../../protocol/units.ts";
import type { StreamPlace } from "./directory.ts";
import type { Inventory, LocalSource, Source } from "./inventory.ts";

type StreamName = Pick<StreamPlace, "account" | "name">;

interface ChunkRequest {
  readonly transfer: string;
  readonly index: number;
  /** Absent: the inventory. */
  readonly stream?: StreamName | undefined;
}

/** The first byte of a reply. `failed` is followed by a text. */
const Reply = { more: 0, last: 1, failed: 2, unknown: 3 } as const;
const CHUNK_MAX = 256 * 1024;
/** Before each message: its sequence and timestamp, and the lengths of its subject, headers and payload. */
const HEAD = 28;
const REQUEST_TIMEOUT: Millis = 5_000;
const ATTEMPTS = 3;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** The node is gone or has restarted. The import can be tried again. */
export class SourceLost extends Error {
  override readonly name = "SourceLost";
}

/** Serves one transfer at a time. */
export class SourceServer {
  readonly #source: LocalSource;
  #current: { transfer: string; index: number; reply: Uint8Array; chunks: Iterator<Uint8Array> } | undefined;

  constructor(source: LocalSource) {
    this.#source = source;
  }

  /** Returns the reply, which is valid until the next call. */
  reply(request: Uint8Array, maxPayload: number): Uint8Array {
    const { transfer, index, stream } = parseRequest(request);
    try {
      if (index === 0) {
        const chunks = chunked(this.#pieces(stream), Math.min(CHUNK_MAX, maxPayload));
        this.#current = { transfer, index: -1, reply: new Uint8Array(0), chunks };
      }
      const current = this.#current;
      if (current?.transfer !== transfer) return Uint8Array.of(Reply.unknown);
      if (index === current.index) return current.reply;
      const next = index === current.index + 1 ? current.chunks.next() : undefined;
      if (next === undefined || next.done) return Uint8Array.of(Reply.unknown);
      current.index = index;
      return current.reply = next.value;
    } catch (error) {
      if (!(error instanceof CorruptFile || error instanceof FileFailed)) throw error;
      return joined([Uint8Array.of(Reply.failed), encoder.encode(error.message)]);
    }
  }

  *#pieces(stream: StreamName | undefined): Generator<Uint8Array> {
    if (stream === undefined) return yield encoder.encode(JSON.stringify(this.#source.inventory(), withBigInts));
    const head = new Uint8Array(HEAD);
    const view = new DataView(head.buffer);
    for (const { sequence, timestamp, subject, headers, payload } of this.#source.messages(stream)) {
      view.setFloat64(0, sequence);
      view.setBigInt64(8, timestamp);
      view.setUint32(16, subject.length);
      view.setUint32(20, headers.length);
      view.setUint32(24, payload.length);
      yield* [head, subject, headers, payload];
    }
    if (this.#source.hasChanged) throw new CorruptFile("the directory has changed while it was read");
  }
}

/** Anything malformed becomes a request for an unknown transfer. */
function parseRequest(bytes: Uint8Array): ChunkRequest {
  try {
    const { transfer, index, stream } = JSON.parse(decoder.decode(bytes));
    const isStream = stream === undefined || (typeof stream.account === "string" && typeof stream.name === "string");
    if (typeof transfer === "string" && Number.isInteger(index) && index >= 0 && isStream) {
      return { transfer, index, stream };
    }
  } catch {
    // Text that is not JSON is as malformed as any other.
  }
  return { transfer: "", index: -2 };
}

/** Yields replies of at most `size` bytes, all in one buffer. */
function* chunked(pieces: Iterable<Uint8Array>, size: number): Generator<Uint8Array> {
  const reply = new Uint8Array(size).fill(Reply.more, 0, 1);
  let filled = 1;
  for (const piece of pieces) {
    for (let at = 0; at < piece.length;) {
      if (filled === size) {
        yield reply;
        filled = 1;
      }
      const count = Math.min(size - filled, piece.length - at);
      reply.set(count === piece.length ? piece : piece.subarray(at, at + count), filled);
      filled += count;
      at += count;
    }
  }
  yield reply.fill(Reply.last, 0, 1).subarray(0, filled);
}

/** Its methods reject with SourceLost, or with CorruptFile if the other node cannot read its directory. */
export class RemoteSource implements Source {
  readonly #bus: Pick<MessageBus, "request">;
  readonly #subject: string;
  readonly #newId: () => string;

  constructor(bus: Pick<MessageBus, "request">, subject: string, newId: () => string) {
    this.#bus = bus;
    this.#subject = subject;
    this.#newId = newId;
  }

  async inventory(): Promise<Inventory> {
    const text = decoder.decode(joined(await Array.fromAsync(this.#chunks(undefined))));
    try {
      return JSON.parse(text, fromBigInts);
    } catch (cause) {
      throw new SourceLost("its inventory is malformed", { cause });
    }
  }

  async *messages({ account, name }: StreamName): AsyncGenerator<LoadedMessage> {
    let buffer: Uint8Array = new Uint8Array(2 * CHUNK_MAX);
    let filled = 0;
    for await (const chunk of this.#chunks({ account, name })) {
      if (filled + chunk.length > buffer.length) {
        buffer = joined([buffer, new Uint8Array(buffer.length + chunk.length)]);
      }
      buffer.set(chunk, filled);
      filled += chunk.length;
      const view = new DataView(buffer.buffer);
      let at = 0;
      while (at + HEAD <= filled) {
        const headersStart = at + HEAD + view.getUint32(at + 16);
        const payloadStart = headersStart + view.getUint32(at + 20);
        const end = payloadStart + view.getUint32(at + 24);
        if (end > filled) break;
        yield {
          sequence: view.getFloat64(at),
          timestamp: view.getBigInt64(at + 8),
          subject: buffer.subarray(at + HEAD, headersStart),
          headers: buffer.subarray(headersStart, payloadStart),
          payload: buffer.subarray(payloadStart, end),
        };
        at = end;
      }
      if (at > 0) buffer.copyWithin(0, at, filled);
      filled -= at;
    }
    if (filled > 0) throw new SourceLost("its transfer ended inside a message");
  }

  async *#chunks(stream: StreamName | undefined): AsyncGenerator<Uint8Array> {
    const transfer = this.#newId();
    for (let index = 0;; index++) {
      const reply = await this.#request({ transfer, index, stream });
      if (reply[0] === Reply.failed) throw new CorruptFile(decoder.decode(reply.subarray(1)));
      if (reply[0] !== Reply.more && reply[0] !== Reply.last) throw new SourceLost("it has restarted");
      yield reply.subarray(1);
      if (reply[0] === Reply.last) return;
    }
  }

  async #request(request: ChunkRequest): Promise<Uint8Array> {
    for (let attempt = 1;; attempt++) {
      const reply = await this.#bus.request(this.#subject, encoder.encode(JSON.stringify(request)), REQUEST_TIMEOUT);
      if (reply.kind === "reply") return reply.payload;
      if (reply.kind !== "timeout" || attempt === ATTEMPTS) throw new SourceLost(`it does not reply (${reply.kind})`);
    }
  }
}

/** A configuration cannot be mistaken for this form, because its values under these keys are strings or absent. */
const BIG_INT_KEYS: readonly string[] = ["created", "timestamp", "lastTimestamp"];

function withBigInts(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? [String(value)] : value;
}

function fromBigInts(key: string, value: unknown): unknown {
  return BIG_INT_KEYS.includes(key) && Array.isArray(value) ? BigInt(value[0]) : value;
}
