/** A copy-on-write file system: writes stay in memory, on top of the files on disk. */
import {
  type DirectoryEntry,
  FileFailed,
  type FileLock,
  type Files,
  type OpenFile,
  type OpenOptions,
} from "../ports/files.ts";
import type { Offset } from "../protocol/units.ts";

/** The unit of copying on a write. */
const PIECE = 64 * 1024;

/** A file with its changes. */
interface Node {
  /** The path of the underlying file; `undefined` for a new file. */
  readonly base: string | undefined;
  readonly pieces: Map<number, Uint8Array>;
  size: Offset;
  /** The underlying file's content counts only up to this offset. */
  baseSize: Offset;
}

export class OverlayFiles implements Files {
  readonly #below: Files;
  readonly #nodes = new Map<string, Node>();
  readonly #made = new Set<string>();
  /** Paths that exist on disk and have been removed in the overlay. */
  readonly #gone = new Set<string>();

  constructor(below: Files) {
    this.#below = below;
  }

  get openLimit(): number {
    return this.#below.openLimit;
  }

  open(path: string, { mode }: OpenOptions): OpenFile {
    const found = this.exists(path);
    if (mode === "new" && found) throw new FileFailed("exists", path, `${path} exists`);
    if ((mode === "read" || mode === "existing") && !found) {
      throw new FileFailed("not-found", path, `cannot open ${path}: no such file or directory`);
    }
    if (mode === "read" && !this.#nodes.has(path)) return this.#below.open(path, { mode });
    if (mode === "empty" || !found) this.#nodes.set(path, { base: undefined, pieces: new Map(), size: 0, baseSize: 0 });
    return new OverlayFile(path, this.#node(path), this.#below);
  }

  list(path: string): DirectoryEntry[] {
    const found = new Map<string, DirectoryEntry>();
    if (!this.#isGone(path) && this.#below.exists(path)) {
      for (const entry of this.#below.list(path)) {
        if (!this.#isGone(`${path}/${entry.name}`)) found.set(entry.name, entry);
      }
    }
    const prefix = path === "." ? "" : `${path}/`;
    for (const [each, isFile] of [...entriesOf(this.#made, false), ...entriesOf(this.#nodes.keys(), true)]) {
      if (!each.startsWith(prefix)) continue;
      const [name = "", ...rest] = each.slice(prefix.length).split("/");
      if (name === "") continue;
      const isLeaf = rest.length === 0 && isFile;
      found.set(name, { name, isFile: isLeaf, isDirectory: !isLeaf });
    }
    return [...found.values()].sort((a, b) => a.name < b.name ? -1 : 1);
  }

  exists(path: string): boolean {
    if (this.#nodes.has(path) || this.#made.has(path)) return true;
    if ([...this.#nodes.keys()].some((each) => each.startsWith(`${path}/`))) return true;
    return !this.#isGone(path) && this.#below.exists(path);
  }

  acceptsName(name: string): boolean {
    return this.#below.acceptsName?.(name) ?? true;
  }

  isWritable(): boolean {
    return true;
  }

  makeDirectory(path: string): void {
    if (!this.exists(path)) this.#made.add(path);
  }

  remove(path: string): void {
    this.#nodes.delete(path);
    this.#gone.add(path);
  }

  async removeBeside(path: string): Promise<void> {
    this.remove(path);
  }

  removeTree(path: string): void {
    for (const each of [...this.#nodes.keys()]) if (isWithin(each, path)) this.#nodes.delete(each);
    for (const each of [...this.#made]) if (isWithin(each, path)) this.#made.delete(each);
    this.#gone.add(path);
  }

  removeEmptyDirectory(path: string): boolean {
    if (this.exists(path) && this.list(path).length > 0) return false;
    this.removeTree(path);
    return true;
  }

  rename(from: string, to: string): void {
    const isDirectory = !this.#nodes.has(from) && this.#isDirectory(from);
    if (isDirectory) {
      this.makeDirectory(to);
      for (const { name } of this.list(from)) this.rename(`${from}/${name}`, `${to}/${name}`);
      return this.removeTree(from);
    }
    const node = this.#node(from);
    this.remove(from);
    this.#nodes.set(to, node);
  }

  syncDirectory(): void {}

  async syncDirectoryBeside(): Promise<void> {}

  /** Takes no real lock, so that a running server is not disturbed. */
  lock(): FileLock {
    return { release() {} };
  }

  #isDirectory(path: string): boolean {
    const at = path.lastIndexOf("/");
    const parent = at < 0 ? "." : path.slice(0, at);
    return this.list(parent).some(({ name, isDirectory }) => isDirectory && name === path.slice(at + 1));
  }

  #isGone(path: string): boolean {
    for (const each of this.#gone) if (isWithin(path, each)) return true;
    return false;
  }

  #node(path: string): Node {
    let node = this.#nodes.get(path);
    if (node !== undefined) return node;
    const file = this.#below.open(path, { mode: "read" });
    const size = file.size();
    file.close();
    this.#nodes.set(path, node = { base: path, pieces: new Map(), size, baseSize: size });
    return node;
  }
}

class OverlayFile implements OpenFile {
  readonly path: string;
  readonly #node: Node;
  #base: OpenFile | undefined;

  constructor(path: string, node: Node, below: Files) {
    this.path = path;
    this.#node = node;
    this.#base = node.base === undefined ? undefined : below.open(node.base, { mode: "read" });
  }

  size(): Offset {
    return this.#node.size;
  }

  readAt(into: Uint8Array, at: Offset): number {
    const { pieces, size } = this.#node;
    const count = Math.max(0, Math.min(into.length, size - at));
    for (let done = 0; done < count;) {
      const number = Math.floor((at + done) / PIECE);
      const start = at + done - number * PIECE;
      const length = Math.min(PIECE - start, count - done);
      const piece = pieces.get(number);
      if (piece === undefined) this.#readBase(into.subarray(done, done + length), at + done);
      else into.set(piece.subarray(start, start + length), done);
      done += length;
    }
    return count;
  }

  writeAt(bytes: Uint8Array, at: Offset): void {
    const node = this.#node;
    for (let done = 0; done < bytes.length;) {
      const number = Math.floor((at + done) / PIECE);
      const start = at + done - number * PIECE;
      const length = Math.min(PIECE - start, bytes.length - done);
      this.#piece(number).set(bytes.subarray(done, done + length), start);
      done += length;
    }
    node.size = Math.max(node.size, at + bytes.length);
  }

  truncate(size: Offset): void {
    const node = this.#node;
    for (const [number, piece] of node.pieces) {
      if ((number + 1) * PIECE > size) piece.fill(0, Math.max(0, size - number * PIECE));
    }
    node.size = size;
    node.baseSize = Math.min(node.baseSize, size);
  }

  syncNow(): void {}

  sync(): Promise<void> {
    return Promise.resolve();
  }

  close(): void {
    this.#base?.close();
    this.#base = undefined;
  }

  #piece(number: number): Uint8Array {
    let piece = this.#node.pieces.get(number);
    if (piece !== undefined) return piece;
    piece = new Uint8Array(PIECE);
    this.#readBase(piece, number * PIECE);
    this.#node.pieces.set(number, piece);
    return piece;
  }

  #readBase(into: Uint8Array, at: Offset): void {
    const length = Math.max(0, Math.min(into.length, this.#node.baseSize - at));
    if (length > 0) this.#base?.readAt(into.subarray(0, length), at);
    into.fill(0, length);
  }
}

function entriesOf(paths: Iterable<string>, isFile: boolean): [string, boolean][] {
  return [...paths].map((path) => [path, isFile]);
}

function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(`${directory}/`);
}
