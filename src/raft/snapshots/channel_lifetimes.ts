/**
 * Finds the creations and deletions of channels in the log. After a restart, the store may hold messages of entries
 * that are not yet reapplied, and a state may contain a channel that a later entry deletes.
 */
import { decodeOperations } from "../../protocol/operations/operation_codec.ts";
import type { Wal } from "../log/mod.ts";
import { kindNumber } from "../wire/mod.ts";

const OPERATIONS = kindNumber("operations");
/**
 * A deletion is alone in its entry, and a name has at most 1,024 characters of four bytes in a SQL store, so larger
 * entries need not be read.
 */
const MAX_DELETION_BYTES = 5 * 1024;

/**
 * What the log says about an incarnation that the state does not know yet.
 * - `none`: the log does not create it, so its messages cannot be in this store.
 * - `only`: the log creates it and deletes no channel of that name, so the stored messages are this incarnation's.
 * - `unclear`: the stored messages may belong to this incarnation or to another.
 */
export type LogView = "none" | "only" | "unclear";

export class ChannelLifetimes {
  readonly #wal: () => Wal;
  /** Maps a channel name to its deleted incarnations and the indexes of their deletions. */
  #deletions = new Map<string, Map<number, number>>();
  /** The last entry scanned. The scan is valid while that entry keeps its term. */
  #to = 0;
  #term: number | undefined;
  #base = 0;

  constructor(wal: () => Wal) {
    this.#wal = wal;
  }

  /**
   * Returns the index of the entry that deletes the channel, or `undefined`. That entry may be uncommitted, or be
   * refused because the channel is in use. Throws FileFailed.
   */
  deletion(channel: string, incarnation: number): number | undefined {
    this.#read();
    return this.#deletions.get(channel)?.get(incarnation);
  }

  /** Classifies an incarnation that the state at index `after` does not know. Throws FileFailed. */
  view(channel: string, incarnation: number, after: number): LogView {
    const wal = this.#wal();
    if (incarnation > wal.lastIndex) return "none";
    if (incarnation <= wal.baseIndex) return "unclear";
    if (!this.#makes(channel, incarnation)) return "none";
    this.#read();
    const deletions = this.#deletions.get(channel)?.values() ?? [];
    return [...deletions].some((index) => index > after) ? "unclear" : "only";
  }

  #makes(channel: string, index: number): boolean {
    const wal = this.#wal();
    if (wal.kind(index) !== OPERATIONS) return false;
    const [entry] = wal.read(index, index + 1, 0);
    return decodeOperations(entry!.payload).some((each) => each.kind === "create channel" && each.channel === channel);
  }

  /** Scans the entries appended since the last call, or the whole log if it was truncated. */
  #read(): void {
    const wal = this.#wal();
    if (this.#to < wal.baseIndex || this.#to > wal.lastIndex || wal.term(this.#to) !== this.#term) {
      this.#deletions = new Map();
      this.#to = wal.baseIndex;
    }
    if (this.#base !== wal.baseIndex) this.#forget(wal.baseIndex);
    for (let index = this.#to + 1; index <= wal.lastIndex; index++) this.#scanEntry(wal, index);
    this.#to = wal.lastIndex;
    this.#term = wal.term(this.#to);
  }

  /** Drops the deletions that were compacted. */
  #forget(base: number): void {
    this.#base = base;
    for (const [channel, deletions] of this.#deletions) {
      for (const [incarnation, index] of deletions) if (index <= base) deletions.delete(incarnation);
      if (deletions.size === 0) this.#deletions.delete(channel);
    }
  }

  #scanEntry(wal: Wal, index: number): void {
    if (wal.kind(index) !== OPERATIONS || wal.bytesBetween(index, index) > MAX_DELETION_BYTES) return;
    const [entry] = wal.read(index, index + 1, 0);
    for (const operation of decodeOperations(entry!.payload)) {
      if (operation.kind !== "delete channel") continue;
      const { channel, incarnation } = operation;
      const known = this.#deletions.get(channel) ?? new Map<number, number>();
      known.set(incarnation, index);
      this.#deletions.set(channel, known);
    }
  }
}
