/**
 * Decides who may lead when so many logs are distrusted that no leader can be elected to repair them. The members compare
 * their logs, the longest one leads, and entries that it lacks are lost.
 *
 * After a power loss without fsync, absent members are awaited for a limited time. A node that lost fsynced entries
 * awaits them indefinitely, because an absent member may hold the only copy of an acknowledged entry.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { Millis } from "../../protocol/units.ts";
import { isUpToDate, type LogEnd, quorumOf, votersOf } from "../core/mod.ts";
import type { RaftDirectory } from "../disk/mod.ts";
import type { Discovery, Presence } from "../members/mod.ts";
import type { RaftNode } from "../node/mod.ts";

export interface LogComparisonDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly discovery: Discovery;
  readonly node: RaftNode;
  readonly directory: RaftDirectory;
  stopped(): boolean;
}

const SURVEY_DURATION: Millis = 200;
/** How long members that are not there are waited for; after twice as long any log will do. */
const ABSENCE_TIMEOUT: Millis = 30_000;

export class LogComparison {
  readonly #deps: LogComparisonDependencies;
  readonly #startedAt: Millis;
  /** No log that is shorter than the longest may lead. */
  #mustBeLongest = false;
  #hasReportedWait = false;

  constructor(deps: LogComparisonDependencies) {
    this.#deps = deps;
    this.#startedAt = deps.clock.now();
  }

  /** For a node that does not trust its log; does nothing while there is a leader. */
  async run(): Promise<void> {
    const { node, discovery, stopped } = this.#deps;
    if (node.raft.leader !== "") return;
    const found = await discovery.survey(SURVEY_DURATION);
    if (stopped() || node.raft.leader !== "" || !node.raft.distrustsLog) return;
    const voters = votersOf(node.raft.status().membership.membership);
    this.#compare(voters, [...found.values()].filter((one) => voters.includes(one.nodeId)));
  }

  /** The node with the longest log may be gone for good. */
  endWaiting(): void {
    const { node, clock, directory } = this.#deps;
    if (directory.member.lostSynced === true) return;
    if (!this.#mustBeLongest || clock.now() - this.#startedAt < 2 * ABSENCE_TIMEOUT) return;
    this.#mustBeLongest = false;
    if (node.raft.leader === "" && !node.raft.distrustsLog) node.update((raft) => raft.trustLog());
  }

  #compare(voters: readonly string[], others: readonly Presence[]): void {
    const { node, clock, log, directory } = this.#deps;
    // A node that does not know the cluster cannot vote for one that does.
    const trusted = others.filter((one) => !one.distrusted && one.identity !== "").length;
    const present = others.length + 1;
    if (trusted >= quorumOf(voters.length) || present < quorumOf(voters.length)) return;
    const lostSynced = directory.member.lostSynced === true;
    if (present < voters.length) {
      if (lostSynced) return this.#reportWait(voters, others);
      if (clock.now() - this.#startedAt < ABSENCE_TIMEOUT) return;
    }
    const cause = lostSynced
      ? "too many members have lost synced log entries"
      : "the machines of most members were restarted while the log was not synced";
    log.error(
      `${cause}: the longest log of ${present} members goes on, and messages that were acknowledged may be lost`,
    );
    const ends = [directory.wal, ...others].map(endOf);
    const longest = ends.reduce((one, other) => isUpToDate(one, other) ? one : other);
    node.update((raft) => raft.trustLog(longest));
    this.#mustBeLongest = true;
  }

  #reportWait(voters: readonly string[], others: readonly Presence[]): void {
    if (this.#hasReportedWait) return;
    this.#hasReportedWait = true;
    const { log, directory } = this.#deps;
    const present = [directory.member.nodeId, ...others.map(({ nodeId }) => nodeId)];
    const absent = voters.filter((voter) => !present.includes(voter));
    log.error(
      `this node has lost synced log entries and does not vote, so no leader can be elected without ${
        absent.join(", ")
      }. ` +
        `Start the absent members; if their disks are lost, use -cluster_force_members`,
    );
  }
}

function endOf({ lastIndex: index, lastTerm: term }: Pick<Presence, "lastIndex" | "lastTerm">): LogEnd {
  return { index, term };
}
