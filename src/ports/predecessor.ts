/**
 * The state that a Go server left on this node: the part of its cluster's state that is not in the store. It is
 * read-only until this server's cluster has taken it over.
 */
import type { StreamConfig } from "../protocol/jetstream/mod.ts";
import type { ClientInfo, SubscriptionState } from "../protocol/messages/stored_records.ts";
import type { Nanos, Sequence } from "../protocol/units.ts";
import type { MessageVisitor } from "./store.ts";

/** The end of a log. Of two logs, the one with the later term, then the longer one, has all committed entries. */
export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

/** A channel's state after the last log entry. */
export interface InheritedChannel {
  readonly name: string;
  /** Distinguishes it from earlier channels of that name; 0 if the Go server's release did not assign ids. */
  readonly id: number;
  /** The channel existed at this log index at the latest. */
  readonly since: number;
  /** 0 if only the store knows. */
  readonly first: Sequence;
  readonly last: Sequence;
  /** 0 if only the store knows. */
  readonly lastTimestamp: Nanos;
  readonly subscriptions: readonly { readonly state: SubscriptionState; readonly pending: readonly Sequence[] }[];
  readonly highestSubscriptionId: number;
  /** The marks of this server's elapsed time, as a standalone server's metadata records. */
  readonly timeMarks?: ReadonlyMap<string, string>;
  /** Set if the channel is a stream of this server. The Go server has no such state. */
  readonly stream?: {
    readonly config: StreamConfig;
    readonly indexed: boolean;
    /** What the store holds, as channel limits count it. */
    readonly messages: number;
    readonly bytes: number;
    /** Returns the stream and its consumers as a standalone server's metadata records. The server must have stopped. */
    records(): ReadonlyMap<string, string>;
  };
}

/** Clients, channels and subscriptions; messages are in the stores. */
export interface InheritedState {
  readonly clients: readonly ClientInfo[];
  readonly channels: readonly InheritedChannel[];
  /** This server's encoded `TimeRecord`, if it has one. */
  readonly time?: string;
}

/** Consecutive messages of one channel in stored form (MsgProto), concatenated. */
export interface LoggedMessages {
  readonly channel: string;
  readonly first: Sequence;
  readonly lengths: readonly number[];
  readonly bytes: Uint8Array;
}

export interface Predecessor {
  /** The cluster's members according to this node's log. */
  readonly members: readonly string[];
  readonly term: number;
  readonly last: LogPosition;
  readonly state: InheritedState;
  /** The {@link InheritedChannel.id} of the channel that the store's folder of this name holds. */
  storedId(channel: string): number;
  /** Returns the newest messages in the log, across all channels, up to `maxBytes`. */
  newestMessages(maxBytes: number): readonly LoggedMessages[];
  /** Visits those messages of a channel that the log still holds. */
  readMessages(channel: string, from: Sequence, to: Sequence, visit: MessageVisitor): void;
  /** Releases its files. Idempotent. */
  close(): void;
}

/** Finds predecessors. */
export interface Predecessors {
  /** Opens the predecessor whose log is in this directory, if any. Throws StartFailed if it cannot be taken over. */
  open(directory: string): Predecessor | undefined;
  /** Whether the directory holds a predecessor, usable or not. */
  isIn(directory: string): boolean;
  /** Durably moves its files into a separate folder, and returns that folder. Files already moved are left alone. */
  setAside(directory: string): string;
  /** Returns the folder that the files were moved to, or `undefined` if there is none. */
  placeAside(directory: string): string | undefined;
}
