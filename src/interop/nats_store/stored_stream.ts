/** Reads a stream's folder: its configuration, its live messages and its consumers. */
import { areEqual, latin1 } from "../../protocol/bytes/bytes.ts";
import type { SourcesState } from "../../protocol/jetstream/mod.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { BlockReader, type StoredMessage } from "./block.ts";
import { BlockBuffers, BlockFiles } from "./block_files.ts";
import { metaSum } from "./checksum.ts";
import { type ConsumerState, readConsumerState } from "./consumer_state.ts";
import { FileKey, type Secret } from "./encryption.ts";
import { CorruptFile } from "./fields.ts";
import type { StreamIndex } from "./indexes.ts";
import { type Meta, readMeta } from "./meta.ts";
import { readSourcesState, SOURCES_FILE } from "./sources_file.ts";
import type { StreamFolder } from "./stream_folder.ts";
import { Survey, type SurveyedBlock, tailOf } from "./survey.ts";

export interface StoredConsumer extends Meta {
  readonly name: string;
  /** `undefined` if the consumer has not stored one: it starts as its configuration says. */
  readonly state: ConsumerState | undefined;
}

export interface StoredStream extends Meta {
  readonly name: string;
  /** In an empty stream `first` is `last + 1`. */
  readonly first: Sequence;
  readonly last: Sequence;
  readonly lastTimestamp: Nanos;
  /** The number of live messages, and their size as nats-server counts it. */
  readonly count: number;
  readonly bytes: number;
  readonly consumers: readonly StoredConsumer[];
  readonly sources?: SourcesState | undefined;
  /** The messages and consumers that cannot be read, and are left out. Each text begins with a path in the folder. */
  readonly corruption: readonly string[];
  /** Irregularities that lose nothing. */
  readonly warnings: readonly string[];
  /**
   * Yields the live messages above `after`, in order. A message's bytes are valid only until the next one is requested.
   * Throws CorruptFile if a block has changed since the stream was opened.
   */
  messages(after?: Sequence): Iterable<StoredMessage>;
}

export interface OpenStreamOptions {
  readonly secret?: Secret | undefined;
  /** The files are from a backup, whose index and consumers may be newer than its blocks. */
  readonly isSnapshot?: boolean;
}

/**
 * Verifies every block, and yields each one's size so that the caller can report progress and let other work run. Throws
 * CorruptFile if the stream's configuration cannot be read, and whatever the folder throws.
 */
export function* openStream(
  folder: StreamFolder,
  name: string,
  { secret, isSnapshot = false }: OpenStreamOptions = {},
): Generator<number, StoredStream> {
  const { meta, key } = openMeta(folder, "", name, name, secret);
  if (meta.config.name !== name) {
    throw new CorruptFile(`meta.inf: it is the configuration of the stream ${JSON.stringify(meta.config.name)}`);
  }
  const files = new BlockFiles(folder, name, secret);
  const warnings: string[] = [];
  let index: StreamIndex | undefined;
  try {
    index = files.streamIndex(key);
  } catch (error) {
    if (!(error instanceof CorruptFile)) throw error;
    warnings.push(`msgs/index.db: ${error.message}; the blocks are read without it`);
  }
  const survey = new Survey(files, index);
  const buffers = new BlockBuffers();
  for (const number of files.numbers.toReversed()) yield survey.add(number, buffers);
  const { max_age: maxAge, allow_msg_ttl: allowsTtl, first_seq: firstSequence } = meta.config;
  survey.finish({ expires: Number(maxAge) > 0 || allowsTtl === true, isSnapshot });
  const { corruption, lastTimestamp, messages: count, bytes } = survey;
  const blocks = survey.blocks.toReversed();
  const last = Math.max(survey.last, Number.isSafeInteger(firstSequence) ? Number(firstSequence) - 1 : 0);
  const messages = messageReader(files, blocks);
  if (folder.list("batches").length > 0) corruption.push(...unfinishedBatch(messages(last - 1)));
  const consumers = readConsumers(folder, name, secret, corruption);
  const sources = readSources(folder, warnings);
  return {
    ...(sources && { sources }),
    ...{ ...meta, name, first: Math.min(survey.first, last + 1), last, lastTimestamp, count, bytes },
    ...{ consumers, corruption, warnings: [...warnings, ...survey.warnings], messages },
  };
}

/** The result does not hold on to the survey, its indexes or its buffers. */
function messageReader(files: BlockFiles, blocks: readonly SurveyedBlock[]): StoredStream["messages"] {
  return function* (after = 0) {
    const buffers = new BlockBuffers();
    for (const { number, live, isCorrupt, size, tail } of blocks) {
      if (live.at(-1)! <= after) continue;
      const bytes = naming(files.pathOf(number), () => files.block(number, buffers));
      if (bytes.length !== size || !areEqual(tailOf(bytes), tail)) {
        throw new CorruptFile(`${files.pathOf(number)}: it has changed while it was read`);
      }
      const reader = new BlockReader(bytes, files.stream, number);
      let range = 0;
      for (let kind = reader.next(isCorrupt); kind !== undefined; kind = reader.next(isCorrupt)) {
        if (kind !== "message" || reader.sequence <= after) continue;
        while (range < live.length && live[range + 1]! < reader.sequence) range += 2;
        if (range === live.length) break;
        if (reader.sequence < live[range]!) continue;
        after = reader.sequence;
        yield reader.message();
      }
    }
  };
}

/** A crash can interrupt the commit of an atomic batch, which nats-server completes from `batches/` when it starts. */
function unfinishedBatch(newest: Iterable<StoredMessage>): string[] {
  const [message] = newest;
  const headers = message === undefined ? "" : latin1(message.headers);
  if (!headers.includes("\r\nNats-Batch-Id:") || headers.includes("\r\nNats-Batch-Commit:")) return [];
  return ["batches: the last atomic batch is incomplete; start and stop nats-server once to complete it"];
}

function readSources(folder: StreamFolder, warnings: string[]): SourcesState | undefined {
  try {
    const bytes = folder.read(SOURCES_FILE);
    return bytes && readSourcesState(bytes);
  } catch (error) {
    if (!(error instanceof CorruptFile)) throw error;
    warnings.push(`${SOURCES_FILE}: ${error.message}; the sources continue after their newest messages`);
    return undefined;
  }
}

function readConsumers(
  folder: StreamFolder,
  stream: string,
  secret: Secret | undefined,
  corruption: string[],
): StoredConsumer[] {
  const consumers: StoredConsumer[] = [];
  // No consumer's name has a dot, and the files that tools leave behind do.
  for (const name of folder.list("obs").filter((name) => !name.includes("."))) {
    const directory = `obs/${name}/`;
    // nats-server was creating or deleting this consumer.
    if (!folder.list(`obs/${name}`).some((file) => file === "meta.inf" || file === "o.dat")) continue;
    try {
      const { meta, key } = openMeta(folder, directory, `${stream}/${name}`, `${stream}.${name}`, secret);
      const state = naming(`${directory}o.dat`, () => {
        const bytes = folder.read(`${directory}o.dat`);
        return bytes === undefined || bytes.length === 0 ? undefined : readConsumerState(key?.open(bytes) ?? bytes);
      });
      consumers.push({ ...meta, name, state });
    } catch (error) {
      if (!(error instanceof CorruptFile)) throw error;
      corruption.push(error.message);
    }
  }
  return consumers;
}

function openMeta(
  folder: StreamFolder,
  directory: string,
  checksumName: string,
  keyContext: string,
  secret: Secret | undefined,
): { meta: Meta; key: FileKey | undefined } {
  return naming(`${directory}meta.inf`, () => {
    const bytes = folder.read(`${directory}meta.inf`);
    if (bytes === undefined) throw new CorruptFile("it is missing");
    const sum = folder.read(`${directory}meta.sum`);
    if (sum === undefined) throw new CorruptFile("meta.sum is missing");
    if (latin1(sum) !== metaSum(checksumName, bytes)) throw new CorruptFile("its checksum is wrong");
    const keyFile = folder.read(`${directory}meta.key`);
    const key = keyFile && new FileKey(keyFile, keyContext, secret);
    return { meta: readMeta(key?.open(bytes) ?? bytes), key };
  });
}

/** Adds the path to a CorruptFile that `read` throws. */
function naming<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof CorruptFile) throw new CorruptFile(`${path}: ${error.message}`, { cause: error });
    throw error;
  }
}
