/** The follower appends the leader's entries, acknowledges durable ones, and campaigns when the leader is silent. */
import { assert } from "../../protocol/assert.ts";
import type { Append, Heartbeat, Message, SnapshotAnnounce } from "./messages.ts";
import type { NodeId } from "./membership.ts";
import type { NodeState } from "./node_state.ts";
import type { Role } from "./role.ts";

export class Follower implements Role {
  readonly name = "follower";
  readonly #state: NodeState;
  /** The ticks of silence after which the follower campaigns. */
  readonly #electionTimeout: number;
  /** The follower does not campaign before this tick. */
  #earliest: number;
  /** The log is known to match the current leader's up to this index. */
  #verified: number;
  /** The last match index reported to the leader. */
  #acknowledged = 0;
  /** The leader's highest commit index since the comparison was requested, or -1 before its first reply. */
  #leaderCommit = -1;

  /** The follower campaigns after `electionTimeout` ticks without a message from a leader. */
  constructor(state: NodeState, electionTimeout: number) {
    this.#state = state;
    this.#electionTimeout = electionTimeout;
    this.#earliest = state.now + electionTimeout;
    this.#verified = state.log.commit;
  }

  tick(): void {
    const state = this.#state;
    if (state.now < Math.max(this.#earliest, state.contact + this.#electionTimeout)) return;
    this.#earliest = state.now + this.#electionTimeout;
    state.campaign("pre-vote");
    // The short timeout of a start may end between two heartbeats.
    if (state.role === this && !state.leaderIsAlive) this.#forgetLeader();
  }

  /** A node that may not campaign forgets the silent leader, so that the membership watch surveys the cluster. */
  #forgetLeader(): void {
    if (this.#state.leader === "") return;
    this.#state.leader = "";
    this.#state.reportRole();
  }

  /** Campaigns within `ticks`, regardless of earlier contact with a leader. */
  campaignWithin(ticks: number): void {
    const { now, contact } = this.#state;
    const due = Math.max(this.#earliest, contact + this.#electionTimeout);
    this.#state.contact = Math.min(contact, now - this.#electionTimeout);
    this.#earliest = due > now ? Math.min(due, now + ticks) : now + ticks;
  }

  /** Postpones the campaign by at least `ticks`, so that messages which arrived during a stall are read first. */
  delay(ticks: number): void {
    this.#earliest = Math.max(this.#earliest, this.#state.now + ticks);
  }

  /** Forgets which entries matched the leader's, because the leader or the log has changed. */
  restart(): void {
    this.#verified = this.#state.log.commit;
  }

  step(message: Message): void {
    switch (message.kind) {
      case "append":
        this.#state.recordLeaderContact(message.from);
        return this.#append(message);
      case "heartbeat":
        this.#state.recordLeaderContact(message.from);
        return this.#heartbeat(message);
      case "snapshot announce":
        this.#state.recordLeaderContact(message.from);
        return this.#announce(message);
      case "timeout now":
        if (message.from !== this.#state.leader) return;
        // The sender has given up its lease, so there is nothing to wait for.
        return this.#state.campaign(message.unfinished ? "yield" : "transfer");
      default:
        // These are late replies to requests from an earlier role.
    }
  }

  stored(): void {
    this.#trustAgain();
    if (this.#durableMatch() > this.#acknowledged) this.#acknowledge();
  }

  flushProposals(): void {}

  #append(message: Append): void {
    const { log } = this.#state;
    const { prevIndex, prevTerm, entries } = message;
    if (!isWellFormed(message)) return;
    if (prevIndex > log.commit && log.termAt(prevIndex) !== prevTerm) {
      return this.#refuse(message.from, prevIndex, message.sequence);
    }
    const last = prevIndex + entries.length;
    let written = false;
    for (const entry of entries) {
      if (entry.index <= log.commit) continue;
      const held = log.termAt(entry.index);
      if (held === entry.term) continue;
      if (held !== undefined) this.#takeBack(entry.index);
      log.append(entry);
      if (entry.kind === "membership") this.#state.outbox.changeMembership(log.membership);
      written = true;
    }
    this.#verified = Math.max(this.#verified, last);
    // The message proves a match only up to `last`; entries after it may be stale.
    this.#state.commitThrough(Math.min(message.commit, last));
    if (message.comparison === this.#state.comparison) {
      this.#leaderCommit = Math.max(this.#leaderCommit, message.commit);
    }
    this.#trustAgain();
    if (!written) this.#acknowledge();
  }

  #takeBack(index: number): void {
    const { log, outbox } = this.#state;
    const before = log.membership;
    log.truncateFrom(index);
    this.#verified = Math.min(this.#verified, index - 1);
    if (log.membership !== before) outbox.changeMembership(log.membership);
  }

  /** Refuses an append whose previous entry is missing or has another term, and tells the leader where to retry. */
  #refuse(leader: NodeId, prevIndex: number, sequence: number): void {
    const { log, disk, comparison } = this.#state;
    const conflictTerm = log.termAt(prevIndex) ?? 0;
    this.#state.respond(leader, {
      kind: "append refusal",
      sequence,
      comparison: sequence === 0 ? comparison : 0,
      prevIndex,
      conflictTerm,
      conflictIndex: conflictTerm === 0 ? log.lastIndex + 1 : log.firstOfRun(prevIndex),
      // The leader may count only on entries that are durable and known to match.
      lastIndex: sequence === 0 ? this.#durableMatch() : log.lastIndex,
      disk,
    });
  }

  #heartbeat(message: Heartbeat): void {
    const state = this.#state;
    const { log, outbox } = state;
    const { commit, commitTerm } = message;
    state.learnSuccessor(message.successor);
    const held = log.termAt(commit);
    const differs = held !== undefined && commitTerm !== 0 && held !== commitTerm;
    if ((commit > log.lastIndex || differs) && message.expected === state.incarnation) {
      // A heartbeat commits only what this node has acknowledged, so the disk has lost entries.
      state.distrust();
      this.#leaderCommit = -1;
      const last = differs ? Math.min(log.firstOfRun(commit) - 1, log.lastIndex) : log.lastIndex;
      outbox.noticeOnce("log lost", { kind: "log lost", peer: state.id, last, acknowledged: commit });
    }
    // Equal terms imply equal entries. Without that check, the leader could be wrong about a disk that was rolled back.
    if (held === commitTerm) state.commitThrough(commit);
    // A node with a distrusted log requests a comparison, because the leader's match index may predate the loss.
    if (state.distrustLog && this.#leaderCommit < 0) this.#refuse(message.from, log.lastIndex + 1, 0);
    state.respond(message.from, state.heartbeatReply(message.round, message.sentAt));
  }

  /**
   * Trusts the log again once it durably holds everything that the leader had committed after the comparison was
   * requested. The leader must have committed an entry of its own term, because until then its commit index may be
   * after its predecessors'.
   */
  #trustAgain(): void {
    const { log, distrustLog, term } = this.#state;
    if (!distrustLog || this.#leaderCommit < 0 || log.termAt(log.commit) !== term) return;
    if (Math.min(this.#durableMatch(), log.commit) >= this.#leaderCommit) this.#state.distrustLog = false;
  }

  #announce(message: SnapshotAnnounce): void {
    const state = this.#state;
    const { log } = state;
    const { snapshot } = message;
    // A snapshot covers only committed entries, so matching entries in this log are committed too.
    if (log.termAt(snapshot.index) === snapshot.term) state.commitThrough(snapshot.index);
    if (snapshot.index <= log.commit) return state.replyToAnnounce(message.from, false);
    state.offered = state.installing === undefined ? undefined : { from: message.from, snapshot };
    if (state.installing !== undefined) return;
    state.installing = snapshot;
    state.outbox.install(message.from, snapshot);
  }

  #durableMatch(): number {
    return Math.min(this.#verified, this.#state.log.durable);
  }

  #acknowledge(): void {
    const state = this.#state;
    if (state.leader === "" || state.leader === state.id) return;
    const match = this.#durableMatch();
    assert(match <= state.log.durable, "only what is durable is acknowledged");
    this.#acknowledged = match;
    state.respond(state.leader, { kind: "append reply", match, disk: state.disk });
  }
}

/** Whether the entries have consecutive indexes and non-decreasing terms, as a leader's always do. */
function isWellFormed({ prevIndex, prevTerm, term, entries }: Append): boolean {
  let before = prevTerm;
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]!;
    if (entry.index !== prevIndex + 1 + i || entry.term < before) return false;
    before = entry.term;
  }
  return before <= term;
}
