/** A channel's key-value metadata records, in `.notes`. The file is created with the first record. */
import { type MetadataLog, StoreFailed } from "../../../ports/store.ts";
import { type Message, message, string } from "../../../protocol/bytes/schema.ts";
import type { Offset } from "../../../protocol/units.ts";
import type { FileContext } from "../context.ts";
import type { WriteSteps } from "../disk/mod.ts";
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
  metadata: Pick<MetadataLog, "set" | "delete">,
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
  #metadata = new Map<string, string>();
  /** The encoded size of the live records. */
  #liveBytes = 0;
  #isMade = false;

  constructor(directory: string, context: FileContext) {
    super(directory, ".notes", context);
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

  #add(type: number, entry: MetadataRecord): void {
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
      this.drain();
      yield [this.handle];
      this.handle.finish();
      this.#isMade = true;
      this.renamed();
    } finally {
      if (!this.#isMade) this.handle.discard();
    }
    yield* this.directorySteps();
  }

  override cut(): void {
    if (this.#isMade) super.cut();
  }

  /** Rewrites the file if most of it is dead. Called about once per second. */
  compactIfDue(): void {
    if (this.flushes.running || this.end <= Math.max(COMPACT_SIZE, COMPACT_RATIO * this.#liveBytes)) return;
    try {
      this.rewrite();
    } catch (error) {
      const reason = error instanceof Error ? error.message : error;
      this.context.ports.log.error(`Unable to compact ${this.handle.path}: ${reason}`);
    }
  }

  /** Rewrites the file with the live records. Throws the ports' errors. */
  rewrite(): void {
    const metadata = [...this.#metadata].map(([key, text]) => ({ key, text }));
    this.replaced(rewriteMetadata(metadata, MetadataRecord, SET, this.handle, this.context));
  }
}
