/** What the journal of a cluster offers beyond committing operations. */
import type { Alarm } from "../protocol/monitoring/alarms.ts";
import type { Operation } from "../protocol/operations/operations.ts";
import type { Outcome } from "../protocol/operations/outcomes.ts";
import type { RequestKey } from "../protocol/operations/request_keys.ts";
import type { Awaitable, Millis, Sequence } from "../protocol/units.ts";
import type { TimeBounds, TimeReport } from "./clock.ts";
import type { MessageVisitor } from "./store.ts";

export interface ClusterControl {
  /** The directory that holds this node's log. */
  readonly logPath: string;

  /** The time that the voters' clocks agree on; `undefined` until a quorum has been heard. */
  readonly agreedTime: TimeBounds | undefined;

  /** The other members' latest reports. Only those that have run longer than this node have a trusted time. */
  readonly timeReports: readonly TimeReport[];

  /**
   * The lowest operations version among the members. A member that has announced none since this process started counts
   * as `Feature.jetStream`, or as the version that the replicated state proves.
   */
  readonly operationsVersion: number;

  /**
   * Returns when this node first heard from the member's current process, which has received the clients' requests since.
   * `undefined` if it has not heard from it.
   */
  knownSince(nodeId: string): Millis | undefined;

  /** The members that announced a release without JetStream. */
  readonly outdatedMembers: readonly string[];

  /** Resolves once no later leader can replay the requests with these keys; rejects with NotCommitted otherwise. */
  commitReplies(keys: readonly RequestKey[]): Promise<void>;

  /** Sets the observer, before the journal starts. */
  observe(observer: DecisionObserver): void;

  /** Confirms with a quorum that this node leads, and waits until it has applied everything committed before the call. */
  confirm(): Promise<boolean>;

  /** On the leader, returns the members that do not reply after the call. The others have then checked their links. */
  unresponsiveMembers(): Promise<readonly string[]>;

  /** Absent if only the leader serves reads. */
  readonly followerReads?: FollowerReads;

  /** Called repeatedly while the disk has been stalled since `since`. A leader steps down if the stall lasts. */
  standsStill(since: Millis): void;

  /** Fetches from other nodes the messages `from` to at most `to`, which this node cannot read. */
  recall(
    channel: string,
    incarnation: number,
    from: Sequence,
    to: Sequence,
    visit: MessageVisitor,
  ): Promise<FetchResult>;

  describe(): ClusterPage;

  /** Transfers the leadership, to `target` if given. Resolves when the leader has changed or the attempt timed out. */
  handOver(target?: string): Promise<void>;

  /**
   * On the leader, adds or removes a member. Returns the reason for a refusal. `force` admits a node that has never been
   * seen, or allows a removal that leaves too few live voters.
   */
  changeMembers(what: MemberChange, nodeId: string, force: boolean): Promise<string | undefined>;
}

export interface FollowerReads {
  /** Whether {@link catchUp} is likely to succeed. */
  readonly isAvailable: boolean;
  /** Resolves to whether this follower has applied everything that was committed before the call. */
  catchUp(): Promise<boolean>;
  /** Sets what a leader commits before it tells a follower how far to catch up. */
  beforeRead(prepare: () => Awaitable<void>): void;
}

export type Role = "Leader" | "Follower" | "Candidate" | "Shutdown";

export type MemberChange = "adding" | "removing";

/** Learns from the replicated log which client requests have been decided. */
export interface DecisionObserver {
  /** Called after an entry is applied. `isRecovered` is true if the entry was created before this process started. */
  applied(operations: readonly Operation[], outcomes: readonly Outcome[], isRecovered: boolean): void;
  /** A leader committed these keys with `commitReplies`. */
  replied(keys: readonly RequestKey[]): void;
  /** Called repeatedly while this node's disk is full. The leader may then refuse requests without committing their keys. */
  mayMissReplies(): void;
}

/**
 * The result of fetching messages from other nodes. `found`: the messages before `next` were delivered. `lost`: no node
 * has the messages before `next`. `unknown`: a node that may have them did not reply.
 */
export type FetchResult =
  | { readonly kind: "found" | "lost"; readonly next: Sequence }
  | { readonly kind: "unknown" };

/** A cluster as monitoring shows it. The property names are the JSON keys. */
export interface ClusterPage {
  readonly node_id: string;
  readonly role: Role;
  readonly term: number;
  /** The number of terms that began since this node started. */
  readonly elections: number;
  /** Empty if unknown. */
  readonly leader: string;
  readonly identity: string;
  /** Only the leader knows the replication progress of the other members. */
  readonly members: readonly {
    readonly id: string;
    readonly voter: boolean;
    readonly match?: number;
    readonly state?: string;
    readonly disk?: string;
    /** Seconds since the last contact, for a member that does not respond. */
    readonly silent?: number;
    /** The status page URL that the member announced. */
    readonly status_page?: string;
  }[];
  readonly last_index: number;
  readonly commit: number;
  readonly applied: number;
  readonly snapshot_index: number;
  readonly log_bytes: number;
  /** Problems for operators. Every node that is in contact with the leader shows the same. */
  readonly alarms: readonly string[];
  /** The alarms and the failure with their kinds. Absent if there are none. */
  readonly alarm_details?: readonly Alarm[];
  /** Only the leader compares the nodes' settings. Absent if they agree. */
  readonly differences?: readonly Difference[];
  /** Why clients are not served although there is a leader. */
  readonly failure?: string;
}

/** A setting on which nodes disagree. */
export interface Difference {
  readonly setting: string;
  /** The nodes of each group agree. The largest group comes first. */
  readonly groups: readonly (readonly string[])[];
}
