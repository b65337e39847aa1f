/** Summarises the log on disk for the core. */
import { FileFailed } from "../../ports/files.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import type { Entry, LogSummary, MembershipAt, TermRun } from "../core/mod.ts";
import type { Wal, WalEntry } from "../log/mod.ts";
import type { Snapshot } from "../snapshots/mod.ts";
import { entryFrom, kindNumber } from "../wire/mod.ts";

const MEMBERSHIP = kindNumber("membership");
const IDENTITY = kindNumber("identity");
const SPACE = 0x20;

/** Throws FileFailed, or StartFailed if an entry cannot be decrypted. */
export function summarize(wal: Wal, snapshot: Snapshot | undefined): LogSummary {
  const runs: TermRun[] = [];
  const memberships: MembershipAt[] = [];
  let identityIndex = 0;
  let identityInLog = "";
  for (let index = wal.baseIndex + 1; index <= wal.lastIndex; index++) {
    const term = wal.term(index)!;
    if (runs.length === 0 || runs[runs.length - 1]!.term !== term) runs.push({ from: index, term });
    const kind = wal.kind(index);
    if (kind !== MEMBERSHIP && kind !== IDENTITY) continue;
    const entry = decodeEntry(wal, readEntry(wal, index));
    if (entry.kind === "membership") memberships.push({ index, membership: entry.membership });
    else if (entry.kind === "identity") {
      identityIndex = index;
      identityInLog = entry.identity;
    }
  }
  return {
    baseIndex: wal.baseIndex,
    baseTerm: wal.baseTerm,
    lastIndex: wal.lastIndex,
    runs,
    memberships,
    snapshot: snapshot?.mark,
    identityIndex,
    identityInLog,
    commit: Math.min(wal.commitHint, wal.lastIndex),
  };
}

/** The record's checksum matched, so a payload that cannot be decoded was written with a key. */
function decodeEntry(wal: Wal, { kind, index, term, payload }: WalEntry): Entry {
  try {
    // Ciphertext can pass for a membership by chance, but never for an identity: it begins with the cipher's number.
    if (kind === IDENTITY && payload[0]! < SPACE) throw new Malformed("the identity is not text", 0);
    return entryFrom(kind, index, term, payload);
  } catch (cause) {
    if (!(cause instanceof Malformed)) throw cause;
    const text =
      `cluster log ${wal.directory}: entry ${index} cannot be decoded; if the log is encrypted, give its key`;
    throw new StartFailed(text, 1, { cause });
  }
}

function readEntry(wal: Wal, index: number): WalEntry {
  try {
    return wal.read(index, index + 1, 0)[0]!;
  } catch (cause) {
    if (cause instanceof FileFailed) throw cause;
    const text = `cluster log ${wal.directory}: entry ${index} cannot be decrypted: ${(cause as Error).message}`;
    throw new StartFailed(text, 1, { cause });
  }
}
