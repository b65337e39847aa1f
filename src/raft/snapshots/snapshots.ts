/**
 * Stores each snapshot in one file, which is written under a temporary name, synced, verified and renamed. The newest
 * few are kept. A snapshot holds the replica's state without messages.
 *
 *     0 "STANSNAP"   8 u32 format   12 u32 length of the head   16 u32 CRC-32C of the head   20 head, then the state
 *     head: text cluster id, varint index, varint term, varint index of the membership, membership, text identity,
 *           varint length of the state, u32 CRC-32C of the state, u8 1 when the state is sealed with this node's key
 */
import { FileFailed, type Files } from "../../ports/files.ts";
import type { Seal } from "../../ports/seal.ts";
import { joined, sameBytes } from "../../protocol/bytes.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { Malformed } from "../../protocol/varint.ts";
import type { SnapshotMark } from "../core/mod.ts";
import { makeDurableDirectory } from "../log/mod.ts";
import { ByteReader, ByteWriter, crc32c, readMark, writeMark } from "../wire/mod.ts";
import { removePartials } from "./partial_snapshot.ts";

const MAGIC = new TextEncoder().encode("STANSNAP");
const FORMAT = 1;
const HEAD_BYTES = 20;
const VERIFY_BYTES = 256 * 1024;
/** The checksum of this many bytes takes a few milliseconds. */
const CHECKSUM_STEP = 2 * 1024 * 1024;
const NAME = /^(\d+)-(\d+)\.snapshot$/;

export interface Snapshot {
  readonly mark: SnapshotMark;
  readonly state: Uint8Array;
}

/** Encodes a snapshot as it is sent, and as it is stored without encryption. */
export function encodeSnapshot(clusterId: string, snapshot: Snapshot, sealed = false): Uint8Array {
  return joined([encodeHeader(clusterId, snapshot, sealed, crc32c(snapshot.state)), snapshot.state]);
}

/** The CRC-32C of a state, with a pause after each step. */
async function checksumInSteps(state: Uint8Array, pause: () => Promise<void>): Promise<number> {
  let sum = 0;
  for (let at = 0; at < state.length; at += CHECKSUM_STEP) {
    if (at > 0) await pause();
    sum = crc32c(state, at, Math.min(state.length, at + CHECKSUM_STEP), sum);
  }
  return sum;
}

/** Returns the bytes that precede the state. */
function encodeHeader(clusterId: string, { mark, state }: Snapshot, sealed: boolean, stateSum: number): Uint8Array {
  const head = new ByteWriter();
  head.text(clusterId);
  writeMark(head, mark);
  head.number(state.length);
  head.u32(stateSum);
  head.byte(sealed ? 1 : 0);
  const headBytes = head.take();
  const whole = new ByteWriter();
  whole.bytes(MAGIC);
  whole.u32(FORMAT);
  whole.u32(headBytes.length);
  whole.u32(crc32c(headBytes));
  whole.bytes(headBytes);
  return whole.take();
}

/** Reads and verifies a snapshot's bytes; the state is a view of them. Throws Malformed. */
export function decodeSnapshot(bytes: Uint8Array, clusterId: string): Snapshot & { readonly sealed: boolean } {
  if (!MAGIC.every((byte, i) => bytes[i] === byte)) throw new Malformed("not a snapshot", 0);
  const frame = new ByteReader(bytes.subarray(MAGIC.length));
  const format = frame.u32();
  if (format !== FORMAT) throw new Malformed(`snapshot format ${format}, this server reads ${FORMAT}`, 8);
  const length = frame.u32();
  const sum = frame.u32();
  const headBytes = bytes.subarray(HEAD_BYTES, HEAD_BYTES + length);
  if (headBytes.length !== length || crc32c(headBytes) !== sum) {
    throw new Malformed("checksum of a snapshot's head", HEAD_BYTES);
  }
  const head = new ByteReader(headBytes);
  const theirs = head.text();
  if (theirs !== clusterId) throw new Malformed(`snapshot of cluster ${theirs}`, HEAD_BYTES);
  const mark = readMark(head);
  const size = head.number();
  const stateSum = head.u32();
  const sealed = head.byte() === 1;
  const state = bytes.subarray(HEAD_BYTES + length, HEAD_BYTES + length + size);
  if (state.length !== size || crc32c(state) !== stateSum) {
    throw new Malformed("checksum of a snapshot's state", HEAD_BYTES + length);
  }
  return { mark, state, sealed };
}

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
    if (this.options.seal === undefined) throw new StartFailed(`snapshot ${path} is encrypted, and no key is given`);
    try {
      return { mark, state: this.options.seal.open(state) };
    } catch (cause) {
      throw new StartFailed(`snapshot ${path} cannot be decrypted: ${(cause as Error).message}`, 1, { cause });
    }
  }

  /** Returns a snapshot as it is sent. Throws as {@link read} does. */
  image(index: number, term: number): Uint8Array {
    const { clusterId, seal } = this.options;
    if (seal === undefined) {
      const bytes = this.#readAll(this.path(index, term));
      if (!decodeSnapshot(bytes, clusterId).sealed) return bytes;
    }
    return encodeSnapshot(clusterId, this.read(index, term));
  }

  has(index: number, term: number): boolean {
    return this.files.exists(this.path(index, term));
  }

  /**
   * Writes a snapshot durably without blocking on the fsync, then deletes all but the newest few and the `pinned` one.
   * Rejects with FileFailed, or with Malformed if the file reads back differently; nothing has changed then. `pause` lets other work run while a large state is checksummed.
   */
  async write(
    snapshot: Snapshot,
    pinned: () => { index: number; term: number } | undefined,
    pause = () => Promise.resolve(),
  ): Promise<void> {
    const { mark } = snapshot;
    const seal = this.options.seal;
    const stored = seal === undefined ? snapshot : { mark, state: seal.seal(snapshot.state) };
    const path = this.path(mark.index, mark.term);
    const fresh = `${path}.new`;
    try {
      const sum = stored.state.length > CHECKSUM_STEP
        ? await checksumInSteps(stored.state, pause)
        : crc32c(stored.state);
      const parts = [encodeHeader(this.options.clusterId, stored, seal !== undefined, sum), stored.state];
      await this.#writeAll(fresh, parts);
      // The log is compacted on the strength of this file.
      this.#verify(fresh, parts);
      this.files.rename(fresh, path);
      this.#unreadable.delete(path);
      this.files.syncDirectory(this.directory);
    } catch (error) {
      this.#discard(fresh);
      throw error;
    }
    this.#removeOld(pinned());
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

  #removeOld(pinned: { readonly index: number; readonly term: number } | undefined): void {
    for (const path of this.#unreadable) this.files.remove(path);
    this.#unreadable.clear();
    removePartials(this.files, this.directory, (name) => Number(/-(\d+)\./.exec(name)?.[1]) <= this.#list()[0]!.index);
    for (const { index, term } of this.#list().slice(this.options.keep)) {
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

  /** Compares the file with `parts` chunk by chunk, which needs no second copy of the state. Throws Malformed. */
  #verify(path: string, parts: readonly Uint8Array[]): void {
    const file = this.files.open(path, { mode: "read" });
    try {
      const buffer = new Uint8Array(Math.min(VERIFY_BYTES, Math.max(...parts.map(({ length }) => length))));
      let offset = 0;
      for (const part of parts) {
        for (let from = 0; from < part.length; from += buffer.length) {
          const to = Math.min(from + buffer.length, part.length);
          const length = file.readAt(buffer.subarray(0, to - from), offset);
          if (!sameBytes(buffer, 0, length, part, from, to)) {
            throw new Malformed("snapshot reads back differently", offset);
          }
          offset += length;
        }
      }
    } finally {
      file.close();
    }
  }

  async #writeAll(path: string, parts: readonly Uint8Array[]): Promise<void> {
    const file = this.files.open(path, { mode: "empty" });
    try {
      let offset = 0;
      for (const part of parts) {
        file.writeAt(part, offset);
        offset += part.length;
      }
      await file.sync();
    } finally {
      file.close();
    }
  }

  #readAll(path: string): Uint8Array {
    const file = this.files.open(path, { mode: "read" });
    try {
      const bytes = new Uint8Array(file.size());
      const got = file.readAt(bytes, 0);
      if (got !== bytes.length) throw new FileFailed("other", path, `${path} ends early`);
      return bytes;
    } finally {
      file.close();
    }
  }
}
