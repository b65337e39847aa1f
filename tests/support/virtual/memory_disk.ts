/**
 * Models a disk and its page cache. A change is visible to programs at once, but is sure to survive a power loss only
 * after a sync. Until then it is *unsynced*, and a crash may lose it.
 */

/** One change that a crash may lose. */
export type Unsynced =
  | { readonly kind: "write"; readonly at: number; readonly bytes: Uint8Array }
  | { readonly kind: "truncate"; readonly size: number }
  | { readonly kind: "entries"; readonly edits: readonly EntryEdit[] };

export interface EntryEdit {
  readonly directory: DiskDirectory;
  readonly name: string;
  /** `undefined` removes the entry. */
  readonly node: DiskNode | undefined;
}

export type DiskNode = DiskFile | DiskDirectory;

/**
 * Returns how much of an unsynced change survives: the length of the surviving prefix for a write, otherwise 0 or a
 * positive number. Called file by file, in the order of the changes.
 */
export type Survival = (change: Unsynced) => number;

/** A growable byte buffer. */
class Contents {
  #bytes: Uint8Array;
  #size: number;

  constructor(bytes = new Uint8Array(0)) {
    this.#bytes = bytes;
    this.#size = bytes.length;
  }

  get size(): number {
    return this.#size;
  }

  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#size);
  }

  write(bytes: Uint8Array, at: number): void {
    if (bytes.length === 0) return;
    this.resize(Math.max(this.#size, at + bytes.length));
    this.#bytes.set(bytes, at);
  }

  resize(size: number): void {
    if (size > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(size, 4 * this.#bytes.length, 1024));
      larger.set(this.view());
      this.#bytes = larger;
    } else if (size > this.#size) {
      this.#bytes.fill(0, this.#size, size);
    }
    this.#size = size;
  }
}

export class DiskFile {
  readonly #seen: Contents;
  readonly #durable: Contents;
  #unsynced: Unsynced[] = [];
  /** The changes of a failed sync. The kernel has dropped them, and no later sync writes them. */
  #doomed: Unsynced[] = [];

  constructor(bytes = new Uint8Array(0)) {
    this.#seen = new Contents(bytes);
    this.#durable = new Contents(bytes.slice());
  }

  get size(): number {
    return this.#seen.size;
  }

  get unsynced(): readonly Unsynced[] {
    return [...this.#doomed, ...this.#unsynced];
  }

  read(into: Uint8Array, at: number): number {
    const available = this.#seen.view().subarray(at, at + into.length);
    into.set(available);
    return available.length;
  }

  write(bytes: Uint8Array, at: number): void {
    this.#seen.write(bytes, at);
    this.#unsynced.push({ kind: "write", at, bytes: bytes.slice() });
  }

  truncate(size: number): void {
    this.#seen.resize(size);
    this.#unsynced.push({ kind: "truncate", size });
  }

  /** Begins a sync of the changes so far. The returned function completes it. */
  beginSync(): (succeeded: boolean) => void {
    const covered = this.#unsynced.length;
    return (succeeded) => {
      const changes = this.#unsynced.splice(0, covered);
      if (succeeded) { for (const change of changes) apply(change, this.#durable, Infinity); }
      else this.#doomed.push(...changes);
    };
  }

  /** Returns the bytes that are sure to survive a power loss. */
  durableBytes(): Uint8Array {
    return this.#durable.view();
  }

  /** Flips the lowest bit of one byte, both on the disk and in the page cache. */
  rot(at: number): void {
    for (const contents of [this.#seen, this.#durable]) {
      const view = contents.view();
      if (at < view.length) view[at]! ^= 1;
    }
  }

  /** The file after a power loss. */
  afterCrash(survives: Survival): DiskFile {
    const left = new Contents(this.#durable.view().slice());
    for (const change of this.unsynced) apply(change, left, survives(change));
    return new DiskFile(left.view().slice());
  }

  /** Returns the file after its process was killed. The kernel still has everything, and retries the failed writes. */
  afterKill(copies: Copies): DiskFile {
    const known = copies.nodes.get(this);
    if (known !== undefined) return known as DiskFile;
    const same = new DiskFile(this.#durable.view().slice());
    copies.nodes.set(this, same);
    same.#seen.resize(this.#seen.size);
    same.#seen.write(this.#seen.view(), 0);
    same.#unsynced = this.#doomed.length === 0 ? [...this.#unsynced] : [
      { kind: "truncate", size: this.#seen.size },
      { kind: "write", at: 0, bytes: this.#seen.view().slice() },
    ];
    return same;
  }
}

function apply(change: Unsynced, to: Contents, survivors: number): void {
  if (survivors <= 0) return;
  if (change.kind === "write") to.write(change.bytes.subarray(0, survivors), change.at);
  else if (change.kind === "truncate") to.resize(change.size);
}

interface Change {
  readonly edits: readonly EntryEdit[];
  done: boolean;
}

/** The objects copied so far during a deep copy of a disk. */
class Copies {
  readonly nodes = new Map<DiskNode, DiskNode>();
  readonly #changes = new Map<Change, Change>();

  of<T extends DiskNode>(node: T): T {
    return node.afterKill(this) as T;
  }

  change(change: Change): Change {
    const known = this.#changes.get(change);
    if (known !== undefined) return known;
    const edits: EntryEdit[] = [];
    const copy = { edits, done: change.done };
    // Registered before its nodes are copied, because they may refer to this change.
    this.#changes.set(change, copy);
    for (const { directory, name, node } of change.edits) {
      edits.push({ directory: this.of(directory), name, node: node && this.of(node) });
    }
    return copy;
  }
}

/** The entries of one directory. The changes of one call, such as the two entries of a rename, survive atomically. */
export class DiskDirectory {
  readonly entries = new Map<string, DiskNode>();
  readonly #durable = new Map<string, DiskNode>();
  #unsynced: Change[] = [];

  /** Applies the edits as one atomic change, even across directories. */
  static edit(edits: readonly EntryEdit[]): void {
    const change = { edits, done: false };
    for (const { directory, name, node } of edits) {
      setEntry(directory.entries, name, node);
      if (!directory.#unsynced.includes(change)) directory.#unsynced.push(change);
    }
  }

  sync(): void {
    this.beginSync()();
  }

  /** Begins a sync of the changes so far. The returned function completes it. */
  beginSync(): () => void {
    const covered = [...this.#unsynced];
    return () => {
      this.#unsynced = this.#unsynced.filter((change) => !covered.includes(change));
      for (const change of covered) {
        if (change.done) continue;
        change.done = true;
        for (const { directory, name, node } of change.edits) setEntry(directory.#durable, name, node);
      }
    };
  }

  /**
   * Returns the directory after a power loss. A prefix of its unsynced changes survives, as file systems order them.
   */
  afterCrash(survives: Survival): DiskDirectory {
    const left = new Map(this.#durable);
    for (const change of this.#unsynced) {
      if (change.done) continue;
      if (survives({ kind: "entries", edits: change.edits }) <= 0) break;
      for (const { directory, name, node } of change.edits) if (directory === this) setEntry(left, name, node);
    }
    return copyOf(left, (node) => node.afterCrash(survives));
  }

  /** As {@link DiskFile.afterKill}. */
  afterKill(copies = new Copies()): DiskDirectory {
    const known = copies.nodes.get(this);
    if (known !== undefined) return known as DiskDirectory;
    const same = new DiskDirectory();
    copies.nodes.set(this, same);
    for (const [name, node] of this.entries) same.entries.set(name, copies.of(node));
    for (const [name, node] of this.#durable) same.#durable.set(name, copies.of(node));
    same.#unsynced = this.#unsynced.filter(({ done }) => !done).map((change) => copies.change(change));
    return same;
  }
}

function setEntry(entries: Map<string, DiskNode>, name: string, node: DiskNode | undefined): void {
  if (node === undefined) entries.delete(name);
  else entries.set(name, node);
}

function copyOf(entries: ReadonlyMap<string, DiskNode>, copy: (node: DiskNode) => DiskNode): DiskDirectory {
  const directory = new DiskDirectory();
  for (const [name, node] of entries) DiskDirectory.edit([{ directory, name, node: copy(node) }]);
  directory.sync();
  return directory;
}
