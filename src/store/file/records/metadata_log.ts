/** A channel's key-value metadata records, in `.notes`. The file is created with the first record. */
import { type MetadataLog, StoreFailed } from "../../../ports/store.ts";
import { type Message, message, string } from "../../../protocol/schema.ts";
import type { Awaitable, Offset } from "../../../protocol/units.ts";
import { type FileContext, join } from "../context.ts";
import { diskFailure, type WriteSteps } from "../disk/mod.ts";
import { MAX_TYPED_PAYLOAD } from "../format/mod.ts";
import { rewriteMetadata } from "./compaction.ts";
import { RecordLog } from "./record_log.ts";

/** The types of records. */
const SET = 1, DELETE = 2;
/** A smaller file is never compacted. */
const COMPACT_SIZE = 64 * 1024;
/** The file is compacted when it is this many times larger than its live records. */
const COMPACT_RATIO = 4;

const MetadataRecord = message({ key: string(1), text: string(2) });
type MetadataRecord = Message<typeof MetadataRecord>;

/** Applies one record to `metadata`. Throws Malformed, or an Error for an unknown type. */
export function replayMetadata(
  metadata: Map<string, string>,
  type: number,
  bytes: Uint8Array,
  start: Offset,
  end: Offset,
): void {
  const { key, text } = MetadataRecord.decode(bytes, start, end);
  if (type === SET) metadata.set(key, text);
  else if (type === DELETE) metadata.delete(key);
  else throw new Error(`invalid metadata record type: ${type}`);
}

export class FileMetadataLog extends RecordLog implements MetadataLog {
  readonly #directory: string;
  #metadata = new Map<string, string>();
  /** The encoded size of the live records. */
  #liveBytes = 0;
  #isMade = false;
  /** A full disk rolled back writes, so the file lacks changes that are in {@link #metadata}. */
  #isFileStale = false;

  constructor(directory: string, context: FileContext) {
    super(join(directory, ".notes"), context);
    this.#directory = directory;
  }

  /** Installs the recovered state. `end` is the offset after the last valid record. */
  adopt(metadata: ReadonlyMap<string, string>, end: Offset): void {
    this.setEnd(end);
    this.#isMade = true;
    this.#metadata = new Map(metadata);
    this.#liveBytes = 0;
    for (const [key, text] of metadata) this.#liveBytes += MetadataRecord.size({ key, text });
    this.handle.unsynced = this.context.unclean;
  }

  set(key: string, text: string): void {
    if (this.#metadata.get(key) === text) return;
    const entry = { key, text };
    const size = MetadataRecord.size(entry);
    if (size > MAX_TYPED_PAYLOAD) throw new StoreFailed("refused", `metadata record ${key} takes ${size} bytes`);
    this.#forget(key);
    this.#metadata.set(key, text);
    this.#liveBytes += size;
    this.#add(SET, entry);
  }

  delete(key: string): void {
    if (!this.#metadata.has(key)) return;
    this.#forget(key);
    this.#add(DELETE, { key, text: "" });
  }

  /** A record that a full disk refuses stays in memory, and the next flush writes it. */
  #add(type: number, entry: MetadataRecord): void {
    try {
      this.flushes.check();
    } catch (error) {
      this.#isFileStale = true;
      throw error;
    }
    this.buffer.add(type, MetadataRecord.size(entry), (into, at) => MetadataRecord.encodeInto(entry, into, at));
    this.added();
  }

  #forget(key: string): void {
    const text = this.#metadata.get(key);
    if (text !== undefined) this.#liveBytes -= MetadataRecord.size({ key, text });
    this.#metadata.delete(key);
  }

  override get makesFiles(): boolean {
    return !this.#isMade;
  }

  override *writeSteps(): WriteSteps {
    if (this.#isMade) return yield* super.writeSteps();
    try {
      this.handle.begin();
      yield* super.writeSteps();
      this.handle.finish();
      this.#isMade = true;
    } finally {
      if (!this.#isMade) this.handle.discard();
    }
    yield [this.context.directories.changed(this.#directory)];
  }

  /** Records rolled back on a full disk are written before any later one: recovery relies on their order. */
  override flush(): Awaitable<void> {
    if (this.#isFileStale && !this.flushes.running) {
      try {
        this.#catchUp();
      } catch (error) {
        throw diskFailure(error);
      }
    }
    return super.flush();
  }

  override get unsynced(): boolean {
    return super.unsynced || this.#isFileStale;
  }

  override rollBack(): boolean {
    this.#isFileStale = true;
    return super.rollBack();
  }

  override cut(): void {
    if (this.#isMade) super.cut();
  }

  /** Rewrites the file if most of it is dead, or if it is stale after a full disk. Called about once per second. */
  compactIfDue(): void {
    const isLarge = this.end > COMPACT_SIZE && this.end > COMPACT_RATIO * this.#liveBytes;
    if (this.flushes.running || !(isLarge || this.#isFileStale)) return;
    try {
      this.#catchUp();
    } catch (error) {
      const reason = error instanceof Error ? error.message : error;
      this.context.ports.log.error(`Unable to compact ${this.handle.path}: ${reason}`);
    }
  }

  /** Rewrites the file, or creates it if a full disk refused its first records. Throws the ports' errors. */
  #catchUp(): void {
    this.rewrite();
    this.#isMade = true;
    this.flushes.recovered();
  }

  /** Rewrites the file with the live records. Throws the ports' errors, leaving the old file in place. */
  rewrite(): void {
    const metadata = [...this.#metadata].map(([key, text]) => ({ key, text }));
    const end = rewriteMetadata(metadata, MetadataRecord, SET, this.handle, this.context);
    this.buffer.clear();
    this.setEnd(end);
    this.#isFileStale = false;
  }
}
