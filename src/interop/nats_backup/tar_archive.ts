/** Reads the backup of nats-server 2.9 to 2.14: a tar of the stream's directory. */
import {
  BLOCK_MAX,
  BlockReader,
  checksumOf,
  type ConsumerState,
  CorruptFile,
  decompressBlock,
  type IndexedBlock,
  mayBeCompressed,
  type Meta,
  readBlockIndex,
  readConsumerState,
  readMeta,
  readSourcesState,
  readStreamIndex,
  SequenceSet,
  SOURCES_FILE,
  type StreamIndex,
} from "../nats_store/formats.ts";
import { areEqual } from "../../protocol/bytes/bytes.ts";
import type { SourcesState } from "../../protocol/jetstream/mod.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { type ArchiveInput, BadArchive } from "./archive_input.ts";
import type { ArchiveEnd, ArchiveSink } from "./archive_sink.ts";
import { MetadataBudget } from "./metadata_budget.ts";
import { tarEntries, type TarEntry } from "./tar.ts";

const CHECKSUM_SIZE = 8;
/** A plain block of up to 8 MB is read in parts of this size, or of one record. */
const PART_BYTES = 256 * 1024;
const SHOWN_ERROR_MAX = 500;

export async function readTarArchive(input: ArchiveInput, stream: string, sink: ArchiveSink): Promise<ArchiveEnd> {
  const files = new StreamFiles(stream, sink);
  for await (const entry of tarEntries(input)) {
    try {
      await files.take(entry);
    } catch (error) {
      if (!(error instanceof CorruptFile)) throw error;
      throw new BadArchive(`${JSON.stringify(entry.name)} in the archive: ${error.message}`, { cause: error });
    }
  }
  return files.end();
}

class StreamFiles {
  readonly #stream: string;
  readonly #sink: ArchiveSink;
  readonly #tombstones = new SequenceSet();
  readonly #consumers = new Map<string, { meta?: Meta; state?: ConsumerState }>();
  readonly #budget = new MetadataBudget();
  #hasMeta = false;
  #isForeign = true;
  #index: StreamIndex | undefined;
  #sources: SourcesState | undefined;
  /** 2.9 writes each block's index before the block. */
  #blockIndex: { readonly number: number; readonly block: IndexedBlock } | undefined;
  /** The newest block so far, and its last bytes. */
  #block = -1;
  #tail: Uint8Array = new Uint8Array(CHECKSUM_SIZE);
  /** The newest message. */
  #previous: Sequence = 0;
  #last: Sequence = 0;
  #lastTimestamp: Nanos = 0n;

  constructor(stream: string, sink: ArchiveSink) {
    this.#stream = stream;
    this.#sink = sink;
  }

  /** Files that can be rebuilt from the others are skipped. Rejects with CorruptFile or BadArchive. */
  async take(entry: TarEntry): Promise<void> {
    const { name, size, read } = entry;
    // Servers on Windows write backslashes.
    const path = name.replaceAll("\\", "/").replace(/^\.\//, "");
    if (path.startsWith("/") || path.split("/").includes("..")) throw new CorruptFile("its name leaves the stream");
    if (size > BLOCK_MAX) throw new CorruptFile(`it has ${size} bytes, and the maximum is ${BLOCK_MAX}`);
    const [, number, extension] = /^msgs\/(\d{1,10})\.(blk|idx)$/.exec(path) ?? [];
    const [, consumer, file] = /^obs\/([^/]+)\/(meta\.inf|o\.dat)$/.exec(path) ?? [];
    if (extension === "blk") await this.#takeBlock(Number(number), entry);
    else if (extension === "idx") this.#takeBlockIndex(Number(number), await read());
    else if (consumer !== undefined) this.#takeConsumerFile(consumer, file!, await read());
    else if (path === "msgs/index.db") this.#takeIndex(await read());
    else if (path === "meta.inf") this.#takeMeta(await read());
    else if (path === SOURCES_FILE) this.#takeSources(await read());
    else if (path === "errors.txt") {
      const text = new TextDecoder().decode((await read()).subarray(0, SHOWN_ERROR_MAX));
      throw new BadArchive(`the backup had failed: ${JSON.stringify(text)}`);
    }
  }

  end(): ArchiveEnd {
    if (!this.#hasMeta) throw new BadArchive("the archive is no backup of a stream: it has no meta.inf");
    // An index that is newer than the blocks deletes messages whose replacements the archive lacks.
    const isCurrent = this.#index?.lastBlock === this.#block && areEqual(this.#index.tail, this.#tail);
    const index = isCurrent ? this.#index : undefined;
    if (index !== undefined) this.#raiseLast(index.last, index.lastTimestamp);
    const isIndexed = index === undefined ? () => true : lookupIn(index);
    const consumers = [...this.#consumers].map(([name, { meta, state }]) => {
      if (meta === undefined) throw new BadArchive(`consumer ${JSON.stringify(name)} has no meta.inf in the archive`);
      return { name, ...meta, state };
    });
    const isLive = (sequence: Sequence) => !this.#tombstones.has(sequence) && isIndexed(sequence);
    const details = { isLive, isForeign: this.#isForeign, sources: this.#sources };
    return { last: this.#last, lastTimestamp: this.#lastTimestamp, consumers, ...details };
  }

  #takeMeta(bytes: Uint8Array): void {
    this.#budget.takeJson(bytes);
    const { config: { name, metadata }, created } = readMeta(bytes);
    if (name !== this.#stream) throw new CorruptFile(`it is of the stream ${JSON.stringify(name)}`);
    this.#hasMeta = true;
    // nats-server adds its version only to replies, and this server to its backups too.
    this.#isForeign = !Object.hasOwn(Object(metadata), "_nats.ver");
    if (created > 0n) this.#sink.created = created;
  }

  #takeSources(bytes: Uint8Array): void {
    this.#budget.takeVarints(bytes);
    this.#sources = readSourcesState(bytes);
  }

  #takeIndex(bytes: Uint8Array): void {
    const content = bytes.subarray(0, -CHECKSUM_SIZE);
    if (!areEqual(checksumOf(this.#stream, content), bytes.subarray(content.length))) {
      throw new CorruptFile("its checksum is wrong");
    }
    this.#index = readStreamIndex(content);
  }

  #takeBlockIndex(number: number, bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    const block = readBlockIndex(bytes);
    this.#blockIndex = { number, block };
    // After a purge only the first sequence of an empty block says where the stream continues.
    if (block.messages === 0) this.#raiseLast(Math.max(block.last, block.first - 1), block.lastTimestamp);
  }

  async #takeBlock(number: number, { size, read, part }: TarEntry): Promise<void> {
    if (number <= this.#block) throw new CorruptFile(`it follows block ${this.#block}`);
    this.#block = number;
    if (mayBeCompressed(await part(0, PART_BYTES))) {
      return void await this.#takeRecords(decompressBlock(await read()), 0, true);
    }
    for (let offset = 0, length = PART_BYTES, isLast = false; !isLast;) {
      isLast = offset + length >= size;
      const used = await this.#takeRecords(await part(offset, length), offset, isLast);
      if (used === 0) length *= 2;
      offset += used;
    }
  }

  /** Returns the size of the whole records in this part of the newest block. */
  async #takeRecords(bytes: Uint8Array, offset: number, isLast: boolean): Promise<number> {
    const number = this.#block;
    const indexed = this.#blockIndex?.number === number ? this.#blockIndex.block : undefined;
    this.#tail = bytes.length < CHECKSUM_SIZE ? new Uint8Array(CHECKSUM_SIZE) : bytes.slice(-CHECKSUM_SIZE);
    const reader = new BlockReader(bytes, this.#stream, number);
    for (let kind = reader.next(); kind !== undefined; kind = reader.next()) {
      if (kind === "torn" && !isLast) break;
      if (kind === "corrupt" || kind === "torn") {
        throw new CorruptFile(`the record at offset ${offset + reader.start} is corrupt`);
      }
      const { sequence } = reader;
      if (sequence > this.#last) this.#raiseLast(sequence, reader.timestamp);
      if (kind === "tombstone") this.#tombstones.add(sequence);
      if (kind !== "message" || sequence <= this.#previous) continue;
      this.#previous = sequence;
      if (indexed !== undefined && (sequence < indexed.first || indexed.deleted?.has(sequence) === true)) continue;
      const added = this.#sink.add(reader.message());
      if (added !== undefined) await added;
    }
    return reader.start;
  }

  #takeConsumerFile(name: string, file: string, bytes: Uint8Array): void {
    this.#budget.takeName(name);
    if (file === "meta.inf") this.#budget.takeJson(bytes);
    else this.#budget.takeVarints(bytes);
    const consumer = this.#consumers.get(name) ?? {};
    this.#consumers.set(name, consumer);
    if (file === "meta.inf") consumer.meta = readMeta(bytes);
    else if (bytes.length > 0) consumer.state = readConsumerState(bytes);
  }

  #raiseLast(sequence: Sequence, timestamp: Nanos): void {
    if (sequence <= this.#last) return;
    this.#last = sequence;
    if (timestamp > this.#lastTimestamp) this.#lastTimestamp = timestamp;
  }
}

/** Returns a test of whether the index lists a message. */
function lookupIn({ blocks }: StreamIndex): (sequence: Sequence) => boolean {
  const sorted = [...blocks.values()].filter(({ messages }) => messages > 0).sort((a, b) => a.first - b.first);
  return (sequence) => {
    let low = 0;
    for (let high = sorted.length; low < high;) {
      const middle = (low + high) >> 1;
      if (sorted[middle]!.last < sequence) low = middle + 1;
      else high = middle;
    }
    const block = sorted[low];
    return block !== undefined && sequence >= block.first && block.deleted?.has(sequence) !== true;
  };
}
