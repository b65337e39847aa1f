/** Decides whether messages that an origin holds under copied sequences are those that were copied. */
import type { Sequence } from "../../../protocol/units.ts";
import type { CopyProgress, Micros } from "../../../streaming/mod.ts";
import type { Verdict } from "./origin_check.ts";
import { type HeldMessage, isNewer, isOtherMessage, isSameMessage } from "./origin_history.ts";

/** A field is `undefined` if the copy does not have the origin's value. */
export interface CopyFingerprint {
  readonly time: Micros | undefined;
  readonly subject: string | undefined;
  readonly checksum: number | undefined;
  /** In a mirror, the origin's time, unless it was raised to that of an earlier message. */
  readonly timestamp?: Micros;
}

/** By origin sequence. */
export type StoredCopies = ReadonlyMap<Sequence, CopyFingerprint>;

export interface CopyEvidence {
  /** The origin time of the message that was copied under the last sequence; 0 if that is not known. */
  readonly known: Micros;
  readonly stored: StoredCopies;
  readonly isMirror: boolean;
}

/**
 * `messages` are in ascending order. A restore replaces a suffix of the origin, so the last one verifies all: by its time,
 * or by its content if an earlier release or nats-server has copied it. Any copy with other content refutes them.
 */
export function verdictOfMessages(
  messages: readonly HeldMessage[],
  { known, stored, isMirror }: CopyEvidence,
  progress: CopyProgress,
): Verdict {
  const last = messages.at(-1);
  if (last === undefined) return "incomparable";
  if (messages.some((message) => differs(message, stored.get(message.sequence)))) return "reused";
  const copy = stored.get(last.sequence);
  if ([known, copy?.time ?? copy?.timestamp ?? 0].some((time) => isSameMessage(last.time, { time }))) return "verified";
  if (last.sequence === progress.position) {
    if (isOtherMessage(last.time, progress.atPosition)) return "reused";
  } else if (isNewer(last.time, progress)) {
    // A mirror forgets a time that was ahead, so without the copy this is a suspicion and no proof.
    return copy === undefined && isMirror ? "unverified" : "reused";
  }
  return copy?.checksum !== undefined && copy.time === undefined ? "verified" : "incomparable";
}

/** A transform may have been removed since, so the subject counts only where the time cannot. */
function differs({ checksum, subject }: HeldMessage, copy: CopyFingerprint | undefined): boolean {
  if (copy === undefined) return false;
  return (copy.checksum ?? checksum) !== checksum || (copy.time === undefined && (copy.subject ?? subject) !== subject);
}
