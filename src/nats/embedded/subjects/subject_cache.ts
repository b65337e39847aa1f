/**
 * Caches the matches of recent subjects, keyed by bytes so that a hit creates no string.
 * The cache has two generations, and drops the older when the younger is full. A subject is admitted only on its second
 * miss, so single-use inboxes cost no memory. An entry is valid only for the tree version that it was made for.
 * Clients number their inboxes, `_INBOX.<client>.<request>`, and subscribe with one wildcard. If no pattern names a
 * last token, one entry covers all subjects that differ only there. Its key ends in a dot, which no subject does.
 * Ack subjects differ in several tokens after a prefix that decides their match. The latest such prefix is cached too.
 */
import { NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import { sameBytes } from "../../../protocol/bytes/bytes.ts";
import { type Evictable, EvictableMemory } from "../../../protocol/evictable_memory.ts";
import type { Interest, RemoteInterest } from "./interest.ts";
import { hashOf, textOf } from "../../wire/frames.ts";
import type { Match, SubjectTree } from "./subject_tree.ts";

interface Entry<Result> {
  readonly key: Uint8Array;
  readonly slot: number;
  version: number;
  result: Result;
  /** Another subject with the same hash. */
  next: Entry<Result> | undefined;
}

/** The entries of one generation, and their bytes. */
const GENERATION_SIZE = 2048;
const GENERATION_BYTES = 2 * 1024 * 1024;
/** The objects of an entry and of its result. */
const ENTRY_BYTES = 512;
const INTEREST_BYTES = 8;
const GROUP_BYTES = 256;
const DOORKEEPER_SIZE = 4096;
/** V8 keeps a typed array of this size on its heap. */
const SMALL_DOORKEEPER_SIZE = 16;
const SMALL_FOR_LOOKUPS = 64;
/** Stale entries are swept after this many insertions, because they keep closed clients in memory. */
const SWEEP_INTERVAL = 256;
const DOT = 46;

export class SubjectCache<Local extends Interest, Route> implements Evictable {
  readonly #memory: EvictableMemory;
  readonly #tree: SubjectTree<Local, Route>;
  #young = new Map<number, Entry<Match<Local, RemoteInterest<Route>>>>();
  #old = new Map<number, Entry<Match<Local, RemoteInterest<Route>>>>();
  /** The hashes of recent misses. It is small until the account has seen some traffic, because most accounts are idle. */
  #seen = new Int32Array(SMALL_DOORKEEPER_SIZE);
  /** The key is a prefix that ends in a dot. */
  #byPrefix: Entry<Match<Local, RemoteInterest<Route>>> | undefined;
  #sinceSweep = 0;
  #youngBytes = 0;
  #oldBytes = 0;
  #lookups = 0;
  #hits = 0;

  constructor(tree: SubjectTree<Local, Route>, memory: EvictableMemory = new EvictableMemory()) {
    this.#tree = tree;
    this.#memory = memory;
  }

  get size(): number {
    return this.#young.size + this.#old.size;
  }
  get lookups(): number {
    return this.#lookups;
  }
  /** The lookups that did not walk the tree. */
  get hits(): number {
    return this.#hits;
  }
  /** Calls `visit` with each valid result. */
  forEach(visit: (match: Match<Local, RemoteInterest<Route>>) => void): void {
    for (const generation of [this.#young, this.#old]) {
      for (let entry of generation.values()) {
        for (;; entry = entry.next) {
          if (this.#tree.version(entry.slot) === entry.version) visit(entry.result);
          if (entry.next === undefined) break;
        }
      }
    }
  }

  /** Returns the interest in the subject `buffer[start, end)`. */
  find(buffer: Uint8Array, start: number, end: number): Match<Local, RemoteInterest<Route>> {
    this.#lookups++;
    const byPrefix = this.#byPrefix;
    if (byPrefix !== undefined && continues(byPrefix.key, buffer, start, end)) {
      if (this.#tree.version(byPrefix.slot) === byPrefix.version) {
        this.#hits++;
        return byPrefix.result;
      }
      this.#byPrefix = undefined;
    }
    const lastToken = startOfLastToken(buffer, start, end);
    // An invalid subject matches nothing.
    if (lastToken === end) return this.#tree.match(NO_BYTES);
    const family = hashOf(buffer, start, lastToken);
    let entry = this.#known(hashOf(buffer, lastToken, end, family), buffer, start, end);
    if (entry === undefined && lastToken > start) entry = this.#known(family, buffer, start, lastToken);
    if (entry !== undefined && this.#tree.version(entry.slot) === entry.version) {
      this.#hits++;
      return entry.result;
    }
    const result = this.#tree.match(textOf(buffer, start, end));
    if (result.prefixLength > 0 && result.prefixLength < lastToken - start) {
      this.#byPrefix = this.#entryOf(result, buffer, start, start + result.prefixLength);
    }
    if (entry !== undefined && (result.anyLastToken || entry.key.length === end - start)) {
      const growth = bytesOf(result) - bytesOf(entry.result);
      entry.result = result;
      entry.version = this.#tree.version(entry.slot);
      if (growth > 0) this.#grow(growth);
    } else this.#recordMiss(result, buffer, start, result.anyLastToken && lastToken > start ? lastToken : end);
    return result;
  }

  /** The entry whose key is `buffer[start, end)`. */
  #known(
    hash: number,
    buffer: Uint8Array,
    start: number,
    end: number,
  ): Entry<Match<Local, RemoteInterest<Route>>> | undefined {
    let entry = entryIn(this.#young.get(hash), buffer, start, end);
    if (entry === undefined && this.#old.size > 0) {
      entry = entryIn(this.#old.get(hash), buffer, start, end);
      if (entry !== undefined) this.#remember(hash, { ...entry });
    }
    return entry;
  }

  /** Caches a result under the key `buffer[start, end)` if that key has missed before. */
  #recordMiss(result: Match<Local, RemoteInterest<Route>>, buffer: Uint8Array, start: number, end: number): void {
    const hash = hashOf(buffer, start, end);
    if (this.#seen.length < DOORKEEPER_SIZE && this.#lookups > SMALL_FOR_LOOKUPS) {
      this.#seen = new Int32Array(DOORKEEPER_SIZE);
    }
    const bucket = hash & (this.#seen.length - 1);
    if (this.#seen[bucket] !== (hash | 0)) {
      this.#seen[bucket] = hash | 0;
      return;
    }
    this.#remember(hash, this.#entryOf(result, buffer, start, end));
  }

  #entryOf<Result>(result: Result, buffer: Uint8Array, start: number, end: number): Entry<Result> {
    const slot = this.#tree.slotAt(buffer, start, end);
    return { key: buffer.slice(start, end), slot, version: this.#tree.version(slot), result, next: undefined };
  }

  #remember(hash: number, entry: Entry<Match<Local, RemoteInterest<Route>>>): void {
    if (++this.#sinceSweep >= SWEEP_INTERVAL) this.#sweep();
    this.#grow(ENTRY_BYTES + entry.key.length + bytesOf(entry.result));
    const known = this.#young.get(hash);
    // A chain has at most two entries, and the oldest is evicted.
    if (known !== undefined) known.next = undefined;
    entry.next = known;
    this.#young.set(hash, entry);
  }

  evictOldest(): void {
    if (this.#oldBytes === 0) this.#age();
    this.#age();
    this.#memory.set(this, this.#oldBytes);
  }

  #grow(bytes: number): void {
    this.#memory.trim();
    if (this.#young.size >= GENERATION_SIZE || this.#youngBytes >= GENERATION_BYTES) this.#age();
    this.#youngBytes += bytes;
    this.#memory.set(this, this.#youngBytes + this.#oldBytes);
  }

  #age(): void {
    this.#oldBytes = this.#youngBytes;
    this.#old = this.#young;
    this.#young = new Map();
    this.#youngBytes = 0;
  }

  #sweep(): void {
    this.#sinceSweep = 0;
    const holds = ({ slot, version }: Entry<unknown>) => this.#tree.version(slot) === version;
    if (this.#byPrefix !== undefined && !holds(this.#byPrefix)) this.#byPrefix = undefined;
    for (const generation of [this.#young, this.#old]) {
      for (const [hash, entry] of generation) {
        if (entry.next !== undefined && !holds(entry.next)) entry.next = undefined;
        if (holds(entry)) continue;
        if (entry.next === undefined) generation.delete(hash);
        else generation.set(hash, entry.next);
      }
    }
  }
}

function bytesOf({ locals, remotes, groups }: Match<unknown, unknown>): number {
  let bytes = INTEREST_BYTES * (locals.length + remotes.length);
  for (const group of groups) bytes += GROUP_BYTES + INTEREST_BYTES * (group.locals.length + group.remotes.length);
  return bytes;
}

/** Returns the offset of the last token: `start` if it is the only one, and `end` if it is empty. */
function startOfLastToken(buffer: Uint8Array, start: number, end: number): number {
  let at = end;
  while (at > start && buffer[at - 1] !== DOT) at--;
  return at;
}

/** Whether the subject consists of `prefix`, which ends in a dot, and at least one more token, none of them empty. */
function continues(prefix: Uint8Array, buffer: Uint8Array, start: number, end: number): boolean {
  const rest = start + prefix.length;
  if (rest >= end || !sameBytes(prefix, 0, prefix.length, buffer, start, rest)) return false;
  for (let at = rest; at < end; at++) if (buffer[at] === DOT && buffer[at - 1] === DOT) return false;
  return buffer[end - 1] !== DOT;
}

function entryIn<Result>(
  first: Entry<Result> | undefined,
  buffer: Uint8Array,
  start: number,
  end: number,
): Entry<Result> | undefined {
  for (let entry = first; entry !== undefined; entry = entry.next) {
    if (sameBytes(entry.key, 0, entry.key.length, buffer, start, end)) return entry;
  }
  return undefined;
}
