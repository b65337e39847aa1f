/** Handles pre-vote and vote requests, in every role. */
import { memberOf } from "./membership.ts";
import type { PreVote, PreVoteReply, Vote, VoteReason, VoteReply } from "./messages.ts";
import type { NodeState } from "./node_state.ts";

/** Replies to a pre-vote without changing the term or the vote. */
export function handlePreVote(state: NodeState, message: PreVote): void {
  const reason = preVoteReason(state, message);
  if (reason === "leader known" && message.hint && state.leader !== state.id) {
    state.outbox.notice({ kind: "check leader", leader: state.leader });
  }
  respond(state, message, "pre-vote reply", message.term + 1, reason);
  if (reason === "granted") state.transitions.deferTo(message.from);
  // The sender cannot win this node's vote, so this node campaigns itself.
  if (reason === "log older") state.transitions.campaignSoon(message.from);
}

function preVoteReason(state: NodeState, message: PreVote): VoteReason {
  const ineligible = ineligibleReason(state, message);
  if (ineligible !== undefined) return ineligible;
  if (state.leaderIsAlive && !(message.hint && state.leaderIsSuspected)) return "leader known";
  const wanted = message.term + 1;
  const voted = wanted < state.term || (wanted === state.term && state.vote !== "" && state.vote !== message.from);
  if (voted) return "voted";
  return hasUpToDateLog(state, message) ? "granted" : "log older";
}

/** Replies to a vote request. A granted vote is durable before the reply is sent. */
export function handleVote(state: NodeState, message: Vote): void {
  respond(state, message, "vote reply", message.term, voteReason(state, message));
}

function voteReason(state: NodeState, message: Vote): VoteReason {
  if (message.term < state.term) return "voted";
  const ineligible = ineligibleReason(state, message);
  if (ineligible !== undefined) return ineligible;
  const waived = message.transfer || (message.hint && state.leaderIsSuspected);
  if (state.leaderIsAlive && !waived) return "leader known";
  if (message.term > state.term) state.transitions.follow(message.term, "");
  if (state.vote !== "" && state.vote !== message.from) return "voted";
  if (!hasUpToDateLog(state, message)) return "log older";
  if (state.vote === "") state.saveTerm(state.term, message.from);
  return "granted";
}

/** Addresses the reply to the incarnation that sent the request. */
function respond(
  state: NodeState,
  question: PreVote | Vote,
  kind: (PreVoteReply | VoteReply)["kind"],
  forTerm: number,
  reason: VoteReason,
): void {
  const { guardTicks, guardLeader } = state;
  state.respond(question.from, { kind, reason, forTerm, guardTicks, guardLeader }, question.incarnation);
  if (reason !== "granted") notifyIfRemoved(state, question);
}

function hasUpToDateLog(state: NodeState, { lastIndex, lastTerm }: PreVote | Vote): boolean {
  return state.log.isUpToDate(lastIndex, lastTerm) && state.reachesRequiredEnd(lastIndex, lastTerm);
}

/**
 * Returns why this node must not vote at all. A node that knows the cluster's identity votes only for candidates whose
 * logs contain it. A wiped node receives no requests, because they are addressed to the member's incarnation.
 */
function ineligibleReason(state: NodeState, message: PreVote | Vote): VoteReason | undefined {
  if (state.distrustLog) return "distrusted";
  if (state.identity !== "" && message.identity !== state.identity) return "not same cluster";
  return isMemberAsked(state, message) ? undefined : "blank";
}

/**
 * Whether this node is certainly the member that the request is meant for. If the candidate does not know that member's
 * incarnation, only the voter's own log can tell. Founders trust each other while the cluster forms, but not a cluster
 * that formed without them, so a late founder votes only after a leader has contacted it.
 */
function isMemberAsked(state: NodeState, message: PreVote | Vote): boolean {
  if (message.expected === state.incarnation || state.log.hasBound(state.id, state.incarnation)) return true;
  const self = memberOf(state.membership, state.id);
  if (state.founders === "" || self === undefined || self.incarnation !== "") return false;
  const established = message.identity !== "" && message.founders === "";
  return !established || message.identity === (state.identity || state.log.identityInLog);
}

/**
 * Notifies a node that a committed entry which it lacks has removed it. A node that was replaced by another incarnation
 * is not notified, because it may ask to join again.
 */
function notifyIfRemoved(state: NodeState, message: PreVote | Vote): void {
  const { index, membership } = state.log.committedMembership;
  if (state.identity === "" || message.identity !== state.identity || message.lastIndex >= index) return;
  if (memberOf(membership, message.from) !== undefined) return;
  state.respond(message.from, { kind: "removed", index }, message.incarnation);
}
