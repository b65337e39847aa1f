/**
 * The packet identifiers of one session's deliveries. An identifier follows from the entry's sequence, so every broker
 * chooses the same. An entry whose identifier an unacknowledged delivery still holds gets a substitute, which is recorded
 * before it is used.
 */
import { PACKET_ID_MAX, packetIdOf } from "../../protocol/mqtt/mod.ts";
import type { Sequence } from "../../protocol/units.ts";
import { encodeRecord, Kind, type SubstituteRecord } from "./records.ts";
import type { SessionLog } from "./session_log.ts";

/** By the entry's sequence. */
export type Substitutes = Map<Sequence, { readonly id: number; readonly record: Sequence }>;

/** A session's queue. */
interface Owner {
  readonly session: number;
  readonly entrySubject: string;
  readonly completionSubject: string;
  substitutes: Substitutes | undefined;
}

/** Returns a record before the entry that has the identifier, or 0. A new broker would send that delivery again. */
export function holderOfId({ index }: SessionLog, owner: Owner, id: number, entry: Sequence): Sequence {
  if (entry <= PACKET_ID_MAX) return 0;
  for (const [other, substitute] of owner.substitutes ?? []) {
    if (!index.has(substitute.record)) owner.substitutes?.delete(other);
    else if (substitute.id === id && other < entry) return substitute.record;
  }
  const [entries, completions] = [index.subject(owner.entrySubject), index.subject(owner.completionSubject)];
  const first = Math.min(entries?.first ?? Infinity, (completions?.first ?? Infinity) - 1);
  const distance = (packetIdOf(entry) - id + PACKET_ID_MAX) % PACKET_ID_MAX || PACKET_ID_MAX;
  for (let each = entry - distance; each >= first; each -= PACKET_ID_MAX) {
    if (completions !== undefined && index.subjectAt(each + 1)?.id === completions.id) return each + 1;
    if (entries !== undefined && index.subjectAt(each)?.id === entries.id) return each;
  }
  return 0;
}

/** Appends a substitute for the entry: the free identifier that is due again last. Returns `false` if none is free. */
export function substituteId(log: SessionLog, owner: Owner, entry: Sequence): boolean {
  for (let earlier = entry - 1; earlier > entry - PACKET_ID_MAX; earlier--) {
    const id = packetIdOf(earlier);
    if (holderOfId(log, owner, id, entry) > 0) continue;
    const record = log.append(substituteSubjectOf(owner), encodeRecord({ entry, id } satisfies SubstituteRecord));
    (owner.substitutes ??= new Map()).set(entry, { id, record });
    return true;
  }
  return false;
}

export function substituteSubjectOf({ session }: Pick<Owner, "session">): string {
  return `${Kind.substitute}.${session}`;
}
