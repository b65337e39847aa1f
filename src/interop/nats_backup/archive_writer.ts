/**
 * Builds the tar from which nats-server 2.9 to 2.15 restores a stream, one block at a time. Every method returns plain pieces
 * of the tar, which {@link compressed} turns into the bytes to send. The server rebuilds its indexes from the blocks.
 */
import { encodeSourcesState, metaSum, SOURCES_FILE } from "../nats_store/formats.ts";
import type { LoadedConsumerState, LoadedMessage, SourcesState } from "../../protocol/jetstream/mod.ts";
import { encodeChunks, STREAM_IDENTIFIER } from "../../protocol/bytes/s2_stream.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { writeVarint, writeVarint64 } from "../../protocol/bytes/varint.ts";
import { BadArchive } from "./archive_input.ts";
import { BlockWriter, RECORD_MAX, recordSize, SUBJECT_MAX } from "./block_writer.ts";
import { TAR_END, tarFile } from "./tar.ts";
import { joined } from "../../protocol/bytes/bytes.ts";

const BLOCK_BYTES = 4 * 1024 * 1024;
/** Within a block, 2.9 needs a placeholder for every missing sequence. A longer gap lies between two blocks. */
const PLACEHOLDERS_MAX = 256;
/** A block whose first record has this length, modulo 2^24, begins with `cmp` like a compressed one. */
const LOOKS_COMPRESSED = 0x706d63;
/** The input of one step of compression. */
const SLICE_BYTES = 256 * 1024;
const MAGIC = 0x16;
const VARINT_MAX = 10;
const SECOND = 1_000_000_000n;
const encoder = new TextEncoder();
const NO_PIECES: readonly Uint8Array[] = [];

export class ArchiveWriter {
  readonly #stream: string;
  #block: BlockWriter;
  #last: Sequence = 0;

  constructor(stream: string) {
    this.#stream = stream;
    this.#block = new BlockWriter(stream, 1);
  }

  /** `config` has the field names of the JetStream API. `created` is in RFC 3339. */
  begin(config: object, created: string): readonly Uint8Array[] {
    return metaFiles("", this.#stream, { Created: created, ...config, storage: "file" });
  }

  /** Sequences must ascend, and may have gaps. Returns a block if one is complete. Throws BadArchive. */
  add(message: LoadedMessage): readonly Uint8Array[] {
    const { sequence } = message;
    const size = recordSize(message);
    if (size > RECORD_MAX || message.subject.length > SUBJECT_MAX) {
      throw new BadArchive(`message ${sequence} or its subject is larger than nats-server can store`);
    }
    const looksCompressed = size % 2 ** 24 === LOOKS_COMPRESSED;
    const isFull = this.#block.size + size > BLOCK_BYTES && !looksCompressed;
    const pieces = isFull || sequence - this.#last - 1 > PLACEHOLDERS_MAX ? this.cut() : NO_PIECES;
    const block = this.#block;
    if (block.size > 0) { while (++this.#last < sequence) block.addPlaceholder(this.#last); }
    else if (looksCompressed) block.addTombstone(0, 0n);
    block.add(message);
    this.#last = sequence;
    return pieces;
  }

  /** Completes the current block, if it has a message. */
  cut(): readonly Uint8Array[] {
    const { size, number, bytes } = this.#block;
    if (size === 0) return NO_PIECES;
    this.#block = new BlockWriter(this.#stream, number + 1);
    return tarFile(`msgs/${number}.blk`, bytes);
  }

  /** Ends the messages. `last` is the last sequence that the stream has assigned, even if its message is gone. */
  endMessages(last: Sequence = 0, timestamp: Nanos = 0n): readonly Uint8Array[] {
    const pieces = this.cut();
    if (last <= this.#last) return pieces;
    // 2.9 takes the last sequence from the index of an empty block, and later releases from a tombstone.
    const { number } = this.#block;
    this.#block.addTombstone(last, timestamp);
    const index = varints([0, 0, last + 1, 0, last, zigzag(timestamp), 0]);
    const tail = this.#block.bytes.subarray(-8);
    return [...pieces, ...tarFile(`msgs/${number}.idx`, Uint8Array.of(MAGIC, 1, ...index, ...tail)), ...this.cut()];
  }

  /** nats-server ignores the file before 2.15. */
  sources(state: SourcesState): readonly Uint8Array[] {
    return tarFile(SOURCES_FILE, encodeSourcesState(state));
  }

  consumer(name: string, config: object, created: string, state: LoadedConsumerState): readonly Uint8Array[] {
    const directory = `obs/${name}/`;
    return [
      ...metaFiles(directory, `${this.#stream}/${name}`, { Created: created, Name: name, ...config }),
      ...tarFile(`${directory}o.dat`, encodeConsumerState(state)),
    ];
  }

  end(): readonly Uint8Array[] {
    return [TAR_END];
  }
}

/** Yields the S2 chunks of some pieces, in steps that each take about a millisecond. `isFirst`: they begin the archive. */
export function* compressed(pieces: readonly Uint8Array[], isFirst = false): Generator<Uint8Array> {
  if (isFirst) yield STREAM_IDENTIFIER;
  for (const piece of pieces) {
    for (let at = 0; at < piece.length; at += SLICE_BYTES) {
      yield encodeChunks(piece.subarray(at, at + SLICE_BYTES), true);
    }
  }
}

/** As {@link compressed}, in one buffer and without compression. */
export function uncompressed(pieces: readonly Uint8Array[], isFirst = false): Uint8Array {
  return joined([...isFirst ? [STREAM_IDENTIFIER] : [], ...pieces.map((piece) => encodeChunks(piece, false))]);
}

function metaFiles(directory: string, checksumName: string, meta: object): Uint8Array[] {
  const content = encoder.encode(JSON.stringify(meta));
  const sum = encoder.encode(metaSum(checksumName, content));
  return [...tarFile(`${directory}meta.inf`, content), ...tarFile(`${directory}meta.sum`, sum)];
}

/** Pending and redelivered messages must lie above the ack floor. */
function encodeConsumerState({ ackFloor, delivered, pending, redelivered }: LoadedConsumerState): Uint8Array {
  const base = (pending[0]?.timestamp ?? 0n) / SECOND;
  const head = [MAGIC, 2, ackFloor.consumer, ackFloor.stream, delivered.consumer, delivered.stream, pending.length];
  const bytes = new Uint8Array(VARINT_MAX * (head.length + 2 + 3 * pending.length + 2 * redelivered.length));
  let at = 0;
  const put = (value: number | bigint) => void (at = putVarint(bytes, at, value));
  head.forEach(put);
  if (pending.length > 0) put(zigzag(base));
  let lastTime = -1n, seconds = 0;
  for (const { sequence, consumerSequence, timestamp } of pending) {
    if (timestamp !== lastTime) seconds = Number(zigzag(base - timestamp / SECOND));
    lastTime = timestamp;
    put(sequence - ackFloor.stream);
    put(consumerSequence - ackFloor.consumer);
    put(seconds);
  }
  put(redelivered.length);
  for (const { sequence, count } of redelivered) {
    put(sequence - ackFloor.stream);
    put(count);
  }
  return bytes.subarray(0, at);
}

function zigzag(value: bigint): bigint {
  return (value << 1n) ^ (value >> 63n);
}

function varints(values: readonly (number | bigint)[]): Uint8Array {
  const bytes = new Uint8Array(VARINT_MAX * values.length);
  return bytes.subarray(0, values.reduce((at: number, value) => putVarint(bytes, at, value), 0));
}

function putVarint(bytes: Uint8Array, at: number, value: number | bigint): number {
  return typeof value === "number" && value >= 0
    ? writeVarint(bytes, at, value)
    : writeVarint64(bytes, at, BigInt(value));
}
