/** The state machine that a journal drives, and what a cluster needs to repair and transfer its state. */
import type { Alarm } from "../protocol/monitoring/alarms.ts";
import type { TimeReport } from "./clock.ts";
import type { DeliveryFact, Operation } from "../protocol/operations/operations.ts";
import type { Outcome } from "../protocol/operations/outcomes.ts";
import type { Awaitable, Sequence } from "../protocol/units.ts";
import type { InheritedState } from "./predecessor.ts";
import type { Corruption, MessageVisitor, SpaceReserve } from "./store.ts";
import type { MemoryBudget } from "../protocol/memory_budget.ts";

/** The part of a replica that a standalone server's journal uses. */
export interface StandaloneReplica {
  /**
   * Stores and applies the operations committed at `index`, and returns one outcome for each. Several entries that hold
   * only publishes may come in one call, under the index of the last. Calls do not overlap. Rejects with StoreFailed or
   * PartlyStored.
   */
  apply(operations: readonly Operation[], index: number): Awaitable<readonly Outcome[]>;

  /**
   * Standalone: returns a promise if the store has not taken the records of these applied operations yet. It rejects with
   * NotCommitted `unknown` if that takes too long.
   */
  whenDurable?(operations: readonly Operation[], outcomes: readonly Outcome[]): Promise<void> | undefined;

  /**
   * This node has become leader and has applied everything committed. Resolves when clients are served. `unfinished` is
   * true if the previous leader did not transfer its leadership, so its last messages may be lost.
   */
  lead(unfinished?: boolean): Awaitable<void>;

  /** This node is not the leader. It stops serving clients before the call returns. */
  follow(): void;
}

export interface Replica extends StandaloneReplica {
  /** A hash of all applied operations and their outcomes, equal on nodes that applied the same. 0 if unknown. */
  readonly digest: number;
  /** Identifies the hash function. Digests of different schemes are not comparable. */
  readonly digestScheme: number;
  /** The corrupt or missing data that the store found when it opened. */
  readonly damages: readonly Corruption[];
  /** The number of messages in this node's store. */
  readonly messageCount: number;
  /** An operations version that, by the replicated state, every member once had; 0 if the state shows none. */
  readonly provenVersion?: number;
  readonly timeReport?: TimeReport;
  /** The store's reserve. A cluster's node spends it on its log too, and takes no publishes as leader until it is restored. */
  readonly reserve?: SpaceReserve | undefined;
  /** This server's memory budget, which the leader admits state by. */
  readonly memory?: Pick<MemoryBudget, "capacity" | "clients" | "lasting"> | undefined;
  /** This server's health problems, which the other nodes report too. */
  readonly troubles: HealthProblems;

  /** Resolves when {@link troubles} reflects a new ping of each connected hub. */
  pingHubs?(): Promise<void>;

  /** Applies the leader's delivery reports. Never called with this node's own. */
  learn(facts: readonly DeliveryFact[]): void;

  /** The role or the leader has changed. `mayLead` is false while another node leads, so no client waits for this one. */
  attend(mayLead: boolean): void;

  /** While `skipsPublishes`, this follower does not buffer publishes; the preferred successor does. */
  spare(skipsPublishes: boolean): void;

  /** Returns the state as of the call, without messages. Operations may be applied while a large state is encoded. */
  snapshot(): Awaitable<Uint8Array>;

  /**
   * Replaces the state with a snapshot's, and fetches the messages that the store lacks from `source`. Resolves when they
   * are durable. A call after a failure resumes the work.
   */
  restore(snapshot: Uint8Array, source: MessageSource): Awaitable<void>;
  readonly omissions?: Omissions;

  /** Returns the messages that a snapshot covers and that are missing at the ends of the store's channels. */
  lacks(snapshot: Uint8Array): readonly Lack[];

  /** Makes all applied messages durable, whatever the store's sync setting. Called before the log is compacted. */
  settle(): Awaitable<void>;

  /** Deletes everything stored, before any operation is applied. A node whose state diverged starts this way. */
  empty(): Awaitable<void>;

  /** Converts a Go server's state into a snapshot. Each channel begins where it begins in this node's store. */
  snapshotOf(state: InheritedState): Uint8Array;

  /** Returns the state in the form that can be exported to the Go server. */
  records(): InheritedState;

  /**
   * Marks the stored channels that the state does not know as unverified, because they may belong to another cluster.
   * They are not served, and are kept only if a snapshot names them and {@link MessageSource.agrees}. Creating such a
   * channel empties it.
   */
  doubt(): void;

  /** Deletes the channels that are still unverified. */
  endDoubt(): Awaitable<void>;

  /** Records in the store the identity of its cluster, 32 hexadecimal digits. */
  belongTo(identity: string): Awaitable<void>;

  /** Whether the state, or the one that is being restored, has this incarnation of the channel. */
  knows(channel: string, incarnation: number): boolean;

  /** Returns the stored range of a channel, or `undefined` if the store has no such incarnation. */
  holding(channel: string, incarnation: number): { readonly first: Sequence; readonly last: Sequence } | undefined;

  /** Reads stored messages for another node's {@link MessageSource}, as MessageLog.read does. */
  readMessages(
    channel: string,
    from: Sequence,
    to: Sequence,
    maxBytes: number,
    visit: MessageVisitor,
  ): Awaitable<Sequence>;
}

/** Messages `from` to `to` are missing at the end of a channel. */
export interface Lack {
  readonly channel: string;
  readonly from: Sequence;
  readonly to: Sequence;
}

/** A server's health problems, as text for operators. */
export interface HealthProblems {
  /** Why clients are not served or nothing is stored; empty if the server works. */
  readonly failure: string;
  readonly warnings: readonly string[];
  /** The failure and the warnings with their kinds. */
  readonly details?: readonly Alarm[];
  /** By name, digests of the settings that the nodes of a cluster should share. */
  readonly settings?: Readonly<Record<string, string>>;
}

/** Receives the messages that are fetched from other nodes. */
export interface MessageSink {
  take(...message: Parameters<MessageVisitor>): void;
  /** All messages before this sequence have expired on every node. The next message waits for the result. */
  expired(before: Sequence): Awaitable<void>;
  /** Applies backpressure: called between chunks, and the next chunk waits for the result. */
  room?(): Awaitable<void>;
}

/** The messages that other nodes hold. */
export interface MessageSource {
  /**
   * Passes the messages `from` to `to` that any node still holds to `into`, in ascending order and stored form (MsgProto).
   * A message that is neither passed nor expired is lost.
   */
  fetch(channel: string, incarnation: number, from: Sequence, to: Sequence, into: MessageSink): Promise<void>;

  /** Whether other nodes hold the same messages `first` to `last` as this node's store. Waits for a node that can tell. */
  agrees(channel: string, incarnation: number, first: Sequence, last: Sequence): Promise<boolean>;
}

/** Removes a stream from a node whose memory cannot hold it. */
export interface Omissions {
  /** Returns the largest channel of a snapshot that is far above this node's memory budget. */
  oversizedIn(snapshot: Uint8Array): string | undefined;
  isStored(channel: string): boolean;
  /**
   * Deletes a channel from the store, and leaves it out of all snapshots and entries that this process applies. The state then
   * differs from every other node's, so it must become that of a new cluster.
   */
  delete(channel: string): Awaitable<void>;
}
