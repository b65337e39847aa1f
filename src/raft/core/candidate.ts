/** The candidate: asks for pre-votes, then for votes, and gives up when it cannot win any more. */
import { memberOf, type NodeId, quorumOf, votersOf } from "./membership.ts";
import type { Message, PreVoteReply, VoteReply } from "./messages.ts";
import type { NodeState } from "./node_state.ts";
import type { Ticket } from "./ready.ts";
import type { CampaignKind, Grant, Role } from "./role.ts";

export class Candidate implements Role {
  readonly name: "pre-candidate" | "candidate";
  readonly #state: NodeState;
  readonly #kind: CampaignKind;
  /** The term that the candidate wants to lead. */
  readonly #term: number;
  readonly #grants: Grant[] = [];
  readonly #refusals = new Set<NodeId>();
  /** The write that holds the candidate's own vote, which counts once it is durable. */
  #ownVote: Ticket = 0;
  readonly #begun: number;
  #deadline: number;

  constructor(state: NodeState, kind: CampaignKind) {
    this.#state = state;
    this.#kind = kind;
    this.name = kind === "pre-vote" ? "pre-candidate" : "candidate";
    this.#term = state.term + 1;
    this.#begun = state.now;
    this.#deadline = state.now + this.#timeout();
  }

  /** Whether the serving leader requested this election. */
  get isTransfer(): boolean {
    return this.#kind === "transfer";
  }

  /** Sends the requests to all voters. A single voter becomes leader at once. */
  start(): void {
    const state = this.#state;
    const hint = state.leaderIsSuspected;
    if (this.name === "candidate") this.#ownVote = state.saveTerm(this.#term, state.id);
    state.reportRole();
    const { lastIndex, lastTerm } = state.log;
    for (const to of votersOf(state.membership)) {
      if (to === state.id) continue;
      const question = { lastIndex, lastTerm, hint };
      if (this.name === "pre-candidate") state.tell(to, { kind: "pre-vote", ...question });
      else state.tell(to, { kind: "vote", ...question, transfer: this.#kind === "transfer" || this.#kind === "yield" });
    }
    if (this.name === "pre-candidate") this.#grantItself();
    this.#decide();
  }

  tick(): void {
    if (this.#state.now < this.#deadline) return;
    this.#state.campaign("pre-vote");
    // A node that may no longer campaign waits as a follower.
    if (this.#state.role === this) this.#state.transitions.follow(this.#state.term, "");
  }

  step(message: Message): void {
    switch (message.kind) {
      case "append":
      case "heartbeat":
      case "snapshot announce":
        this.#state.transitions.follow(message.term, message.from);
        return this.#state.role.step(message);
      case "pre-vote reply":
        if (this.name === "pre-candidate") this.#count(message);
        return;
      case "vote reply":
        if (this.name === "candidate") this.#count(message);
        return;
      default:
    }
  }

  stored(): void {
    if (this.#ownVote === 0 || this.#state.outbox.unsavedHardState !== 0) return;
    this.#ownVote = 0;
    this.#grantItself();
    this.#decide();
  }

  flushProposals(): void {}

  /** Retries soon, because a voter may have refused only for believing in a leader that is gone. */
  campaignWithin(ticks: number): void {
    if (this.name !== "pre-candidate") return;
    // The replies need time to arrive.
    const due = Math.max(this.#state.now + ticks, this.#begun + Math.ceil(this.#state.timeouts.heartbeatInterval / 4));
    this.#deadline = Math.min(this.#deadline, due);
  }

  #timeout(): number {
    const { timeouts, random } = this.#state;
    const { electionTimeout } = timeouts;
    if (this.name === "candidate") return electionTimeout + random.below(electionTimeout);
    return this.#preVoteTimeout();
  }

  /** Pre-votes cost only messages, so they are retried sooner than votes, and soonest if the leader is suspected. */
  #preVoteTimeout(isSoonest = this.#state.leaderIsSuspected): number {
    const { timeouts, random } = this.#state;
    const { electionTimeout, heartbeatInterval } = timeouts;
    const least = isSoonest ? Math.ceil(heartbeatInterval / 4) : Math.ceil(electionTimeout / 4);
    return least + random.below(least + 1);
  }

  /** How long the candidate waits for further votes after a refusal. */
  #timeoutAfterRefusal(): number {
    const { leaderIsSuspected, suspectReplies } = this.#state;
    return this.#preVoteTimeout(leaderIsSuspected && !suspectReplies) + this.#deferTime;
  }

  /**
   * After a split vote, this node waits this much longer than the voters before it. Between distant nodes an election
   * takes longer than the random part of the timeouts, so the vote would otherwise split repeatedly.
   */
  get #deferTime(): number {
    const { membership, suspectedLeader, id, now } = this.#state;
    const turn = votersOf(membership).filter((voter) => voter !== suspectedLeader).indexOf(id);
    const roundTrip = now - this.#begun;
    return Math.max(0, turn) * 3 * roundTrip;
  }

  #grantItself(): void {
    const { id, guardUntil, guardLeader } = this.#state;
    this.#grants.push({ from: id, guardUntil, guardLeader });
  }

  #count(message: PreVoteReply | VoteReply): void {
    const state = this.#state;
    if (message.forTerm !== this.#term) return;
    const member = memberOf(state.membership, message.from);
    if (member === undefined || !member.voter) return;
    if (member.incarnation !== "" && member.incarnation !== message.incarnation) return;
    if (message.from === state.suspectedLeader) state.suspectReplies = true;
    // A granted vote stands, whatever the reply to a duplicated request says.
    if (this.#grants.some((grant) => grant.from === message.from)) return;
    if (message.reason === "granted") {
      const { from, guardTicks, guardLeader } = message;
      this.#grants.push({ from, guardUntil: state.now + guardTicks, guardLeader });
      this.#refusals.delete(from);
    } else {
      this.#refusals.add(message.from);
      // Replies come quickly, so the wait is short. It still allows for the voter's fsync.
      if (this.name === "candidate") this.#deadline = Math.min(this.#deadline, state.now + this.#timeoutAfterRefusal());
    }
    this.#decide();
  }

  #decide(): void {
    const state = this.#state;
    const voters = votersOf(state.membership);
    const granted = this.#grants.filter((grant) => voters.includes(grant.from)).length;
    if (granted >= quorumOf(voters.length)) {
      if (this.name === "candidate") return state.transitions.lead(this.#grants);
      return state.transitions.campaign("vote");
    }
    // After a refusal, the candidate does not count on a suspected leader that has not restarted.
    const refused = this.#refusals.size;
    const { suspectedLeader, suspectReplies } = state;
    const silent = refused > 0 && voters.includes(suspectedLeader) && !suspectReplies;
    const possible = voters.length - refused - (silent ? 1 : 0);
    if (this.name === "candidate" && possible < quorumOf(voters.length)) {
      // The vote is split, so the node with the shorter timeout wins the next round.
      const wait = state.timeouts.heartbeatInterval + this.#preVoteTimeout() + this.#deferTime;
      state.transitions.follow(state.term, "", wait);
    }
  }
}
