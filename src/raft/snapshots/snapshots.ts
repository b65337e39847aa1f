/**
 * Stores each snapshot in one file, which is written under a temporary name, synced, verified and renamed. The newest
 * few are kept.
 */
import { FileFailed, type Files, type OpenFile } from "../../ports/files.ts";
import type { Seal } from "../../ports/seal.ts";
import { sameBytes } from "../../protocol/bytes/bytes.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { Awaitable } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { makeDurableDirectory } from "../log/mod.ts";
import { removePartials } from "./partial_snapshot.ts";
import {
  checksumInSteps,
  decodeSnapshot,
  decodeSnapshotInSteps,
  encodeHeader,
  inSteps,
  type Pause,
  type Snapshot,
  STEP_BYTES,
} from "./snapshot_format.ts";

const NAME = /^(\d+)-(\d+)\.snapshot$/;
const NO_PAUSE: Pause = () => Promise.resolve();

export class Snapshots {
  /** The paths of unreadable snapshots, which do not count towards those that are kept. */
  readonly #unreadable = new Set<string>();

  constructor(
    readonly files: Files,
    readonly directory: string,
    readonly options: { readonly clusterId: string; readonly keep: number; readonly seal?: Seal | undefined },
  ) {
    makeDurableDirectory(files, directory);
  }

  /**
   * Returns the valid snapshots, newest first, and reports the others to `unreadable`. Throws FileFailed, or
   * StartFailed for a wrong key.
   */
  sound(unreadable: (line: string) => void): Snapshot[] {
    const sound: Snapshot[] = [];
    const found = this.#list();
    // A killed process may have left a snapshot whose directory entry is not durable, and compaction will rely on it.
    if (found.length > 0) this.files.syncDirectory(this.directory);
    for (const { index, term } of found) {
      try {
        sound.push(this.read(index, term));
      } catch (error) {
        if (error instanceof StartFailed) throw error;
        this.#unreadable.add(this.path(index, term));
        unreadable(`snapshot ${this.path(index, term)} cannot be read: ${(error as Error).message}`);
      }
    }
    return sound;
  }

  /** Throws FileFailed, Malformed, or StartFailed for a wrong key. */
  read(index: number, term: number): Snapshot {
    const path = this.path(index, term);
    const { mark, state, sealed } = decodeSnapshot(this.#readAll(path), this.options.clusterId);
    if (!sealed) return { mark, state };
    const opening = this.#open(path, state);
    for (;;) {
      const step = opening.next();
      if (step.done) return { mark, state: step.value };
    }
  }

  /** Decrypts a state, in place if the seal can. Throws StartFailed. */
  *#open(path: string, state: Uint8Array): Generator<void, Uint8Array, void> {
    const { seal } = this.options;
    if (seal === undefined) throw new StartFailed(`snapshot ${path} is encrypted, and no key is given`);
    try {
      return seal.openInSteps === undefined ? seal.open(state) : yield* seal.openInSteps(state, STEP_BYTES);
    } catch (cause) {
      throw new StartFailed(`snapshot ${path} cannot be decrypted: ${(cause as Error).message}`, 1, { cause });
    }
  }

  /** Returns a snapshot as it is sent. Rejects with the errors of {@link read}. */
  async image(index: number, term: number, pause = NO_PAUSE): Promise<Uint8Array> {
    const { clusterId } = this.options;
    const path = this.path(index, term);
    const bytes = await this.#readInSteps(path, pause);
    const stored = await decodeSnapshotInSteps(bytes, clusterId, pause);
    if (!stored.sealed) return bytes;
    const state = await runSteps(this.#open(path, stored.state), pause);
    const header = encodeHeader(clusterId, { mark: stored.mark, state }, false, await checksumInSteps(state, pause));
    const image = new Uint8Array(header.length + state.length);
    image.set(header);
    await inSteps(state, pause, (part, at) => image.set(part, header.length + at));
    return image;
  }

  has(index: number, term: number): boolean {
    return this.files.exists(this.path(index, term));
  }

  /**
   * Writes a snapshot durably without blocking on the fsync, then deletes all but the newest `keep` and the `pinned` one.
   * Rejects with FileFailed, or with Malformed if the file reads back differently; nothing has changed then.
   */
  async write(
    snapshot: Snapshot,
    pinned: () => { index: number; term: number } | undefined,
    pause = NO_PAUSE,
    keep = this.options.keep,
  ): Promise<void> {
    const { mark } = snapshot;
    const seal = this.options.seal;
    const stored = seal === undefined ? snapshot : { mark, state: await sealInSteps(seal, snapshot.state, pause) };
    const path = this.path(mark.index, mark.term);
    const fresh = `${path}.new`;
    try {
      const sum = await checksumInSteps(stored.state, pause);
      const parts = [encodeHeader(this.options.clusterId, stored, seal !== undefined, sum), stored.state] as const;
      await this.#writeAll(fresh, parts, pause);
      // The log is compacted on the strength of this file.
      await this.#verify(fresh, parts, pause);
      this.files.rename(fresh, path);
      this.#unreadable.delete(path);
      this.files.syncDirectory(this.directory);
    } catch (error) {
      this.#discard(fresh);
      throw error;
    }
    this.#removeOld(keep, pinned());
  }

  path(index: number, term: number): string {
    return `${this.directory}/${term}-${index}.snapshot`;
  }

  /** Newest first. */
  #list(): { index: number; term: number }[] {
    return this.files.list(this.directory).flatMap((entry) => {
      const match = NAME.exec(entry.name);
      return match === null ? [] : [{ term: Number(match[1]), index: Number(match[2]) }];
    }).sort((a, b) => b.index - a.index || b.term - a.term);
  }

  #removeOld(keep: number, pinned: { readonly index: number; readonly term: number } | undefined): void {
    for (const path of this.#unreadable) this.files.remove(path);
    this.#unreadable.clear();
    removePartials(this.files, this.directory, (name) => Number(/-(\d+)\./.exec(name)?.[1]) <= this.#list()[0]!.index);
    for (const { index, term } of this.#list().slice(keep)) {
      if (pinned?.index === index && pinned.term === term) continue;
      this.files.remove(this.path(index, term));
    }
  }

  #discard(path: string): void {
    try {
      this.files.remove(path);
    } catch {
      // The original error is the more useful one.
    }
  }

  /** Compares the file with `parts` step by step, which needs no second copy of the state. Rejects with Malformed. */
  async #verify(path: string, parts: readonly Uint8Array[], pause: Pause): Promise<void> {
    const file = this.files.open(path, { mode: "read" });
    try {
      const buffer = new Uint8Array(Math.min(STEP_BYTES, Math.max(...parts.map(({ length }) => length))));
      let offset = 0;
      for (const part of parts) {
        await inSteps(part, pause, (expected) => {
          const length = file.readAt(buffer.subarray(0, expected.length), offset);
          if (!sameBytes(buffer, 0, length, expected, 0, expected.length)) {
            throw new Malformed("snapshot reads back differently", offset);
          }
          offset += length;
        });
      }
    } finally {
      file.close();
    }
  }

  async #writeAll(path: string, [header, state]: readonly [Uint8Array, Uint8Array], pause: Pause): Promise<void> {
    const file = this.files.open(path, { mode: "empty" });
    try {
      file.writeAt(header, 0);
      await inSteps(state, pause, (part, at) => file.writeAt(part, header.length + at));
      await file.sync();
    } finally {
      file.close();
    }
  }

  #readAll(path: string): Uint8Array {
    const file = this.files.open(path, { mode: "read" });
    try {
      return readWhole(file, new Uint8Array(file.size()), 0);
    } finally {
      file.close();
    }
  }

  async #readInSteps(path: string, pause: Pause): Promise<Uint8Array> {
    const file = this.files.open(path, { mode: "read" });
    try {
      const bytes = new Uint8Array(file.size());
      await inSteps(bytes, pause, (part, at) => readWhole(file, part, at));
      return bytes;
    } finally {
      file.close();
    }
  }
}

function sealInSteps(seal: Seal, state: Uint8Array, pause: Pause): Awaitable<Uint8Array> {
  return seal.sealInSteps === undefined ? seal.seal(state) : runSteps(seal.sealInSteps(state, STEP_BYTES), pause);
}

async function runSteps<T>(steps: Generator<void, T, void>, pause: Pause): Promise<T> {
  for (;; await pause()) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

function readWhole(file: OpenFile, into: Uint8Array, at: number): Uint8Array {
  if (file.readAt(into, at) !== into.length) throw new FileFailed("other", file.path, `${file.path} ends early`);
  return into;
}
