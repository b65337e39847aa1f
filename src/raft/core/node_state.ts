/** The state that all roles share: identity, term, vote, log, leader and time. */
import type { CampaignKind, Role, Transitions } from "./role.ts";
import { RaftLog } from "./log.ts";
import { isUpToDate, type LogEnd } from "./log_end.ts";
import { isSameNode, memberOf, type Membership, type NodeId } from "./membership.ts";
import type { Body, DiskState, Message, RoomReport, SnapshotMark } from "./messages.ts";
import {
  type CoreOptions,
  foundersMembership,
  type RaftLimits,
  type RaftTimeouts,
  type RandomSource,
} from "./core_options.ts";
import { Outbox } from "./outbox.ts";
import type { CoreRole, Ticket } from "./ready.ts";

export class NodeState {
  readonly id: NodeId;
  readonly incarnation: string;
  /** The sorted initial list, joined with commas. */
  readonly founders: string;
  readonly timeouts: RaftTimeouts;
  readonly limits: RaftLimits;
  readonly random: RandomSource;
  readonly newIdentity: string;
  readonly log: RaftLog;
  readonly outbox: Outbox;
  readonly transitions: Transitions;

  now: number;
  term: number;
  vote: NodeId;
  /** The current leader, which may be this node. Empty if unknown. */
  leader: NodeId = "";
  /** Empty until committed. */
  identity: string;
  /** The constructor of {@link Raft} sets it. */
  role!: Role;

  /** The tick of the last message from a valid leader. */
  contact = -Infinity;
  /** An earlier leader's lease may last until this tick. */
  guardUntil: number;
  /** The holder of that lease, whose own vote ends it. Empty if no single vote does. */
  guardLeader: NodeId = "";
  /** A leader that this node suspects to be gone. */
  suspectedLeader: NodeId = "";
  /**
   * The only follower that has to buffer publishes, as last named by the leader. If it is empty, all followers have to.
   */
  successor: NodeId = "";
  successorNamedAt = -Infinity;
  /** This node has deferred to another candidate since its last contact with a leader. */
  hasDeferred = false;
  /** The suspected leader has restarted and responds again. */
  suspectReplies = false;

  /**
   * The number of the last append to any member. It never restarts, so a member that rejoins cannot match an old reply.
   */
  lastSequence = 0;
  electable = true;
  /** The log may lack acknowledged entries, so this node neither votes nor campaigns. */
  distrustLog = false;
  /** The end of the longest log, after a majority has lost entries. No node with a shorter log may lead. */
  requiredEnd: LogEnd | undefined;
  /** Identifies the comparison that a distrusted node requests. Appends that do not echo it prove nothing. */
  comparison = 0;
  /** This node is shutting down. */
  left = false;
  disk: DiskState = "ok";
  room: RoomReport | undefined;
  /** The last announcement that arrived while another snapshot was being installed. */
  offered: { readonly from: NodeId; readonly snapshot: SnapshotMark } | undefined;
  /** The snapshot that the caller is fetching, or switching to. */
  installing: SnapshotMark | undefined;
  /** The state is being replaced, so no entries may be released for application. */
  switching = false;
  /** Entries to apply have been requested from disk. */
  fetchingToApply = false;

  constructor(options: CoreOptions, transitions: Transitions) {
    const founders = foundersMembership(options.founders);
    this.id = options.id;
    this.incarnation = options.incarnation;
    this.founders = founders.members.map((member) => member.id).join(",");
    this.timeouts = options.timeouts;
    this.limits = options.limits;
    this.random = options.random;
    this.newIdentity = options.newIdentity;
    this.log = new RaftLog(options.log, { index: 0, membership: founders }, options.applied);
    this.outbox = new Outbox(this.log.commit);
    this.transitions = transitions;
    this.now = options.now;
    this.term = options.hardState.term;
    this.vote = options.hardState.vote;
    this.identity = options.identity;
    if (options.distrustLog) this.distrust();
    // After an interrupted write, the log may be durable while the term is not. No vote was given in that term.
    if (this.log.lastTerm > this.term) this.saveTerm(this.log.lastTerm, "");
    // This node may have extended a leader's lease just before it restarted.
    this.guardUntil = this.term > 0 ? this.now + this.leaseGuard : -Infinity;
  }

  /** Marks the log as distrusted. */
  distrust(): void {
    this.distrustLog = true;
    this.comparison = 1 + this.random.below(2 ** 31);
  }

  get membership(): Membership {
    return this.log.membership.membership;
  }

  /**
   * How long a leader's lease may last after a contact with it. Clocks may drift by a tenth. Up to one tick is lost to
   * rounding when the contact is recorded, and another when the remainder is reported to a candidate.
   */
  get leaseGuard(): number {
    return Math.ceil(this.timeouts.leaseTimeout * 1.1) + 2;
  }

  /** The remaining ticks of any lease that this node knows of. */
  get guardTicks(): number {
    return Math.max(0, this.guardUntil - this.now);
  }

  /** Whether a leader was in contact within the minimum election timeout. */
  get leaderIsAlive(): boolean {
    return this.role.name === "leader" || this.contact + this.timeouts.heartbeatTimeout > this.now;
  }

  /** Whether this node suspects that its last leader is gone. */
  get leaderIsSuspected(): boolean {
    return this.suspectedLeader !== "" && (this.suspectedLeader === this.leader || this.leader === "");
  }

  /** Records the suspicion that `leader` is gone. */
  suspect(leader: NodeId): void {
    this.suspectedLeader = leader;
    this.suspectReplies = false;
  }

  /** Sets and saves the term and the vote; returns the ticket of that write. */
  saveTerm(term: number, vote: NodeId): Ticket {
    this.term = term;
    this.vote = vote;
    return this.outbox.save({ term, vote });
  }

  /** Records a message from the leader of the current term. */
  recordLeaderContact(leader: NodeId): void {
    this.contact = this.now;
    this.hasDeferred = false;
    this.suspectedLeader = "";
    this.guardUntil = this.now + this.leaseGuard;
    this.guardLeader = leader;
    if (this.leader === leader) return;
    this.successor = "";
    this.leader = leader;
    this.reportRole();
  }

  /** Records the preferred successor that the leader has named. */
  learnSuccessor(successor: NodeId): void {
    this.successor = successor;
    this.successorNamedAt = this.now;
  }

  reportRole(): void {
    this.outbox.changeRole({ role: this.role.name as CoreRole, term: this.term, leader: this.leader });
  }

  heartbeatReply(round: number, sentAt: number): Body {
    const { log, disk, room, installing } = this;
    const { index = 0, term = 0 } = installing ?? {};
    return {
      ...{ kind: "heartbeat reply", round, sentAt, disk },
      ...{ applied: log.applied, installing: index, installingTerm: term },
      ...(room !== undefined && { room }),
    };
  }

  /** Reports the result of an announced snapshot to the leader `to`. */
  replyToAnnounce(to: NodeId, failed: boolean): void {
    const { commit, durable } = this.log;
    this.respond(to, { kind: "snapshot reply", match: Math.min(commit, durable), failed });
  }

  /** Sends a request to a member's bound incarnation. */
  tell(to: NodeId, body: Body): void {
    this.#send(to, memberOf(this.membership, to)?.incarnation ?? "", body);
  }

  /** Sends a reply, or a message to a node that is not a member. */
  respond(to: NodeId, body: Body, expected = ""): void {
    this.#send(to, expected, body);
  }

  #send(to: NodeId, expected: string, body: Body): void {
    const hasIdentity = this.identity !== "";
    this.outbox.send({
      ...body,
      from: this.id,
      incarnation: this.incarnation,
      to,
      expected,
      term: this.term,
      identity: hasIdentity ? this.identity : this.log.identityInLog,
      founders: hasIdentity ? "" : this.founders,
    } as Message);
  }

  /** Returns the other members, including learners. */
  peers(): NodeId[] {
    return this.membership.members.filter((member) => member.id !== this.id).map((member) => member.id);
  }

  #isVoterIn(membership: Membership): boolean {
    const self = memberOf(membership, this.id);
    return self !== undefined && self.voter && isSameNode(self, this.incarnation);
  }

  /**
   * A voter may still campaign while its removal is uncommitted, because the others may be unable to elect anyone else.
   */
  get canCampaign(): boolean {
    if (!this.electable || this.distrustLog || this.left || this.installing !== undefined) return false;
    if (!this.reachesRequiredEnd(this.log.lastIndex, this.log.lastTerm)) return false;
    if (this.#isVoterIn(this.membership)) return true;
    const { log } = this;
    const before = log.membership.index > log.commit ? log.previousMembership : undefined;
    return before !== undefined && this.#isVoterIn(before.membership);
  }

  /** Whether a log that ends with this entry reaches {@link requiredEnd}. */
  reachesRequiredEnd(index: number, term: number): boolean {
    return this.requiredEnd === undefined || isUpToDate({ index, term }, this.requiredEnd);
  }

  /** Advances the commit index, which never decreases. */
  commitThrough(index: number): void {
    const { log } = this;
    if (index <= log.commit) return;
    log.commit = index;
    // A leader has committed in this term, so its log supersedes the result of the comparison.
    if (log.termAt(index) === this.term) this.requiredEnd = undefined;
    if (this.identity === "" && log.identityIndex > 0 && log.identityIndex <= index) {
      this.learnIdentity(log.identityInLog);
    }
  }

  learnIdentity(identity: string): void {
    if (identity === "" || this.identity !== "") return;
    this.identity = identity;
    this.outbox.learnIdentity(identity);
  }

  /** Campaigns if this node is eligible. */
  campaign(kind: CampaignKind): void {
    if (this.canCampaign) this.transitions.campaign(kind);
  }
}
