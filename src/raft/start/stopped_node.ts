/** The journal of a node that is inspected or exported offline. It applies its whole log and contacts no other node. */
import { type Journal, NotCommitted, type Replica, type Role } from "../../ports/journal.ts";
import type { InheritedState, LogPosition } from "../../ports/predecessor.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { foundersMembership } from "../core/mod.ts";
import { RaftDirectory } from "../disk/mod.ts";
import { checkOptions, type RaftOptions } from "../raft_options.ts";
import type { ForcedMembershipPorts } from "./forced_membership.ts";
import { notInLog } from "./standalone_store.ts";
import { refuseCorruptStore } from "./store_repair.ts";
import { applyPredecessor, applyWholeLog } from "./whole_log.ts";

/** The state of a stopped node. */
export interface StoppedNode {
  readonly nodeId: string;
  /** The Raft directory, `<log path>/<cluster id>`. */
  readonly directory: string;
  readonly members: readonly string[];
  /** The members that have no vote yet. */
  readonly learners: readonly string[];
  readonly term: number;
  readonly last: LogPosition;
  readonly state: InheritedState;
  /** Whether the directory is a Go server's and has not been imported. */
  readonly isGo: boolean;
}

/** `use` is called once, before the directory is released. Throws StartFailed, also if a server uses the directory. */
export function openStoppedNode(
  options: RaftOptions,
  ports: ForcedMembershipPorts,
  use: (node: StoppedNode) => void | Promise<void>,
): Journal {
  const directory = new RaftDirectory(
    ports.files,
    ports.random,
    checkOptions({ ...options, peers: [], bootstrap: false }),
  );
  return {
    nodeId: directory.member.nodeId,
    logPath: directory.logPath,
    commitsAtOnce: 1,
    mayServe: false,
    role: "Follower" satisfies Role,
    async start(replica: Replica) {
      const { predecessor, stateLoss, member } = directory;
      if (stateLoss !== undefined) throw new StartFailed(`${stateLoss.text}. ${stateLoss.remedy}`);
      if (options.store.apart === true) throw new StartFailed(notInLog(member.nodeId));
      refuseCorruptStore(replica);
      const common = { nodeId: member.nodeId, directory: directory.path };
      if (predecessor !== undefined) {
        const { members, term, last } = predecessor;
        await applyPredecessor(predecessor, replica, ports.log);
        return await use({ ...common, members, learners: [], term, last, state: replica.records(), isGo: true });
      }
      directory.chooseSnapshot((state) => replica.lacks(state), true);
      const { memberships } = directory.summary();
      const applied = await applyWholeLog(directory, replica, ports);
      await replica.settle();
      const newest = memberships.at(-1) ?? applied;
      const { members } = newest.index > 0 ? newest.membership : foundersMembership(member.founders);
      const { wal, vote } = directory;
      directory.markStopped();
      await use({
        ...common,
        members: members.map(({ id }) => id),
        learners: members.filter(({ voter }) => !voter).map(({ id }) => id),
        term: vote.state.term,
        last: { index: wal.lastIndex, term: wal.lastTerm },
        state: replica.records(),
        isGo: false,
      });
    },
    commit: () => Promise.reject(new NotCommitted("not-leader", "this node is not running")),
    report() {},
    restate() {},
    flushReports() {},
    stop() {
      directory.close();
      return Promise.resolve();
    },
  };
}
