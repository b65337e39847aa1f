/**
 * Opens a node's vote, snapshots and log, and checks that they are consistent. A node with corrupt files neither votes
 * nor truncates them.
 */
import { FileFailed, type Files } from "../../ports/files.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { HardStateFile, identityInLog, Wal } from "../log/mod.ts";
import type { CheckedOptions } from "../raft_options.ts";
import { type Snapshot, Snapshots } from "../snapshots/mod.ts";

/** A node's files are corrupt. `message` names the file and, if known, the offset. */
export class CorruptState extends Error {
  override readonly name = "CorruptState";
}

export interface NodeFiles {
  readonly vote: HardStateFile;
  readonly snapshots: Snapshots;
  /** The valid snapshots, newest first. */
  readonly found: readonly Snapshot[];
  readonly wal: Wal;
}

export interface Expected {
  /** 16 bytes; zeros when unknown. */
  readonly identity: Uint8Array;
  /** Whether a log or a snapshot must exist. */
  readonly log: boolean;
}

/** Opens or creates the files in `directory`. Throws CorruptState, StartFailed for a wrong key, or FileFailed. */
export function openNodeFiles(
  files: Files,
  directory: string,
  options: CheckedOptions,
  expected: Expected,
  report: (line: string) => void,
): NodeFiles {
  if (expected.log && !holdsLog(files, directory) && !holdsSnapshot(files, directory)) {
    throw new CorruptState(`cluster log ${directory}/log is empty, although this node is a member of a cluster`);
  }
  if (!files.exists(`${directory}/vote`) && holdsLog(files, directory)) {
    throw new CorruptState(`${directory}/vote, which holds term and vote, is missing`);
  }
  const vote = checked(() => new HardStateFile(files, `${directory}/vote`));
  if (vote.wasRepaired) {
    report(`one of the two copies in ${directory}/vote was corrupt, and was restored from the other`);
  }
  let wal: Wal | undefined;
  try {
    const { clusterId, logSnapshots: keep, seal } = options;
    const snapshots = new Snapshots(files, `${directory}/snapshots`, { clusterId, keep, seal });
    const found = snapshots.sound(report);
    const { identity } = expected;
    const { logCacheSize: cacheEntries, segmentBytes } = options;
    wal = checked(() => new Wal(files, `${directory}/log`, { identity, cacheEntries, segmentBytes, seal }));
    checkTogether(wal, found[0], directory);
    if (seal !== undefined) checkKey(wal, found[0]);
    return { vote, snapshots, found, wal };
  } catch (error) {
    vote.close();
    wal?.close();
    throw error;
  }
}

/** Returns the cluster identity that the newest valid snapshot or else the log records, or "" if there is none. */
export function recordedIdentity(files: Files, directory: string, options: CheckedOptions): string {
  const { clusterId, logSnapshots: keep, seal } = options;
  const [newest] = holdsSnapshot(files, directory)
    ? new Snapshots(files, `${directory}/snapshots`, { clusterId, keep, seal }).sound(() => {})
    : [];
  return newest?.mark.identity || identityInLog(files, `${directory}/log`, seal);
}

/** Whether the directory holds a log segment. */
export function holdsLog(files: Files, directory: string): boolean {
  const log = `${directory}/log`;
  return files.exists(log) && files.list(log).some((entry) => entry.name.endsWith(".wal"));
}

function holdsSnapshot(files: Files, directory: string): boolean {
  const snapshots = `${directory}/snapshots`;
  return files.exists(snapshots) && files.list(snapshots).some((entry) => entry.name.endsWith(".snapshot"));
}

function checkTogether(wal: Wal, snapshot: Snapshot | undefined, directory: string): void {
  if (wal.corruption !== undefined) {
    const { path, offset, reason } = wal.corruption;
    throw new CorruptState(`cluster log ${path} is corrupt at offset ${offset}: ${reason}`);
  }
  const snapshotIndex = snapshot?.mark.index ?? 0;
  if (wal.baseIndex > snapshotIndex) {
    throw new CorruptState(
      `cluster log ${wal.directory} begins after entry ${wal.baseIndex}, but no snapshot up to there can be read in ` +
        `${directory}/snapshots`,
    );
  }
  if (wal.lastIndex < wal.commitHint && wal.lastIndex < snapshotIndex) {
    throw new CorruptState(
      `cluster log ${wal.directory} ends at entry ${wal.lastIndex} although entry ${wal.commitHint} was committed`,
    );
  }
}

/** After a change of the key, the oldest entries may need one that is gone. A snapshot can replace those. */
function checkKey(wal: Wal, snapshot: Snapshot | undefined): void {
  if (opensFirstEntry(wal)) return;
  const { index = 0, term } = snapshot?.mark ?? {};
  // A log that disagrees with the snapshot is discarded later.
  if (index > wal.baseIndex && wal.term(index) !== term) return;
  wal.cut(index);
  if (opensFirstEntry(wal)) return;
  throw new StartFailed(
    `cluster log ${wal.directory}: entry ${wal.baseIndex + 1} cannot be decrypted: give the key that it was written ` +
      'with, as "prev_key" in the jetstream block if the key has changed',
  );
}

function opensFirstEntry(wal: Wal): boolean {
  try {
    if (wal.lastIndex > wal.baseIndex) wal.read(wal.baseIndex + 1, wal.baseIndex + 2, 0);
    return true;
  } catch (error) {
    // A read error says nothing about the key, and is handled where the entry is needed.
    return error instanceof FileFailed;
  }
}

/** Malformed contents and read errors count as corruption; a missing permission does not. */
function checked<T>(run: () => T): T {
  try {
    return run();
  } catch (error) {
    if (error instanceof FileFailed && error.code === "other") throw new CorruptState(error.message, { cause: error });
    if (error instanceof Malformed) throw new CorruptState(error.message, { cause: error });
    throw error;
  }
}
