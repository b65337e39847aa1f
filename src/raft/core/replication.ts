/** Replicates the leader's log to one member. */
import type { Append, AppendRefusal, SnapshotMark } from "./messages.ts";
import type { NodeState } from "./node_state.ts";
import type { Progress } from "./progress.ts";

/** Sends the entries that the member lacks, as far as its window allows. */
export function replicate(state: NodeState, peer: Progress): void {
  while (!peer.paused) {
    const more = peer.next <= state.log.lastIndex;
    if (!more && peer.state !== "probe") return;
    if (!sendOne(state, peer)) return;
  }
}

/**
 * Sends one append, possibly empty, regardless of the window. It detects lost messages or announces the commit index.
 */
export function sendEmpty(state: NodeState, peer: Progress): void {
  const prevTerm = state.log.termAt(peer.next - 1);
  if (prevTerm !== undefined) return sendAppend(state, peer, prevTerm, []);
  // The log was compacted beyond the entries in flight, so the probe leads to a snapshot.
  peer.probe(peer.match + 1);
}

/** Sends the next append, or requests its entries from disk. Returns whether it was sent. */
function sendOne(state: NodeState, peer: Progress): boolean {
  const { log, limits } = state;
  const prevTerm = log.termAt(peer.next - 1);
  if (prevTerm === undefined) {
    announce(state, peer);
    return false;
  }
  // Entries could take the space that a nearly full member needs for a compaction.
  const isHeld = peer.isSpared || (peer.isTight && !peer.isReviewed);
  if (isHeld && peer.state === "replicate") return false;
  if (isHeld || peer.next > log.lastIndex) {
    sendAppend(state, peer, prevTerm, []);
    return true;
  }
  const entries = log.cache.slice(peer.next, log.lastIndex, limits.appendBytes);
  if (entries === undefined && peer.state === "probe") {
    // Reading from disk is wasted until the match index is known.
    sendAppend(state, peer, prevTerm, []);
    return true;
  }
  if (entries === undefined) {
    peer.fetching = true;
    const to = log.cache.first - 1;
    state.outbox.fetch({ purpose: peer.id, from: peer.next, to, maxBytes: limits.appendBytes });
    return false;
  }
  sendAppend(state, peer, prevTerm, entries);
  return true;
}

function sendAppend(state: NodeState, peer: Progress, prevTerm: number, entries: Append["entries"]): void {
  const { commit } = state.log;
  const sequence = peer.sequence = ++state.lastSequence;
  state.tell(peer.id, {
    kind: "append",
    sequence,
    prevIndex: peer.next - 1,
    prevTerm,
    commit,
    comparison: peer.comparison,
    entries,
  });
  peer.sent(entries, commit);
}

/**
 * Announces a snapshot because the log no longer reaches back far enough. It repeats the previous announcement, which
 * the member may be fetching, unless that failed or does not fit on the member's disk.
 */
export function announce(state: NodeState, peer: Progress): void {
  const again = peer.installFailed || peer.reportedDisk === "full" ? undefined : peer.announced;
  const snapshot: SnapshotMark | undefined = again ?? state.log.snapshot;
  if (snapshot === undefined) return;
  peer.announce(snapshot, state.now);
  state.tell(peer.id, { kind: "snapshot announce", snapshot });
}

/** Sends the entries that were read from disk for `peer`. */
export function sendFetched(state: NodeState, peer: Progress, entries: Append["entries"]): void {
  const { log } = state;
  peer.fetching = false;
  const first = entries[0];
  const prevTerm = log.termAt(peer.next - 1);
  if (first === undefined && peer.state === "replicate") peer.probe(peer.next);
  // The read failed. The next heartbeat reply triggers a retry.
  if (first === undefined) peer.probing = true;
  if (peer.paused || first === undefined || prevTerm === undefined || first.index !== peer.next) return;
  if (entries.some((entry) => log.termAt(entry.index) !== entry.term)) return;
  sendAppend(state, peer, prevTerm, entries);
}

/** The member refused an append. Moves back to the last entry that both logs may share. */
export function goBack(state: NodeState, peer: Progress, refusal: AppendRefusal): void {
  const { log, outbox } = state;
  const { conflictTerm, conflictIndex, prevIndex } = refusal;
  // The member has lost entries if it refuses an append that was sent after it had acknowledged them.
  const lost = refusal.comparison !== 0
    ? refusal.lastIndex < peer.match
    : Math.min(refusal.lastIndex + 1, prevIndex) <= peer.match && peer.isAfterMatch(refusal.sequence);
  if (lost) {
    const { id, match } = peer;
    outbox.noticeOnce(`log lost ${id}`, { kind: "log lost", peer: id, last: refusal.lastIndex, acknowledged: match });
  }
  if (refusal.comparison !== 0) return compare(peer, refusal);
  if (peer.state === "snapshot" || (peer.state === "probe" && prevIndex !== peer.next - 1)) return;
  if (lost) return peer.forgetUnnoticed(Math.min(conflictIndex - 1, prevIndex - 1, peer.match - 1));
  // This refusal is stale, because the member has since acknowledged that entry.
  if (prevIndex <= peer.match) return;
  const shared = conflictTerm === 0 ? conflictIndex - 1 : log.lastWithTermAtMost(conflictTerm, prevIndex - 1);
  // If the leader's entry has a lower term than the conflicting one, the logs cannot match at or after `conflictIndex`.
  const matchable = conflictTerm !== 0 && log.termAt(shared) !== conflictTerm
    ? Math.min(shared, conflictIndex - 1)
    : shared;
  peer.probe(Math.min(matchable + 1, prevIndex));
}

/**
 * The member distrusts its log and requests a comparison. Its earlier acknowledgements beyond the index that it reports
 * no longer count. Every later append echoes the request.
 */
function compare(peer: Progress, refusal: AppendRefusal): void {
  peer.comparison = refusal.comparison;
  peer.lost = 0;
  if (refusal.lastIndex < peer.match) peer.forget(refusal.lastIndex);
  else if (peer.state === "replicate") peer.probe(peer.match + 1);
}
