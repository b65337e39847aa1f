/** A file whose reads reflect all requested writes, whether or not the disk has completed them. */
import type { OpenFile, PendingCall } from "../ports/files.ts";
import type { Millis, Offset } from "../protocol/units.ts";
import type { StallTolerantFiles } from "./stall_tolerant_files.ts";

/** A disk call may block the whole process for this long. */
export const STALL_THRESHOLD: Millis = 100;

const NOTHING = new Uint8Array(0);

/** An incomplete write or truncation. */
export type Pending = { readonly at: Offset; readonly bytes: Uint8Array } | { readonly end: Offset };

export class StallTolerantFile implements OpenFile {
  readonly #files: StallTolerantFiles;
  /** Absent until the disk has created the file. */
  inner: OpenFile | undefined;
  /** In order. */
  readonly #pending: Set<Pending>;

  /** `pending` holds the incomplete changes from an earlier handle of this file. */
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
      // Unwritten ranges read as zeros.
      if (end > count) into.fill(0, count, count = end);
      if ("bytes" in each) overlay(into, at, each.bytes, each.at);
    }
    return count;
  }

  writeAt(bytes: Uint8Array, at: Offset, durably = false): void {
    if (bytes.length === 0 && !durably) return;
    if (!this.#files.isBehind) return this.#files.change(this.path, () => this.#write(bytes, at, durably));
    const pending = { at, bytes: bytes.slice() };
    this.#track(pending);
    this.#files.change(this.path, () => this.#write(pending.bytes, at, durably, pending));
  }

  #track(pending: Pending): void {
    this.#pending.add(pending);
    this.#files.pending.set(this.path, this.#pending);
  }

  #write(bytes: Uint8Array, at: Offset, durably: boolean, pending?: Pending): PendingCall | undefined {
    const inner = this.inner!;
    this.#files.written.add(inner);
    const pendingCall = inner.writeWithin === undefined
      ? void inner.writeAt(bytes, at, durably)
      : inner.writeWithin(STALL_THRESHOLD, bytes, at, durably);
    if (pendingCall === undefined) {
      if (pending !== undefined) this.#pending.delete(pending);
      return undefined;
    }
    const write = pending ?? { at, bytes: bytes.slice() };
    this.#track(write);
    return {
      isDone: (limit) => {
        const isDone = pendingCall.isDone(limit);
        if (isDone) this.#pending.delete(write);
        return isDone;
      },
    };
  }

  truncate(end: Offset): void {
    this.#files.tryDisk(this.path);
    const pending = { end };
    if (this.#files.isBehind) this.#track(pending);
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
      this.#files.closed(this.inner!);
      this.inner!.close();
    });
  }
}

/** Copies `bytes`, which belong at offset `place`, into the buffer that was read at offset `at`. */
function overlay(into: Uint8Array, at: Offset, bytes: Uint8Array, place: Offset): void {
  const from = Math.max(at, place);
  const to = Math.min(at + into.length, place + bytes.length);
  if (from < to) into.set(bytes.subarray(from - place, to - place), from - at);
}
