/**
 * A power loss on all machines with `sync` off. The longest surviving log must be retained, and only entries after its
 * end may be lost.
 */
import type { Host } from "../host.ts";
import type { MessageHistory } from "../invariants/message_history.ts";
import type { ClusterBook } from "../invariants/cluster_book.ts";

/** A surviving log. Entries up to `covered` are in a snapshot. */
interface Left {
  readonly host: Host;
  readonly covered: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
}

/** Returns the host with the longest log after the power loss. */
export function longestLog(hosts: Iterable<Host>): Left {
  return [...hosts].map(leftOf).reduce((one, other) => isShorter(one, other) ? other : one);
}

function isShorter(one: Left, other: Left): boolean {
  return one.lastTerm < other.lastTerm || (one.lastTerm === other.lastTerm && one.lastIndex < other.lastIndex);
}

function leftOf(host: Host): Left {
  const { log } = host;
  let newest = { index: 0, term: 0 };
  for (const { path } of host.files.tree("/raft/sim/snapshots")) {
    const match = /\/(\d+)-(\d+)\.snapshot$/.exec(path);
    if (match !== null && Number(match[2]) > newest.index) newest = { index: Number(match[2]), term: Number(match[1]) };
  }
  const { index: covered, term } = newest;
  // A log that does not reach its snapshot restarts after it.
  if (log.termAt(covered) !== term && covered >= log.baseIndex) {
    return { host, covered, lastIndex: covered, lastTerm: term };
  }
  return {
    host,
    covered,
    lastIndex: log.lastIndex,
    lastTerm: log.lastIndex > log.baseIndex ? log.termAt(log.lastIndex)! : term,
  };
}

/** The first index whose committed entry is lost. */
export function firstLost({ host, covered }: Left, { committed }: ClusterBook): number {
  let index = covered + 1;
  while (index < committed.length && committed[index]?.term === host.log.termAt(index)) index++;
  return index;
}

/** Forgets the messages of the entries from `lost` on. Returns the last sequence that must survive, by channel. */
export function forgetMessages(history: MessageHistory, book: ClusterBook, lost: number): ReadonlyMap<string, number> {
  const stays = (guid: string | undefined) =>
    guid === undefined || book.placesOf(guid).some((place) => place.index < lost && book.isCommitted(place));
  return history.forget(stays);
}
