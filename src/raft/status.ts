/** A node's cluster status for monitoring. */
import type { Alarm } from "../protocol/monitoring/alarms.ts";
import type { ClusterPage, Role } from "../ports/journal.ts";
import type { MembershipAt, PeerStatus } from "./core/mod.ts";
import type { RaftDirectory } from "./disk/mod.ts";
import type { Assembly } from "./assembly.ts";
import type { Difference } from "../ports/cluster_control.ts";

export interface RaftJournalStatus {
  readonly role: Role;
  readonly nodeId: string;
  readonly term: number;
  /** The number of terms that began since this node started. */
  readonly elections: number;
  /** Empty when unknown. */
  readonly leader: string;
  readonly identity: string;
  readonly members: readonly { readonly id: string; readonly voter: boolean }[];
  readonly lastIndex: number;
  /** The log is durable on this node up to this index. */
  readonly durableIndex: number;
  readonly commit: number;
  readonly applied: number;
  readonly snapshotIndex: number;
  readonly logBytes: number;
  /**
   * Memory use in bytes: uncommitted entries, cached entries, entries being applied, and incomplete chunked messages.
   */
  readonly held: {
    readonly uncommitted: number;
    readonly cached: number;
    readonly applying: number;
    readonly unfinished: number;
  };
  /** The leader's view of the other members. */
  readonly peers: readonly PeerStatus[];
  /** Returns another member's status page URL, which may be empty. */
  statusPageOf(id: string): string;
  /** Members whose states were found to differ from this leader's. */
  readonly different: readonly string[];
  /** Problems for operators. */
  readonly alarms: readonly string[];
  readonly details: readonly Alarm[];
  readonly differences: readonly Difference[];
  readonly failure: string;
  /** The members that do not respond to the leader, with the seconds since their last contact. */
  readonly silent: readonly (readonly [id: string, seconds: number])[];
}

/** `membership` is used while the node is not running yet. */
export function statusOf(
  directory: RaftDirectory,
  running: Assembly | undefined,
  membership: MembershipAt,
): Omit<RaftJournalStatus, "role" | "nodeId" | "elections" | "statusPageOf"> {
  const { member, stateLoss } = directory;
  const wal = stateLoss === undefined ? directory.wal : undefined;
  const status = running?.node.raft.status();
  const { members } = (status?.membership ?? membership).membership;
  const peers = status?.peers ?? [];
  const different = running?.divergence.different ?? [];
  return {
    term: status?.hardState.term ?? 0,
    leader: status?.leader ?? "",
    identity: member.identity,
    members,
    lastIndex: status?.lastIndex ?? wal?.lastIndex ?? 0,
    durableIndex: status?.durableIndex ?? 0,
    commit: status?.commit ?? 0,
    applied: status?.applied ?? 0,
    snapshotIndex: running?.snapshotter.lastIndex ?? 0,
    logBytes: wal?.bytes ?? 0,
    held: {
      uncommitted: status?.uncommittedBytes ?? 0,
      cached: status?.cachedBytes ?? 0,
      applying: status?.applyingBytes ?? 0,
      unfinished: running?.transport.unfinishedBytes ?? 0,
    },
    peers,
    different,
    differences: running?.alarms.differences ?? [],
    ...(running?.alarms.present ?? { alarms: [], details: [], failure: "", silent: [] }),
  };
}

/** Converts the status for the monitoring page. */
export function describe(status: RaftJournalStatus): ClusterPage {
  const peerOf = new Map(status.peers.map((peer) => [peer.id, peer]));
  const silent = new Map(status.silent);
  return {
    node_id: status.nodeId,
    role: status.role,
    term: status.term,
    elections: status.elections,
    leader: status.leader,
    identity: status.identity,
    members: status.members.map(({ id, voter }) => {
      const peer = peerOf.get(id);
      const page = status.statusPageOf(id);
      return {
        ...{ id, voter },
        ...(peer === undefined ? {} : { match: peer.match, state: peer.state, disk: peer.disk }),
        ...(silent.has(id) ? { silent: silent.get(id)! } : {}),
        ...(page === "" ? {} : { status_page: page }),
      };
    }),
    last_index: status.lastIndex,
    commit: status.commit,
    applied: status.applied,
    snapshot_index: status.snapshotIndex,
    log_bytes: status.logBytes,
    alarms: status.alarms,
    ...status.details.length > 0 && { alarm_details: status.details },
    ...status.differences.length > 0 && { differences: status.differences },
    ...(status.failure === "" ? {} : { failure: status.failure }),
  };
}
