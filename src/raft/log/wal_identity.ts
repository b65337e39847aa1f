/** Reads a log's cluster identity without recovering or changing the log. */
import type { Files } from "../../ports/files.ts";
import type { Seal } from "../../ports/seal.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { kindNumber } from "../wire/mod.ts";
import { decodeSegmentHeader, ENTRY, readRecord, recordSize, SEGMENT_HEADER, type WalRecord } from "./wal_format.ts";
import { readSegment, segmentNumbers, segmentPath } from "./wal_recovery.ts";

const IDENTITY_RECORD = ENTRY + kindNumber("identity");

/**
 * Returns the identity in the newest valid segment header that has one. The first segment is created before the
 * identity is known, and has it as an entry. Returns "" if neither is readable. Throws FileFailed, or StartFailed for
 * a wrong key.
 */
export function identityInLog(files: Files, directory: string, seal: Seal | undefined): string {
  if (!files.exists(directory)) return "";
  const paths = segmentNumbers(files, directory).map((number) => segmentPath(directory, number));
  for (const path of paths.toReversed()) {
    const header = decodeSegmentHeader(readSegment(files, path, SEGMENT_HEADER));
    if (typeof header === "string" || header.identity.every((byte) => byte === 0)) continue;
    return Array.from(header.identity, (byte) => byte.toString(16).padStart(2, "0")).join("");
  }
  return paths[0] === undefined ? "" : lastIdentityEntry(files, paths[0], seal);
}

/** A later identity entry supersedes an earlier one, which was not committed. */
function lastIdentityEntry(files: Files, path: string, seal: Seal | undefined): string {
  const segment = readSegment(files, path);
  const record: WalRecord = { type: 0, index: 0, term: 0, synced: 0, start: 0, length: 0, chain: 0 };
  let identity = "";
  for (let at = SEGMENT_HEADER; readRecord(segment, at, segment.length, record); at += recordSize(record.length)) {
    if (record.type !== IDENTITY_RECORD) continue;
    const stored = segment.subarray(record.start, record.start + record.length);
    try {
      identity = new TextDecoder().decode(seal === undefined ? stored : seal.open(stored));
    } catch (cause) {
      const text = `cluster log ${path}: entry ${record.index} cannot be decrypted: ${(cause as Error).message}`;
      throw new StartFailed(text, 1, { cause });
    }
  }
  return identity;
}
