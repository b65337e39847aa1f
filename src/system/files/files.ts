/** The machine's files, through descriptors of `node:fs`: the only interface here with positional reads and writes. */
import {
  type DirectoryEntry,
  type DiskSpace,
  FileFailed,
  type FileFailure,
  type FileLock,
  type Files,
  type OpenFile,
  type OpenOptions,
  type PendingCall,
} from "../../ports/files.ts";
import type { Millis, Offset } from "../../protocol/units.ts";
import { byBytes } from "../../protocol/bytes/text.ts";
import { type DiskCall, diskCalls } from "./disk_calls.ts";
import { openFileLimits } from "./file_limit.ts";
import { lockFile } from "./file_lock.ts";
import { nodeFs } from "../node_modules.ts";
import { SystemDescriptor } from "./system_descriptor.ts";

/** Returns the `node:fs` flags for a mode. */
function openFlags(mode: OpenOptions["mode"]): number {
  const { O_RDONLY, O_RDWR, O_CREAT, O_EXCL, O_TRUNC } = nodeFs().constants;
  switch (mode) {
    case "read":
      return O_RDONLY;
    case "existing":
      return O_RDWR;
    case "create":
      return O_RDWR | O_CREAT;
    case "new":
      return O_RDWR | O_CREAT | O_EXCL;
    case "empty":
      return O_RDWR | O_CREAT | O_TRUNC;
  }
}

const failures = new Map<string, FileFailure>([
  ["ENOENT", "not-found"],
  ["EEXIST", "exists"],
  ["ENOSPC", "full"],
  ["EDQUOT", "full"],
  ["EFBIG", "full"],
  ["EACCES", "denied"],
  ["EPERM", "denied"],
  ["EROFS", "denied"],
  ["EMFILE", "too-many-open"],
  ["ENFILE", "too-many-open"],
]);

/** The size of the descriptor table of the C runtime. Connections do not count against it. */
const WINDOWS_OPEN_FILES = 8192;

/** Receives the duration of each successful fsync. */
type SyncListener = (took: Millis) => void;

/** The files that a running server uses. */
export function systemFiles(onSync: SyncListener = () => {}): Files {
  return new SystemFiles(onSync);
}

class SystemFiles implements Files {
  readonly #onSync: SyncListener;

  constructor(onSync: SyncListener) {
    this.#onSync = onSync;
  }

  get openLimit(): number {
    return Deno.build.os === "windows" ? WINDOWS_OPEN_FILES : openFileLimits().soft;
  }

  open(path: string, options: OpenOptions): OpenFile {
    return attempt("open", path, () => {
      const descriptor = nodeFs().openSync(path, openFlags(options.mode), options.permissions ?? 0o666);
      // Opening a directory for reading succeeds; it is refused here, where the path is known, not at the first read.
      if (options.mode === "read" && nodeFs().fstatSync(descriptor).isDirectory()) {
        nodeFs().closeSync(descriptor);
        throw new Error("is a directory");
      }
      return new SystemFile(path, descriptor, this.#onSync);
    });
  }

  list(path: string): DirectoryEntry[] {
    const entries = attempt("list", path, () => nodeFs().readdirSync(path, { withFileTypes: true }));
    return entries
      .map((entry) => ({ name: entry.name, isFile: entry.isFile(), isDirectory: entry.isDirectory() }))
      .sort((a, b) => byBytes(a.name, b.name));
  }

  exists(path: string): boolean {
    return nodeFs().existsSync(path);
  }

  isWritable(path: string): boolean {
    const fs = nodeFs();
    try {
      fs.accessSync(path, fs.constants.W_OK | fs.constants.X_OK);
      return true;
    } catch {
      // Deno checks only the owner's bits, but groups and access lists may allow more.
    }
    const probe = `${path}/.writable.new`;
    try {
      fs.closeSync(fs.openSync(probe, openFlags("empty"), 0o666));
      fs.unlinkSync(probe);
      return true;
    } catch (cause) {
      return !["EACCES", "EPERM", "EROFS", "ENOENT", "ENOTDIR"].includes(String((cause as { code?: unknown }).code));
    }
  }

  makeDirectory(path: string): void {
    attempt("make directory", path, () => nodeFs().mkdirSync(path, { recursive: true, mode: 0o777 }));
  }

  remove(path: string): void {
    attempt("remove", path, () => {
      try {
        nodeFs().unlinkSync(path);
      } catch (cause) {
        if ((cause as { code?: unknown }).code !== "ENOENT") throw cause;
      }
    });
  }

  removeBeside(path: string): Promise<void> {
    return new Promise((resolve, reject) => {
      nodeFs().unlink(path, (cause) => {
        if (cause && cause.code !== "ENOENT") reject(failed("remove", path, cause));
        else resolve();
      });
    });
  }

  removeTree(path: string): void {
    attempt("remove directory", path, () => nodeFs().rmSync(path, { recursive: true, force: true }));
  }

  removeEmptyDirectory(path: string): boolean {
    return attempt("remove directory", path, () => {
      try {
        nodeFs().rmdirSync(path);
      } catch (cause) {
        const { code } = cause as { code?: unknown };
        // Some systems report EEXIST for a directory that is not empty.
        if (code === "ENOTEMPTY" || code === "EEXIST") return false;
        if (code !== "ENOENT") throw cause;
      }
      return true;
    });
  }

  rename(from: string, to: string): void {
    attempt("rename", from, () => nodeFs().renameSync(from, to));
  }

  syncDirectory(path: string): void {
    const fs = nodeFs();
    try {
      const descriptor = openDirectory(path);
      try {
        fs.fsyncSync(descriptor);
      } finally {
        fs.closeSync(descriptor);
      }
    } catch (cause) {
      if (!lacksDirectorySync(path, cause)) throw failed("sync directory", path, cause);
    }
  }

  async syncDirectoryBeside(path: string): Promise<void> {
    const fs = nodeFs();
    try {
      const descriptor = openDirectory(path);
      try {
        await new Promise<void>((resolve, reject) =>
          fs.fsync(descriptor, (cause) => cause ? reject(cause) : resolve())
        );
      } finally {
        fs.closeSync(descriptor);
      }
    } catch (cause) {
      if (!lacksDirectorySync(path, cause)) throw failed("sync directory", path, cause);
    }
  }

  lock(path: string): FileLock | undefined {
    return attempt("lock", path, () => lockFile(path));
  }

  acceptsName(name: string): boolean {
    return isEntryName(name);
  }

  space(path: string): DiskSpace | undefined {
    try {
      const { bavail, blocks, bfree, bsize, files, ffree } = nodeFs().statfsSync(path);
      // The blocks that are reserved for root do not count.
      const bytes = { free: bavail * bsize, size: (blocks - bfree + bavail) * bsize };
      // A file system without a table of inodes reports none, or -1.
      return { ...bytes, device: nodeFs().statSync(path).dev, ...(files > 0 && ffree >= 0 && { freeFiles: ffree }) };
    } catch {
      return undefined;
    }
  }
}

class SystemFile implements OpenFile {
  readonly path: string;
  #descriptor: number;
  readonly #inSystem: SystemDescriptor;
  readonly #onSync: SyncListener;

  constructor(path: string, descriptor: number, onSync: SyncListener) {
    this.path = path;
    this.#descriptor = descriptor;
    this.#inSystem = new SystemDescriptor(path, descriptor);
    this.#onSync = onSync;
  }

  size(): Offset {
    return attempt("size", this.path, () => nodeFs().fstatSync(this.#open()).size);
  }

  readAt(into: Uint8Array, at: Offset): number {
    const descriptor = this.#open();
    let done = 0;
    try {
      while (done < into.length) {
        const count = nodeFs().readSync(descriptor, into, done, into.length - done, at + done);
        if (count === 0) break;
        done += count;
      }
    } catch (cause) {
      throw failed("read", this.path, cause);
    }
    return done;
  }

  writeAt(bytes: Uint8Array, at: Offset, durably = false): void {
    const descriptor = this.#open();
    let done = 0;
    try {
      while (done < bytes.length) {
        done += nodeFs().writeSync(descriptor, bytes, done, bytes.length - done, at + done);
      }
    } catch (cause) {
      throw failed("write", this.path, cause);
    }
    if (durably) this.#syncWritten();
  }

  /** As {@link syncNow}, but a failure must not be mistaken for one of the write. */
  #syncWritten(): void {
    try {
      this.syncNow();
    } catch (cause) {
      throw new FileFailed("other", this.path, (cause as Error).message, { cause });
    }
  }

  truncate(size: Offset): void {
    attempt("truncate", this.path, () => nodeFs().ftruncateSync(this.#open(), size));
  }

  syncNow(): void {
    const started = performance.now();
    attempt("sync", this.path, () => nodeFs().fdatasyncSync(this.#open()));
    this.#onSync(performance.now() - started);
  }

  sync(): Promise<void> {
    if (!hasSpareDescriptor()) return new Promise((resolve) => resolve(this.syncNow()));
    const descriptor = this.#open();
    const started = performance.now();
    return new Promise((resolve, reject) => {
      nodeFs().fdatasync(descriptor, (cause) => {
        if (cause) return reject(failed("sync", this.path, cause));
        this.#onSync(performance.now() - started);
        resolve();
      });
    });
  }

  writeWithin(limit: Millis, bytes: Uint8Array, at: Offset, durably = false): PendingCall | undefined {
    // A write goes to the page cache at once, even if the disk hangs.
    if (bytes.length > 0) this.writeAt(bytes, at);
    if (bytes.length > 0 && !durably) return;
    const calls = diskCalls();
    const descriptor = calls === undefined ? -1 : this.#inSystem.number;
    if (calls === undefined || descriptor < 0) {
      if (durably) this.#syncWritten();
      return;
    }
    const started = performance.now();
    const call = calls.ask(descriptor, durably ? "sync" : "write", limit);
    const onDone = () => {
      if (!durably) return;
      if (call.error !== 0) throw failed("sync", this.path, new Error(`error ${call.error} of the system`));
      this.#onSync(performance.now() - started);
    };
    if (!call.isDone(0)) return pendingCall(call, onDone);
    onDone();
  }

  close(): void {
    if (this.#descriptor < 0) return;
    const descriptor = this.#descriptor;
    this.#descriptor = -1;
    this.#inSystem.close();
    attempt("close", this.path, () => nodeFs().closeSync(descriptor));
  }

  #open(): number {
    if (this.#descriptor < 0) throw new FileFailed("other", this.path, `${this.path} is closed`);
    return this.#descriptor;
  }
}

/** Windows flushes only a handle that may write. */
function openDirectory(path: string): number {
  return nodeFs().openSync(path, openFlags(Deno.build.os === "windows" ? "existing" : "read"));
}

/** On Windows only some file systems flush a directory, and only for a user who may write to it. */
function lacksDirectorySync(path: string, cause: unknown): boolean {
  if (Deno.build.os !== "windows") return false;
  const { code } = cause as { code?: unknown };
  // The parent of a share, such as `//host`, is no directory.
  if (code === "ENOENT") return /^[\\/]{1,2}[^\\/]*$/.test(path);
  return !["EIO", "ENOSPC", "EMFILE"].includes(String(code));
}

/** The runtime duplicates a descriptor for an asynchronous fsync. If it cannot, it fails all writes to the file meanwhile. */
function hasSpareDescriptor(): boolean {
  if (Deno.build.os === "windows") return true;
  try {
    nodeFs().closeSync(nodeFs().openSync("/dev/null", nodeFs().constants.O_RDONLY));
    return true;
  } catch (cause) {
    return failures.get(String((cause as { code?: unknown }).code)) !== "too-many-open";
  }
}

/** `onDone` is called once, when the call has finished. */
function pendingCall(call: DiskCall, onDone: () => void): PendingCall {
  let isTold = false;
  return {
    isDone(limit) {
      if (!isTold && call.isDone(limit)) {
        isTold = true;
        onDone();
      }
      return isTold;
    },
  };
}

function attempt<T>(action: string, path: string, run: () => T): T {
  try {
    return run();
  } catch (cause) {
    throw failed(action, path, cause);
  }
}

function failed(action: string, path: string, cause: unknown): FileFailed {
  if (cause instanceof FileFailed) return cause;
  const { code, message } = cause as { code?: unknown; message?: string };
  const failure = failures.get(String(code)) ?? "other";
  return new FileFailed(failure, path, `cannot ${action} ${path}: ${message ?? cause}`, { cause });
}

/** Separators, wildcards, the mark of a data stream and control characters. A final dot or space is dropped. */
// deno-lint-ignore no-control-regex
const WINDOWS_SPECIAL = /[\\:*?"<>|\x01-\x1f]|[. ]$/;
/** Before Windows 11, these are devices in every directory and with any extension. */
const WINDOWS_DEVICE = /^(con|prn|aux|nul|conin\$|conout\$|clock\$|(com|lpt)[0-9¹²³]) *(\.|$)/i;

/** Whether `system` takes `name` for the name of one directory entry. */
export function isEntryName(name: string, system: string = Deno.build.os): boolean {
  if (name === "" || name === "." || name === ".." || /[/\0]/.test(name)) return false;
  return system !== "windows" || !(WINDOWS_SPECIAL.test(name) || WINDOWS_DEVICE.test(name));
}
