/** The leader appends and replicates entries, advances the commit index, and maintains its lease. */
import { AppendOrder } from "./append_order.ts";
import { assert } from "../../protocol/assert.ts";
import { PreferredSuccessor } from "./preferred_successor.ts";
import { Lease } from "./lease.ts";
import {
  type ChangeResult,
  isSameNode,
  memberOf,
  type Membership,
  type MembershipChange,
  type NodeId,
  quorumOf,
} from "./membership.ts";
import { MembershipChanges } from "./membership_changes.ts";
import { type DataKind, type Entry, entryBytes, type HeartbeatReply, type Message } from "./messages.ts";
import type { NodeState } from "./node_state.ts";
import { majorityOf, Progress } from "./progress.ts";
import type { ProposalResult, TransferResult } from "./status.ts";
import { announce, goBack, replicate, sendEmpty } from "./replication.ts";
import type { Grant, Role } from "./role.ts";
import { Transfer } from "./transfer.ts";

/** A live preferred successor takes over within this many ticks. */
export const YIELD_TICKS = 20;

export class Leader implements Role {
  readonly name = "leader";
  readonly peers = new Map<NodeId, Progress>();
  readonly lease: Lease;
  /** The index of the term's first entry. The leader serves nothing until that entry is applied. */
  readonly termStart: number;
  readonly #state: NodeState;
  readonly #changes: MembershipChanges;
  readonly #transfer: Transfer;
  readonly #order: AppendOrder;
  readonly #successor: PreferredSuccessor;
  #uncommittedBytes = 0;
  #established = false;
  #heartbeatAt: number;
  #commitPushAt: number;
  #keepsLeadingUntil = 0;
  /** A leader with a full disk retries the leadership transfer at this tick. */
  #handOverAt = 0;
  /** The members that the current membership removes. They are notified once it is committed. */
  #leaving: { readonly id: NodeId; readonly incarnation: string }[] = [];

  constructor(state: NodeState, grants: readonly Grant[]) {
    this.#state = state;
    this.termStart = state.log.lastIndex + 1;
    this.#heartbeatAt = state.now;
    this.#commitPushAt = state.now;
    this.lease = new Lease(state, this.peers, grants);
    this.#changes = new MembershipChanges(state, this);
    this.#transfer = new Transfer(state, this.peers);
    this.#order = new AppendOrder(state, this.peers);
    this.#successor = new PreferredSuccessor(state, this.peers);
    this.#followMembership();
  }

  /** Appends the term's first entry. The cluster's first leader writes the identity into it. */
  start(): void {
    const { log, term, identity, newIdentity } = this.#state;
    const index = log.lastIndex + 1;
    const unnamed = identity === "" && log.identityInLog === "";
    this.#append(unnamed ? { kind: "identity", index, term, identity: newIdentity } : { kind: "no-op", index, term });
    this.#heartbeats();
  }

  get termCommitted(): boolean {
    return this.#state.log.commit >= this.termStart;
  }

  /**
   * Whether a quorum durably knows the cluster's identity and is bound to its incarnations. Until then, a wiped founder
   * and an absent one could found another cluster, so nothing may be served.
   */
  get isEstablished(): boolean {
    return this.#established ||= this.#isEstablished();
  }

  get uncommittedBytes(): number {
    return this.#uncommittedBytes;
  }

  /** Whether the load is so light that batching gains nothing. */
  get isCalm(): boolean {
    return this.#order.isLittle(this.#uncommittedBytes);
  }

  get transferring(): boolean {
    return this.#transfer.active;
  }

  /** See {@link Raft.leaseUntil}. */
  get leaseUntil(): number {
    return this.transferring ? 0 : this.lease.until;
  }

  propose(kind: DataKind, payloads: readonly Uint8Array[]): ProposalResult {
    const { log, limits, disk, term } = this.#state;
    if (this.transferring) return { kind: "refused", reason: "transferring" };
    if (disk === "full") return { kind: "refused", reason: "disk full" };
    let bytes = 0;
    for (const payload of payloads) bytes += payload.length;
    if (this.#uncommittedBytes > 0 && this.#uncommittedBytes + bytes > limits.uncommittedBytes) {
      return { kind: "refused", reason: "too much uncommitted" };
    }
    const first = log.lastIndex + 1;
    for (const payload of payloads) this.#append({ kind, index: log.lastIndex + 1, term, payload });
    return { kind: "accepted", term, first, last: log.lastIndex };
  }

  prepareTransfer(target: NodeId): boolean {
    const mustBegin = this.#successor.withdrawFor(target);
    if (mustBegin) this.#heartbeats();
    return mustBegin;
  }

  transfer(target: NodeId | undefined): TransferResult {
    const result = this.#transfer.start(target ?? this.#successor.present);
    if (result.kind === "started") this.lease.break();
    return result;
  }

  /**
   * Transfers the leadership to `successor` before serving any client. `unfinished` is true if the previous leader
   * failed.
   */
  yieldTo(successor: NodeId, unfinished: boolean): TransferResult {
    this.lease.break();
    return this.#transfer.start(successor, { unfinished, within: YIELD_TICKS });
  }

  requestChange(change: MembershipChange): ChangeResult {
    return this.#changes.request(change);
  }

  changeMembership(membership: Membership): ChangeResult {
    const { log, term, outbox } = this.#state;
    const index = log.lastIndex + 1;
    const before = log.membership.membership;
    this.#append({ kind: "membership", index, term, membership });
    outbox.changeMembership(log.membership);
    for (const member of before.members) {
      const after = memberOf(membership, member.id);
      const same = after !== undefined && isSameNode(member, after.incarnation);
      if (!same) this.#leaving.push({ id: member.id, incarnation: member.incarnation });
    }
    this.#followMembership();
    return { kind: "appended", index, term };
  }

  tick(): void {
    const state = this.#state;
    if (state.now >= this.#keepsLeadingUntil && !this.#hasQuorum()) return state.transitions.follow(state.term, "");
    if (this.#transfer.tick()) this.lease.break();
    if (state.disk === "full" && !this.transferring && state.now >= this.#handOverAt) this.handOver();
    if (state.now >= this.#heartbeatAt) this.#heartbeats();
    const push = state.now >= this.#commitPushAt;
    if (push) this.#commitPushAt = state.now + state.timeouts.commitInterval;
    for (const peer of this.peers.values()) this.#tickPeer(peer, push);
    this.#changes.tick();
    this.lease.update();
  }

  /** Transfers the leadership to a voter with a healthier disk. */
  handOver(): void {
    this.#handOverAt = this.#state.now + this.#state.timeouts.electionTimeout;
    this.transfer(undefined);
  }

  /** The process was paused. The lease is void, and the followers' silence during the pause proves nothing. */
  stalled(): void {
    this.lease.break();
    for (const peer of this.peers.values()) peer.contact = this.#state.now;
    this.#heartbeatAt = this.#state.now;
  }

  /** See {@link Raft.announceCommit}. */
  announceCommit(): void {
    for (const peer of this.peers.values()) {
      if (peer.state !== "replicate") continue;
      replicate(this.#state, peer);
      if (peer.sentCommit < this.#state.log.commit) sendEmpty(this.#state, peer);
    }
  }

  /** Does not step down for lack of a quorum within `ticks`. The lease is not extended. */
  delay(ticks: number): void {
    this.#keepsLeadingUntil = this.#state.now + ticks;
  }

  /** See {@link Raft.readIndexFor}. */
  readIndexFor(id: NodeId, incarnation: string, term: number): number | "needs round" | undefined {
    const state = this.#state;
    const peer = this.peers.get(id);
    if (peer?.incarnation !== incarnation || term !== state.term || !this.termCommitted) return undefined;
    return majorityOf(state, this.peers, 1, (each) => each === peer ? 1 : 0) === 1 ? state.log.commit : "needs round";
  }

  /** See {@link Raft.confirmRound}. */
  confirmRound(id: NodeId, incarnation: string, term: number, round: number): void {
    const peer = this.peers.get(id);
    if (peer?.incarnation === incarnation && term === this.#state.term) this.lease.confirmed(peer, round);
  }

  /** See {@link Raft.catchUp}. */
  catchUp(id: NodeId): boolean {
    const state = this.#state;
    const peer = this.peers.get(id);
    if (peer?.state !== "replicate" || (peer.sentCommit >= state.log.commit && peer.next > state.log.commit)) {
      return false;
    }
    replicate(state, peer);
    if (peer.sentCommit < state.log.commit) sendEmpty(state, peer);
    return true;
  }

  /** Tells all members that this leader's lease has ended. */
  goodbye(): void {
    const guardTicks = Math.max(0, this.lease.quietUntil - this.#state.now);
    for (const to of this.#state.peers()) this.#state.tell(to, { kind: "goodbye", guardTicks });
  }

  step(message: Message): void {
    const peer = this.peers.get(message.from);
    if (peer === undefined || !this.#isMember(peer, message.incarnation)) return;
    switch (message.kind) {
      case "append reply":
        this.#heard(peer, message.disk);
        return this.#accepted(peer, message.match);
      case "append refusal":
        this.#heard(peer, message.disk);
        return goBack(this.#state, peer, message);
      case "heartbeat reply":
        this.#heard(peer, message.disk);
        peer.room = message.room;
        peer.hasReportedRoom = true;
        return this.#heartbeatReplied(peer, message);
      case "snapshot reply":
        this.#heard(peer, peer.reportedDisk);
        peer.installFailed = message.failed;
        if (!message.failed) this.#accepted(peer, message.match);
        return;
      case "vote reply":
        if (message.reason !== "granted" || message.forTerm !== this.#state.term || !peer.voter) return;
        return this.lease.granted({ ...message, guardUntil: this.#state.now + message.guardTicks });
      case "append":
      case "heartbeat":
      case "snapshot announce":
        assert(false, `${message.from} and ${this.#state.id} both lead in term ${message.term}`);
        break;
      default:
    }
  }

  stored(): void {
    this.#advanceCommit();
  }

  flushProposals(): void {
    if (this.lease.wantsRound && this.termCommitted) this.#heartbeats();
    const isCalm = this.termCommitted && !this.transferring && !this.#changes.pending;
    const isRelaxed = isCalm && this.#order.isRelaxed(this.#uncommittedBytes);
    for (const peer of this.peers.values()) {
      if (!isRelaxed || !this.#order.mayWait(peer)) replicate(this.#state, peer);
    }
  }

  /**
   * Returns the highest index up to `target` that can be compacted without cutting off a live, slightly lagging
   * follower. None are retained for a follower that cannot store them. A leader that is short of space retains only those
   * that it is about to send.
   */
  neededFrom(target: number): number {
    const { log, limits, now, timeouts, disk } = this.#state;
    const isShort = disk === "low" || disk === "full";
    let needed = target;
    for (const peer of this.peers.values()) {
      if (peer.disk === "full") continue;
      if (isShort && (peer.state !== "replicate" || peer.paused)) continue;
      const has = peer.state === "snapshot" ? peer.announced!.index : isShort ? peer.next - 1 : peer.match;
      const isLive = peer.isLive(now, timeouts.electionTimeout);
      if (isLive && log.lastIndex - has <= 2 * limits.trailingEntries) needed = Math.min(needed, has);
    }
    return needed;
  }

  #append(entry: Entry): void {
    this.#state.log.append(entry);
    this.#uncommittedBytes += entryBytes(entry);
  }

  /** Sends a round of heartbeats to all members. */
  #heartbeats(): void {
    const state = this.#state;
    this.#heartbeatAt = state.now + state.timeouts.heartbeatInterval;
    const round = this.lease.startRound(this.termCommitted);
    const successor = this.#successor.choose();
    for (const peer of this.peers.values()) {
      // A follower learns that it lost acknowledged entries from a commit index beyond its log.
      const commit = Math.min(state.log.commit, Math.max(peer.match, peer.lost));
      const commitTerm = state.log.termAt(commit) ?? 0;
      peer.sentRound = round;
      state.tell(peer.id, { kind: "heartbeat", commit, commitTerm, round, sentAt: state.now, successor });
    }
    this.lease.update();
  }

  #tickPeer(peer: Progress, pushCommit: boolean): void {
    const state = this.#state;
    const { now, log, timeouts } = state;
    if (peer.state === "snapshot") {
      if (now >= peer.announcedAt + timeouts.electionTimeout) announce(state, peer);
      return;
    }
    if (peer.state === "replicate" && !peer.isLive(now, timeouts.leaseTimeout)) {
      // Replication resumes when the follower replies to a heartbeat.
      peer.probe(peer.match + 1);
      peer.probing = true;
    }
    const idle = peer.state === "replicate" && peer.next > log.lastIndex;
    if (pushCommit && idle && peer.sentCommit < log.commit) sendEmpty(state, peer);
  }

  #isMember(peer: Progress, incarnation: string): boolean {
    if (peer.incarnation === "") {
      if (peer.heardIncarnation === "") peer.heardIncarnation = incarnation;
      return peer.heardIncarnation === incarnation;
    }
    if (peer.incarnation === incarnation) return true;
    const notice = { kind: "other incarnation", peer: peer.id, incarnation } as const;
    this.#state.outbox.noticeOnce(`incarnation ${peer.id} ${incarnation}`, notice);
    return false;
  }

  #heard(peer: Progress, disk: Progress["disk"]): void {
    peer.contact = this.#state.now;
    peer.heard = true;
    peer.reportedDisk = disk;
  }

  #accepted(peer: Progress, match: number): void {
    const state = this.#state;
    // No correct member acknowledges an entry that does not exist.
    if (match > state.log.lastIndex) return;
    const news = peer.accepted(match);
    if (peer.state === "snapshot" && state.log.baseIndex <= peer.match) peer.probe(peer.match + 1);
    if (!news) return;
    this.#order.acknowledged(peer);
    if (peer.voter) this.#advanceCommit();
    else this.#changes.learnerAdvanced(peer);
    if (state.role === this && this.transferring) this.#transfer.advance();
  }

  #heartbeatReplied(peer: Progress, message: HeartbeatReply): void {
    const state = this.#state;
    this.#learnCommit(message);
    peer.applied = Math.max(peer.applied, message.applied);
    this.lease.replied(peer, message.round, message.sentAt);
    this.lease.update();
    peer.replied(message.round);
    const stuck = peer.match < state.log.lastIndex && peer.matchAtHeartbeat === peer.match;
    if (peer.state === "replicate" && stuck && !peer.fetching) sendEmpty(state, peer);
    peer.matchAtHeartbeat = peer.match;
    if (!peer.voter) this.#changes.learnerAdvanced(peer);
  }

  /** A follower that has applied the identity entry has also persisted the identity. */
  #isEstablished(): boolean {
    const { identity, log, id } = this.#state;
    if (identity === "") return false;
    let voters = 0;
    let knowing = 0;
    let bound = 0;
    for (const member of log.committedMembership.membership.members) {
      if (!member.voter) continue;
      voters++;
      if (member.incarnation !== "") bound++;
      const known = member.id === id ? log.durable : this.peers.get(member.id)?.applied ?? -1;
      if (known >= log.identityIndex) knowing++;
    }
    return Math.min(knowing, bound) >= quorumOf(voters);
  }

  /** Whether a quorum has responded within the lease timeout. */
  #hasQuorum(): boolean {
    const { now, timeouts } = this.#state;
    const contact = majorityOf(this.#state, this.peers, now, (peer) => peer.contact);
    return contact !== undefined && contact + timeouts.leaseTimeout > now;
  }

  /** Commits the entries that are durable on a quorum, if the last of them is from this term. Learners do not count. */
  #advanceCommit(): void {
    const state = this.#state;
    const { log } = state;
    const index = majorityOf(state, this.peers, log.durable, (peer) => peer.match);
    if (index === undefined || index <= log.commit || log.termAt(index) !== state.term) return;
    this.#commitThrough(index);
  }

  /**
   * A snapshot covers only committed entries. A follower that installs one may be waiting for the messages in those
   * entries, and cannot acknowledge them again until it is done.
   */
  #learnCommit({ installing, installingTerm }: HeartbeatReply): void {
    const { log } = this.#state;
    if (installing > log.commit && log.termAt(installing) === installingTerm) this.#commitThrough(installing);
  }

  #commitThrough(index: number): void {
    const state = this.#state;
    const { log } = state;
    for (let i = Math.max(log.commit + 1, this.termStart); i <= index; i++) {
      this.#uncommittedBytes -= entryBytes(log.cache.at(i)!);
    }
    const membershipWasPending = this.#changes.pending;
    state.commitThrough(index);
    if (membershipWasPending && !this.#changes.pending) this.#membershipCommitted();
  }

  #membershipCommitted(): void {
    const state = this.#state;
    const { index } = state.log.membership;
    for (const { id, incarnation } of this.#leaving) {
      if (id !== state.id) state.respond(id, { kind: "removed", index }, incarnation);
    }
    this.#leaving = [];
    if (memberOf(state.membership, state.id) !== undefined) return;
    // The leader has removed itself, so the remaining members elect a new one.
    for (const peer of this.peers.values()) {
      if (peer.state === "replicate") sendEmpty(state, peer);
    }
    this.goodbye();
    this.#transfer.start(undefined);
    state.outbox.notice({ kind: "removed", index });
    state.transitions.follow(state.term, "");
  }

  /** Updates the peers to match the current membership. */
  #followMembership(): void {
    const { membership, id, log, now, limits } = this.#state;
    for (const known of [...this.peers.keys()]) {
      if (memberOf(membership, known) === undefined) this.peers.delete(known);
    }
    for (const member of membership.members) {
      if (member.id === id) continue;
      const known = this.peers.get(member.id);
      const as = known?.incarnation || known?.heardIncarnation;
      if (known === undefined || (as && member.incarnation && as !== member.incarnation)) {
        this.peers.set(member.id, new Progress(member, log.lastIndex + 1, now, limits));
      } else {
        known.incarnation = member.incarnation;
        known.voter = member.voter;
      }
    }
  }
}
