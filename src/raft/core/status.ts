/** The results of requests to the core, and its status for monitoring. */
import type { Leader } from "./leader.ts";
import type { MembershipAt, NodeId } from "./membership.ts";
import type { DiskState } from "./messages.ts";
import type { NodeState } from "./node_state.ts";
import type { CoreRole, HardState } from "./ready.ts";

/** Why a proposal was refused; none of it is in the log. All reasons except the first are temporary. */
export type ProposalRefusal = "not leader" | "transferring" | "too much uncommitted" | "disk full";

/** The position of the proposed entries. They are committed if an entry of this term is applied at their index. */
export type ProposalResult =
  | { readonly kind: "accepted"; readonly term: number; readonly first: number; readonly last: number }
  | { readonly kind: "refused"; readonly reason: ProposalRefusal };

export type TransferResult =
  | { readonly kind: "started"; readonly target: NodeId }
  | { readonly kind: "refused"; readonly reason: "not leader" | "no such voter" | "nobody there" };

/** The leader's view of one peer. */
export interface PeerStatus {
  readonly id: NodeId;
  readonly voter: boolean;
  readonly match: number;
  readonly state: "probe" | "replicate" | "snapshot";
  /** The ticks since the peer's last message. */
  readonly silentTicks: number;
  /** The newest round that the peer was sent, and the newest that it has acknowledged. */
  readonly sentRound: number;
  readonly round: number;
  readonly disk: DiskState;
  /** Sent and not yet acknowledged. */
  readonly bytesInFlight: number;
  readonly messagesInFlight: number;
}

export interface RaftStatus {
  readonly role: CoreRole;
  readonly hardState: HardState;
  readonly leader: NodeId;
  readonly identity: string;
  readonly membership: MembershipAt;
  /** The last compacted index. */
  readonly baseIndex: number;
  readonly lastIndex: number;
  readonly durableIndex: number;
  readonly commit: number;
  readonly applied: number;
  /** The first entry of this leader's term; 0 when this node does not lead. */
  readonly termStart: number;
  /** The size of this leader's uncommitted entries; 0 on other nodes. */
  readonly uncommittedBytes: number;
  /** The size of the cached entries. */
  readonly cachedBytes: number;
  readonly applyingBytes: number;
  readonly peers: readonly PeerStatus[];
}

/** `leader` is this node's role while it leads. */
export function statusOf(state: NodeState, leader: Leader | undefined, applyingBytes: number): RaftStatus {
  const { term, vote, identity, log, now, role } = state;
  const peers = leader === undefined ? [] : [...leader.peers.values()];
  return {
    role: role.name,
    hardState: { term, vote },
    leader: state.leader,
    identity,
    membership: log.membership,
    baseIndex: log.baseIndex,
    lastIndex: log.lastIndex,
    durableIndex: log.durable,
    commit: log.commit,
    applied: log.applied,
    termStart: leader?.termStart ?? 0,
    uncommittedBytes: leader?.uncommittedBytes ?? 0,
    cachedBytes: log.cache.bytes,
    applyingBytes,
    peers: peers.map((peer) => ({
      id: peer.id,
      voter: peer.voter,
      match: peer.match,
      state: peer.state,
      silentTicks: now - peer.contact,
      sentRound: Math.max(peer.sentRound, peer.round),
      round: peer.round,
      disk: peer.disk,
      bytesInFlight: peer.bytesInFlight,
      messagesInFlight: peer.messagesInFlight,
    })),
  };
}
