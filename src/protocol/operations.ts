/**
 * What replicas agree on: operations, and facts about deliveries. An operation holds everything that its outcome depends
 * on besides the replicated state: times, ids and inboxes were settled when it was admitted, so that applying it twice,
 * anywhere, ends in the same state. Sequences, subscription ids and channel incarnations are counted while applying, so
 * that an operation that was never agreed uses none up.
 */
import type { Millis, Nanos, Sequence } from "./units.ts";

/** The first operations version with JetStream and with copies that replace a message. */
export const JETSTREAM_VERSION = 1;

/**
 * The first operations version with these stream rules: every message has its own timestamp, a sealed stream refuses
 * every change when it is applied, rollups apply to sourced and mirrored messages, and a stream on one literal subject
 * can be indexed.
 */
export const STRICT_STREAMS_VERSION = 2;

/**
 * The operations version of this release. It grows when an operation, or the way one is applied, is added. A leader
 * proposes such an operation only when every member has announced its version.
 */
export const OPERATIONS_VERSION = STRICT_STREAMS_VERSION;

/**
 * Messages in the order they arrived, packed into one buffer so that none of them is an object. Message `i` has five
 * marks in `bounds`, from index `5 * i`:
 *
 *     bytes:  | fields: MsgProto 2..4 | guid | reply subject | client |
 *             ^0                      ^1     ^2              ^3       ^4
 *
 * `fields` goes to disk and to subscribers as it is. `guid` and `reply` say which publisher to acknowledge, and how; with
 * `client` (its clientID) they also let a new leader acknowledge again and drop repetitions.
 */
export interface PackedMessages {
  readonly count: number;
  readonly bytes: Uint8Array;
  readonly bounds: Int32Array;
}

/** How many marks a message has in {@link PackedMessages.bounds}. */
export const MARKS = 5;

/**
 * Where a packed message comes from:
 *
 * - `stan`: a STAN client. It has a guid and a client.
 * - `copy`: a mirror, a source or a backup. Its position there stands in the place of the guid, and it has no client.
 * - `plain`: a JetStream publisher, or the server itself. It has neither.
 */
export type MessageKind = "stan" | "copy" | "plain";

/** Returns the kind of message `i`. The log has no field for it, so this is the one place that derives it. */
export function messageKind({ bounds }: PackedMessages, i: number): MessageKind {
  const mark = i * MARKS;
  if (bounds[mark + 4]! > bounds[mark + 3]!) return "stan";
  return bounds[mark + 2]! > bounds[mark + 1]! ? "copy" : "plain";
}

/** Whether these were stored before: a client's publish always has a guid. Copies keep their time. */
export function isCopy({ bounds }: PackedMessages): boolean {
  return bounds[1] === bounds[2];
}

/** Where a new subscription begins; what depends on the channel's newest message is resolved while applying. */
export type Start =
  | { readonly kind: "new" }
  | { readonly kind: "last" }
  /** The first message wanted: at least 1; beyond the newest means the next one published. */
  | { readonly kind: "sequence"; readonly sequence: Sequence };

export interface Connect {
  readonly kind: "connect";
  readonly clientId: string;
  readonly heartbeatInbox: string;
  readonly connId: Uint8Array;
  readonly protocol: number;
  readonly pingInterval: number;
  readonly pingMaxOut: number;
  /** Close the client that is registered under this id first: it did not answer. */
  readonly replace: boolean;
}

export interface Disconnect {
  readonly kind: "disconnect";
  readonly clientId: string;
  /** Meant for the connection with this heartbeat inbox only, not for one that took its place; absent or empty: for any. */
  readonly heartbeatInbox?: string;
}

export interface CreateChannel {
  readonly kind: "create channel";
  readonly channel: string;
  /** Its messages are numbered from the one after this on: those before are none of its own. From 1 where it is absent. */
  readonly last?: Sequence;
}

/** Only takes effect on the incarnation it was meant for, and only when nothing was published since. */
export interface DeleteChannel {
  readonly kind: "delete channel";
  readonly channel: string;
  readonly incarnation: number;
  /** The channel's newest sequence when this was proposed. */
  readonly last: Sequence;
  /** An operator asked for it. */
  readonly ordered?: boolean;
}

export interface Publish {
  readonly kind: "publish";
  readonly channel: string;
  /** Wall time for all of them; raised while applying if the channel's newest message is younger, see {@link CorrectTime}. */
  readonly time: Nanos;
  readonly messages: PackedMessages;
  /** Some may only be stored under conditions, which their headers name: each replica judges them while applying. */
  readonly conditional?: boolean;
  /** What this copy, a single message, takes the place of. */
  readonly original?: Original;
}

/** A message of another channel that is done with at the moment when its copy is stored. */
export interface Original {
  readonly channel: string;
  readonly incarnation: number;
  readonly sequence: Sequence;
  /** Who does not get it any more; 0: nobody does, it leaves its channel together with those before it. */
  readonly subscriptionId: number;
}

export interface Subscribe {
  readonly kind: "subscribe";
  readonly clientId: string;
  readonly channel: string;
  readonly queueGroup: string;
  readonly inbox: string;
  readonly ackInbox: string;
  readonly maxInFlight: number;
  /** As on the wire: seconds, at least 1. */
  readonly ackWaitInSecs: number;
  readonly durableName: string;
  readonly start: Start;
  /** For debug lines of the server that took the request: how the client put its start. Others do not hear of it. */
  readonly asked?: string;
  /** The durable of the same name may be closed to make room (option `replace_durable`). */
  readonly replaceDurable: boolean;
}

/** Ends a subscription. `remove` also forgets a durable; otherwise it goes offline. */
export interface Unsubscribe {
  readonly kind: "unsubscribe";
  readonly clientId: string;
  readonly channel: string;
  /** The ack inbox, or the message inbox where that is unknown. */
  readonly inbox: string;
  readonly remove: boolean;
}

/** Messages below `first` have expired. */
export interface Expire {
  readonly kind: "expire";
  readonly channel: string;
  readonly incarnation: number;
  readonly first: Sequence;
  /** An operator asked for it: they are not too old by themselves when the server starts again. */
  readonly ordered?: boolean;
}

/** Limits that every replica applies, whatever its own configuration says. */
export interface SetLimits {
  readonly kind: "set limits";
  readonly maxChannels: number;
  /** Per pattern, `>` standing for the global ones; already resolved. */
  readonly channels: readonly {
    readonly pattern: string;
    readonly maxSubscriptions: number;
    readonly maxMessages: number;
    readonly maxBytes: number;
    readonly maxAge: Nanos;
    readonly maxInactivity: Nanos;
    readonly maxDeliver?: number;
    readonly backoff?: readonly Millis[];
    readonly deadLetter?: string;
  }[];
}

/** Makes a channel a stream to JetStream clients, or changes what it is like. */
export interface SetStream {
  readonly kind: "set stream";
  readonly channel: string;
  /** A `StreamConfig` in JSON. Empty, from {@link STRICT_STREAMS_VERSION} on: only the version changes. */
  readonly config: string;
  /** Wall time; a stream that is there keeps its own. */
  readonly created: Nanos;
  /**
   * Where a channel's stream gets many subjects: its first message, and what each counts in bytes, one like the other. 0 where
   * that is not asked for.
   */
  readonly first?: Sequence;
  readonly size?: number;
  /**
   * The operations version that all members have announced: from now on its rules apply to the stream. Absent from entries of
   * releases that know only {@link JETSTREAM_VERSION}.
   */
  readonly version?: number;
}

/** Gives a queue group a consumer, by which JetStream clients take part in it, or changes what that is like. */
export interface SetConsumer {
  readonly kind: "set consumer";
  readonly channel: string;
  readonly consumer: string;
  /** The queue group's name as stored; a missing one is made, and begins at `start`. */
  readonly group: string;
  readonly start: Start;
  /** A `ConsumerConfig` in JSON. */
  readonly config: string;
  /** Wall time; a consumer that is there keeps its own. */
  readonly created: Nanos;
}

/** Has a consumer begin anew with its group, unless others are in that: what it was sent before is forgotten. */
export interface RestartConsumer {
  readonly kind: "restart consumer";
  readonly channel: string;
  readonly consumer: string;
  readonly start: Start;
}

/** Ends a consumer with its group, unless others are in that. */
export interface DeleteConsumer {
  readonly kind: "delete consumer";
  readonly channel: string;
  readonly consumer: string;
}

/** Forgets a single message. */
export interface DeleteMessage {
  readonly kind: "delete message";
  readonly channel: string;
  readonly incarnation: number;
  readonly sequence: Sequence;
}

/** Forgets messages of a stream of many subjects. */
export interface Purge {
  readonly kind: "purge";
  readonly channel: string;
  readonly incarnation: number;
  /** Those whose subjects match. */
  readonly filter: string;
  /** Those with sequences below this one; 0: all. */
  readonly before: Sequence;
  /** The newest of them stay, so many. */
  readonly keep: number;
}

/** Consumers have done with messages of a stream that keeps none but those that are needed. */
export interface SettleMessages {
  readonly kind: "settle messages";
  readonly channel: string;
  readonly incarnation: number;
  /** Runs of those that go, by their first and last. */
  readonly removed: readonly Sequence[];
  /** Runs of those that stay, though they are not delivered any more. */
  readonly spared: readonly Sequence[];
}

/** The newest message of a channel has a time that is yet to come, as a clock was ahead: the next ones begin at `time` again. */
export interface CorrectTime {
  readonly kind: "correct time";
  readonly channel: string;
  readonly time: Nanos;
}

export type Operation =
  | Connect
  | Disconnect
  | CreateChannel
  | DeleteChannel
  | Publish
  | Subscribe
  | Unsubscribe
  | Expire
  | SetLimits
  | SetStream
  | SetConsumer
  | DeleteConsumer
  | RestartConsumer
  | DeleteMessage
  | Purge
  | SettleMessages
  | CorrectTime;

/**
 * What a leader tells its followers about one subscription some time after the fact. Not agreed upon: a leader that dies
 * first takes it along, and messages are delivered again.
 */
export interface DeliveryFact {
  readonly channel: string;
  readonly incarnation: number;
  readonly subscriptionId: number;
  /** Delivered, ascending; raises lastSent. Applied before `acknowledged`. */
  readonly sent: readonly Sequence[];
  readonly acknowledged: readonly Sequence[];
  /**
   * Set where a new leader states all it knows: `sent` is everything pending and this is where delivery stands. What a
   * replica believed otherwise, such as the leader before who never reported it, is wrong.
   */
  readonly complete?: { readonly lastSent: Sequence };
  /** Of a consumer's group: how often messages were delivered again so far, as pairs of sequence and count. */
  readonly redeliveries?: readonly number[];
  /** Of a consumer: the number of its last delivery to JetStream clients. */
  readonly delivered?: number;
}
