/**
 * Agreement. A journal takes operations that were admitted, gets them agreed, and hands them to the replica on every
 * node in one order. Alone, it agrees with itself; in a cluster it waits for a quorum.
 */
import type { DeliveryFact, Operation } from "../protocol/operations.ts";
import type { Outcome } from "../protocol/outcomes.ts";
import type { RequestKey } from "../protocol/request_keys.ts";
import type { Awaitable, Millis, Sequence } from "../protocol/units.ts";
import type { InheritedState } from "./predecessor.ts";
import { type Damage, type MessageVisitor, StoreFailed } from "./store.ts";

/**
 * An operation was not agreed upon, or its outcome is unknown. `message` is the text for the client.
 * - `not-leader`: not stored, this node does not lead.
 * - `unknown`: leadership was lost while waiting; it may be stored.
 * - `store`: the store refused (full); not stored.
 * - `busy`: too much waits to be agreed upon; not stored, and soon there is room again.
 * - `stopped`: this server is shutting down, and there is no other.
 */
export class NotAgreed extends Error {
  override readonly name = "NotAgreed";
  constructor(
    readonly code: "not-leader" | "unknown" | "store" | "busy" | "stopped",
    message: string,
    options?: { cause?: unknown },
  ) {
    super(message, options);
  }
}

/**
 * Whether the next leader may carry out what was not agreed upon here, or has been agreed upon without this node's knowing.
 */
export function mayYetBeDone({ code }: NotAgreed): boolean {
  return code === "not-leader" || code === "unknown";
}

/**
 * The store was full for some of the operations given to {@link Replica.apply}: their outcomes are refusals and nothing of
 * them took effect; the others did. Alone, that is an answer; in a cluster, where others stored all, the same operations
 * are given again under the same index until there is room, and those that took effect are not applied twice.
 */
export class PartlyStored extends StoreFailed {
  constructor(readonly outcomes: readonly Outcome[], failure: StoreFailed) {
    super(failure.code, failure.message, { cause: failure });
  }
}

export type Role = "Leader" | "Follower" | "Candidate" | "Shutdown";

/** Messages `from` to `to` that are missing at the end of a channel. */
export interface Lack {
  readonly channel: string;
  readonly from: Sequence;
  readonly to: Sequence;
}

/** What is wrong with a server, in words for whoever looks after it. */
export interface Troubles {
  /** Why clients are not served, or nothing is stored for them; empty: they are. */
  readonly failure: string;
  /** What operators should look after. */
  readonly warnings: readonly string[];
}

/** What a journal is plugged into: the state that follows the agreed operations. */
export interface Replica {
  /**
   * Records and applies operations that were agreed upon at `index`, in order; one outcome each. Several agreements that
   * hold nothing but publishes may come in one call, under the index of the last. Called again only after
   * it has answered. Rejects with StoreFailed, or PartlyStored, and the journal decides (alone: refuse the clients; in a
   * cluster: stop the node).
   */
  apply(operations: readonly Operation[], index: number): Awaitable<readonly Outcome[]>;

  /**
   * A hash over everything applied and what became of it: equal on all nodes that applied the same. 0 when unknown,
   * absent where it is not counted.
   */
  readonly digest?: number;
  /** How the digest is counted: those of different releases may not be comparable. */
  readonly digestScheme?: number;

  /** Forgets everything stored: the state went its own way, and comes anew from the others. Before anything is applied. */
  empty?(): Awaitable<void>;

  /** Takes in what the leader reported. Never called with this node's own reports. */
  learn(facts: readonly DeliveryFact[]): void;

  /**
   * This node leads from now on; everything agreed so far is applied. Resolves when clients are being served. `unfinished`:
   * the leader before did not hand over, and what it sent last may be lost.
   */
  lead(unfinished?: boolean): Awaitable<void>;

  /** This node does not lead (any more): falls silent before it returns. */
  follow(): void;

  /** This node's role, or the leader, changes. `false`: there is another one, and clients wait for nothing that this node does. */
  attend?(attentive: boolean): void;

  /** `true`: another node hears for this one what clients publish, until `false`; a node that leads hears it itself. */
  spare?(spared: boolean): void;

  /**
   * The whole state as of the last applied operation, without messages. May take its time for a large state, while more is
   * applied: the answer is the state as of the call.
   */
  snapshot(): Awaitable<Uint8Array>;

  /**
   * The snapshot that says what a predecessor's state says, channels beginning where this node's store has them begin.
   * Absent where nothing can be taken over.
   */
  snapshotOf?(state: InheritedState): Uint8Array;

  /** The state in the form of {@link InheritedState}, which servers of another make can be given. */
  records?(): InheritedState;

  /**
   * Makes every message applied so far durable, whatever the store's syncing is set to: asked before a log is cut that
   * still holds them. A replica that lacks it has a store that syncs with each batch.
   */
  settle?(): Awaitable<void>;

  /**
   * Replaces the state by a snapshot's. Messages that the snapshot names and the store lacks are read from `source`;
   * answers when the store holds them durably. May be called again after a failure and then goes on where it stopped.
   */
  restore(snapshot: Uint8Array, source: MessageSource): Awaitable<void>;

  /** What the store found damaged or missing; set aside, or a reason not to start, before anything is applied. */
  readonly damages?: readonly Damage[];

  /** Messages that the snapshot names as the last ones of their channels, and the store lacks. */
  lacks?(snapshot: Uint8Array): readonly Lack[];

  /**
   * The store may hold messages that are none of this cluster's: from now on what it holds of channels that the state does
   * not know is not handed out, and kept only where a snapshot names the channel and `MessageSource.agrees`. A
   * channel that is created is filled from its first message on.
   */
  doubt?(): void;

  /** Drops what the store holds of channels that the state does not know, and ends {@link doubt}. */
  endDoubt?(): Awaitable<void>;

  /** The cluster that the messages are of, 32 hexadecimal digits: the store keeps it. */
  belongTo?(identity: string): Awaitable<void>;

  /** Whether the state, or the one that is being restored, has this incarnation of the channel. */
  knows?(channel: string, incarnation: number): boolean;

  /** How many messages this node's store holds. */
  readonly messageCount?: number;

  /** What this server finds wrong with itself: the others' operators hear of it, too. */
  readonly troubles?: Troubles;

  /** What this node's store holds of a channel; `undefined` when it has no such incarnation. */
  holding(channel: string, incarnation: number): { readonly first: Sequence; readonly last: Sequence } | undefined;

  /** Hands stored messages to `visit`, as MessageLog.read does: what another node's {@link MessageSource} is fed from. */
  readMessages(
    channel: string,
    from: Sequence,
    to: Sequence,
    maxBytes: number,
    visit: MessageVisitor,
  ): Awaitable<Sequence>;
}

/** Where messages of other nodes go. */
export interface MessageSink {
  take(...message: Parameters<MessageVisitor>): void;
  /**
   * All messages before this one have expired for all; it, or a later one, comes next. Nothing does until this is answered.
   */
  expired(before: Sequence): Awaitable<void>;
  /** Asked now and then: the next messages come when it is answered. */
  room?(): Awaitable<void>;
}

/** Messages that other nodes hold. */
export interface MessageSource {
  /**
   * Hands the messages from `from` to `to` that any node still holds to `into`, ascending, in stored form (MsgProto). What
   * was not handed out in the end, and has not expired, is lost.
   */
  fetch(channel: string, incarnation: number, from: Sequence, to: Sequence, into: MessageSink): Promise<void>;

  /**
   * Whether the messages `first` to `last` that this node's store holds of a channel are what other nodes hold under this
   * incarnation. Waits for a node that can tell.
   */
  agrees(channel: string, incarnation: number, first: Sequence, last: Sequence): Promise<boolean>;
}

/**
 * What came of asking other nodes for messages. `found`: those before `next` were handed out. `lost`: nobody has those before
 * `next`. `unknown`: not everybody who may have them has answered.
 */
export type Recalled =
  | { readonly kind: "found" | "lost"; readonly next: Sequence }
  | { readonly kind: "unknown" };

/** What monitoring shows of a cluster, keys as they are shown. */
export interface ClusterPage {
  readonly node_id: string;
  readonly role: Role;
  readonly term: number;
  /** Terms that this node has seen begin since its start. */
  readonly elections: number;
  /** Empty when unknown. */
  readonly leader: string;
  readonly identity: string;
  /** How far a member's log reaches and what it does: known to the leader, of the others. */
  readonly members: readonly {
    readonly id: string;
    readonly voter: boolean;
    readonly match?: number;
    readonly state?: string;
    readonly disk?: string;
    /** Seconds since it was heard, where it does not answer. */
    readonly silent?: number;
    /** Where its status page is, as it says itself. */
    readonly status_page?: string;
  }[];
  readonly last_index: number;
  readonly commit: number;
  readonly applied: number;
  readonly snapshot_index: number;
  readonly log_bytes: number;
  /** What operators should look after, in words: on every node the same, as far as the leader is heard. */
  readonly alarms: readonly string[];
  /** Why clients are not served, though a node leads; absent: they are. */
  readonly failure?: string;
}

export type MemberChange = "adding" | "removing";

/** A subscription as the server that leads has it whenever it is looked at. */
export interface ReportedSubscription {
  readonly id: number;
  readonly channel: { readonly name: string; readonly incarnation: number };
  /** The queue group that it is a member of, and how far that has come. */
  readonly group: { readonly lastSent: Sequence } | undefined;
  /** The newest message that it was sent. */
  readonly lastSent: Sequence;
  /** Delivered and not acknowledged. */
  readonly pending: ReadonlyMap<Sequence, unknown>;
}

/** What the leader has done for a subscription just now; see {@link DeliveryFact}. */
export type DeliveryNews = Pick<DeliveryFact, "sent" | "acknowledged" | "redeliveries" | "delivered">;

/** Learns from the replicated log which client requests have been decided. */
export interface DecisionObserver {
  /** Called after an entry is applied. `isRecovered` is true if the entry was created before this process started. */
  applied(operations: readonly Operation[], outcomes: readonly Outcome[], isRecovered: boolean): void;
  /** Another leader committed these keys with `commitReplies`. */
  replied(keys: readonly RequestKey[]): void;
  /** Called repeatedly while this node's disk is full. The leader may then refuse requests without committing their keys. */
  mayMissReplies(): void;
}

export interface Journal {
  /**
   * Brings this node up: recovers the log, joins the others, and from then on calls the replica. Rejects with a StartFailed
   * text.
   */
  start(replica: Replica): Promise<void>;

  /**
   * Gets operations agreed together and in this order, after all earlier ones. Answers with what applying them gave here,
   * or rejects (or throws) with NotAgreed. May answer at once, when there is no other node to wait for.
   */
  commit(operations: readonly Operation[]): Awaitable<readonly Outcome[]>;

  /**
   * Resolves once no later leader can replay the requests with these keys; rejects with NotAgreed otherwise. Absent on a
   * standalone server.
   */
  commitReplies?(keys: readonly RequestKey[]): Promise<void>;

  /** Sets the observer, before {@link start}. Absent on a standalone server. */
  observe?(observer: DecisionObserver): void;

  /** How many commits may usefully be under way at a time; while they are, callers gather larger batches. */
  readonly commitsAtOnce: number;

  /** The subscription, as it is then, is told to followers later. Does nothing alone. */
  report(subscription: ReportedSubscription, news: DeliveryNews): void;

  /**
   * Tells followers all that this new leader knows of deliveries, ahead of anything it reports later. Does nothing alone.
   */
  restate(facts: readonly DeliveryFact[]): void;

  /** Sends pending reports now; they precede whatever is committed next. */
  flushReports(): void;

  /**
   * Whether this node may speak for the cluster at this moment: it leads and its lease has not run out. Always true alone.
   */
  readonly mayServe: boolean;

  /**
   * Whether the wall clocks of most nodes agree with this one's within a minute: a leader whose clock is far ahead must not
   * expire messages. Absent alone, where there is no other node to ask.
   */
  readonly clocksAgree?: boolean;

  /**
   * The lowest operations version among the members. A member that has announced none since this process started counts
   * as JETSTREAM_VERSION. Absent on a standalone server.
   */
  readonly operationsVersion?: number;

  /** The members that announced a release without JetStream. Absent on a standalone server. */
  readonly outdatedMembers?: readonly string[];

  /**
   * This server stands still since then, as its disk does not answer; told again and again. If it leads, others are to lead
   * before long. Absent alone.
   */
  standsStill?(since: Millis): void;

  /** Confirms that this node leads and has applied everything that was agreed before the call. Absent alone. */
  confirm?(): Promise<boolean>;

  /**
   * Hands messages to `visit` that this node holds and cannot read, from `from` to at most `to`, as other nodes have them.
   * Absent alone.
   */
  recall?(
    channel: string,
    incarnation: number,
    from: Sequence,
    to: Sequence,
    visit: MessageVisitor,
  ): Promise<Recalled>;

  /** Absent alone. */
  describe?(): ClusterPage;

  /** Asks that another node lead, `target` if given; answers when something came of it, or after a while. Absent alone. */
  handOver?(target?: string): Promise<void>;

  /**
   * Takes a node in or out, while this one leads; answers why that was not done. `force`: one that was never heard, or
   * although few of the others are alive. Absent alone.
   */
  changeMembers?(what: MemberChange, nodeId: string, force: boolean): Promise<string | undefined>;

  readonly role: Role;
  /** This node's name in the cluster; empty alone. */
  readonly nodeId: string;

  /** The folder that holds this node's log. Absent alone. */
  readonly logPath?: string;

  /** Hands leadership over where there is a node to take it (at most 2 s), then leaves. Idempotent. */
  stop(): Promise<void>;
}
