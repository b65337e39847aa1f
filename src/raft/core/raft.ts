/** One Raft node without I/O. The caller feeds it inputs and performs the work that `takeReady` returns. */
import { ApplyQueue } from "./apply_queue.ts";
import { assert } from "../../protocol/assert.ts";
import { Candidate } from "./candidate.ts";
import { handlePreVote, handleVote } from "./elections.ts";
import { Follower } from "./follower.ts";
import { BUFFERING_TICKS } from "./preferred_successor.ts";
import { Leader } from "./leader.ts";
import type { LogEnd } from "./log_end.ts";
import {
  type ChangeResult,
  isSameNode,
  memberOf,
  type MembershipChange,
  type NodeId,
  quorumOf,
  voterCount,
  votersOf,
} from "./membership.ts";
import type { Progress } from "./progress.ts";
import type { DataKind, DiskState, Entry, Goodbye, Message, Removed, RoomReport, SnapshotMark } from "./messages.ts";
import { isFromLeader } from "./messages.ts";
import { NodeState } from "./node_state.ts";
import type { CoreOptions } from "./core_options.ts";
import type { CoreRole, Fetch, Outgoing, ReadResult, ReadRound, Ready, Ticket } from "./ready.ts";
import { sendFetched } from "./replication.ts";
import type { CampaignKind, Grant } from "./role.ts";
import { isOfSameCluster } from "./cluster_identity.ts";
import { type ProposalResult, type RaftStatus, statusOf, type TransferResult } from "./status.ts";

/**
 * After any inputs, call `takeReady` and perform its work while `hasReady`. Further inputs need not wait for that work to
 * finish.
 */
export class Raft {
  readonly #state: NodeState;
  readonly #applyQueue: ApplyQueue;
  #lastRead = 0;
  #wasHandedOver = false;
  /** Entries up to this index exceed the byte limit of the trailing log. */
  #trailingAfter = 0;

  constructor(options: CoreOptions) {
    const { timeouts: { heartbeatInterval }, random } = options;
    this.#state = new NodeState(options, {
      follow: (term, leader, electionTimeout) => this.#follow(term, leader, electionTimeout),
      campaign: (kind) => this.#campaign(kind),
      campaignSoon: (instead) => this.#campaignSoon(instead),
      deferTo: (to) => this.#deferTo(to),
      lead: (grants) => this.#lead(grants),
    });
    this.#applyQueue = new ApplyQueue(this.#state);
    // The first pre-vote comes early. It is harmless if a leader exists, and saves a timeout otherwise.
    this.#state.role = new Follower(this.#state, Math.ceil(heartbeatInterval / 4) + random.below(heartbeatInterval));
  }

  /**
   * Advances the time to tick `now`, which must not decrease. Call it before `step` too, because leases count from the
   * current tick. A jump of more than half a lease counts as a stall.
   */
  tick(now: number): void {
    const state = this.#state;
    assert(now >= state.now, `tick ${now} comes after ${state.now}`);
    if (now === state.now) return;
    const stalled = now - state.now > state.timeouts.leaseTimeout / 2;
    state.now = now;
    if (stalled) this.stall();
    this.#applyQueue.tick();
    state.role.tick();
    this.#cutLog();
  }

  /** Handles a message that passed the transport's checks. */
  step(message: Message): void {
    const state = this.#state;
    if (message.to !== state.id || message.from === state.id) return;
    if (!isOfSameCluster(state, message)) return;
    if (message.expected !== "" && message.expected !== state.incarnation) return;
    if (message.kind === "pre-vote") return handlePreVote(state, message);
    if (message.kind === "vote") return handleVote(state, message);
    if (message.kind === "goodbye") return this.#goodbye(message);
    if (message.kind === "removed") return this.#removed(message);
    if (message.term < state.term) {
      if (isFromLeader(message)) return this.#correct(message);
      // A refusing voter may be in an earlier term, but its reply concerns the requested term.
      if (message.kind === "vote reply" || message.kind === "pre-vote reply") state.role.step(message);
      return;
    }
    // The term of another cluster is meaningless here.
    if ("reason" in message && message.reason === "not same cluster") return state.role.step(message);
    if (message.term > state.term) this.#follow(message.term, isFromLeader(message) ? message.from : "");
    state.role.step(message);
  }

  /** Appends one entry per payload, in order, or none. Entries of the same turn are replicated together. */
  propose(kind: DataKind, payloads: readonly Uint8Array[]): ProposalResult {
    return this.#leader?.propose(kind, payloads) ?? { kind: "refused", reason: "not leader" };
  }

  /** The writes up to `ticket` are durable. */
  stored(ticket: Ticket): void {
    const { outbox, log, role, limits } = this.#state;
    assert(ticket <= outbox.lastTicket, `write ${ticket} was never asked for`);
    outbox.stored(ticket);
    log.stored(ticket, limits.cacheBytes);
    role.stored();
  }

  /** Delivers the result of a {@link Fetch}, which is empty if nothing could be read. */
  fetched(asked: Fetch, entries: readonly Entry[]): void {
    if (asked.purpose === "") return this.#applyQueue.fetched(entries);
    const peer = this.#leader?.peers.get(asked.purpose);
    if (peer !== undefined) sendFetched(this.#state, peer, entries);
  }

  /** Everything up to `index` is applied. */
  applied(index: number): void {
    this.#applyQueue.applied(index);
  }

  /** Starts a linearizable read. Returns the number of the `ReadResult` that will carry the read index. */
  read(): number {
    const read = ++this.#lastRead;
    const leader = this.#leader;
    if (leader === undefined) this.#state.outbox.resolveRead({ read, index: undefined });
    else leader.lease.read(read);
    return read;
  }

  /**
   * Starts a round for the waiting reads that needs no heartbeats, with as few followers as a quorum needs. Returns
   * `undefined` if too few are linked and idle; the next `Ready` then has heartbeats.
   */
  startReadRound(isLinked: (id: NodeId) => boolean): ReadRound | undefined {
    const leader = this.#leader;
    return leader?.termCommitted ? leader.lease.startReadRound(isLinked) : undefined;
  }

  /** Whether this node may confirm a read round of the leader of `term`: it has voted in no later term. */
  mayConfirm(term: number): boolean {
    return term === this.#state.term;
  }

  /** A member has confirmed the read round `round` of `term`. Returns the results of reads ahead of the next `Ready`. */
  confirmRound(id: NodeId, incarnation: string, term: number, round: number): readonly ReadResult[] {
    const leader = this.#leader;
    // The reads that failed with the leadership stay in the `Ready` that reports the new role.
    if (leader === undefined) return [];
    leader.confirmRound(id, incarnation, term, round);
    return this.#state.outbox.takeReads();
  }

  /**
   * Returns the index for the reads that a member had received when it was in `term`, or `undefined` if this node is not
   * its leader. If the two are a quorum, no later leader can have been elected before those reads. Otherwise
   * {@link read} has to confirm that.
   */
  readIndexFor(id: NodeId, incarnation: string, term: number): number | "needs round" | undefined {
    return this.#leader?.readIndexFor(id, incarnation, term);
  }

  /** Sends a member the committed entries and the commit index without the usual delay. Returns whether it lacked any. */
  catchUp(id: NodeId): boolean {
    return this.#leader?.catchUp(id) ?? false;
  }

  /** Makes `target` buffer publishes, so that it will not {@link yield}. Returns whether it begins only now. */
  prepareTransfer(target: NodeId): boolean {
    return this.#leader?.prepareTransfer(target) ?? false;
  }

  /** Transfers the leadership to `target`, or to the best voter. A new target replaces the previous one. */
  transfer(target?: NodeId): TransferResult {
    return this.#leader?.transfer(target) ?? { kind: "refused", reason: "not leader" };
  }

  /** Whether the leader has named another follower as the only one that buffers publishes. */
  get skipsPublishes(): boolean {
    const { role, leader, successor, id } = this.#state;
    return role instanceof Follower && leader !== "" && successor !== "" && successor !== id;
  }

  /**
   * A new leader that did not buffer publishes transfers its leadership to the follower that did. Returns whether it
   * does.
   */
  yield(): boolean {
    const { now, id, successor, successorNamedAt } = this.#state;
    this.#state.successor = "";
    if (successor === "" || successor === id || now - successorNamedAt >= BUFFERING_TICKS) return false;
    return this.#leader?.yieldTo(successor, !this.#wasHandedOver).kind === "started";
  }

  /** Requests a membership change, which only the leader accepts. */
  changeMembership(change: MembershipChange): ChangeResult {
    return this.#leader?.requestChange(change) ?? { kind: "refused", reason: "not leader" };
  }

  /** As {@link resign}, for a node that shuts down and must not campaign again. */
  leave(): void {
    this.#state.left = true;
    this.resign();
  }

  /** If this node leads, it notifies all members and steps down. */
  resign(): void {
    const leader = this.#leader;
    if (leader === undefined) return;
    leader.goodbye();
    this.#follow(this.#state.term, "");
  }

  /**
   * A snapshot of this node is durable and verified, so older entries become removable. Entries up to `trailingAfter` do
   * not count as trailing entries.
   */
  snapshotTaken(snapshot: SnapshotMark, trailingAfter = 0): void {
    const { log } = this.#state;
    assert(
      snapshot.index <= log.applied,
      `a snapshot of ${snapshot.index} is ahead of ${log.applied}, which is applied`,
    );
    if (snapshot.index <= (log.snapshot?.index ?? 0)) return;
    log.snapshot = snapshot;
    this.#trailingAfter = trailingAfter;
    this.#cutLog();
  }

  /**
   * The snapshot requested in `Ready.install` is fetched and verified. Returns false if it is no longer needed.
   * Otherwise no entries are released for application until `snapshotInstalled` or `snapshotFailed` is called.
   */
  mayInstall(snapshot: SnapshotMark): boolean {
    const may = this.#applyQueue.mayInstall(snapshot);
    if (!may) this.#replyToAnnounce(false);
    return may;
  }

  /** The snapshot has durably replaced the state. The next `Ready` says what happens to the log. */
  snapshotInstalled(snapshot: SnapshotMark): void {
    this.#applyQueue.installed(snapshot);
    if (this.#state.role instanceof Follower) this.#state.role.restart();
    this.#replyToAnnounce(false);
  }

  /** A snapshot that the leader has announced since, and that is newer than the one being installed. */
  get newerSnapshot(): { readonly from: NodeId; readonly snapshot: SnapshotMark } | undefined {
    const { offered, installing } = this.#state;
    return offered !== undefined && offered.snapshot.index > (installing?.index ?? Infinity) ? offered : undefined;
  }

  /** After {@link mayInstall}: the installation goes on with a {@link newerSnapshot}, which is fetched and verified. */
  installInstead(snapshot: SnapshotMark): void {
    assert(this.#state.switching, "only an installation in progress changes its snapshot");
    this.#state.installing = snapshot;
  }

  /** The snapshot could not be fetched or is no longer useful. */
  snapshotFailed(): void {
    this.#applyQueue.installFailed();
    this.#replyToAnnounce(true);
  }

  /** NATS has twice reported no responders on the subject of `leader`. */
  leaderGone(leader: NodeId): void {
    const state = this.#state;
    if (leader === "" || leader !== state.leader || leader === state.id) return;
    state.suspect(leader);
    this.#campaignSoon(leader);
  }

  /** The process was paused, so the lease is void. */
  stall(): void {
    const { role, timeouts } = this.#state;
    if (role instanceof Leader) role.stalled();
    else if (role instanceof Follower) role.delay(timeouts.heartbeatInterval);
  }

  get lastIndex(): number {
    return this.#state.log.lastIndex;
  }

  get isTransferring(): boolean {
    return this.#leader?.transferring === true;
  }

  get voters(): number {
    return voterCount(this.#state.membership);
  }

  /** The number of voters that a commit needs. */
  get quorum(): number {
    return quorumOf(this.voters);
  }

  /** On a leader, the members that have responded within the lease timeout. */
  get livePeers(): Readonly<Progress>[] {
    const { now, timeouts } = this.#state;
    return this.peers.filter((peer) => peer.isLive(now, timeouts.leaseTimeout));
  }

  /** A leader's view of all other members. */
  get peers(): Readonly<Progress>[] {
    return [...this.#leader?.peers.values() ?? []];
  }

  /** Sets what this node tells its leader about its free space. */
  setRoom(room: RoomReport | undefined): void {
    this.#state.room = room;
  }

  /** A leader sends no entries to these members, and resumes with all others. */
  spare(ids: readonly NodeId[]): void {
    for (const peer of this.#leader?.peers.values() ?? []) {
      peer.isSpared = ids.includes(peer.id);
      peer.isReviewed = peer.hasReportedRoom && peer.state === "replicate";
    }
  }

  /** A leader sends its commit index to the followers now, so that they apply the same entries while it does. */
  announceCommit(): void {
    this.#leader?.announceCommit();
  }

  /** Applying an entry has taken `ticks`, up to tick `until`. The others get as long again before a timeout begins. */
  appliedSlowly(ticks: number, until: number): void {
    const { role, timeouts, now } = this.#state;
    const wait = until - now + ticks + timeouts.heartbeatTimeout;
    if (role instanceof Leader || role instanceof Follower) role.delay(wait);
  }

  /** Reports the health of this node's disk. A leader with a full disk transfers its leadership. */
  setDisk(disk: DiskState): void {
    this.#state.disk = disk;
    if (disk === "full") this.#leader?.handOver();
  }

  /** A node must not campaign while its store is behind its log. It is electable initially. */
  setElectable(electable: boolean): void {
    this.#state.electable = electable;
  }

  /**
   * Trusts the log again after the caller has compared all reachable logs, the longest of which ends at `requiredEnd`.
   * Until a leader commits an entry, this node votes for no shorter log and does not campaign with one.
   */
  trustLog(requiredEnd?: LogEnd): void {
    this.#state.distrustLog = false;
    this.#state.requiredEnd = requiredEnd;
  }

  /** Whether this node abstains from elections because its log may lack acknowledged entries. */
  get distrustsLog(): boolean {
    return this.#state.distrustLog;
  }

  /** Whether a restart must distrust the log. The caller persists this. */
  get mayLackEntries(): boolean {
    return this.#state.distrustLog || this.#state.requiredEnd !== undefined;
  }

  /** Whether `takeReady` has work. A leader decides here which entries to send. */
  get hasReady(): boolean {
    this.#state.role.flushProposals();
    return this.#applyQueue.canHandOut || this.#state.outbox.hasReady(this.#state.log);
  }

  /** Returns the work that {@link hasReady} has found. Inputs since then may be left for the next one. */
  takeReady(): Ready {
    const { log, outbox, limits, role } = this.#state;
    const committed = this.#applyQueue.handOut();
    const ready = outbox.take(log, committed);
    log.shrinkCache(limits.cacheBytes);
    // A leader's proposers wait for its state machine, but nobody waits for a follower's.
    if (role.name !== "leader") log.shrinkCache(limits.cacheBytes + 2 * limits.applyBytes, log.commit);
    return ready;
  }

  /** Drops the cached entries that are durable and released for application. */
  forgetCached(): void {
    this.#state.log.shrinkCache(0);
  }

  /** Takes the messages of the next `Ready` early. */
  takeMessages(): readonly Outgoing[] {
    return this.#state.outbox.takeMessages();
  }

  get role(): CoreRole {
    return this.#state.role.name;
  }

  get term(): number {
    return this.#state.term;
  }

  /** Empty when unknown. */
  get leader(): NodeId {
    return this.#state.leader;
  }

  /** Empty until committed. */
  get identity(): string {
    return this.#state.identity;
  }

  /** Whether the log holds an entry that removes this node and is not known to be committed. */
  get isBeingRemoved(): boolean {
    const { log, id, incarnation } = this.#state;
    const member = memberOf(log.committedMembership.membership, id);
    const stays = memberOf(log.membership.membership, id) !== undefined;
    return !stays && member !== undefined && isSameNode(member, incarnation);
  }

  /** Under light load, a waiting client benefits from every step that is taken at once instead of being batched. */
  get isLightlyLoadedLeader(): boolean {
    return this.#leader?.isCalm ?? false;
  }

  /** Whether a written entry waits for its commit, so that further entries may follow at any moment. */
  get hasEntriesInFlight(): boolean {
    return this.#state.log.written > this.#state.log.commit;
  }

  /** Whether there are entries that this node does not know to be committed. */
  get hasUncommitted(): boolean {
    return this.#state.log.lastIndex > this.#state.log.commit;
  }

  /** Whether this node may serve: it leads an established cluster and has applied its term's first entry. */
  get leading(): boolean {
    const leader = this.#leader;
    return leader !== undefined && this.#state.log.applied >= leader.termStart && leader.isEstablished;
  }

  /** Whether the previous leader transferred the leadership. Otherwise its last messages may be lost. */
  get wasHandedOver(): boolean {
    return this.#wasHandedOver;
  }

  /**
   * The tick at which the lease expires, or 0 if there is none. It is valid only while `leading`. Compare it with the
   * clock, not with the last tick.
   */
  get leaseUntil(): number {
    return this.#leader?.leaseUntil ?? 0;
  }

  status(): RaftStatus {
    return statusOf(this.#state, this.#leader, this.#applyQueue.bytes);
  }

  get #leader(): Leader | undefined {
    const { role } = this.#state;
    return role instanceof Leader ? role : undefined;
  }

  #follow(term: number, leader: NodeId, electionTimeout?: number): void {
    const state = this.#state;
    const { heartbeatTimeout } = state.timeouts;
    const led = this.#leader;
    if (term > state.term) state.saveTerm(term, "");
    if (led !== undefined) {
      led.lease.end();
      // This node's lease ends here, but an earlier leader's may last longer.
      state.guardUntil = led.lease.quietUntil;
      state.guardLeader = "";
      state.contact = -Infinity;
    }
    state.leader = leader;
    state.role = new Follower(state, electionTimeout ?? heartbeatTimeout + state.random.below(heartbeatTimeout));
    state.reportRole();
  }

  #campaign(kind: CampaignKind): void {
    const state = this.#state;
    state.leader = "";
    const candidate = new Candidate(state, kind);
    state.role = candidate;
    candidate.start();
  }

  #lead(grants: readonly Grant[]): void {
    const state = this.#state;
    this.#wasHandedOver = state.role instanceof Candidate && state.role.isTransfer;
    state.leader = state.id;
    state.suspectedLeader = "";
    const leader = new Leader(state, grants);
    state.role = leader;
    state.reportRole();
    leader.start();
  }

  /** Nodes with the same hint campaign one after another in membership order, so that they do not split the vote. */
  #campaignSoon(instead: NodeId): void {
    const { role, timeouts, membership, id } = this.#state;
    const turn = votersOf(membership).filter((voter) => voter !== instead).indexOf(id);
    const ticks = Math.max(0, turn) * Math.ceil(timeouts.heartbeatInterval / 3);
    if (role instanceof Follower || role instanceof Candidate) role.campaignWithin(ticks);
  }

  /** Simultaneous candidates split the vote. A node defers only once per leader, because `to` may be unable to win. */
  #deferTo(to: NodeId): void {
    const state = this.#state;
    const { role, membership, id, timeouts } = state;
    if (state.hasDeferred || !state.leaderIsSuspected) return;
    const election = Math.ceil(timeouts.heartbeatInterval / 2);
    const voters = votersOf(membership);
    if (role instanceof Follower) role.delay(election);
    else if (role.name !== "pre-candidate" || voters.indexOf(to) > voters.indexOf(id)) return;
    else this.#follow(state.term, "", election);
    state.hasDeferred = true;
  }

  /** Sends this node's higher term to a stale leader, which then steps down. */
  #correct(message: Message): void {
    this.#state.respond(message.from, this.#state.heartbeatReply(0, -1));
  }

  #goodbye(message: Goodbye): void {
    const state = this.#state;
    if (message.term < state.term || message.from !== state.leader) return;
    state.guardUntil = Math.min(state.guardUntil, state.now + message.guardTicks);
    state.guardLeader = "";
    state.contact = -Infinity;
    state.suspect(message.from);
    this.#campaignSoon(message.from);
  }

  #removed(message: Removed): void {
    const state = this.#state;
    if (message.index <= state.log.membership.index) return;
    state.outbox.noticeOnce("removed", { kind: "removed", index: message.index });
  }

  /** Reports the result of the installation to the leader. */
  #replyToAnnounce(failed: boolean): void {
    const { leader, id } = this.#state;
    if (leader !== "" && leader !== id) this.#state.replyToAnnounce(leader, failed);
  }

  /** Compacts the entries that the snapshot covers and no follower needs. */
  #cutLog(): void {
    const { log, limits, outbox, switching } = this.#state;
    if (log.snapshot === undefined || switching) return;
    const trailingAfter = Math.max(log.lastIndex - limits.trailingEntries, this.#trailingAfter);
    const compactable = Math.min(log.snapshot.index, trailingAfter, log.applied, log.durable);
    if (compactable <= log.baseIndex) return;
    const through = this.#leader?.neededFrom(compactable) ?? compactable;
    if (through <= log.baseIndex) return;
    // Each compaction costs an fsync, so small ones are skipped.
    const isWorthIt = through === log.snapshot.index || through === this.#trailingAfter ||
      through - log.baseIndex >= limits.trailingEntries / 8;
    if (!isWorthIt) return;
    log.cutThrough(through);
    outbox.cutLog(through);
  }
}
