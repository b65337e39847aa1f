/**
 * Recovers a log from its segments. Zeros after the last record are preallocated space. An invalid record is truncated
 * as a torn write, unless a later segment or a later record's `synced` proves that it was durable. In that case the log
 * is corrupt: nothing is truncated, and the node must not vote with it.
 */
import type { Files } from "../../ports/files.ts";
import { isBefore, type SyncWatermark } from "./sync_watermark.ts";
import {
  BASE,
  chainFits,
  decodeSegmentHeader,
  ENTRY,
  MARK,
  readRecord,
  recordSize,
  RESTART,
  SEGMENT_HEADER,
  type WalRecord,
} from "./wal_format.ts";
import { WalIndex } from "./wal_index.ts";

/** The position from which a log that was durable is unreadable. */
export interface WalCorruption {
  readonly path: string;
  readonly offset: number;
  readonly reason: string;
}

export interface RecoveredSegment {
  readonly number: number;
  readonly path: string;
  readonly size: number;
  /** The file size. Only zeros follow `size`. */
  readonly end: number;
}

export interface RecoveredWal {
  readonly index: WalIndex;
  /** In ascending order. The last one is active. */
  readonly segments: RecoveredSegment[];
  /** The chain value that the next record continues. */
  readonly chain: number;
  /** The highest commit index recorded in a mark. */
  readonly commit: number;
  /** The size of the torn write that was truncated. */
  readonly torn: number;
  /** Whether the last segment says that the log has a sync watermark. */
  readonly hasWatermark: boolean;
  readonly corruption: WalCorruption | undefined;
}

const NAME = /^(\d{8})\.wal$/;

export function segmentPath(directory: string, number: number): string {
  return `${directory}/${String(number).padStart(8, "0")}.wal`;
}

/** Returns the numbers of the segments in `directory`, in ascending order. */
export function segmentNumbers(files: Files, directory: string): number[] {
  return files.list(directory)
    .flatMap((entry) => entry.isFile && NAME.test(entry.name) ? [Number(entry.name.slice(0, 8))] : [])
    .sort((a, b) => a - b);
}

/** Reads at most `limit` bytes from the start of a segment, into a buffer from `allocate`. */
export function readSegment(
  files: Files,
  path: string,
  limit = Infinity,
  allocate = (size: number): Uint8Array => new Uint8Array(size),
): Uint8Array {
  const file = files.open(path, { mode: "read" });
  try {
    const bytes = allocate(Math.min(limit, file.size()));
    const got = file.readAt(bytes, 0);
    return got === bytes.length ? bytes : bytes.subarray(0, got);
  } finally {
    file.close();
  }
}

/** Reads all segments of `directory` and truncates a torn write. */
export function recoverWal(files: Files, directory: string): RecoveredWal {
  return new Recovery(files, directory).run();
}

/** Compares the recovered log with its watermark. Returns why synced records may be missing, or `undefined`. */
export function lossOf(directory: string, wal: RecoveredWal, watermark: SyncWatermark): string | undefined {
  const synced = watermark.recovered;
  if (synced === undefined) return wal.hasWatermark ? `${watermark.path} is missing or corrupt` : undefined;
  const { number: segment = 0, size: offset = 0 } = wal.segments.at(-1) ?? {};
  if (!isBefore({ segment, offset }, synced)) return undefined;
  const path = segmentPath(directory, synced.segment);
  return `${path} was synced up to offset ${synced.offset}, but ` +
    (segment === synced.segment ? `is readable only up to offset ${offset}` : "is missing or empty");
}

class Recovery {
  readonly #index = new WalIndex();
  readonly #segments: RecoveredSegment[] = [];
  #chain = 0;
  #commit = 0;
  #torn = 0;
  #hasWatermark = false;
  /** The first segments were deleted, so gaps in the indexes are expected until the newest base record is read. */
  #pruned = false;
  /** The index of the newest base or restart record. */
  #told = 0;
  #corruption: WalCorruption | undefined;
  /** Shared by all segments. No garbage is collected during the recovery, and the log may be larger than the memory. */
  #buffer = new Uint8Array(0);

  constructor(readonly files: Files, readonly directory: string) {}

  run(): RecoveredWal {
    const numbers = segmentNumbers(this.files, this.directory);
    if (numbers.length > 0 && this.#isUnfinished(numbers[numbers.length - 1]!)) numbers.pop();
    this.#pruned = (numbers[0] ?? 1) > 1;
    for (let i = 0; i < numbers.length && this.#corruption === undefined; i++) {
      this.#readSegment(numbers[i]!, i > 0 && numbers[i]! !== numbers[i - 1]! + 1, i === numbers.length - 1);
    }
    if (this.#index.baseIndex !== this.#told && this.#corruption === undefined) {
      this.#fail(
        segmentPath(this.directory, numbers[0]!),
        0,
        `entries before ${this.#index.baseIndex + 1} are missing`,
      );
    }
    return {
      index: this.#index,
      segments: this.#segments,
      chain: this.#chain,
      commit: this.#commit,
      torn: this.#torn,
      hasWatermark: this.#hasWatermark,
      corruption: this.#corruption,
    };
  }

  /** Segments differ by about the size of an entry, so a new buffer has some to spare. */
  #bufferOf(size: number): Uint8Array {
    if (size > this.#buffer.length) this.#buffer = new Uint8Array(Math.ceil(1.25 * size));
    return this.#buffer.subarray(0, size);
  }

  #readSegment(number: number, gap: boolean, isLast: boolean): void {
    const path = segmentPath(this.directory, number);
    const bytes = readSegment(this.files, path, Infinity, (size) => this.#bufferOf(size));
    if (gap) return this.#fail(path, 0, "the segment before this one is missing");
    const header = decodeSegmentHeader(bytes);
    if (typeof header === "string") return this.#fail(path, 0, header);
    if (header.number !== number) return this.#fail(path, 12, `holds segment ${header.number}`);
    if (this.#segments.length > 0 && header.chain !== this.#chain) {
      return this.#fail(path, 32, "does not follow the segment before it");
    }
    this.#chain = header.chain;
    this.#hasWatermark = header.hasWatermark === true;
    const size = this.#readRecords(path, number, bytes);
    const isFilled = isZero(bytes, size);
    if (!isFilled) this.#badRecord(path, bytes, size, isLast);
    if (this.#corruption === undefined) {
      this.#segments.push({ number, path, size, end: isFilled ? bytes.length : size });
    }
  }

  /**
   * Deletes the last segment if it has neither a valid header nor records, because a header is synced before the first
   * record. Writing continues in the previous segment, whose end may be torn too.
   */
  #isUnfinished(number: number): boolean {
    const path = segmentPath(this.directory, number);
    const header = decodeSegmentHeader(readSegment(this.files, path, SEGMENT_HEADER));
    if (typeof header !== "string" || header.startsWith("log format")) return false;
    const bytes = readSegment(this.files, path);
    if (!isZero(bytes, SEGMENT_HEADER)) return false;
    this.#torn += bytes.length;
    this.files.remove(path);
    this.files.syncDirectory(this.directory);
    return true;
  }

  /** Indexes the valid records. Returns the offset after the last one. */
  #readRecords(path: string, number: number, bytes: Uint8Array): number {
    const record: WalRecord = { type: 0, index: 0, term: 0, synced: 0, start: 0, length: 0, chain: 0 };
    let at = SEGMENT_HEADER;
    while (readRecord(bytes, at, bytes.length, record) && chainFits(bytes, at, this.#chain)) {
      if (!this.#take(path, at, number, record)) return at;
      this.#chain = record.chain;
      at += recordSize(record.length);
    }
    return at;
  }

  #take(path: string, at: number, segment: number, record: WalRecord): boolean {
    if (record.type === MARK) this.#commit = Math.max(this.#commit, record.index);
    else if (record.type === BASE || record.type === RESTART) this.#takeBase(record);
    else if (record.type >= ENTRY && record.type < ENTRY + 16) return this.#takeEntry(path, at, segment, record);
    else {
      this.#fail(path, at, `record type ${record.type} is unknown`);
      return false;
    }
    return true;
  }

  #takeBase(record: WalRecord): void {
    if (record.type === BASE) this.#index.rebase(record.index, record.term);
    else this.#index.restart(record.index, record.term);
    this.#told = Math.max(this.#told, record.index);
  }

  #takeEntry(path: string, at: number, segment: number, record: WalRecord): boolean {
    const index = this.#index;
    const before = record.index <= index.baseIndex && index.baseIndex !== this.#told;
    if (this.#pruned && (before || record.index > index.lastIndex + 1)) index.startAt(record.index);
    if (record.index > index.lastIndex + 1 || record.index <= index.baseIndex) {
      this.#fail(path, at, `entry ${record.index} follows entry ${index.lastIndex}`);
      return false;
    }
    index.truncateAfter(record.index - 1);
    index.add(record.term, record.type - ENTRY, segment, record.start, record.length);
    return true;
  }

  #badRecord(path: string, bytes: Uint8Array, at: number, isLast: boolean): void {
    if (this.#corruption !== undefined) return;
    if (!isLast) return this.#fail(path, at, "record corrupt, and the log goes on after it");
    const proof = provenDurable(bytes, at);
    if (proof !== undefined) {
      return this.#fail(
        path,
        at,
        `record corrupt: the record at offset ${proof} was written after it was safe on the disk`,
      );
    }
    this.#torn += bytes.findLastIndex((byte) => byte !== 0) + 1 - at;
    const file = this.files.open(path, { mode: "existing" });
    try {
      file.truncate(at);
      file.syncNow();
    } finally {
      file.close();
    }
  }

  #fail(path: string, offset: number, reason: string): void {
    this.#corruption ??= { path, offset, reason };
  }
}

/** Whether all bytes from `start` on are zero. */
function isZero(bytes: Uint8Array, start: number): boolean {
  for (let at = start; at < bytes.length; at++) if (bytes[at] !== 0) return false;
  return true;
}

/** Returns the offset of a valid later record which proves that the bytes at `at` were durable. */
function provenDurable(bytes: Uint8Array, at: number): number | undefined {
  const record: WalRecord = { type: 0, index: 0, term: 0, synced: 0, start: 0, length: 0, chain: 0 };
  for (let next = at + 8; next < bytes.length; next += 8) {
    if (readRecord(bytes, next, bytes.length, record) && record.synced > at) return next;
  }
  return undefined;
}
