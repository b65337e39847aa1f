/** What a node is and knows whatever its role: who it is, its term and vote, its log, its leader, the time. */
import type { CampaignKind, Role, Transitions } from "./role.ts";
import { RaftLog } from "./log.ts";
import { isUpToDate, type LogEnd } from "./log_end.ts";
import { isSameNode, memberOf, type Membership, type NodeId } from "./membership.ts";
import type { Body, DiskState, Message, SnapshotMark } from "./messages.ts";
import {
  type Chance,
  type CoreOptions,
  foundersMembership,
  type RaftLimits,
  type RaftTimeouts,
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
  readonly random: Chance;
  readonly newIdentity: string;
  readonly log: RaftLog;
  readonly outbox: Outbox;
  readonly transitions: Transitions;

  now: number;
  term: number;
  vote: NodeId;
  /** Empty when unknown; itself when it leads. */
  leader: NodeId = "";
  /** Empty until committed. */
  identity: string;
  /** Once the constructor of {@link Raft} is done, always set. */
  role!: Role;

  /** The tick of the last word from a valid leader. */
  contact = -Infinity;
  /** Until this tick the lease of an earlier leader may run... */
  guardUntil: number;
  /** ...which is this one's, and ends when it votes for a node; empty: no node's word ends it. */
  guardLeader: NodeId = "";
  /** A leader of whom this node has reason to think that it is gone. */
  suspectedLeader: NodeId = "";
  /** Who hears for all others what clients publish, as the last leader said last; empty: everybody has to. */
  successor: NodeId = "";
  successorNamedAt = -Infinity;
  /** This node let another one stand for election since it heard a leader. */
  gaveWay = false;
  /** Somebody answers under the name of the leader that is thought to be gone: it was started again. */
  suspectAnswers = false;

  /** Of the last append sent, to whomever: a member that left and came back must not take an old answer for a new one. */
  lastSequence = 0;
  electable = true;
  /** The log may lack entries that were acknowledged: no votes, no campaigns. */
  distrustLog = false;
  /** Where most had lost something: how the longest log of all members ends. Nobody with a shorter one is to lead. */
  requiredEnd: LogEnd | undefined;
  /** Names the comparison that this node asks for while its log is not trusted: what leaders sent before does not count. */
  comparison = 0;
  /** This node said goodbye. */
  left = false;
  disk: DiskState = "ok";
  /** The snapshot that the caller is fetching, or switching to. */
  installing: SnapshotMark | undefined;
  /** Nothing may be handed out to be applied: the state is being replaced. */
  switching = false;
  /** Entries to apply were asked back from disk. */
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
    // Of a write that was cut short the log may have reached the disk and the term not: no vote was given in it yet.
    if (this.log.lastTerm > this.term) this.saveTerm(this.log.lastTerm, "");
    // Before its restart this node may have promised a leader its lease, and forgotten it.
    this.guardUntil = this.term > 0 ? this.now + this.leaseGuard : -Infinity;
  }

  /** From now on the log is not trusted. */
  distrust(): void {
    this.distrustLog = true;
    this.comparison = 1 + this.random.below(2 ** 31);
  }

  get membership(): Membership {
    return this.log.membership.membership;
  }

  /**
   * For how long a leader's lease may run after a contact with it. Clocks may drift by a tenth; and the tick that is
   * known may be almost over twice: when the contact is noted, and when what is left of it is told to a candidate.
   */
  get leaseGuard(): number {
    return Math.ceil(this.timeouts.leaseTimeout * 1.1) + 2;
  }

  /** How long a lease may still run that this node knows of. */
  get guardTicks(): number {
    return Math.max(0, this.guardUntil - this.now);
  }

  /** A live leader was heard within the minimum election timeout. */
  get leaderIsAlive(): boolean {
    return this.role.name === "leader" || this.contact + this.timeouts.heartbeatTimeout > this.now;
  }

  /** It is hinted that the leader this node heard is gone. */
  get leaderIsSuspected(): boolean {
    return this.suspectedLeader !== "" && (this.suspectedLeader === this.leader || this.leader === "");
  }

  /** It is hinted that `leader`, which this node heard, is gone. */
  suspect(leader: NodeId): void {
    this.suspectedLeader = leader;
    this.suspectAnswers = false;
  }

  /** Sets and saves the term and the vote; returns the ticket of that write. */
  saveTerm(term: number, vote: NodeId): Ticket {
    this.term = term;
    this.vote = vote;
    return this.outbox.save({ term, vote });
  }

  /** A word from `leader`, valid in the present term. */
  recordLeaderContact(leader: NodeId): void {
    this.contact = this.now;
    this.gaveWay = false;
    this.suspectedLeader = "";
    this.guardUntil = this.now + this.leaseGuard;
    this.guardLeader = leader;
    if (this.leader === leader) return;
    this.successor = "";
    this.leader = leader;
    this.reportRole();
  }

  /** The leader says who hears what clients publish. */
  learnSuccessor(successor: NodeId): void {
    this.successor = successor;
    this.successorNamedAt = this.now;
  }

  reportRole(): void {
    this.outbox.changeRole({ role: this.role.name as CoreRole, term: this.term, leader: this.leader });
  }

  heartbeatReply(round: number, sentAt: number): Body {
    const { log, disk, installing } = this;
    const { index = 0, term = 0 } = installing ?? {};
    return {
      ...{ kind: "heartbeat reply", round, sentAt, disk },
      ...{ applied: log.applied, installing: index, installingTerm: term },
    };
  }

  /** Tells the leader that `to` is how an announced snapshot was dealt with. */
  replyToAnnounce(to: NodeId, failed: boolean): void {
    const { commit, durable } = this.log;
    this.answer(to, { kind: "snapshot reply", match: Math.min(commit, durable), failed });
  }

  /** Tells a member something, of its own accord. */
  tell(to: NodeId, body: Body): void {
    this.#send(to, memberOf(this.membership, to)?.incarnation ?? "", body);
  }

  /** Answers the process that asked, or tells one that is no member. */
  answer(to: NodeId, body: Body, expected = ""): void {
    this.#send(to, expected, body);
  }

  #send(to: NodeId, expected: string, body: Body): void {
    const settled = this.identity !== "";
    this.outbox.send({
      ...body,
      from: this.id,
      incarnation: this.incarnation,
      to,
      expected,
      term: this.term,
      identity: settled ? this.identity : this.log.identityInLog,
      founders: settled ? "" : this.founders,
    } as Message);
  }

  /** The other members, learners too. */
  peers(): NodeId[] {
    return this.membership.members.filter((member) => member.id !== this.id).map((member) => member.id);
  }

  #isVoterIn(membership: Membership): boolean {
    const self = memberOf(membership, this.id);
    return self !== undefined && self.voter && isSameNode(self, this.incarnation);
  }

  /**
   * Whether it may stand for election. A voter whose removal is not committed yet still may: the others may be
   * unable to elect another node.
   */
  get canCampaign(): boolean {
    if (!this.electable || this.distrustLog || this.left || this.installing !== undefined) return false;
    if (!this.reachesRequiredEnd(this.log.lastIndex, this.log.lastTerm)) return false;
    if (this.#isVoterIn(this.membership)) return true;
    const { log } = this;
    const before = log.membership.index > log.commit ? log.previousMembership : undefined;
    return before !== undefined && this.#isVoterIn(before.membership);
  }

  /** Whether a node whose log ends with this entry may lead as far as this node knows of other logs than its own. */
  reachesRequiredEnd(index: number, term: number): boolean {
    return this.requiredEnd === undefined || isUpToDate({ index, term }, this.requiredEnd);
  }

  /** Raises the commit index, which never sinks, and draws the consequences. */
  commitThrough(index: number): void {
    const { log } = this;
    if (index <= log.commit) return;
    log.commit = index;
    // A leader that commits has been elected: this log goes by that one's from now on.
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

  /** Campaigns if it may. */
  campaign(kind: CampaignKind): void {
    if (this.canCampaign) this.transitions.campaign(kind);
  }
}
