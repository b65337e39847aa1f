/**
 * Files and directories. Reads and writes are positional and synchronous, because an append is faster than the
 * thread hop that would hide it; syncing exists in both forms because it may be slow.
 *
 * Every failure throws {@link FileFailed}. After a failed sync the handle is dead: the caller must never sync it again,
 * because the operating system may have dropped the unwritten pages.
 */
import type { Millis, Offset } from "../protocol/units.ts";

/** The reasons that callers tell apart; everything else is `other`. */
export type FileFailure = "not-found" | "exists" | "full" | "denied" | "too-many-open" | "other";

/** An operation on a file or directory failed. `full`: no space or quota left (ENOSPC, EDQUOT). */
export class FileFailed extends Error {
  override readonly name = "FileFailed";
  constructor(readonly code: FileFailure, readonly path: string, message: string, options?: { cause?: unknown }) {
    super(message, options);
  }
}

/** Whether a call failed for lack of space or file descriptors, so that it may succeed later. */
export function isShortage(error: unknown): error is FileFailed {
  return error instanceof FileFailed && (error.code === "full" || error.code === "too-many-open");
}

/** A disk call that is still in flight after its caller stopped waiting. */
export interface PendingCall {
  /** Waits up to `limit` longer, and returns whether the call has completed. Throws FileFailed if it failed. */
  isDone(limit: Millis): boolean;
}

export interface OpenFile {
  readonly path: string;
  /** Returns the current length in bytes. */
  size(): Offset;
  /** Reads into `into` from `at`. Returns the number of bytes read, which is short only at the end of the file. */
  readAt(into: Uint8Array, at: Offset): number;
  /**
   * Writes all of `bytes` at `at`, growing the file as needed. A failed write may be partial. With `durably`, the same
   * disk call also syncs, as {@link syncNow} does; `full` then still means that the write failed.
   */
  writeAt(bytes: Uint8Array, at: Offset, durably?: boolean): void;
  truncate(size: Offset): void;
  /** Blocks until what was written is on the disk (fdatasync). */
  syncNow(): void;
  /** As {@link syncNow}, without blocking this thread. */
  sync(): Promise<void>;
  /**
   * As {@link writeAt}, but blocks for at most `limit` where the platform allows. Returns `undefined` if the write has
   * completed. The caller may reuse `bytes` either way. Absent if no real disk is involved.
   */
  writeWithin?(limit: Millis, bytes: Uint8Array, at: Offset, durably?: boolean): PendingCall | undefined;
  /** Idempotent. Does not sync. */
  close(): void;
}

export interface DirectoryEntry {
  readonly name: string;
  /** A symbolic link is neither a file nor a directory, whatever it points to. */
  readonly isFile: boolean;
  readonly isDirectory: boolean;
}

/** The free and total bytes of a file system. */
export interface DiskSpace {
  readonly free: number;
  readonly size: number;
  /** How many more files and directories it can hold. Absent if it has no such limit. */
  readonly freeFiles?: number;
  /** Tells file systems apart. Absent if there is only one. */
  readonly device?: number;
}

/** An exclusive lock on a file, held until released or the process ends. */
export interface FileLock {
  release(): void;
}

export interface OpenOptions {
  /**
   * `read`: must exist, read only. `existing`: must exist. `create`: created if missing. `new`: must not exist.
   * `empty`: created or truncated.
   */
  readonly mode: "read" | "existing" | "create" | "new" | "empty";
  /** Permission bits for a new file, before the umask; 0o666 by default. */
  readonly permissions?: number;
}

export interface Files {
  /** The process's limit on open files and connections; 0 if unknown. */
  readonly openLimit: number;
  open(path: string, options: OpenOptions): OpenFile;
  /** The entries of a directory sorted by name (byte order). */
  list(path: string): DirectoryEntry[];
  exists(path: string): boolean;
  /** Whether this process may create and remove files in a directory. */
  isWritable(path: string): boolean;
  /** Creates a directory and its parents (0o777 before the umask), unless it exists. */
  makeDirectory(path: string): void;
  /** Removes one file; a missing one is fine. */
  remove(path: string): void;
  /** As {@link remove}, without blocking this thread, because removal is slow on a busy disk. */
  removeBeside(path: string): Promise<void>;
  /** Removes a directory with everything in it; a missing one is fine. */
  removeTree(path: string): void;
  /** Removes a directory if it is empty, and returns whether it is gone. A missing one is fine. */
  removeEmptyDirectory(path: string): boolean;
  /** Renames within one file system, replacing an existing file. */
  rename(from: string, to: string): void;
  /** Makes created, renamed and removed entries of a directory durable. Does nothing where the platform cannot. */
  syncDirectory(path: string): void;
  /** As {@link syncDirectory}, without blocking this thread. */
  syncDirectoryBeside(path: string): Promise<void>;
  /**
   * Takes an exclusive lock on the file, which is created if missing. Returns `undefined` if another process holds it.
   */
  lock(path: string): FileLock | undefined;
  /**
   * Whether the platform takes `name` for the name of one directory entry, and not for a path, a device or another name.
   * An absent method means that only `/` and NUL are special. A file system may refuse further names.
   */
  acceptsName?(name: string): boolean;
  /** Returns `undefined` if the system does not report disk space. An absent method means the same. */
  space?(path: string): DiskSpace | undefined;
}
