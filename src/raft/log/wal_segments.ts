/** The segment files of a log, oldest first. The last one is active, and obsolete ones are deleted one at a time. */
import { FileFailed, type Files, isShortage, type OpenFile } from "../../ports/files.ts";
import { encodeSegmentHeader, SEGMENT_HEADER, type SegmentHeader } from "./wal_format.ts";
import { type RecoveredSegment, segmentPath } from "./wal_recovery.ts";

export interface Segment {
  readonly number: number;
  readonly file: OpenFile;
  /** The bytes written, including the header. */
  size: number;
  /** The file size, including preallocated zeros. */
  end: number;
}

/** The unit of preallocation. */
const FILLING = new Uint8Array(256 * 1024);

export class WalSegments {
  readonly #files: Files;
  readonly #directory: string;
  readonly #kept: Segment[] = [];
  /** The obsolete segments, oldest first. Recovery would skip their entries. */
  readonly #doomed: Segment[] = [];
  /** The size of the active segment at the last check. */
  #sizeBefore = 0;

  /** A new segment was removed again, and a power loss may still bring it back. */
  #hasDiscarded = false;

  /** Opens the recovered segments. Throws FileFailed. */
  constructor(
    files: Files,
    directory: string,
    found: readonly RecoveredSegment[],
  ) {
    this.#files = files;
    this.#directory = directory;
    for (const { number, path, size, end } of found) {
      this.#kept.push({ number, file: files.open(path, { mode: "existing" }), size, end });
    }
  }

  /** The segment to write to; `undefined` while there is none. */
  get active(): Segment | undefined {
    return this.#kept[this.#kept.length - 1];
  }

  /** Bytes on the disk. */
  get bytes(): number {
    return [...this.#doomed, ...this.#kept].reduce((sum, { size }) => sum + size, 0);
  }

  /** Returns the segment with this number, which must not be obsolete. */
  of(number: number): Segment {
    return this.#kept[number - this.#kept[0]!.number]!;
  }

  /** Creates the next segment with a durable header. Throws FileFailed after removing the file. */
  begin(header: Omit<SegmentHeader, "number">): Segment {
    const number = (this.active?.number ?? 0) + 1;
    const path = segmentPath(this.#directory, number);
    const file = this.#files.open(path, { mode: "empty" });
    try {
      file.writeAt(encodeSegmentHeader({ number, ...header }), 0);
      file.syncNow();
      this.#files.syncDirectory(this.#directory);
    } catch (cause) {
      file.close();
      this.#files.remove(path);
      this.#hasDiscarded = true;
      throw cause;
    }
    const segment = { number, file, size: SEGMENT_HEADER, end: SEGMENT_HEADER };
    this.#kept.push(segment);
    this.#hasDiscarded = false;
    return segment;
  }

  /** Must precede each write: recovery takes a torn write for corruption if a segment follows it. Throws FileFailed. */
  beforeWrite(): void {
    if (!this.#hasDiscarded) return;
    this.#files.syncDirectory(this.#directory);
    this.#hasDiscarded = false;
  }

  /**
   * Appends zeros to the active segment, because an fsync is faster if the file size does not change. Called
   * periodically. An idle log needs no zeros, and a busy one would overwrite them before they pay off.
   */
  preallocate(): void {
    const { active } = this;
    if (active === undefined || this.#hasDiscarded) return;
    const grown = active.size - this.#sizeBefore;
    this.#sizeBefore = active.size;
    const isSteady = grown > 0 && grown < FILLING.length / 4;
    if (!isSteady || active.end - active.size >= FILLING.length / 4) return;
    const { end } = active;
    active.end += FILLING.length;
    try {
      active.file.writeAt(FILLING, end);
    } catch (cause) {
      if (!(cause instanceof FileFailed) || cause.code !== "full") throw cause;
      this.trimPreallocation(active);
    }
  }

  /** Truncates the preallocated zeros, without an fsync. Returns whether there were any. */
  trimPreallocation(segment: Segment): boolean {
    if (segment.end === segment.size) return false;
    segment.file.truncate(segment.size);
    segment.end = segment.size;
    return true;
  }

  /** Marks the segments before `number` as obsolete. */
  keepFrom(number: number): void {
    while (this.#kept[0]!.number < number) this.#doomed.push(this.#kept.shift()!);
  }

  /** Deletes one obsolete segment, which takes milliseconds. Returns whether more remain. */
  tidy(): boolean {
    const segment = this.#doomed[0];
    if (segment === undefined) return false;
    segment.file.close();
    try {
      this.#files.remove(segment.file.path);
      this.#files.syncDirectory(this.#directory);
    } catch (cause) {
      // The next call repeats both steps, because the segments must disappear in order.
      if (isShortage(cause)) return false;
      throw cause;
    }
    this.#doomed.shift();
    return this.#doomed.length > 0;
  }

  /** Idempotent. Does not sync. */
  close(): void {
    for (const segment of [...this.#doomed, ...this.#kept]) segment.file.close();
  }
}
