/**
 * Clients, channels and subscriptions as plain data. Maps are in order of insertion, which is part of the replicated
 * state; what only a leader knows is marked so, and is rebuilt when a server begins to lead.
 */
import { type ChannelLimits, DEFAULT_LIMITS, type ResolvedLimits } from "../../protocol/limits.ts";
import type { ConsumerConfig, StreamConfig } from "../../protocol/jetstream/mod.ts";
import type { Millis, Nanos, Sequence } from "../../protocol/units.ts";
import type { AckState } from "./ack_state.ts";
import type { PinnedAckFloor } from "./consumer_position.ts";
import type { DispatchState } from "./dispatch_state.ts";
import { SubjectMap } from "../../protocol/subject_map.ts";
import type { CheckpointLog } from "./checkpoints.ts";
import type { DeletedSequences, MessageIds, StreamContents, SubjectIndex } from "../contents/mod.ts";
import type { Selection } from "./selection.ts";
import type { RecordedRemovals } from "./legacy_removals.ts";
import type { StorageBytes } from "./stream_usage.ts";

export interface Client {
  readonly id: string;
  readonly heartbeatInbox: string;
  readonly connId: Uint8Array;
  readonly protocol: number;
  readonly pingInterval: number;
  readonly pingMaxOut: number;
  readonly subscriptions: Set<Subscription>;
  /** Leader only: heartbeats missed in a row. */
  missedHeartbeats: number;
  /** Leader only: a heartbeat was asked for and nothing is known of it yet. */
  awaitingHeartbeat: boolean;
  /** Leader only: it pinged meanwhile, so ask again at once if it missed this one. */
  pinged: boolean;
}

/**
 * A subscription of any kind. A durable that is offline and the placeholder of an empty durable group are subscriptions
 * too.
 */
export interface Subscription {
  /** Unique within the channel's life, from 1. */
  readonly id: number;
  readonly channel: Channel;
  /** Empty for the placeholder of an empty durable group. */
  clientId: string;
  /** Of a placeholder: the member that left last, for the monitoring pages; empty when that was before a restart. */
  formerClientId: string;
  /** Empty for a member of a group. */
  durableName: string;
  /** Whether it outlives its client; a member's own choice in a group. */
  isDurable: boolean;
  inbox: string;
  /** `inbox` in bytes, ready to publish to. */
  inboxBytes: Uint8Array;
  ackInbox: string;
  maxInFlight: number;
  ackWaitInSecs: number;
  /** The group it belongs to; where delivery goes on is the group's `lastSent` then. */
  group: QueueGroup | undefined;
  /** Set of the one member that stands for all JetStream clients of a consumer: it has no client of its own. */
  consumer: Consumer | undefined;
  /** The highest sequence that this very subscription was sent; before the first one, where it begins less one. */
  lastSent: Sequence;
  /** Delivered and not acked. Value: leader only, when it is due for redelivery (monotonic); 0 when unknown. */
  readonly pending: Map<Sequence, Millis>;
  /** Leader only: the acks that {@link Machine.ageAcks} has not aged yet, of a group's member. */
  freshAcks: number;
  /** A durable without a client at the moment. */
  offline: boolean;
  /** Leader only: it kept a place before its present client came. */
  resumed: boolean;
  /** Leader only: nothing may be sent before the client has heard that it is subscribed. */
  initialised: boolean;
  /** Leader only: only redeliveries pass, until what was pending has been sent again. */
  onHold: boolean;
  /** Leader only: its client misses heartbeats. */
  suspect: boolean;
  /** Leader only: times each pending message was redelivered (groups: see the group). */
  readonly redeliveries: Map<Sequence, number>;
  /** How often this server has sent it a message again since it started, all messages together. */
  redelivered: number;
  /** Leader only: messages that were removed before it was sent them, as far as it has gone on behind them since. */
  missed: number;
  /** Leader only: pending, but known not to have gone out: next time they count as delivered for the first time. */
  readonly unsent: Set<Sequence>;
  /** Leader only: messages up to this one may have been delivered by an earlier leader; they go out flagged. */
  uncertainUpTo: Sequence;
  /** Leader only: when its wake-up is set (monotonic); `Infinity` when none is. */
  wakeAt: Millis;
  /** Leader only: the latest deadline in `pending`, and by how much entries behind it may be earlier. */
  latestDeadline: Millis;
  disorder: Millis;
  /** Leader only: when unsent messages may be tried again (monotonic), and the wait after the next failure. */
  retryAt: Millis;
  retryAfter: Millis;
}

export interface QueueGroup {
  /** As stored: `<durable>:<group>` for a durable one, see also `shared_durables.ts`. */
  readonly name: string;
  lastSent: Sequence;
  /** As a subscription's. */
  missed: number;
  /** In the order in which their turn comes. */
  readonly members: Subscription[];
  /** Keeps an empty durable group's place. */
  placeholder: Subscription | undefined;
  /** Ids of members that left: what is reported of them late belongs to the group. The newest few, oldest first. */
  readonly formerIds: number[];
  /** Leader only, unless there is a consumer. */
  readonly redeliveries: Map<Sequence, number>;
  /** Leader only: a member is on hold, so nothing new goes to any. */
  onHold: boolean;
  /** By which JetStream clients take part in the group. */
  consumer: Consumer | undefined;
}

/** JetStream clients' side of a queue group. */
export interface Consumer {
  /** As JetStream clients call it; unique within the channel. */
  readonly name: string;
  group: QueueGroup;
  /** The group's member that stands for them. */
  sub: Subscription;
  config: ConsumerConfig;
  readonly created: Nanos;
  /** The number of the last delivery to them, redeliveries included. */
  delivered: number;
  /** What the store was told of that, and where the group stood then; `undefined`: it may not know. */
  noted: { readonly number: number; readonly at: Sequence } | undefined;
  /** Leader only. */
  dispatch: DispatchState;
  /** Leader only. */
  ackFloor: PinnedAckFloor | undefined;
  /** Standalone only: what the store had of the pending messages, until the consumer is served. */
  storedAckState: AckState | undefined;
  /** An admin command has moved the cursor since this server has known the consumer. */
  wasReset: boolean;
  /** When this replica heard that it begins, or begins anew (monotonic); 0: it came with the state. */
  since: Millis;
  /** What counted as sent when it was made, or when this server came to know it. */
  readonly begunAt: Sequence;
  /** Leader only: the number under which a pending message was delivered first; of those from before it led, about that. */
  readonly numbers: Map<Sequence, number>;
  /** Of the messages up to this one only the last of each subject is for it. */
  readonly lastOnlyUpTo: Sequence;
  /** Which messages are for it, once that was asked; see {@link selectionOf}. */
  selection: Selection | undefined;
}

/** What makes a channel a stream. */
export interface Stream {
  config: StreamConfig;
  readonly created: Nanos;
  /** The operations version whose rules every node applies to this stream. It never decreases. */
  version: number;
  /** The storage type by which message sizes are counted. It is fixed at creation. */
  readonly sizing: StreamConfig["storage"];
  readonly contents: StreamContents;
  /** The same object as `contents` in an indexed stream; `undefined` in a channel-backed one. */
  readonly index: SubjectIndex | undefined;
  /** In a channel-backed stream: the messages that were deleted one by one. */
  readonly deletions: DeletedSequences;
  /** The message ids within the duplicate window. */
  readonly ids: MessageIds;
  /** Messages that reached `max_deliver`. Interest and work-queue retention keep them. */
  readonly spared: Set<Sequence>;
  /** The last sequence copied from each mirror or source, by its key. */
  readonly origins: Map<string, Sequence>;
  /** Local: publishes that are judged and not yet applied. The index, ids and origins already include them. */
  staged: number;
  /** Local: this stream's share of {@link State.usage}. */
  countedBytes: number;
  /** Standalone only. */
  readonly checkpoints: CheckpointLog;
  /** Standalone only: set from recovery until the index is rebuilt. */
  recorded: RecordedRemovals | undefined;
}

export interface Channel {
  readonly name: string;
  /**
   * Index of the operation that created it, 0 when a store brought it: tells it from earlier channels of the same name.
   */
  readonly incarnation: number;
  limits: ChannelLimits;
  /** Messages below this one have expired by agreement; 0 when none has. */
  expiredBefore: Sequence;
  /** The newest sequence ever applied. */
  last: Sequence;
  lastTimestamp: Nanos;
  /** Plain subscriptions and online durables by ack inbox, members included. */
  readonly byAckInbox: Map<string, Subscription>;
  /** Every record, offline ones and placeholders included, by id: what max_subs counts. */
  readonly subscriptions: Map<number, Subscription>;
  /** By `clientID-channel-durableName`. */
  readonly durables: Map<string, Subscription>;
  readonly groups: Map<string, QueueGroup>;
  /** Set once a JetStream client has made it a stream. */
  stream: Stream | undefined;
  /** By name. */
  readonly consumers: Map<string, Consumer>;
  /** The highest id ever given. */
  lastSubscriptionId: number;
  /** Leader only: last publish, or creation (monotonic). */
  lastActivity: Millis;
  /** Leader only: its deletion is under way. */
  deleting: boolean;
  /** Leader only: the store's first sequence as last heard. */
  first: Sequence;
  /** Leader only: "more" was asked for and has not come yet. */
  moreAsked: boolean;
  /**
   * Messages that were delivered as often as they may be, since this server started: those that went to the dead-letter
   * channel, and those that simply are not delivered any more, where there is none.
   */
  deadLetters: number;
  givenUp: number;
}

export interface State {
  readonly clients: Map<string, Client>;
  /** By connection id (its bytes as Latin-1 text). The latest registration owns it. */
  readonly clientsByConnId: Map<string, Client>;
  readonly channels: Map<string, Channel>;
  /** Lower-cased name → channel: names must differ in more than case. */
  readonly channelsByFold: Map<string, Channel>;
  /** The channels that are streams, by the streams' names. */
  readonly streams: Map<string, Channel>;
  /** The names of the streams, by the subjects that they capture. */
  subjects: SubjectMap<string>;
  /** Local: the bytes of all streams. */
  usage: StorageBytes;
  /** What `set limits` agreed upon last. */
  limits: ResolvedLimits;
  /** Hash over everything applied so far, see `digest.ts`; 0 when unknown. */
  digest: number;
}

/** The state of a server that has just been made. */
export function emptyState(limits: ResolvedLimits = DEFAULT_LIMITS): State {
  return {
    clients: new Map(),
    clientsByConnId: new Map(),
    channels: new Map(),
    channelsByFold: new Map(),
    streams: new Map(),
    subjects: new SubjectMap(),
    usage: { file: 0, memory: 0 },
    limits,
    digest: 1,
  };
}

export type StreamLimits = Pick<
  StreamConfig,
  "max_msgs" | "max_bytes" | "max_msgs_per_subject" | "discard" | "discard_new_per_subject"
>;
