/**
 * Raft's messages and log entries. The core neither copies nor parses payloads, and the transport defines the wire
 * format.
 */
import type { Membership, MembershipAt, NodeId } from "./membership.ts";

/** The kinds of opaque entries: batches of operations, delivery reports, and the state imported from a Go cluster. */
export type DataKind = "operations" | "facts" | "inheritance";

/** A log entry. Indexes start at 1. */
export type Entry =
  | { readonly kind: DataKind; readonly index: number; readonly term: number; readonly payload: Uint8Array }
  /** A new leader's first entry. */
  | { readonly kind: "no-op"; readonly index: number; readonly term: number }
  | { readonly kind: "membership"; readonly index: number; readonly term: number; readonly membership: Membership }
  /** The cluster's identity, 32 hexadecimal digits; the first leader's first entry. */
  | { readonly kind: "identity"; readonly index: number; readonly term: number; readonly identity: string };

/** The part of a message's header that the core reads; the transport adds version, cluster id, boot ids, checksum. */
export interface Header {
  readonly from: NodeId;
  /** The sender's incarnation. */
  readonly incarnation: string;
  readonly to: NodeId;
  /**
   * The receiver's incarnation according to the sender's membership. It is empty in replies and for unbound members. A
   * node drops messages that are meant for another incarnation.
   */
  readonly expected: string;
  /** The sender's current term. */
  readonly term: number;
  /** The cluster identity in the sender's log, or empty. It is uncommitted while `founders` is set. */
  readonly identity: string;
  /**
   * The sender's sorted initial list, joined with commas; empty for a node that joins, and once the identity is committed.
   */
  readonly founders: string;
}

/** Asks whether the receiver would vote for the sender in the next term. It raises no term. */
export interface PreVote extends Header {
  readonly kind: "pre-vote";
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The sender suspects that the leader is gone. */
  readonly hint: boolean;
}

/** Asks for a vote in `term`. */
export interface Vote extends Header {
  readonly kind: "vote";
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly hint: boolean;
  /** The leader asked the sender to take over, so a live leader is no reason to refuse. */
  readonly transfer: boolean;
}

export type VoteReason =
  | "granted"
  /** The voter is in contact with a leader. */
  | "leader known"
  | "log older"
  /** The voter has voted for another candidate in this term, or has a higher term. */
  | "voted"
  /** The cluster identities or the founder lists differ. */
  | "not same cluster"
  /** The voter's log is not trusted yet. */
  | "distrusted"
  /** The voter may have been wiped, so it cannot be sure that it is the member that is asked. */
  | "blank";

interface VoteResponse extends Header {
  readonly reason: VoteReason;
  /** The term of the request. */
  readonly forTerm: number;
  /**
   * The ticks for which an earlier leader's lease may still last, as far as the voter knows: 1.1 times the lease
   * timeout minus the time since the last contact, and at least 0.
   */
  readonly guardTicks: number;
  /** The leader that holds that lease. Empty if no single node's vote ends the lease. */
  readonly guardLeader: NodeId;
}

export interface PreVoteReply extends VoteResponse {
  readonly kind: "pre-vote reply";
}

export interface VoteReply extends VoteResponse {
  readonly kind: "vote reply";
}

/** Entries that follow `prevIndex`, which holds an entry of `prevTerm`. May be empty. */
export interface Append extends Header {
  readonly kind: "append";
  /** Numbers the appends of this leader. */
  readonly sequence: number;
  readonly prevIndex: number;
  readonly prevTerm: number;
  readonly commit: number;
  /**
   * Echoes the receiver's last {@link AppendRefusal.comparison}, to prove that this append was sent later. 0 if there
   * was none.
   */
  readonly comparison: number;
  readonly entries: readonly Entry[];
}

/** The health of the sender's disk. `low`: it is almost full. */
export type DiskState = "ok" | "slow" | "low" | "full";

/** The space that further messages may take on the sender's disk. The core only passes it on. */
export interface RoomReport {
  readonly bytes: number;
  readonly margin: number;
  /** Release 1.6.0 omits these two, and reports no less than `-margin` bytes. */
  readonly headroom?: number;
  readonly files?: number;
  /** The sender's memory budget, and what its clients take of it. Absent in release 1.6.0, and without a limit. */
  readonly memory?: { readonly capacity: number; readonly clients: number };
  /** The sender had applied the entries up to this one when it measured. */
  readonly index: number;
}

/** Everything up to `match` is durable at the sender and equal to the leader's log. */
export interface AppendReply extends Header {
  readonly kind: "append reply";
  readonly match: number;
  readonly disk: DiskState;
}

/** The sender's log does not hold the append's previous entry. */
export interface AppendRefusal extends Header {
  readonly kind: "append refusal";
  /** Echoes the append's `sequence`. It is 0 if the sender requests an append instead of refusing one. */
  readonly sequence: number;
  /** A random number if the sender distrusts its log and requests a comparison, otherwise 0. */
  readonly comparison: number;
  /** Echo of the append's `prevIndex`. */
  readonly prevIndex: number;
  /** The term that the sender's log holds at `prevIndex`; 0 when its log ends before. */
  readonly conflictTerm: number;
  /** The first index of `conflictTerm` in the sender's log; last index + 1 when the log ends before `prevIndex`. */
  readonly conflictIndex: number;
  readonly lastIndex: number;
  readonly disk: DiskState;
}

/** Heartbeats use their own subject and connection. */
export interface Heartbeat extends Header {
  readonly kind: "heartbeat";
  /** The leader's commit index, but at most the receiver's match index. */
  readonly commit: number;
  /** The term of the entry at `commit`. If it is unknown, it is 0 and the heartbeat commits nothing. */
  readonly commitTerm: number;
  /** Numbers the heartbeat rounds of this term. The echo confirms reads. */
  readonly round: number;
  /** The leader's tick at sending. The echo extends the lease. */
  readonly sentAt: number;
  /** The only follower that has to buffer publishes. If it is empty, all followers have to. */
  readonly successor: NodeId;
}

export interface HeartbeatReply extends Header {
  readonly kind: "heartbeat reply";
  readonly round: number;
  readonly sentAt: number;
  readonly applied: number;
  /**
   * The index of the snapshot that the sender is installing, or 0. The leader learns from it that these entries are
   * committed.
   */
  readonly installing: number;
  /** The term of that snapshot's last entry. */
  readonly installingTerm: number;
  readonly disk: DiskState;
  readonly room?: RoomReport;
}

/** The leader asks a caught-up voter to campaign at once. */
export interface TimeoutNow extends Header {
  readonly kind: "timeout now";
  /** The sender has served no client, and its predecessor did not transfer the leadership. */
  readonly unfinished: boolean;
}

/** The sender steps down voluntarily. */
export interface Goodbye extends Header {
  readonly kind: "goodbye";
  /** How many ticks a lease older than the sender's own may still run. */
  readonly guardTicks: number;
}

/** The entry at `index` has removed the receiver from the cluster. */
export interface Removed extends Header {
  readonly kind: "removed";
  readonly index: number;
}

/** Identifies a snapshot by index and term. Sizes and checksums are the caller's concern. */
export interface SnapshotMark {
  readonly index: number;
  readonly term: number;
  readonly membership: MembershipAt;
  /** The cluster's identity. */
  readonly identity: string;
}

/** The receiver is too far behind for the leader's log, and should fetch this snapshot from any node. */
export interface SnapshotAnnounce extends Header {
  readonly kind: "snapshot announce";
  readonly snapshot: SnapshotMark;
}

/** The announced snapshot was installed or is not needed. The entries up to `match` are durable and committed. */
export interface SnapshotReply extends Header {
  readonly kind: "snapshot reply";
  readonly match: number;
  /** The installation failed; the leader announces again later. */
  readonly failed: boolean;
}

export type Message =
  | PreVote
  | PreVoteReply
  | Vote
  | VoteReply
  | Append
  | AppendReply
  | AppendRefusal
  | Heartbeat
  | HeartbeatReply
  | TimeoutNow
  | Goodbye
  | Removed
  | SnapshotAnnounce
  | SnapshotReply;

/** Whether only a leader sends this kind of message. */
export function isFromLeader({ kind }: Message): boolean {
  return kind === "append" || kind === "heartbeat" || kind === "snapshot announce" || kind === "timeout now";
}

/** A message without the header fields. */
export type Body = Message extends infer M ? M extends Message ? Omit<M, keyof Header> : never : never;

/** The size that an entry without a payload counts for in windows and limits. */
export const ENTRY_OVERHEAD_BYTES = 32;

/** Returns the size that `entry` counts for in windows and limits. */
export function entryBytes(entry: Entry): number {
  return "payload" in entry ? entry.payload.length + ENTRY_OVERHEAD_BYTES : ENTRY_OVERHEAD_BYTES;
}
