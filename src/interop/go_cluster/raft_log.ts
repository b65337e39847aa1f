/** A Go node's `raft.log`: its term and vote, its entries, and to which channels its store's folders belong. */
import type { OpenFile } from "../../ports/files.ts";
import type { Offset } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { BoltFile, type Bucket } from "./bolt_file.ts";
import { GoFileCorrupt } from "./corruption.ts";
import { type LogEntry, readLogEntry } from "./log_entry.ts";

export class RaftLog {
  /** The caller that opened the file closes it. */
  readonly file: OpenFile;
  /** 0 in a log that was never used. */
  readonly term: number;
  /** The last term in which this node voted, and the address of its candidate. */
  readonly votedTerm: number;
  readonly votedFor: string;
  /** By channel name, the id of the incarnation that the store's folder holds. Empty before version 0.17. */
  readonly channelIds: ReadonlyMap<string, number>;
  /** Set if the previous meta page had to be used. */
  readonly fallback: string | undefined;
  readonly #bolt: BoltFile;
  readonly #logs: Bucket | undefined;

  /** Throws GoFileCorrupt. */
  constructor(file: OpenFile) {
    this.file = file;
    this.#bolt = new BoltFile(file);
    this.fallback = this.#bolt.fallback;
    const buckets = this.#bolt.buckets();
    this.#logs = buckets.get("logs");
    const conf = this.#all(buckets.get("conf"));
    this.term = this.#number(conf, "CurrentTerm");
    this.votedTerm = this.#number(conf, "LastVoteTerm");
    this.votedFor = new TextDecoder().decode(conf.get("LastVoteCand") ?? new Uint8Array(0));
    const channels = this.#all(buckets.get("channels"));
    this.channelIds = new Map([...channels.keys()].map((name) => [name, this.#number(channels, name)]));
  }

  /**
   * Visits the entries from `index` on, in order. An entry is valid only during the call. Return `false` to stop.
   * Throws GoFileCorrupt, also if `visit` throws Malformed.
   */
  read(index: number, visit: (entry: LogEntry) => boolean | void): void {
    if (this.#logs === undefined) return;
    const from = new Uint8Array(8);
    new DataView(from.buffer).setBigUint64(0, BigInt(index));
    this.#bolt.read(this.#logs, (key, value, at) => {
      return this.#checked(at, () => {
        const entry = readLogEntry(value);
        const expected = numberOf(key);
        if (entry.index !== expected) throw new Malformed(`entry ${entry.index} under key ${expected}`, 0);
        return visit(entry) !== false;
      });
    }, from);
  }

  #checked<T>(at: Offset, run: () => T): T {
    try {
      return run();
    } catch (error) {
      if (!(error instanceof Malformed)) throw error;
      throw new GoFileCorrupt(this.file.path, at + error.at, error.reason);
    }
  }

  #all(bucket: Bucket | undefined): Map<string, Uint8Array> {
    const found = new Map<string, Uint8Array>();
    if (bucket === undefined) return found;
    this.#bolt.read(bucket, (key, value) => {
      found.set(new TextDecoder().decode(key), value.slice());
      return true;
    });
    return found;
  }

  #number(values: ReadonlyMap<string, Uint8Array>, key: string): number {
    const bytes = values.get(key);
    if (bytes === undefined) return 0;
    if (bytes.length !== 8) throw new GoFileCorrupt(this.file.path, 0, `${key} has ${bytes.length} bytes`);
    return numberOf(bytes);
  }
}

function numberOf(bytes: Uint8Array): number {
  if (bytes.length !== 8) throw new Malformed(`a number of ${bytes.length} bytes`, 0);
  const value = Number(new DataView(bytes.buffer, bytes.byteOffset, 8).getBigUint64(0));
  if (!Number.isSafeInteger(value)) throw new Malformed("a number above 2^53", 0);
  return value;
}
