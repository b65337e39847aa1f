/**
 * Clients, channels and subscriptions as plain data. The insertion order of the maps is part of the replicated state.
 * Leader-only fields are marked, and are rebuilt when a server becomes leader.
 */
import { type ChannelLimits, DEFAULT_LIMITS, type ResolvedLimits } from "../../protocol/limits.ts";
import type { ConsumerConfig, Counter, InheritedOrigin, StreamConfig } from "../../protocol/jetstream/mod.ts";
import type { Millis, Nanos, Sequence } from "../../protocol/units.ts";
import type { TimeMark, TimeRecord } from "../../protocol/elapsed_time.ts";
import type { AckState } from "./ack_state.ts";
import type { PinnedAckFloor } from "./consumer_position.ts";
import type { DispatchState } from "./dispatch_state.ts";
import { SubjectMap } from "../../protocol/subjects/subject_map.ts";
import { STREAMING_ACCOUNT } from "../../protocol/jetstream/account_channels.ts";
import type { CheckpointLog } from "./checkpoints.ts";
import type { DeletedSequences, MessageIds, MessageSchedules, StreamContents, SubjectIndex } from "../contents/mod.ts";
import type { FastBatch } from "./fast_batch.ts";
import type { Selection } from "./selection.ts";
import type { RecordedRemovals } from "./legacy_removals.ts";
import type { StorageBytes } from "./stream_usage.ts";
import type { Subscription } from "./subscription_state.ts";
import type { CommittedAcks } from "./committed_acks.ts";
import type { RecordedSet } from "./recorded_set.ts";
import { assert, required } from "../../protocol/assert.ts";

export type { Subscription };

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
  /** Leader only: a heartbeat request is in flight. */
  awaitingHeartbeat: boolean;
  /** Leader only: the client pinged during that request, so a missed heartbeat is retried immediately. */
  pinged: boolean;
}

export interface QueueGroup {
  /** As stored: `<durable>:<group>` for a durable one, see also `shared_durables.ts`. */
  readonly name: string;
  lastSent: Sequence;
  /** See {@link Subscription.missed}. */
  missed: number;
  /** In round-robin order. */
  readonly members: Subscription[];
  /** Holds the position and pending messages of an empty durable group. */
  placeholder: Subscription | undefined;
  /** The ids of the last few members that left, oldest first. Late reports about them apply to the group. */
  readonly formerIds: number[];
  /** Leader only, unless there is a consumer. */
  readonly redeliveries: Map<Sequence, number>;
  /** Leader only: a member is on hold, so no member gets new messages. */
  onHold: boolean;
  /** The consumer through which JetStream clients take part in the group. */
  consumer: Consumer | undefined;
}

/** The JetStream side of a queue group. */
export interface Consumer {
  /** The JetStream consumer name; unique within the channel. */
  readonly name: string;
  group: QueueGroup;
  /** The group member that represents the consumer's clients. */
  sub: StreamSubscription;
  config: ConsumerConfig;
  readonly created: Nanos;
  /** The consumer sequence of the last delivery, redeliveries included. */
  delivered: number;
  /** The last stored value of `delivered`, and the group's cursor at that time; `undefined` if it may not be stored. */
  storedDelivered: { readonly number: number; readonly at: Sequence } | undefined;
  /** With interest or work-queue retention. Without it, a consumer of an interest stream needs all of its messages. */
  committedAcks: CommittedAcks | undefined;
  /** Leader only. */
  dispatch: DispatchState;
  /** Leader only. */
  ackFloor: PinnedAckFloor | undefined;
  /** Standalone only: what the store had of the pending messages, until the consumer is served. */
  storedAckState: AckState | undefined;
  /** An admin command has moved the cursor since this server has known the consumer. */
  wasReset: boolean;
  /** When this replica applied the creation or last reset (monotonic); 0 if the consumer was restored. */
  since: Millis;
  /** The group's cursor when the consumer was created or restored on this server. */
  readonly begunAt: Sequence;
  /**
   * Leader only: the consumer sequence of each pending message's first delivery; estimated for deliveries before this
   * server became leader.
   */
  readonly numbers: Map<Sequence, number>;
  /** Among the messages up to this sequence, only the last of each subject is delivered. */
  lastOnlyUpTo: Sequence;
  /** The messages that belong to the consumer; built on first use by {@link selectionOf}. */
  selection: Selection | undefined;
}

/** What makes a channel a stream. */
export interface Stream {
  /** The account that owns it, which its channel's name implies; empty for the streaming account. */
  readonly account: string;
  config: StreamConfig;
  readonly created: Nanos;
  /** The operations version whose rules every node applies to this stream. It never decreases. */
  version: number;
  /** Set for a mirror that was created under version 3 or later. Its info has no `subjects`, as on nats-server. */
  readonly omitsSubjects?: true | undefined;
  /** Set if the stream was purged before its first message. Its info then has `first_seq` 1, as on nats-server. */
  purgedUnused?: true | undefined;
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
  readonly exhausted: RecordedSet;
  /** The last sequence copied from each mirror or source, by its key; for a source also its time, under `timeKey`. */
  readonly origins: Map<string, Sequence>;
  /** Set if the stream was loaded from nats-server, which has run its mirror or sources. */
  inherited?: readonly InheritedOrigin[];
  /** Set once the configuration allows message schedules. */
  schedules?: MessageSchedules;
  /** In a counter stream: each subject's counter, by the sequence of its last message. */
  readonly counters: Map<Sequence, Counter>;
  /** The open fast batches, by id. */
  readonly fastBatches: Map<string, FastBatch>;
  /** Local: publishes that are staged and not yet applied. The index, ids and origins already include them. */
  staged: number;
  /** Local: the index's totals without the staged publishes. Valid while there are any. */
  unstagedTotals?: Pick<StreamContents, "first" | "size" | "bytes" | "subjectCount">;
  /** Local: this stream's share of {@link State.usage}. */
  countedBytes: number;
  /** Local: the messages that limits have removed, until the machine adds them to its totals. */
  evicted?: number;
  /** Standalone only. */
  readonly checkpoints: CheckpointLog;
  /** Standalone only: set from recovery until the index is rebuilt. */
  recorded: RecordedRemovals | undefined;
  /** Standalone only: the index did not fit into the memory. Invariant: it is empty and incomplete. */
  isOffline?: boolean;
}

interface ChannelFields {
  readonly name: string;
  /**
   * The log index of the operation that created the channel, or 0 if it was recovered from a store. It distinguishes
   * channels of the same name.
   */
  readonly incarnation: number;
  limits: ChannelLimits;
  /** Messages below this sequence were removed by committed operations; 0 if none was. */
  expiredBefore: Sequence;
  /** The newest sequence ever applied. */
  last: Sequence;
  lastTimestamp: Nanos;
  /** In ascending order. The list is replaced, never changed. */
  timeMarks: readonly TimeMark[];
  /** Plain subscriptions and online durables by ack inbox, members included. */
  readonly byAckInbox: Map<string, Subscription>;
  /** Every record, offline ones and placeholders included, by id: what max_subs counts. */
  readonly subscriptions: Map<number, Subscription>;
  /** By `clientID-channel-durableName`. */
  readonly durables: Map<string, Subscription>;
  readonly groups: Map<string, QueueGroup>;
  /** By name. */
  readonly consumers: Map<string, Consumer>;
  /** Local: how many of them are `direct`, which a stream's info does not count. */
  directConsumers: number;
  /** The highest id ever given. */
  lastSubscriptionId: number;
  /** Local: the `pendingMax` of a new subscription, once memory has been short. */
  firstPendingMax?: number;
  /** Set until the restore that has created the channel ends. */
  restoreMark: RestoreMark | undefined;
  /** Leader only: last publish, or creation (monotonic). */
  lastActivity: Millis;
  /** Leader only: its deletion has been proposed. */
  deleting: boolean;
  /** Leader only: the store's last known first sequence. */
  first: Sequence;
  /** Leader only: a "more" effect is outstanding. */
  moreAsked: boolean;
  /**
   * Messages that reached their delivery limit since this server started: those moved to the dead-letter channel, and
   * those dropped because there is none.
   */
  deadLetters: number;
  givenUp: number;
}

/** The restore `job` has written no message after the sequence `last` or the timestamp `time`. */
export interface RestoreMark {
  readonly job: string;
  readonly last: Sequence;
  readonly time: Nanos;
}

/**
 * Whether the channel holds an indexed stream, which STAN clients cannot use. Questions about a stream's messages go to
 * {@link Stream.contents} instead.
 */
export function isIndexed(channel: Pick<Channel, "stream"> | undefined): boolean {
  return channel?.stream?.index !== undefined;
}

/**
 * Returns why a stream takes no messages from other channels, if its index has not been rebuilt from the store. Its limits
 * would be checked against a part of its messages.
 */
export function refusalDuringRebuild(channel: Channel | undefined): string | undefined {
  const stream = channel?.stream;
  if (stream?.index?.isComplete !== false) return undefined;
  return `stream "${stream.config.name}" has not been read from the store since the start`;
}

/** Testing `stream` narrows the type. */
export type Channel = (ChannelFields & { readonly stream: undefined }) | StreamChannel;

/** A channel that a JetStream client has made a stream. It stays one until it is deleted. */
export type StreamChannel = ChannelFields & { stream: Stream };

/** Makes the channel a stream. */
export function withStream(channel: Channel, stream: Stream): StreamChannel {
  return Object.assign(channel as ChannelFields, { stream });
}

/** An index is never removed from a stream. */
export type IndexedStream = Stream & { readonly index: SubjectIndex };

export type IndexedChannel = ChannelFields & { readonly stream: IndexedStream };

export type StreamSubscription = Subscription & { readonly channel: StreamChannel };

/** For code that has a stream's channel by its name, or through a subscription. */
export function asStream(channel: Channel | undefined): StreamChannel {
  assert(channel?.stream !== undefined, "the channel is not a stream");
  return channel;
}

/** For the rules that only an indexed stream's configuration can ask for. */
export function indexOf({ index }: Stream): SubjectIndex {
  return required(index, "the stream's index");
}

/** As {@link isIndexed}, and narrows the type. */
export function hasIndex(channel: Channel): channel is IndexedChannel {
  return isIndexed(channel);
}

/** Whether the stream has work-queue or interest retention, and is not sealed. */
export function removesAcked(channel: Channel): channel is IndexedChannel {
  return hasIndex(channel) && channel.stream.config.retention !== "limits" && !channel.stream.config.sealed;
}

/** The streams of one account. */
export interface AccountStreams {
  readonly streams: Map<string, StreamChannel>;
  readonly subjects: SubjectMap<string>;
  /** Local: `subjects` may be incomplete, because release 1.4.0 has loaded one of the streams. */
  lacksSubjects?: true;
  /** Local: their bytes, by `num_replicas`. */
  readonly usage: Map<number, StorageBytes>;
}

export interface State {
  /** The account that an `accountState` view shows. Otherwise empty, which stands for the streaming account. */
  readonly account: string;
  readonly clients: Map<string, Client>;
  /** By connection id (its bytes as Latin-1 text). The latest registration owns it. */
  readonly clientsByConnId: Map<string, Client>;
  readonly channels: Map<string, Channel>;
  /** Lower-cased name -> channel: names must differ in more than case. */
  readonly channelsByFold: Map<string, Channel>;
  /** The streams of all accounts, by `qualifiedName`. */
  readonly streams: Map<string, StreamChannel>;
  /** The names of the streaming account's streams, by the subjects that they capture. */
  subjects: SubjectMap<string>;
  /** The streaming account, and every other account that has streams. */
  readonly accounts: Map<string, AccountStreams>;
  /** Local: the bytes of all streams. */
  usage: StorageBytes;
  /** The limits of the last committed `set limits`. */
  limits: ResolvedLimits;
  /** `undefined` until the first `set time`. */
  time: TimeRecord | undefined;
  /** The memory budgets of a cluster's members in bytes, by node id. */
  readonly budgets: Map<string, number>;
  /** Hash over everything applied so far, see `digest.ts`; 0 when unknown. */
  digest: number;
}

/** Returns the state of a new server. */
export function emptyState(limits: ResolvedLimits = DEFAULT_LIMITS): State {
  const subjects = new SubjectMap<string>();
  return {
    account: STREAMING_ACCOUNT,
    clients: new Map(),
    clientsByConnId: new Map(),
    channels: new Map(),
    channelsByFold: new Map(),
    streams: new Map(),
    subjects,
    accounts: new Map([[STREAMING_ACCOUNT, { streams: new Map(), subjects, usage: new Map() }]]),
    usage: { file: 0, memory: 0 },
    limits,
    time: undefined,
    budgets: new Map(),
    digest: 1,
  };
}

export type StreamLimits = Pick<
  StreamConfig,
  "max_msgs" | "max_bytes" | "max_msgs_per_subject" | "discard" | "discard_new_per_subject"
>;
