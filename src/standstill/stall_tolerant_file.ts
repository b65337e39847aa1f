/** One of the patient files: what was asked of it shows, whether the disk has done it or not. */
import type { OpenFile, Unanswered } from "../ports/files.ts";
import type { Millis, Offset } from "../protocol/units.ts";
import type { StallTolerantFiles } from "./stall_tolerant_files.ts";

/** So long a call to the disk holds the whole process. */
export const PATIENCE: Millis = 100;

const NOTHING = new Uint8Array(0);

/** What the disk has not done yet: bytes in a place, or another end of the file. */
export type Pending = { readonly at: Offset; readonly bytes: Uint8Array } | { readonly end: Offset };

export class StallTolerantFile implements OpenFile {
  readonly #files: StallTolerantFiles;
  /** Absent until the disk has made it. */
  inner: OpenFile | undefined;
  /** In order. */
  readonly #pending: Set<Pending>;

  /** `pending`: of whoever had this file open before. */
  constructor(files: StallTolerantFiles, readonly path: string, inner?: OpenFile, pending = new Set<Pending>()) {
    this.#files = files;
    this.inner = inner;
    this.#pending = pending;
  }

  size(): Offset {
    let size = this.inner?.size() ?? 0;
    for (const each of this.#pending) size = "end" in each ? each.end : Math.max(size, each.at + each.bytes.length);
    return size;
  }

  readAt(into: Uint8Array, at: Offset): number {
    let count = this.inner?.readAt(into, at) ?? 0;
    for (const each of this.#pending) {
      if ("end" in each) count = Math.min(count, Math.max(0, each.end - at));
      const end = Math.min(into.length, ("end" in each ? each.end : each.at + each.bytes.length) - at);
      // What nobody has written reads as zeros.
      if (end > count) into.fill(0, count, count = end);
      if ("bytes" in each) overlay(into, at, each.bytes, each.at);
    }
    return count;
  }

  writeAt(bytes: Uint8Array, at: Offset, durably = false): void {
    if (bytes.length === 0 && !durably) return;
    if (!this.#files.isBehind) return this.#files.change(this.path, () => this.#write(bytes, at, durably));
    const pending = { at, bytes: bytes.slice() };
    this.#note(pending);
    this.#files.change(this.path, () => this.#write(pending.bytes, at, durably, pending));
  }

  #note(pending: Pending): void {
    this.#pending.add(pending);
    this.#files.pending.set(this.path, this.#pending);
  }

  #write(bytes: Uint8Array, at: Offset, durably: boolean, pending?: Pending): Unanswered | undefined {
    const inner = this.inner!;
    this.#files.written.add(inner);
    const unanswered = inner.writeWithin === undefined
      ? void inner.writeAt(bytes, at, durably)
      : inner.writeWithin(PATIENCE, bytes, at, durably);
    if (unanswered === undefined) {
      if (pending !== undefined) this.#pending.delete(pending);
      return undefined;
    }
    const noted = pending ?? { at, bytes: bytes.slice() };
    this.#note(noted);
    return {
      isDone: (limit) => {
        const isDone = unanswered.isDone(limit);
        if (isDone) this.#pending.delete(noted);
        return isDone;
      },
    };
  }

  truncate(end: Offset): void {
    this.#files.tryDisk(this.path);
    const pending = { end };
    if (this.#files.isBehind) this.#note(pending);
    this.#files.change(this.path, () => {
      this.#pending.delete(pending);
      this.inner!.truncate(end);
    });
  }

  syncNow(): void {
    this.writeAt(NOTHING, 0, true);
  }

  sync(): Promise<void> {
    return this.#files.stall.beside(() => this.#files.watchedSync(this.inner!));
  }

  close(): void {
    this.#files.change(this.path, () => {
      this.#files.written.delete(this.inner!);
      this.inner!.close();
    });
  }
}

/** Puts `bytes`, which stand at `place`, where they belong in what was read `at`. */
function overlay(into: Uint8Array, at: Offset, bytes: Uint8Array, place: Offset): void {
  const from = Math.max(at, place);
  const to = Math.min(at + into.length, place + bytes.length);
  if (from < to) into.set(bytes.subarray(from - place, to - place), from - at);
}
