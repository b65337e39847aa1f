/** The work that the core hands to its caller: what to store, send and apply, and the events to report. */
import type { MembershipAt, NodeId } from "./membership.ts";
import type { Entry, Message, SnapshotMark } from "./messages.ts";

/** Roles; a learner is a follower. */
export type CoreRole = "follower" | "pre-candidate" | "candidate" | "leader";

/** What must survive a crash besides the log: one atomic record, always fsynced. */
export interface HardState {
  readonly term: number;
  /** The node that this one voted for in `term`; empty: none. */
  readonly vote: NodeId;
}

/** Counts storage writes from 1 in the life of one `Raft`; 0 means "nothing to wait for". */
export type Ticket = number;

/** A message, and the write that must be durable before it is sent. */
export interface Outgoing {
  readonly message: Message;
  /** The message may be sent once this ticket is durable; 0 means at once. */
  readonly after: Ticket;
}

/** A request to read entries from disk. The caller passes the ones it finds, starting at `from`, to `fetched`. */
export interface Fetch {
  /** The member that the entries are for, or empty if they are to be applied. */
  readonly purpose: NodeId;
  readonly from: number;
  /** Inclusive. */
  readonly to: number;
  /** Limits the payload bytes, but at least one entry is read. */
  readonly maxBytes: number;
}

/**
 * A change of role, term or known leader. Only the last change of a turn is reported, so a leader of an earlier term
 * has lost its leadership in between even if it leads again.
 */
export interface RoleChange {
  readonly role: CoreRole;
  readonly term: number;
  /** The current leader, which may be this node. Empty if unknown. */
  readonly leader: NodeId;
}

/**
 * The result of a read, which may proceed once `index` is applied. `index` is `undefined` if this node lost its
 * leadership or too many reads are pending.
 */
export interface ReadResult {
  readonly read: number;
  readonly index: number | undefined;
}

/** Events that the caller should log or act on. */
export type Notice =
  /** A message from another cluster with the same name was dropped. Raised once per peer and identity. */
  | { readonly kind: "other identity"; readonly peer: NodeId; readonly theirs: string; readonly ours: string }
  /** The founder lists differ. Raised once per peer. */
  | { readonly kind: "other founders"; readonly peer: NodeId; readonly theirs: string; readonly ours: string }
  /**
   * Another incarnation uses a member's id, so that node lost its disk and has to rejoin. Raised only on the leader.
   */
  | { readonly kind: "other incarnation"; readonly peer: NodeId; readonly incarnation: string }
  /** The entry at `index` has removed this node from the cluster. */
  | { readonly kind: "removed"; readonly index: number }
  /** A peer pre-votes because it thinks the leader is gone: check, and call `leaderGone` if so. */
  | { readonly kind: "check leader"; readonly leader: NodeId }
  | { readonly kind: "transfer aborted"; readonly target: NodeId }
  /** A learner did not catch up within ten rounds; the leader keeps trying. */
  | { readonly kind: "learner too slow"; readonly peer: NodeId }
  /** The log of `peer`, which may be this node, holds less than it had acknowledged. */
  | { readonly kind: "log lost"; readonly peer: NodeId; readonly last: number; readonly acknowledged: number };

/**
 * The caller does all of this, in order:
 * - Write `hardState`, `restartLogAt`, `entries` and `cutThrough`, and call `stored(ticket)` when they are durable.
 * Writes are issued in ticket order and may overlap; `stored` covers all earlier tickets.
 * - Send `messages` in order, each once its `after` is durable. Other messages may overtake one that waits.
 * - Apply `committed` in order, and call `applied` with the last index.
 * - Handle the remaining fields at any time.
 */
export interface Ready {
  /**
   * Identifies the write of `hardState`, `restartLogAt`, `entries` and `cutThrough`; 0 if there is nothing to write.
   */
  readonly ticket: Ticket;
  readonly hardState: HardState | undefined;
  /**
   * Set after a snapshot was installed: the log discards all entries and continues after this one, before `entries`.
   */
  readonly restartLogAt: { readonly index: number; readonly term: number } | undefined;
  /** Consecutive entries. They replace any entries on disk from `entries[0].index` on. */
  readonly entries: readonly Entry[];
  /** Entries up to this index may be removed from disk: a durable snapshot covers them. 0: none. */
  readonly cutThrough: number;
  /** The commit index, which the caller records on disk periodically. */
  readonly commit: number;
  readonly messages: readonly Outgoing[];
  readonly committed: readonly Entry[];
  readonly fetches: readonly Fetch[];
  /**
   * A snapshot to fetch, at most one at a time. The caller then calls `mayInstall` and `snapshotInstalled`, or
   * `snapshotFailed`.
   */
  readonly install: { readonly from: NodeId; readonly snapshot: SnapshotMark } | undefined;
  readonly roleChange: RoleChange | undefined;
  readonly reads: readonly ReadResult[];
  /** Set when the membership in effect has changed, including by an uncommitted or truncated entry. */
  readonly membership: MembershipAt | undefined;
  /** Set when the cluster's identity becomes known. The caller stores it with the log and the streaming state. */
  readonly identity: string | undefined;
  readonly notices: readonly Notice[];
}

/** The caller asks these followers whether they are still in the leader's term. */
export interface ReadRound {
  readonly round: number;
  readonly voters: readonly NodeId[];
}
