/** The interface of a cluster invariant. */
import type { Message, RaftLimits } from "../../../../src/raft/core/mod.ts";
import type { Presence } from "../../../../src/raft/members/mod.ts";
import type { RaftJournalStatus } from "../../../../src/raft/status.ts";
import type { InvariantName } from "../../simulation.ts";
import type { ClusterBook } from "./cluster_book.ts";
import type { Host, Seen } from "../host.ts";
import type { WatchedEntry } from "./log_watch.ts";

/** The state that invariants may read. */
export interface Cluster {
  readonly book: ClusterBook;
  readonly hosts: ReadonlyMap<string, Host>;
  readonly clock: { now(): number };
  /** Whether logs are synced before anything is acknowledged. */
  readonly synced: boolean;
  readonly limits: RaftLimits;
}

export interface ClusterInvariant {
  readonly name: InvariantName;
  /** `host` is about to write `entry` after an entry of `previousTerm`. */
  appended?(
    cluster: Cluster,
    host: Host,
    entry: WatchedEntry,
    previousTerm: number | undefined,
    isNew: boolean,
  ): void;
  /** `host` was active; `before` is its state at the previous check. */
  looked?(cluster: Cluster, host: Host, status: RaftJournalStatus, before: Seen): void;
  /** Entries of `host` from `index` on are replaced. */
  cut?(cluster: Cluster, host: Host, index: number): void;
  /**
   * Entries of `host` up to `index` are dropped. If its log `restarts`, the old entries are discarded, not compacted.
   */
  dropped?(cluster: Cluster, host: Host, index: number, restarts: boolean): void;
  /** `host` sends a message. */
  sent?(cluster: Cluster, host: Host, message: Message): void;
  /** `host` announces its presence. */
  told?(cluster: Cluster, host: Host, presence: Presence): void;
}
