/**
 * Reads a Go node's Raft directory without changing it: the end of its log, the members, and the state that results
 * from snapshot and log.
 */
import type { Files } from "../../ports/files.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import type { GoFileCorrupt } from "./corruption.ts";
import { EntryType, readConfiguration, type Server } from "./log_entry.ts";
import { RaftLog } from "./raft_log.ts";
import { Replay } from "./replay.ts";
import { newestSnapshot } from "./snapshot_folder.ts";
import type { State } from "./state.ts";

export interface ReadingOptions {
  /** Decrypts a command, and throws if the key is wrong. Absent: no key is configured. */
  readonly open?: ((sealed: Uint8Array) => Uint8Array) | undefined;
  /** Called periodically with the number of entries read. */
  readonly progress?: ((entries: number) => void) | undefined;
}

export interface NodePast {
  readonly term: number;
  readonly votedTerm: number;
  readonly votedFor: string;
  /** The end of the log, or of the snapshot if that is later. */
  readonly last: { readonly index: number; readonly term: number };
  /** 0: there is no snapshot. */
  readonly snapshotIndex: number;
  /** As the newest configuration names them, committed or not. */
  readonly members: readonly Server[];
  /** Which channel each folder of the store belongs to; empty before version 0.17. */
  readonly channelIds: ReadonlyMap<string, number>;
  /** The state after the last entry. */
  readonly state: State;
  /** Descriptions of the corruption that was tolerated. */
  readonly corruptions: readonly string[];
}

/** The number of entries between two calls of {@link ReadingOptions.progress}. */
const STRIDE = 100_000;

/** Whether a directory is a Go node's. */
export function holdsGoNode(files: Files, directory: string): boolean {
  return files.exists(`${directory}/raft.log`);
}

/**
 * Reads `<cluster log path>/<cluster id>`. Throws GoFileCorrupt, FileFailed, or SealedWithAnotherKey if the log is
 * encrypted and the key is missing or wrong.
 */
export function readNodePast(files: Files, directory: string, options: ReadingOptions = {}): NodePast {
  const file = files.open(`${directory}/raft.log`, { mode: "read" });
  try {
    const log = new RaftLog(file);
    const corruptions = log.fallback === undefined ? [] : [log.fallback];
    const failures: GoFileCorrupt[] = [];
    const snapshot = newestSnapshot(files, `${directory}/snapshots`, (failure) => failures.push(failure));
    const replay = new Replay();
    const start = snapshot?.index ?? 0;
    if (snapshot !== undefined) replay.restore(snapshot.content, start);
    let last = { index: start, term: snapshot?.term ?? 0 };
    let members = snapshot?.members ?? [];
    log.read(start + 1, ({ index, term, type, data }) => {
      if (index !== last.index + 1) {
        // Only a snapshot that cannot be read explains a log that begins later.
        if (failures[0] !== undefined && last.index === start) throw failures[0];
        throw new Malformed(`entry ${index} after entry ${last.index}`, 0);
      }
      last = { index, term };
      if (type === EntryType.command && data.length > 0) replay.apply(openedCommand(data, options, file.path), index);
      else if (type === EntryType.configuration) members = readConfiguration(data);
      else if (type > EntryType.configuration) throw new Malformed(`an entry of unknown type ${type}`, 0);
      if (index % STRIDE === 0) options.progress?.(index - start);
    });
    if (last.index === 0 && failures[0] !== undefined) throw failures[0];
    corruptions.push(...failures.map(({ message }) => `${message} An older state and a longer log are used.`));
    const { term, votedTerm, votedFor, channelIds } = log;
    return {
      ...{ term: Math.max(term, last.term), votedTerm, votedFor, channelIds },
      ...{ last, members, corruptions, snapshotIndex: start, state: replay.state },
    };
  } finally {
    file.close();
  }
}

/** The log is encrypted, and the key is missing or wrong. */
export class SealedWithAnotherKey extends Error {
  override readonly name = "SealedWithAnotherKey";
}

/** Plain commands begin with a protobuf tag, encrypted ones with the number of their cipher. */
export function openedCommand(data: Uint8Array, { open }: ReadingOptions, path: string): Uint8Array {
  if (data[0] !== 1 && data[0] !== 2) return data;
  if (open === undefined) {
    throw new SealedWithAnotherKey(`${path} is encrypted: give -encrypt and the key that it was written with`);
  }
  try {
    return open(data);
  } catch (cause) {
    const text = `${path} is encrypted with another key: give the one that it was written with (-encryption_key)`;
    throw new SealedWithAnotherKey(text, { cause });
  }
}
