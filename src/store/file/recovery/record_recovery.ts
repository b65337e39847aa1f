/** Replays a record file at startup, and decides whether a bad record is truncated, skipped or fatal. */
import type { OpenFile } from "../../../ports/files.ts";
import { Malformed } from "../../../protocol/bytes/varint.ts";
import type { Offset } from "../../../protocol/units.ts";
import {
  crcProblem,
  type Found,
  HEADER_SIZE,
  nextRecord,
  payloadUntil,
  RecordScanner,
  VERSION_SIZE,
} from "../format/mod.ts";
import type { FileContext } from "../context.ts";
import { oversizedProblem, reportCorrupt, reportCut, reportTorn } from "./corruption_report.ts";

/** Stored data cannot be read. The message is the Go server's, without its prefix. */
export class Unreadable extends Error {
  override readonly name = "Unreadable";
  /** `remedy`: a sentence of advice specific to this error. */
  constructor(message: string, options?: { cause: unknown }, readonly remedy?: string) {
    super(message, options);
  }
}

/** The remedy for a torn last record. */
const CUT_OFF = "Start once with -file_truncate_bad_eof to cut off what follows its last whole record";

/** Receives the payload `bytes[start, end)` of the record at file offset `at`. Throws Malformed or Error if invalid. */
export type TakeRecord = (type: number, bytes: Uint8Array, start: Offset, end: Offset, at: Offset) => void;

/** Receives an unusable region `[from, to)`, which held one or more records. */
export type PassOver = (from: Offset, to: Offset, problem: string) => void;

/**
 * Replays every record of `file` and returns the end offset. Truncates trailing zeros, the partial last writes of a
 * crash, and a torn last record if that is allowed. Skips other corruption. Throws Unreadable.
 */
export function replayRecords(
  file: OpenFile,
  typed: boolean,
  context: FileContext,
  take: TakeRecord,
  passOver: PassOver,
): Offset {
  const { options, checksum } = context;
  const scan = (from: Offset) => new RecordScanner(file, typed, options.crc ? checksum : undefined, from);
  for (let scanner = scan(VERSION_SIZE);;) {
    const found = scanner.next();
    if (found === "end") return scanner.at;
    if (found === "record") {
      const problem = tryTake(
        take,
        scanner.type,
        scanner.bytes,
        scanner.start,
        scanner.start + scanner.size,
        scanner.at,
      );
      if (problem !== undefined) passOver(scanner.at, scanner.end, problem);
      continue;
    }
    const next = nextRecord(file, scanner.at + 1, typed, checksum);
    if (isEnd(file, scanner, found, next, context)) return cutAt(file, scanner, found, typed, context);
    const end = next ?? file.size();
    const payload = payloadUntil(file, scanner, end, checksum);
    const problem = payload === undefined
      ? logCorrupt(file, scanner, found, typed, context)
      : tryTake(take, scanner.type, payload, 0, payload.length, scanner.at);
    if (problem !== undefined) passOver(scanner.at, end, problem);
    scanner = scan(end);
  }
}

/** Returns the error text if `take` rejects the payload. */
function tryTake(take: TakeRecord, ...record: Parameters<TakeRecord>): string | undefined {
  try {
    take(...record);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return error instanceof Malformed ? `proto: ${error.message}` : error.message;
  }
}

type Bad = Exclude<Found, "record" | "end">;

/** Whether the bad record marks the end of the log. `next` is the offset of the next valid record, if any. */
function isEnd(
  file: OpenFile,
  scanner: RecordScanner,
  found: Bad,
  next: Offset | undefined,
  { unclean, checksum }: FileContext,
): boolean {
  // An unsynced write may be partly on disk, ending in zeros or preallocation padding, and later writes may follow it.
  // A record that was corrupted after its fsync ends in its own bytes.
  if (unclean && (found === "zeros" || endsUnsynced(file, next ?? scanner.at + HEADER_SIZE + scanner.size))) {
    return true;
  }
  if (next !== undefined) return false;
  return found === "zeros" || (found === "torn" && payloadUntil(file, scanner, file.size(), checksum) === undefined);
}

/** Truncates the file at the bad record. Throws Unreadable if it is torn and truncation is not allowed. */
function cutAt(file: OpenFile, scanner: RecordScanner, found: Bad, typed: boolean, context: FileContext): Offset {
  const { ports: { log }, options, unclean } = context;
  const { at } = scanner;
  const isAllowed = found !== "torn" || unclean || options.truncateUnexpectedEof;
  if (found === "torn") reportTorn(log, file.path, options.directory, typed, scanner, isAllowed);
  if (!isAllowed) throw new Unreadable("unexpected EOF", { cause: `file "${file.path}", offset ${at}` }, CUT_OFF);
  file.truncate(at);
  if (found !== "zeros") reportCut(log, file.path, at);
  return at;
}

/** Logs the corrupt record and returns the error text. */
function logCorrupt(file: OpenFile, scanner: RecordScanner, found: Bad, typed: boolean, context: FileContext): string {
  const problem = found === "crc"
    ? crcProblem(scanner.crc, scanner.computed)
    : found === "oversized"
    ? oversizedProblem(scanner.size)
    : "no whole record";
  reportCorrupt(context.ports.log, file.path, typed, scanner, problem);
  return problem;
}

/** Whether a record that should end at `end` looks unsynced: it ends beyond the file, in a zero, or in 0xFF padding. */
export function endsUnsynced(file: OpenFile, end: Offset): boolean {
  if (end > file.size()) return true;
  const last = new Uint8Array(1);
  file.readAt(last, end - 1);
  return last[0] === 0 || last[0] === 0xff;
}
