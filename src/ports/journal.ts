/**
 * A journal commits admitted operations and applies them to the replica in one order on every node. A standalone server's
 * journal commits at once; a cluster's waits for a quorum.
 */
import type { DeliveryFact, Operation } from "../protocol/operations/operations.ts";
import type { Outcome } from "../protocol/operations/outcomes.ts";
import type { Awaitable, Sequence } from "../protocol/units.ts";
import type { ClusterControl, Role } from "./cluster_control.ts";
import type { Replica } from "./replica.ts";
import { StoreFailed } from "./store.ts";

export type {
  ClusterPage,
  DecisionObserver,
  FetchResult,
  FollowerReads,
  MemberChange,
  Role,
} from "./cluster_control.ts";
import type { MemoryReport } from "../protocol/memory_budget.ts";
export type { HealthProblems, Lack, MessageSink, MessageSource, Replica, StandaloneReplica } from "./replica.ts";

/** What every journal does. */
export interface BaseJournal {
  /** This node's name in the cluster; empty on a standalone server. */
  readonly nodeId: string;
  readonly role: Role;
  /** Whether this node leads and its lease has not expired. */
  readonly mayServe: boolean;
  /** The useful number of commits in flight. Beyond it, callers build larger batches. */
  readonly commitsAtOnce: number;

  /** Recovers the log, joins the other nodes and starts to drive the replica. Rejects with StartFailed. */
  start(replica: Replica): Promise<void>;

  /**
   * Commits the operations in this order, after all earlier ones, and returns their outcomes on this node. Rejects or
   * throws with NotCommitted. A standalone server may return the outcomes synchronously.
   */
  commit(operations: readonly Operation[]): Awaitable<readonly Outcome[]>;

  /** Whether the disks of a cluster admit messages of this size now. Absent on a standalone server, whose store tells. */
  hasSpaceFor?(bytes: number): boolean;

  /** On a cluster's leader: the memory that the other members have last reported, by node id. */
  memberMemory?(): ReadonlyMap<string, MemoryReport> | undefined;

  /** Schedules a report to the followers, which reads the subscription's state when it is sent. */
  report(subscription: ReportedSubscription, news: DeliveryNews): void;

  /** Sends the next part of a new leader's complete delivery state to the followers, ahead of any later report. */
  restate(facts: readonly DeliveryFact[]): void;

  /** Sends the scheduled reports now, so that they precede the next commit. */
  flushReports(): void;

  /** Transfers the leadership if possible, within two seconds, and stops. Idempotent. */
  stop(): Promise<void>;
}

/** The journal of a cluster's node. */
export interface ClusterJournal extends BaseJournal, ClusterControl {}

/** A journal of either kind. It has all members of {@link ClusterControl} or none; see {@link isClusterJournal}. */
export interface Journal extends BaseJournal, Partial<ClusterControl> {}

export type Commit = BaseJournal["commit"];

/** Returns a view of the journal whose commits go through `commit`. All but `others` are the journal's own members. */
export function withCommit(journal: Journal, commit: Commit, others: Partial<Journal> = {}): Journal {
  const view = { ...others, commit };
  for (let owner = journal; owner !== Object.prototype; owner = Object.getPrototypeOf(owner)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      if (name in view) continue;
      const get = () => Reflect.get(journal, name);
      const call = (...args: unknown[]) => Reflect.apply(get(), journal, args);
      Object.defineProperty(view, name, { configurable: true, get: typeof value === "function" ? () => call : get });
    }
  }
  return view as Journal;
}

/** Narrows a journal, or a part of one that includes `describe`. */
export function isClusterJournal<T extends Pick<Journal, "describe">>(journal: T): journal is T & Required<T> {
  return journal.describe !== undefined;
}

/** The leader's live view of a subscription. */
export interface ReportedSubscription {
  readonly id: number;
  readonly channel: { readonly name: string; readonly incarnation: number };
  /** The subscription's queue group. */
  readonly group: { readonly lastSent: Sequence } | undefined;
  readonly lastSent: Sequence;
  /** Delivered and not acknowledged. */
  readonly pending: ReadonlyMap<Sequence, unknown>;
}

/** What the leader has just done for a subscription; see {@link DeliveryFact}. */
export type DeliveryNews = Pick<DeliveryFact, "sent" | "acknowledged" | "redeliveries" | "undeliverable" | "delivered">;

/**
 * An operation was not committed, or its outcome is unknown. `message` is the text for the client.
 * - `not-leader`: not stored, because this node does not lead.
 * - `unknown`: it may be stored. The leadership was lost while it was in flight, or the store has failed meanwhile. No
 *   client may be told that it was refused.
 * - `store`: not stored, because the store is full.
 * - `busy`: not stored, because too much is uncommitted; a retry may succeed soon.
 * - `too-large`: not stored, because a cluster cannot replicate an entry of this size.
 * - `stopped`: not stored, because this standalone server is shutting down.
 */
export class NotCommitted extends Error {
  override readonly name = "NotCommitted";
  constructor(
    readonly code: "not-leader" | "unknown" | "store" | "busy" | "too-large" | "stopped",
    message: string,
    options?: { cause?: unknown },
  ) {
    super(message, options);
  }
}

/** Whether the operation may still take effect, through its log entry or through the next leader's request buffer. */
export function mayYetCommit({ code }: NotCommitted): boolean {
  return code === "not-leader" || code === "unknown";
}

/**
 * The store was full for some of the operations passed to `Replica.apply`. Those had no effect and their outcomes are
 * refusals; the others took effect. A standalone server replies with these outcomes. A cluster's node passes the same
 * operations again under the same index until there is space, and none is applied twice.
 */
export class PartlyStored extends StoreFailed {
  constructor(readonly outcomes: readonly Outcome[], failure: StoreFailed) {
    super(failure.code, failure.message, { cause: failure });
  }
}
