/** The inputs of a Raft core: the node's identity, timeouts, limits and recovered state. */
import type { Membership, MembershipAt, NodeId } from "./membership.ts";
import type { SnapshotMark } from "./messages.ts";
import type { HardState } from "./ready.ts";

/** The core's only source of randomness. */
export interface RandomSource {
  /** Returns an integer from 0 up to, but not including, `bound`. */
  below(bound: number): number;
}

/** Timeouts in ticks, whose length the caller chooses. They must be equal on all nodes. */
export interface RaftTimeouts {
  /** A follower campaigns after one to two times this silence: option `raft_heartbeat_timeout`. At least 10. */
  readonly heartbeatTimeout: number;
  /** A candidate's wait before it tries again: option `raft_election_timeout`, not below `heartbeatTimeout`. */
  readonly electionTimeout: number;
  /** A leader steps down after this long without a quorum: option `raft_lease_timeout`, at most `heartbeatTimeout`. */
  readonly leaseTimeout: number;
  /** The interval between heartbeats, at most `heartbeatTimeout / 10`. */
  readonly heartbeatInterval: number;
  /** An idle leader announces a new commit index after this long: option `raft_commit_timeout`. */
  readonly commitInterval: number;
  /**
   * Under light load, followers outside the fastest quorum may receive entries this much later. 0 disables the delay.
   */
  readonly appendDelay: number;
}

/** Bounds on everything that grows. */
export interface RaftLimits {
  /** The size limit of one append message. A larger entry is sent alone. */
  readonly appendBytes: number;
  /** The replication window of one follower, in messages and in bytes. */
  readonly windowMessages: number;
  readonly windowBytes: number;
  /** Proposals are refused while more than this is uncommitted. */
  readonly uncommittedBytes: number;
  /** Limits the entries that were released for application and are not yet applied. */
  readonly applyBytes: number;
  /** Limits the cache of recent entries. A follower may exceed it by two batches to apply, and by uncommitted entries. */
  readonly cacheBytes: number;
  /** The entries retained after a snapshot for slightly lagging followers: option `trailing_logs`. */
  readonly trailingEntries: number;
}

/** Consecutive entries of one term. */
export interface TermRun {
  readonly from: number;
  readonly term: number;
}

/**
 * The metadata of the write-ahead log after recovery; the core fetches entries on demand. The caller must first restart
 * a log that does not contain the newest snapshot's last entry.
 */
export interface LogSummary {
  /** The last compacted entry. Index and term are 0 if the log was never compacted. */
  readonly baseIndex: number;
  readonly baseTerm: number;
  readonly lastIndex: number;
  /** The terms of `baseIndex + 1` to `lastIndex`: ascending, the first run starts at `baseIndex + 1`. */
  readonly runs: readonly TermRun[];
  /** The memberships of the entries above `baseIndex`, ascending. */
  readonly memberships: readonly MembershipAt[];
  /** The newest durable snapshot; its index is at least `baseIndex`. */
  readonly snapshot: SnapshotMark | undefined;
  /** The index of the identity entry, or 0 if this log does not contain it. */
  readonly identityIndex: number;
  /** The identity in that entry, or empty. */
  readonly identityInLog: string;
  /** The highest commit index recorded on disk. */
  readonly commit: number;
}

export interface CoreOptions {
  readonly id: NodeId;
  readonly incarnation: string;
  /** The committed cluster identity from disk, or empty. */
  readonly identity: string;
  /** 32 hexadecimal digits to become the cluster's identity if this node is its first leader. */
  readonly newIdentity: string;
  /** The initial voters of a new cluster, including this node. Empty for a node that joins. */
  readonly founders: readonly NodeId[];
  readonly timeouts: RaftTimeouts;
  readonly limits: RaftLimits;
  /** The term may be lower than the log's last term if a crash interrupted a write. */
  readonly hardState: HardState;
  readonly log: LogSummary;
  /** The applied index of the state machine, between the snapshot's index and the log's last index. */
  readonly applied: number;
  /**
   * The log may lack acknowledged entries. The node neither votes nor campaigns until it has reached a leader's commit
   * index.
   */
  readonly distrustLog: boolean;
  readonly random: RandomSource;
  /** The current tick. */
  readonly now: number;
}

/** The limits that apply unless the options override them. */
export const DEFAULT_LIMITS: RaftLimits = {
  appendBytes: 512 * 1024,
  windowMessages: 256,
  windowBytes: 4 * 1024 * 1024,
  uncommittedBytes: 64 * 1024 * 1024,
  applyBytes: 8 * 1024 * 1024,
  cacheBytes: 4 * 1024 * 1024,
  trailingEntries: 10_240,
};

/** Returns the initial membership, whose incarnations are not yet bound. */
export function foundersMembership(founders: readonly NodeId[]): Membership {
  const ids = [...new Set(founders)].sort();
  return { members: ids.map((id) => ({ id, incarnation: "", voter: true })) };
}
