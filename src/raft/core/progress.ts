/**
 * The leader's replication state for one member.
 *
 *     probe      one append is in flight at a time, until one is accepted
 *     replicate  appends are pipelined within a window of messages and bytes
 *     snapshot   nothing is sent until the announced snapshot is installed
 *
 * Invariant: `0 ≤ match < next`.
 */
import { assert } from "../../protocol/assert.ts";
import { isSameNode, majorityValue, type Member, type NodeId } from "./membership.ts";
import { type DiskState, type Entry, entryBytes, type RoomReport, type SnapshotMark } from "./messages.ts";
import type { NodeState } from "./node_state.ts";
import type { RaftLimits } from "./core_options.ts";

const TIGHT_WINDOWS = 16;

/** A learner catches up in rounds. A round ends when the learner holds what the leader held at its start. */
export interface Round {
  readonly count: number;
  readonly target: number;
  readonly startedAt: number;
}

/**
 * Lower than every tick and index. `-Infinity` would make V8 represent all compared numbers as doubles, including the
 * commit index.
 */
const NEVER = -1_000_000_000;

export class Progress {
  readonly id: NodeId;
  /** The incarnation in the membership; empty while unbound. */
  incarnation: string;
  voter: boolean;
  match = 0;
  /**
   * The index that the member had acknowledged before it lost entries. It is 0 again once the member knows of the loss.
   */
  lost = 0;
  next: number;
  state: "probe" | "replicate" | "snapshot" = "probe";
  /** Whether a probe is in flight. */
  probing = false;
  /** The heartbeat round in which the probe was sent. */
  #probedIn = 0;
  /** The last heartbeat round that was sent to the member. */
  sentRound = 0;
  /** The tick since which the member's entries are delayed. */
  waitsSince: number | undefined;
  /** Entries for the member have been requested from disk. */
  fetching = false;
  announced: SnapshotMark | undefined;
  announcedAt = 0;
  /** The member failed to install the announced snapshot, so the newest one is announced next. */
  installFailed = false;

  /** The tick of the member's last message, or of this leader's election. */
  contact: number;
  /** Whether the member has responded to this leader. */
  heard = false;
  /** The newest heartbeat round or read round that the member acknowledged. */
  round = 0;
  repliedSentAt = NEVER;
  reportedDisk: DiskState = "ok";
  room: RoomReport | undefined;
  /** Whether the member has replied to a heartbeat of this leader, and since its last snapshot. Until then its room is unknown. */
  hasReportedRoom = false;
  /** The member gets no entries, because it has no space for them. */
  isSpared = false;
  /** Whether {@link isSpared} was decided with its room known, since it began to replicate. */
  isReviewed = false;
  /** The member's reported applied index, or -1 before its first report. */
  applied = -1;
  /** The append since which the member has replicated without interruption. */
  steadySince = 0;
  /** The first incarnation that responded while the member was unbound. */
  heardIncarnation = "";
  /** The commit index that was last sent to the member. */
  sentCommit = 0;
  /** The match index at the previous heartbeat reply. No progress since then means that a message was lost. */
  matchAtHeartbeat = -1;
  /** Set only for a learner. */
  learning: Round | undefined;
  /** The learner's last round was short enough for a promotion. */
  caughtUp = false;
  /** A learner that was too slow is not promoted before this tick. */
  promotableFrom = 0;

  /** The last comparison that the member requested for its distrusted log. */
  comparison = 0;
  /** The number of the last append sent. */
  sequence = 0;
  #sequenceAtMatch = 0;
  readonly #limits: RaftLimits;
  #lastOf: number[] = [];
  #bytesOf: number[] = [];
  #bytes = 0;

  constructor(member: Member, next: number, now: number, limits: RaftLimits) {
    this.id = member.id;
    this.incarnation = member.incarnation;
    this.voter = member.voter;
    this.next = next;
    this.contact = now;
    this.#limits = limits;
  }

  get disk(): DiskState {
    return this.isSpared ? "full" : this.reportedDisk;
  }

  /** Whether its disk could fill up before the leader next reviews its room. */
  get isTight(): boolean {
    if (!this.hasReportedRoom && this.reportedDisk === "low") return true;
    return (this.room?.bytes ?? Infinity) < TIGHT_WINDOWS * this.#limits.windowBytes;
  }

  /** The bytes that were sent and not yet acknowledged. */
  get bytesInFlight(): number {
    return this.#bytes;
  }

  get messagesInFlight(): number {
    return this.#lastOf.length;
  }

  /** Whether the member has responded within the last `ticks`. */
  isLive(now: number, ticks: number): boolean {
    return this.contact + ticks > now;
  }

  /** Whether nothing may be sent now. */
  get paused(): boolean {
    if (this.state === "snapshot" || this.fetching) return true;
    if (this.state === "probe") return this.probing;
    return this.#lastOf.length >= this.#limits.windowMessages || this.#bytes >= this.#limits.windowBytes;
  }

  /** Records that `entries`, which may be empty, were sent. */
  sent(entries: readonly Entry[], commit: number): void {
    this.sentCommit = commit;
    this.waitsSince = undefined;
    if (this.state === "probe") {
      this.probing = true;
      this.#probedIn = this.sentRound;
      return;
    }
    if (entries.length === 0) return;
    let bytes = 0;
    for (const entry of entries) bytes += entryBytes(entry);
    this.next = entries.at(-1)!.index + 1;
    this.#lastOf.push(this.next - 1);
    this.#bytesOf.push(bytes);
    this.#bytes += bytes;
  }

  /** The member durably holds the entries up to `match`. Returns whether the match index advanced. */
  accepted(match: number): boolean {
    while (this.#lastOf.length > 0 && this.#lastOf[0]! <= match) {
      this.#lastOf.shift();
      this.#bytes -= this.#bytesOf.shift()!;
    }
    const news = match > this.match;
    if (news) {
      this.match = match;
      this.#sequenceAtMatch = this.sequence;
      if (match >= this.lost) this.lost = 0;
    }
    // This reply only says what the member has left. It does not show that the member knows of its loss.
    const awaitsLossNotice = this.lost > 0 && this.probing;
    if (this.state === "probe" && !awaitsLossNotice) this.#replicate();
    else if (this.state === "snapshot" && match >= this.announced!.index) this.#replicate();
    this.next = Math.max(this.next, this.match + 1);
    return news;
  }

  /** The member has replied to a heartbeat, so an earlier probe that has no reply was lost. */
  replied(round: number): void {
    if (this.state === "probe" && round > this.#probedIn) this.probing = false;
  }

  /** Switches to probing at `next`. */
  probe(next: number): void {
    this.state = "probe";
    this.probing = false;
    this.announced = undefined;
    this.next = Math.max(next, this.match + 1);
    this.#lastOf = [];
    this.#bytesOf = [];
    this.#bytes = 0;
  }

  /** Whether the append `sequence` was sent after the member had acknowledged `match`. */
  isAfterMatch(sequence: number): boolean {
    return sequence > this.#sequenceAtMatch;
  }

  /** The member has lost acknowledged entries. The commit index does not change. */
  forget(match: number): void {
    assert(match < this.match, "only a lower match is forgotten");
    this.match = match;
    this.probe(match + 1);
  }

  /**
   * As {@link forget}, for a member that is unaware of its loss. It receives no entries until a heartbeat has told it.
   */
  forgetUnnoticed(match: number): void {
    this.lost = Math.max(this.lost, this.match);
    this.forget(match);
    this.probing = true;
    this.#probedIn = this.sentRound;
  }

  /** Waits for `snapshot` to be installed. */
  announce(snapshot: SnapshotMark, now: number): void {
    this.probe(snapshot.index + 1);
    this.state = "snapshot";
    this.announced = snapshot;
    this.announcedAt = now;
    this.installFailed = false;
  }

  #replicate(): void {
    if (this.state === "snapshot") this.hasReportedRoom = false;
    this.isReviewed = false;
    this.state = "replicate";
    this.steadySince = this.sequence;
    this.probing = false;
    this.announced = undefined;
    this.next = this.match + 1;
  }
}

/** Returns the largest value that a quorum reaches. `own` is the leader's value, and `of` returns a follower's. */
export function majorityOf(
  { id, incarnation, membership }: NodeState,
  peers: ReadonlyMap<NodeId, Progress>,
  own: number,
  of: (peer: Progress) => number,
): number | undefined {
  const values: number[] = [];
  for (const member of membership.members) {
    if (!member.voter) continue;
    if (member.id !== id) values.push(of(peers.get(member.id)!));
    else values.push(isSameNode(member, incarnation) ? own : NEVER);
  }
  return majorityValue(values);
}
