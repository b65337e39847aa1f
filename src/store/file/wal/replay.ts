/**
 * Replays the write-ahead log that a crash left, before recovery reads the store files.
 *
 * A server that does not know the log (the Go server, an earlier release) may have used the directory in between. A file is
 * therefore left alone unless it is still the one that was logged, and no intact record in it is overwritten with another.
 */
import type { Files, OpenFile } from "../../../ports/files.ts";
import type { Log } from "../../../ports/log.ts";
import type { Offset } from "../../../protocol/units.ts";
import { type Checksum, HEADER_SIZE, MAX_TYPED_PAYLOAD, RecordScanner } from "../format/mod.ts";
import { readU32 } from "../../../protocol/bytes/bytes.ts";
import { anchorAt, type AppendEntry, readSegment, type SegmentContents } from "./frame.ts";
import { openIfThere, syncPaths } from "./path_sync.ts";
import { SEGMENT_NAMES } from "./segment.ts";
import type { Pauses } from "../../../ports/time_slices.ts";

/** The files that are logged. An entry with any other name is ignored. */
const LOGGED_NAME = /^[^./][^/]*\/(msgs\.\d+\.(dat|idx)|subs\.dat|\.notes)$/;

export interface ReplayDependencies {
  readonly files: Files;
  readonly log: Log;
  /** The checksum of the store's records. */
  readonly checksum: Checksum;
  /** The store's directory, ending in a slash. */
  readonly root: string;
}

/** Writes the logged appends again, fsyncs their files and removes the log. Rejects with FileFailed, and may be repeated. */
export async function replayLog(dependencies: ReplayDependencies, pauses?: Pauses): Promise<void> {
  const { files, log, root } = dependencies;
  const segments = SEGMENT_NAMES.map((name) => root + name).filter((path) => files.exists(path))
    .map((path) => ({ path, contents: readSegment(readWhole(files, path)) }))
    .sort((a, b) => (a.contents?.generation ?? 0) - (b.contents?.generation ?? 0));
  if (segments.length === 0) return;
  for (const { path, contents } of segments) {
    for (const at of contents?.corrupt ?? []) {
      log.warn(`File "${path}" is corrupt at offset ${at}: after a power loss, the commit there may be lost`);
    }
  }
  const appends = appendsInForce(segments.map(({ contents }) => contents));
  const replayed = new Set<string>();
  const incomplete: string[] = [];
  // An index is replayed only with its data file, whose name sorts before it.
  for (const name of [...appends.keys()].sort()) {
    if (pauses?.isDue) await pauses.pause();
    const data = name.replace(/\.idx$/, ".dat");
    if (data !== name && appends.has(data) && !replayed.has(data)) continue;
    const result = replayFile(name, appends.get(name)!, dependencies);
    if (result !== "skipped") replayed.add(name);
    if (result === "restored") incomplete.push(name);
  }
  await syncPaths(files, [...appends.keys()].map((name) => root + name));
  if (incomplete.length > 0) log.notice(`Store files restored from the write-ahead log: ${incomplete.length}`);
  for (const { path } of segments) {
    files.remove(path);
    files.syncDirectory(root);
  }
}

function readWhole(files: Files, path: string): Uint8Array {
  const file = files.open(path, { mode: "read" });
  try {
    const bytes = new Uint8Array(file.size());
    return bytes.subarray(0, file.readAt(bytes, 0));
  } finally {
    file.close();
  }
}

/** The appends that were not revoked, by file and in order. */
function appendsInForce(segments: readonly (SegmentContents | undefined)[]): Map<string, AppendEntry[]> {
  const appends = new Map<string, AppendEntry[]>();
  for (const entry of segments.flatMap((contents) => contents?.entries ?? [])) {
    const earlier = appends.get(entry.name);
    if (entry.kind === "revoke") appends.delete(entry.name);
    else if (earlier !== undefined) earlier.push(entry);
    else if (LOGGED_NAME.test(entry.name)) appends.set(entry.name, [entry]);
  }
  return appends;
}

function replayFile(
  name: string,
  appends: readonly AppendEntry[],
  { files, log, checksum, root }: ReplayDependencies,
): "skipped" | "complete" | "restored" {
  const file = openIfThere(files, root + name);
  if (file === undefined) return "skipped";
  try {
    const runs = runsOf(appends);
    const differences = runs.map((run) => firstDifference(file, run));
    const isReplaced = (run: Run, i: number) => holdsOtherRecord(file, run, differences[i], checksum);
    const { at, anchor } = appends[0]!;
    if (anchorAt(file, at) !== anchor || (!name.endsWith(".idx") && runs.some(isReplaced))) {
      log.warn(`File "${file.path}" has changed since the write-ahead log was written, and stays as it is`);
      return "skipped";
    }
    // Bytes that are there are written too: after a failed fsync they may exist only in the page cache.
    for (const run of runs) if (run.at <= file.size()) file.writeAt(run.bytes, run.at);
    return differences.some((difference) => difference !== undefined) ? "restored" : "complete";
  } finally {
    file.close();
  }
}

/** Adjacent appends. A run consists of whole records. */
interface Run {
  readonly at: Offset;
  readonly bytes: Uint8Array;
}

function runsOf(appends: readonly AppendEntry[]): Run[] {
  const runs: Run[] = [];
  for (let first = 0, next = 0; first < appends.length; first = next) {
    const { at } = appends[first]!;
    let end = at;
    while (appends[next]?.at === end) end += appends[next++]!.bytes.length;
    const bytes = new Uint8Array(end - at);
    for (const append of appends.slice(first, next)) bytes.set(append.bytes, append.at - at);
    runs.push({ at, bytes });
  }
  return runs;
}

/** The position in the run of the first byte that the file lacks; `undefined` if it has them all. */
function firstDifference(file: OpenFile, { at, bytes }: Run): number | undefined {
  const stored = new Uint8Array(bytes.length);
  const size = file.readAt(stored, at);
  let same = 0;
  while (same < size && stored[same] === bytes[same]) same++;
  return same === bytes.length ? undefined : same;
}

/** Whether the file has an intact record in place of the run's first record that differs. */
function holdsOtherRecord(file: OpenFile, run: Run, difference: number | undefined, checksum: Checksum): boolean {
  if (difference === undefined) return false;
  // A logged record is small, so the same mask gives the size of typed and untyped ones.
  const endOf = (start: number) => start + HEADER_SIZE + (readU32(run.bytes, start) & MAX_TYPED_PAYLOAD);
  let start = 0;
  while (endOf(start) <= difference) start = endOf(start);
  const scanner = new RecordScanner(file, true, checksum, run.at + start);
  // A torn header can pass for an empty record, or for the logged one with another type.
  return scanner.next() === "record" && scanner.size > 0 && scanner.crc !== readU32(run.bytes, start + 4);
}
