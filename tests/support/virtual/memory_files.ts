/**
 * The Files port in memory, with the faults of real disks: a power loss that keeps any part of the unsynced data, a
 * full disk, and failing calls.
 */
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
} from "../../../src/ports/files.ts";
import type { Millis } from "../../../src/protocol/units.ts";
import { DiskDirectory, DiskFile, type DiskNode, type Survival } from "./memory_disk.ts";
import type { SeededRandom } from "../seeded_random.ts";

/** One file system call. */
export interface FileCall {
  readonly kind: "open" | "read" | "write" | "truncate" | "sync" | "rename" | "remove" | "directory" | "lock";
  readonly path: string;
  /** Bytes to write; 0 for other calls. */
  readonly length: number;
  /** Whether this is a background sync, which does not block the caller. */
  readonly isBeside?: boolean;
  /** Whether this open creates the file if it is missing. */
  readonly mayCreate?: boolean;
}

/** How a call fails; a failing write may have written its first bytes. */
export interface InjectedFailure {
  readonly code: FileFailure;
  readonly written?: number;
}

/** Observes a program's file operations as they happen. */
export interface FileWatcher {
  wrote(path: string, bytes: Uint8Array, at: number): void;
  /** Called when a sync begins. The returned function is called when it has succeeded. */
  syncing(path: string): () => void;
}

export class MemoryFiles implements Files {
  openLimit = 0;
  watcher: FileWatcher | undefined;
  /** Whether reading `path` fails. */
  failsRead: ((path: string) => boolean) | undefined;
  /** Called before each call that changes or syncs something, but not before reads. A returned failure is injected. */
  onCall: ((call: FileCall) => InjectedFailure | undefined) | undefined;
  /** Directories in which nothing can be made or removed, for lack of permission. */
  readonly sealed = new Set<string>();
  /** The total size that files may have. A write beyond it fills the free space and then fails with `full`. */
  capacity = Infinity;
  /** The number of files and directories that fit. */
  fileLimit = Infinity;
  /** Whether {@link space} reports a finite capacity, so that a store sets a reserve aside. */
  reportsSpace = false;
  /** Until {@link settle}, syncs succeed but do not protect the data from a power loss. */
  lies = false;
  /**
   * The disk is stalled, and {@link onWait} is told how long each call blocks. {@link onSync} controls asynchronous
   * syncs.
   */
  hangs = false;
  onWait: (limit: Millis) => void = () => {};
  /** Called by an asynchronous sync, which ends when `done` is called; by default at once. */
  onSync: (done: () => void) => void = (done) => done();
  readonly #root: DiskDirectory;
  readonly #locked = new Set<string>();
  #used = 0;
  #off = false;

  constructor(root = new DiskDirectory()) {
    this.#root = root;
    this.#used = bytesIn(root);
  }

  /** The total size of all files. */
  get used(): number {
    return this.#used;
  }

  /** Returns the disk as a power loss would leave it now. This instance is not affected. */
  afterCrash(survives: Survival): MemoryFiles {
    const decided = new Map<unknown, number>();
    // A rename across directories is evaluated in both, and must have the same outcome.
    const once: Survival = (change) => {
      if (change.kind !== "entries") return survives(change);
      const response = decided.get(change.edits) ?? survives(change);
      decided.set(change.edits, response);
      return response;
    };
    return new MemoryFiles(this.#root.afterCrash(once));
  }

  /**
   * As {@link afterCrash}, but within this disk's limits. A file system commits a removal or a truncation before it reuses the
   * space, so a power loss cannot bring back more than fits.
   */
  afterCrashWithinLimits(survives: Survival): MemoryFiles {
    const left = this.afterCrash(survives);
    if (left.used <= this.capacity && left.fileCount <= this.fileLimit) return left;
    return this.afterCrash((change) => change.kind === "write" ? survives(change) : 1);
  }

  /** Returns the disk as a kill of the process would leave it now: all data, and no locks. */
  afterKill(): MemoryFiles {
    const left = new MemoryFiles(this.#root.afterKill());
    // False syncs lose data only if power fails during the life of this process.
    if (this.lies) left.settle();
    return left;
  }

  /** Makes everything durable, and makes syncs reliable again. */
  settle(): void {
    this.lies = false;
    settle(this.#root);
  }

  /** Makes every later call fail, so that leftovers of a dead process cannot change anything. */
  switchOff(): void {
    this.#off = true;
  }

  /** Returns a file's contents without any unsynced changes; empty if the file would not survive a power loss. */
  durableBytes(path: string): Uint8Array {
    const node = this.#find(path);
    return node instanceof DiskFile ? node.durableBytes() : new Uint8Array(0);
  }

  /** Silently flips one bit of a file. */
  rot(path: string, at: number): void {
    const node = this.#find(path);
    if (!(node instanceof DiskFile) || at >= node.size) throw missing("rot", path);
    node.rot(at);
  }

  /** All files below `directory`, with their sizes. */
  tree(directory: string): { readonly path: string; readonly size: number }[] {
    const node = this.#find(directory);
    if (node instanceof DiskFile) return [{ path: directory, size: node.size }];
    const names = node === undefined ? [] : [...node.entries.keys()].sort(byBytes);
    return names.flatMap((name) => this.tree(`${directory}/${name}`));
  }

  open(path: string, options: OpenOptions): OpenFile {
    const mayCreate = options.mode !== "read" && options.mode !== "existing";
    this.check({ kind: "open", path, length: 0, mayCreate });
    const [directory, name] = this.#parent(path);
    let node = directory.entries.get(name);
    if (node instanceof DiskDirectory) throw new FileFailed("other", path, `cannot open ${path}: is a directory`);
    if (node === undefined) {
      if (!mayCreate) throw missing("open", path);
      this.#mustBeUnsealed("open", path);
      this.#mustHaveInode("open", path);
      node = new DiskFile();
      DiskDirectory.edit([{ directory, name, node }]);
    } else if (options.mode === "new") {
      throw new FileFailed("exists", path, `cannot open ${path}: it exists`);
    } else if (options.mode === "empty") {
      this.grow(-node.size);
      node.truncate(0);
    }
    return new MemoryFile(this, node, path, options.mode !== "read");
  }

  list(path: string): DirectoryEntry[] {
    const directory = this.#find(path);
    if (!(directory instanceof DiskDirectory)) throw missing("list", path);
    return [...directory.entries]
      .map(([name, node]) => ({ name, isFile: node instanceof DiskFile, isDirectory: node instanceof DiskDirectory }))
      .sort((a, b) => byBytes(a.name, b.name));
  }

  exists(path: string): boolean {
    return this.#find(path) !== undefined;
  }

  space(): DiskSpace | undefined {
    if (!this.reportsSpace) return undefined;
    const bytes = { free: Math.max(0, this.capacity - this.#used), size: this.capacity };
    return this.fileLimit === Infinity ? bytes : { ...bytes, freeFiles: Math.max(0, this.fileLimit - this.fileCount) };
  }

  /** The number of files and directories. */
  get fileCount(): number {
    return nodesIn(this.#root);
  }

  #mustHaveInode(action: string, path: string): void {
    if (this.fileLimit === Infinity || this.fileCount < this.fileLimit) return;
    throw new FileFailed("full", path, `cannot ${action} ${path}: no space left`);
  }

  isWritable(path: string): boolean {
    return this.exists(path) && !this.sealed.has(path);
  }

  #mustBeUnsealed(action: string, path: string): void {
    if (!this.sealed.has(path.slice(0, path.lastIndexOf("/")))) return;
    throw new FileFailed("denied", path, `cannot ${action} ${path}: permission denied`);
  }

  makeDirectory(path: string): void {
    this.check({ kind: "directory", path, length: 0 });
    let directory = this.#root;
    for (const name of parts(path)) {
      let next = directory.entries.get(name);
      if (next instanceof DiskFile) {
        throw new FileFailed("exists", path, `cannot make directory ${path}: ${name} is a file`);
      }
      if (next === undefined) {
        this.#mustBeUnsealed("make directory", path);
        this.#mustHaveInode("make directory", path);
        next = new DiskDirectory();
        DiskDirectory.edit([{ directory, name, node: next }]);
      }
      directory = next;
    }
  }

  remove(path: string): void {
    this.check({ kind: "remove", path, length: 0 });
    const node = this.#find(path);
    if (node === undefined) return;
    if (node instanceof DiskDirectory) throw new FileFailed("other", path, `cannot remove ${path}: is a directory`);
    this.#unlink(path, node);
  }

  async removeBeside(path: string): Promise<void> {
    this.remove(path);
  }

  removeTree(path: string): void {
    this.check({ kind: "remove", path, length: 0 });
    const node = this.#find(path);
    if (node !== undefined) this.#unlink(path, node);
  }

  removeEmptyDirectory(path: string): boolean {
    if (this.exists(path) && this.list(path).length > 0) return false;
    this.removeTree(path);
    return true;
  }

  rename(from: string, to: string): void {
    this.check({ kind: "rename", path: from, length: 0 });
    const node = this.#find(from);
    if (node === undefined) throw missing("rename", from);
    this.#mustBeUnsealed("rename", from);
    const [source, oldName] = this.#parent(from);
    const [target, newName] = this.#parent(to);
    const replaced = target.entries.get(newName);
    if (replaced === node) return;
    if (replaced instanceof DiskDirectory) {
      throw new FileFailed("other", from, `cannot rename ${from}: ${to} is a directory`);
    }
    if (replaced !== undefined) this.grow(-replaced.size);
    DiskDirectory.edit([
      { directory: source, name: oldName, node: undefined },
      { directory: target, name: newName, node },
    ]);
  }

  syncDirectory(path: string): void {
    this.#beginSyncOf(path)();
  }

  async syncDirectoryBeside(path: string): Promise<void> {
    const end = this.#beginSyncOf(path);
    await new Promise<void>((resolve) => this.onSync(resolve));
    end();
  }

  #beginSyncOf(path: string): () => void {
    this.check({ kind: "sync", path, length: 0 });
    const directory = this.#find(path);
    if (!(directory instanceof DiskDirectory)) throw missing("sync directory", path);
    return this.lies ? () => {} : directory.beginSync();
  }

  lock(path: string): FileLock | undefined {
    this.check({ kind: "lock", path, length: 0 });
    const key = parts(path).join("/");
    if (this.#locked.has(key)) return undefined;
    this.open(path, { mode: "create" }).close();
    this.#locked.add(key);
    let held = true;
    return {
      release: () => {
        if (held) this.#locked.delete(key);
        held = false;
      },
    };
  }

  /** For {@link MemoryFile}: throws if the call is to fail. For a partial write, returns how much is written first. */
  check(call: FileCall): { readonly failure: InjectedFailure; readonly written: number } | undefined {
    this.#mustBeThere(call);
    if (this.hangs && call.isBeside !== true) this.onWait(Infinity);
    const failure = this.onCall?.(call);
    this.#mustBeThere(call);
    if (failure === undefined) return undefined;
    if (failure.written === undefined || failure.written === 0) throw injected(call, failure.code);
    return { failure, written: Math.min(failure.written, call.length) };
  }

  #mustBeThere({ kind, path }: FileCall): void {
    if (this.#off) throw new FileFailed("other", path, `cannot ${kind} ${path}: its process is gone`);
  }

  /** For {@link MemoryFile}: allocates space, and returns how much was available. */
  grow(by: number): number {
    const granted = Math.min(by, Math.max(0, this.capacity - this.#used));
    this.#used += granted;
    return granted;
  }

  /** For {@link MemoryFile}: makes a call that can time out. */
  within(limit: Millis, call: () => void): PendingCall | undefined {
    if (!this.hangs || limit === Infinity) return void call();
    if (limit > 0) this.onWait(limit);
    let isDone = false;
    return {
      isDone: (limit) => {
        if (!isDone) isDone = this.within(limit, call) === undefined;
        return isDone;
      },
    };
  }

  #unlink(path: string, node: DiskNode): void {
    this.#mustBeUnsealed("remove", path);
    const [directory, name] = this.#parent(path);
    DiskDirectory.edit([{ directory, name, node: undefined }]);
    this.grow(-bytesIn(node));
  }

  #find(path: string): DiskNode | undefined {
    const names = parts(path);
    return this.#below(names, names.length);
  }

  /** Resolves the first `depth` components of a path. */
  #below(names: readonly string[], depth: number): DiskNode | undefined {
    let node: DiskNode | undefined = this.#root;
    for (let i = 0; i < depth; i++) {
      if (!(node instanceof DiskDirectory)) return undefined;
      node = node.entries.get(names[i]!);
    }
    return node;
  }

  #parent(path: string): [directory: DiskDirectory, name: string] {
    const names = parts(path);
    const name = names[names.length - 1];
    const directory = this.#below(names, names.length - 1);
    if (name === undefined || !(directory instanceof DiskDirectory)) throw missing("find", path);
    return [directory, name];
  }
}

class MemoryFile implements OpenFile {
  #closed = false;

  readonly #files: MemoryFiles;
  readonly #file: DiskFile;
  readonly #writable: boolean;

  constructor(files: MemoryFiles, file: DiskFile, readonly path: string, writable: boolean) {
    this.#files = files;
    this.#file = file;
    this.#writable = writable;
  }

  size(): number {
    this.#mustBeOpen();
    return this.#file.size;
  }

  readAt(into: Uint8Array, at: number): number {
    this.#mustBeOpen();
    if (this.#files.failsRead?.(this.path)) {
      throw new FileFailed("other", this.path, `cannot read ${this.path}: injected failure`);
    }
    return this.#file.read(into, at);
  }

  writeAt(bytes: Uint8Array, at: number, durably = false): void {
    if (bytes.length > 0 || !durably) this.#write(bytes, at);
    if (durably) this.syncNow();
  }

  #write(bytes: Uint8Array, at: number): void {
    this.#mustBeWritable();
    const call: FileCall = { kind: "write", path: this.path, length: bytes.length };
    const partial = this.#files.check(call);
    const wanted = partial?.written ?? bytes.length;
    const growth = Math.max(0, at + wanted - this.#file.size);
    const granted = this.#files.grow(growth);
    const written = wanted - (growth - granted);
    if (written > 0) this.#file.write(bytes.subarray(0, written), at);
    if (written === bytes.length && partial === undefined) this.#files.watcher?.wrote(this.path, bytes, at);
    if (partial !== undefined) throw injected(call, partial.failure.code);
    if (written < bytes.length) throw new FileFailed("full", this.path, `cannot write ${this.path}: no space left`);
  }

  truncate(size: number): void {
    this.#mustBeWritable();
    this.#files.check({ kind: "truncate", path: this.path, length: 0 });
    const growth = size - this.#file.size;
    if (this.#files.grow(growth) < growth) {
      throw new FileFailed("full", this.path, `cannot truncate ${this.path}: no space left`);
    }
    this.#file.truncate(size);
  }

  syncNow(): void {
    this.#beginSync(false)();
  }

  async sync(): Promise<void> {
    const end = this.#beginSync(true);
    await new Promise<void>((resolve) => this.#files.onSync(resolve));
    end();
  }

  writeWithin(limit: Millis, bytes: Uint8Array, at: number, durably = false): PendingCall | undefined {
    this.#mustBeWritable();
    const own = this.#files.hangs ? bytes.slice() : bytes;
    return this.#files.within(limit, () => this.writeAt(own, at, durably));
  }

  close(): void {
    this.#closed = true;
  }

  #beginSync(isBeside: boolean): () => void {
    this.#mustBeOpen();
    const end = this.#file.beginSync();
    try {
      this.#files.check({ kind: "sync", path: this.path, length: 0, isBeside });
    } catch (failure) {
      return () => {
        end(false);
        throw failure;
      };
    }
    const synced = this.#files.watcher?.syncing(this.path);
    return () => {
      if (!this.#files.lies) end(true);
      synced?.();
    };
  }

  #mustBeOpen(): void {
    if (this.#closed) throw new FileFailed("other", this.path, `${this.path} is closed`);
  }

  #mustBeWritable(): void {
    this.#mustBeOpen();
    if (!this.#writable) throw new FileFailed("other", this.path, `${this.path} is open for reading only`);
  }
}

/** A power loss that keeps each unsynced change with probability one half, and some of the writes in part. */
export function randomSurvival(random: SeededRandom): Survival {
  return (change) => {
    if (random.chance(0.5)) return 0;
    if (change.kind !== "write" || random.chance(0.5)) return Infinity;
    return random.below(change.bytes.length + 1);
  };
}

function injected(call: FileCall, code: FileFailure): FileFailed {
  return new FileFailed(code, call.path, `cannot ${call.kind} ${call.path}: injected failure`);
}

function missing(action: string, path: string): FileFailed {
  return new FileFailed("not-found", path, `cannot ${action} ${path}: no such file or directory`);
}

/** Caches the results of {@link parts}, because paths repeat. */
const known = new Map<string, readonly string[]>();

function parts(path: string): readonly string[] {
  const before = known.get(path);
  if (before !== undefined) return before;
  if (known.size > 10_000) known.clear();
  const names = path.split("/").filter((part) => part !== "" && part !== ".");
  known.set(path, names);
  return names;
}

function settle(node: DiskNode): void {
  if (node instanceof DiskFile) return node.beginSync()(true);
  node.sync();
  for (const inner of node.entries.values()) settle(inner);
}

function bytesIn(node: DiskNode): number {
  if (node instanceof DiskFile) return node.size;
  let sum = 0;
  for (const inner of node.entries.values()) sum += bytesIn(inner);
  return sum;
}

function nodesIn(node: DiskNode): number {
  let count = 1;
  if (node instanceof DiskDirectory) { for (const inner of node.entries.values()) count += nodesIn(inner); }
  return count;
}

function byBytes(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
