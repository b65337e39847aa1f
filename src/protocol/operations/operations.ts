/**
 * The replicated data: operations, and facts about deliveries. An operation contains everything that its outcome
 * depends on besides the replicated state. Times, ids and inboxes are fixed at admission, so every replica reaches the
 * same state. Sequences, subscription ids and channel incarnations are assigned at apply time, so an operation that is
 * never committed consumes none.
 */
import type { LoadOperation, MarkRestore } from "./load_operations.ts";
import type { Millis, Nanos, Sequence } from "../units.ts";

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
 * - `copy`: a mirror, a source or a backup. Its position there replaces the guid, and it has no client.
 *   A message that a schedule has produced also counts as one, with the schedule's sequence in that place.
 * - `plain`: a JetStream publisher, or the server itself. It has neither.
 */
export type MessageKind = "stan" | "copy" | "plain";

/** Returns the kind of message `i`. The log has no field for it, so this is the one place that derives it. */
export function messageKind({ bounds }: PackedMessages, i: number): MessageKind {
  const mark = i * MARKS;
  if (bounds[mark + 4]! > bounds[mark + 3]!) return "stan";
  return bounds[mark + 2]! > bounds[mark + 1]! ? "copy" : "plain";
}

/** The start position of a new subscription. Positions relative to the newest message are resolved at apply time. */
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
  /** First close the client that is registered under this id, because it did not reply. */
  readonly replace: boolean;
}

export interface Disconnect {
  readonly kind: "disconnect";
  readonly clientId: string;
  /**
   * Restricts the operation to the connection with this heartbeat inbox, so that it cannot affect a successor. Absent
   * or empty: any connection.
   */
  readonly heartbeatInbox?: string;
}

export interface CreateChannel {
  readonly kind: "create channel";
  readonly channel: string;
  /** The channel's first message gets the sequence after this one. Absent: sequences start at 1. */
  readonly last?: Sequence;
}

/** Takes effect only on the given incarnation, and by default only if nothing was published since it was proposed. */
export interface DeleteChannel {
  readonly kind: "delete channel";
  readonly channel: string;
  readonly incarnation: number;
  /** The channel's newest sequence when this was proposed. */
  readonly last: Sequence;
  /** An admin command requested the deletion. */
  readonly byOperator?: boolean;
  /** Messages after `last` do not prevent the deletion. Needs `Feature.deletionOfBusyChannels`. */
  readonly ignoresLast?: boolean;
}

export interface Publish {
  readonly kind: "publish";
  readonly channel: string;
  /**
   * The wall time of all messages. It is raised at apply time if the channel's newest message has a later one: see
   * {@link CorrectTime}.
   */
  readonly time: Nanos;
  readonly messages: PackedMessages;
  /** Without `Feature.elapsedTime`: the stream forgets the message ids that are older than this. */
  readonly idCutoff?: Nanos;
  /** Some messages have preconditions in their headers, which each replica checks at apply time. */
  readonly conditional?: boolean;
  /** The message that this copy replaces. The operation then has exactly one message. */
  readonly original?: Original;
  /** Lets a full disk admit the messages: see `protocol/disk_budget.ts`. Not replicated. */
  readonly writeClass?: "addition" | "removal";
  /** For a copy that keeps its time: see `StampClocks`. Not replicated: the leader derives a {@link MarkTime} from it. */
  readonly stampClock?: Nanos | undefined;
}

/** A message of another channel that is retired atomically with the storing of its copy. */
export interface Original {
  readonly channel: string;
  readonly incarnation: number;
  readonly sequence: Sequence;
  /** The subscription that no longer receives it. 0: the message and all earlier ones are removed from the channel. */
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
  /** The start position as the client gave it, for the debug log of the receiving server. It is not replicated. */
  readonly asked?: string;
  /** An active durable of the same name may be closed and replaced (option `replace_durable`). */
  readonly replaceDurable: boolean;
}

/** Ends a subscription. With `remove` a durable is deleted; otherwise it goes offline. */
export interface Unsubscribe {
  readonly kind: "unsubscribe";
  readonly clientId: string;
  readonly channel: string;
  /** The ack inbox, or the message inbox if the ack inbox is unknown. */
  readonly inbox: string;
  readonly remove: boolean;
}

/** Messages below `first` have expired. */
export interface Expire {
  readonly kind: "expire";
  readonly channel: string;
  readonly incarnation: number;
  readonly first: Sequence;
  /** An admin command requested the removal, so the age limit would not repeat it after a restart. */
  readonly byOperator?: boolean;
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

/** Makes a channel a JetStream stream, or updates the stream's configuration. */
export interface SetStream {
  readonly kind: "set stream";
  readonly channel: string;
  /** A `StreamConfig` in JSON. Empty, from version 2 on: only the version changes. */
  readonly config: string;
  /** Wall time. An existing stream keeps its creation time. */
  readonly created: Nanos;
  /**
   * Set when a channel-backed stream becomes indexed: its first sequence, and in `size` the bytes that each existing
   * message counts for. 0 otherwise.
   */
  readonly first?: Sequence;
  readonly size?: number;
  /** With `Feature.exactSizes`: the exact sizes from `first` on. `size` applies where one is 0 or absent. */
  readonly sizes?: readonly number[];
  /**
   * The operations version that all members have announced: from now on its rules apply to the stream. Absent from entries of
   * releases that know only `Feature.jetStream`.
   */
  readonly version?: number;
}

/** Creates or updates a consumer, through which JetStream clients take part in a queue group. */
export interface SetConsumer {
  readonly kind: "set consumer";
  readonly channel: string;
  readonly consumer: string;
  /** The queue group's stored name. A missing group is created at `start`. */
  readonly group: string;
  readonly start: Start;
  /** A `ConsumerConfig` in JSON. */
  readonly config: string;
  /** Wall time. An existing consumer keeps its creation time. */
  readonly created: Nanos;
}

/** Resets a consumer, and its group unless that has other members. Earlier deliveries are forgotten. */
export interface RestartConsumer {
  readonly kind: "restart consumer";
  readonly channel: string;
  readonly consumer: string;
  readonly start: Start;
  /** The consumer sequence begins again at 1. Needs `Feature.consumerOptions`. */
  readonly renumbers?: boolean;
}

/** Deletes a consumer, and its group unless that has other members. */
export interface DeleteConsumer {
  readonly kind: "delete consumer";
  readonly channel: string;
  readonly consumer: string;
}

/** Deletes a single message. */
export interface DeleteMessage {
  readonly kind: "delete message";
  readonly channel: string;
  readonly incarnation: number;
  readonly sequence: Sequence;
  /** If it is the last message of a counter: the sequence and the counter of the message before it, in JSON. */
  readonly counter?: string;
}

/** Purges messages of an indexed stream. */
export interface Purge {
  readonly kind: "purge";
  readonly channel: string;
  readonly incarnation: number;
  /** Only messages whose subject matches are purged. */
  readonly filter: string;
  /** Only messages below this sequence are purged; 0 means all. */
  readonly before: Sequence;
  /** The number of newest messages to keep. */
  readonly keep: number;
  /**
   * The stream, which may be channel-backed, continues at `before` if that is beyond its end. `filter` is `>` and `keep`
   * is 0. Needs `Feature.advancingPurges`.
   */
  readonly advances?: boolean;
}

/**
 * Removes messages of an indexed stream whose TTL has ended. Without `Feature.committedAcks` it also stands for
 * {@link CommitAcks}, and the leader decides which messages retention removes.
 */
export interface RemoveMessages {
  readonly kind: "remove messages";
  readonly channel: string;
  readonly incarnation: number;
  /** The messages to remove, as pairs of the first and last sequence of each range. */
  readonly removed: readonly Sequence[];
  /** The ranges of messages that are retained but no longer delivered. */
  readonly exhausted: readonly Sequence[];
}

/** A consumer of a stream with interest or work-queue retention. */
interface RetainingConsumer {
  readonly channel: string;
  readonly incarnation: number;
  /** The id of the consumer's subscription, which a reset replaces. */
  readonly subscriptionId: number;
}

/**
 * A consumer has finished with messages, and retention removes those that no consumer needs. The lists are pairs of the
 * first and last sequence of each range. Needs `Feature.committedAcks`.
 */
export interface CommitAcks extends RetainingConsumer {
  readonly kind: "commit acks";
  /** Acknowledged or terminated. */
  readonly acknowledged: readonly Sequence[];
  /** They have reached `max_deliver`, and stay in the stream. Applied before `acknowledged`. */
  readonly exhausted: readonly Sequence[];
}

/**
 * States the acks that a consumer of an interest stream made before its acks were committed: under limits retention, or
 * under an earlier release. The lists are ranges, as in {@link CommitAcks}. Needs `Feature.committedAcks`.
 */
export interface ImportAcks extends RetainingConsumer {
  readonly kind: "import acks";
  /** The messages up to here are acknowledged, except `unacknowledged`. */
  readonly upTo: Sequence;
  readonly unacknowledged: readonly Sequence[];
  readonly exhausted: readonly Sequence[];
}

/** The origin of a source was recreated, so the source copies it from its beginning. Needs `Feature.originTimes`. */
export interface RestartSource {
  readonly kind: "restart source";
  readonly channel: string;
  readonly incarnation: number;
  /** The source's key. */
  readonly origin: string;
  /** The position in the former origin. At any other position the operation has no effect. */
  readonly position: Sequence;
}

/** Records which stream a mirror or source copies from now on. Needs `Feature.originIdentities`. */
export interface IdentifyOrigin {
  readonly kind: "identify origin";
  readonly channel: string;
  readonly incarnation: number;
  /** The origin's key. */
  readonly origin: string;
  /** The origin's creation time, in microseconds. */
  readonly created: number;
}

/** The channel's newest message has a future timestamp. New timestamps continue from `time`. */
export interface CorrectTime {
  readonly kind: "correct time";
  readonly channel: string;
  readonly time: Nanos;
}

/** Records a reading of the elapsed time. Needs `Feature.elapsedTime`. */
export interface SetTime {
  readonly kind: "set time";
  /** An encoded `TimeRecord`. */
  readonly record: string;
}

/** Adds a `TimeMark` for the channel's next messages, unless it has that offset. Needs `Feature.elapsedTime`. */
export interface MarkTime {
  readonly kind: "mark time";
  readonly channel: string;
  readonly offset: Nanos;
  readonly at: Nanos;
  /** The mark is added in any case, to limit the ages of the messages before it. */
  readonly closes: boolean;
}

/** Records the memory budget of a cluster's member. Needs `Feature.recordedBudgets`. */
export interface SetBudget {
  readonly kind: "set budget";
  readonly node: string;
  /** In bytes; 0 removes the record. */
  readonly capacity: number;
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
  | RemoveMessages
  | CommitAcks
  | ImportAcks
  | RestartSource
  | IdentifyOrigin
  | MarkRestore
  | LoadOperation
  | CorrectTime
  | SetBudget
  | SetTime
  | MarkTime;

/**
 * A leader's asynchronous report to its followers about one subscription. The leader does not wait for it to commit: if
 * the leader fails first, the report is lost and messages are redelivered.
 */
export interface DeliveryFact {
  readonly channel: string;
  readonly incarnation: number;
  readonly subscriptionId: number;
  /** Delivered, ascending; raises lastSent. Applied before `acknowledged`. */
  readonly sent: readonly Sequence[];
  readonly acknowledged: readonly Sequence[];
  /**
   * Set if a new leader reports its full state: `sent` is all pending messages, and this is the delivery position. It
   * overrides a replica's own state, such as a former leader's unreported deliveries.
   */
  readonly complete?: { readonly lastSent: Sequence };
  /** For a consumer's group: the redelivery counts, as pairs of sequence and count. */
  readonly redeliveries?: readonly number[];
  /**
   * For a consumer: pairs of a sequence and 1 if the message has reached `max_deliver`, or 0 if it no longer counts as
   * such. A node of an earlier release skips this field.
   */
  readonly undeliverable?: readonly number[];
  /** For a consumer: its last delivery sequence. */
  readonly delivered?: number;
}
