/**
 * Encodes and decodes the replicated state as protobuf. Leader-only state is omitted, so replicas that applied the same
 * operations and delivery reports write the same bytes. The exception is the recent publishes, which a snapshot for
 * another node includes.
 */
import { limitsFrom, limitsWritten } from "../protocol/limits.ts";
import { MARKS, type PackedMessages } from "../protocol/operations.ts";
import {
  bool,
  bytes,
  int32,
  int64,
  type Message,
  message,
  packed,
  repeated,
  string,
  uint64,
} from "../protocol/schema.ts";
import { StepBudget, type Steps } from "../protocol/steps.ts";
import { ClientInfo } from "../protocol/stored_records.ts";
import type { Sequence } from "../protocol/units.ts";
import {
  addChannel,
  channelLimits,
  concatenation,
  fieldOf,
  newChannel,
  type Pieces,
  restoreStreamFrom,
  StreamSnapshot,
  writeStream,
  type Writing,
} from "./streams/mod.ts";
import { addClient, newClient, newGroup, REASSIGNED } from "./stan/mod.ts";
import { attachConsumer } from "./consumers/mod.ts";
import {
  bringOnline,
  type Channel,
  type Client,
  type Consumer,
  durableKey,
  emptyState,
  pendingInOrder,
  type QueueGroup,
  recordOf,
  recordRedeliveries,
  repeatsOfPending,
  selectInAdvance,
  type State,
  type Subscription,
  subscriptionOf,
} from "./core/mod.ts";
import { DIGEST_SCHEME, UNKNOWN_DIGEST } from "./digest.ts";

/** The first message that the store holds of a channel at this moment. */
export type FirstOf = (channel: string) => Sequence;

/** A snapshot that this version cannot read is refused rather than misread. */
const VERSION = 1;
/** The fields of a recent publish: guid, reply subject and client. */
const PARTS = MARKS - 2;
const CHANNELS_FIELD = 5;
const STREAMS_FIELD = 10;

const LimitsSnapshot = message({
  pattern: string(1),
  maxSubscriptions: uint64(2),
  maxMessages: uint64(3),
  maxBytes: uint64(4),
  maxAge: int64(5),
  maxInactivity: int64(6),
  maxDeliver: uint64(7),
  backoff: packed(8),
  deadLetter: string(9),
});

const SubscriptionSnapshot = message({
  id: uint64(1),
  clientId: string(2),
  /** The 1-based index of its group among the channel's groups; 0 for none. */
  group: uint64(3),
  inbox: string(4),
  ackInbox: string(5),
  maxInFlight: int32(6),
  ackWaitInSecs: int32(7),
  durableName: string(8),
  lastSent: uint64(9),
  isDurable: bool(10),
  offline: bool(11),
  pending: packed(12),
  /**
   * The pending messages that came from a former member and that the leader has not reported as sent. Late reports
   * about that member may still release them.
   */
  reassigned: packed(13),
  /** Pairs of sequence and redelivery count of the pending messages, if the channel has a delivery limit. */
  redeliveries: packed(14),
});

const ConsumerSnapshot = message({
  name: string(1),
  /** In JSON. */
  config: string(2),
  created: int64(3),
  /** The id of the consumer's subscription. */
  sub: uint64(4),
  delivered: uint64(5),
  /** Pairs of sequence and count. */
  redeliveries: packed(6),
  lastOnlyUpTo: uint64(7),
});

const GroupSnapshot = message({
  name: string(1),
  lastSent: uint64(2),
  formerIds: packed(3),
  /** One at most. */
  consumers: repeated(4, ConsumerSnapshot),
});

const ChannelSnapshot = message({
  name: string(1),
  incarnation: uint64(2),
  last: uint64(3),
  lastTimestamp: int64(4),
  expiredBefore: uint64(5),
  lastSubscriptionId: uint64(6),
  groups: repeated(7, GroupSnapshot),
  subscriptions: repeated(8, SubscriptionSnapshot),
  /** The first message that the limits retained; 0 if unknown. */
  first: uint64(9),
  /** One at most. */
  streams: repeated(STREAMS_FIELD, StreamSnapshot),
});
/** A channel in a snapshot. It holds no messages, only their range: from `first` and `expiredBefore` to `last`. */
export type ChannelSnapshot = Message<typeof ChannelSnapshot>;

/**
 * Recent publishes, which clients may retry: the lengths of each one's guid, reply subject and client, and their
 * concatenated bytes.
 */
const RecentSnapshot = message({ lengths: packed(1), bytes: bytes(2) });

const StateSnapshot = message({
  version: uint64(1),
  maxChannels: uint64(2),
  limits: repeated(3, LimitsSnapshot),
  clients: repeated(4, ClientInfo),
  channels: repeated(CHANNELS_FIELD, ChannelSnapshot),
  /** See `digest.ts`; 0 in snapshots of releases without a digest. */
  digest: uint64(6),
  digestScheme: uint64(7),
  /** Not replicated: each node retains them by its own clock. Snapshots of older releases have none. */
  recent: repeated(8, RecentSnapshot),
  padding: bytes(15),
});
/** A decoded snapshot. */
export type StateSnapshot = Message<typeof StateSnapshot>;

/** What a snapshot includes besides the state. */
interface Along {
  /** The recent publishes. They are copied immediately. */
  readonly recent?: readonly PackedMessages[];
  readonly firstOf?: FirstOf;
}

/**
 * Writes a point-in-time snapshot in steps. The state may change meanwhile, provided that {@link before} is called for
 * each channel before its first change. Protobuf fields can be concatenated, so the pieces decode like a single
 * encoding.
 */
export class SnapshotWriter {
  readonly #pieces: (Uint8Array | Pieces)[] = [];
  readonly #clients: readonly Client[];
  readonly #channels: readonly Channel[];
  /** The piece index of each channel that is not written yet. */
  readonly #left = new Map<Channel, number>();
  /** Each channel's first stored message, in the order of {@link #channels}. */
  readonly #firsts: readonly Sequence[];
  readonly #digest: number;
  #nextClient = 0;
  #nextChannel = 0;
  #joining: Steps<Uint8Array> | undefined;
  #joined: Uint8Array | undefined;
  /** The channels whose stream is not written yet, with their piece indexes. */
  readonly #streams: { readonly place: number; readonly channel: Uint8Array; readonly stream: Writing }[] = [];

  constructor(state: State, { recent = [], firstOf = () => 0 }: Along = {}) {
    const { maxChannels, channels } = state.limits;
    const head = {
      version: VERSION,
      maxChannels,
      limits: channels.map(limitsWritten),
      recent: recent.map(recentSnapshot),
    };
    this.#pieces.push(StateSnapshot.encode(head));
    this.#clients = [...state.clients.values()];
    this.#channels = [...state.channels.values()];
    this.#firsts = this.#channels.map(({ name }) => firstOf(name));
    this.#digest = state.digest;
    this.#channels.forEach((channel, i) => this.#left.set(channel, this.#clients.length + 1 + i));
  }

  /** Captures a channel that is about to change, unless it is already written. */
  before(channel: Channel): void {
    const place = this.#left.get(channel);
    if (place === undefined) return;
    this.#left.delete(channel);
    const first = this.#firsts[place - this.#clients.length - 1]!;
    const snapshot = channelSnapshot(channel, first);
    if (channel.stream === undefined) this.#pieces[place] = StateSnapshot.encode({ channels: [snapshot] });
    else this.#streams.push({ place, channel: ChannelSnapshot.encode(snapshot), stream: writeStream(channel.stream) });
  }

  /** Writes one client, one channel or part of a stream. Returns `false` when everything is written. */
  step(): boolean {
    if (this.#nextClient < this.#clients.length) {
      const client = this.#clients[this.#nextClient++]!;
      this.#pieces[this.#nextClient] = StateSnapshot.encode({ clients: [client] });
      return true;
    }
    if (this.#nextChannel < this.#channels.length) {
      this.before(this.#channels[this.#nextChannel++]!);
      return true;
    }
    const next = this.#streams.at(-1);
    if (next === undefined) return this.#join();
    const step = next.stream.next();
    if (!step.done) return true;
    this.#streams.pop();
    this.#pieces[next.place] = fieldOf(CHANNELS_FIELD, [next.channel, ...fieldOf(STREAMS_FIELD, step.value)]);
    return true;
  }

  /** Returns the snapshot. {@link step} must have returned `false`. */
  finish(): Uint8Array {
    return this.#joined!;
  }

  #join(): boolean {
    if (this.#joined !== undefined) return false;
    this.#joining ??= concatenation([
      ...this.#pieces.splice(0).flat(),
      StateSnapshot.encode({ digest: this.#digest, digestScheme: DIGEST_SCHEME }),
    ]);
    const step = this.#joining.next();
    if (step.done) this.#joined = step.value;
    return !step.done;
  }
}

/** Writes the state at once. */
export function encodeSnapshot(state: State): Uint8Array {
  const writing = new SnapshotWriter(state);
  while (writing.step());
  return writing.finish();
}

/** Omits the stream, which is written in steps. */
function channelSnapshot(channel: Channel, first: Sequence): ChannelSnapshot {
  const groups = [...channel.groups.values()];
  const { name, incarnation, last, lastTimestamp, expiredBefore, lastSubscriptionId } = channel;
  return {
    name,
    incarnation,
    last,
    lastTimestamp,
    expiredBefore,
    lastSubscriptionId,
    groups: groups.map(({ name, lastSent, formerIds, consumer }) => {
      return {
        name,
        lastSent,
        formerIds: [...formerIds],
        consumers: consumer === undefined ? [] : [consumerSnapshot(consumer)],
      };
    }),
    subscriptions: [...channel.subscriptions.values()].map((each) => subscriptionSnapshot(each, groups)),
    first,
    streams: [],
  };
}

function consumerSnapshot({ name, config, created, sub, group, lastOnlyUpTo, delivered }: Consumer) {
  const redeliveries = [...group.redeliveries].sort(([a], [b]) => a - b).flat();
  return { name, config: JSON.stringify(config), created, sub: sub.id, delivered, redeliveries, lastOnlyUpTo };
}

/** Omits a member's own position, which depends on the assignment history. Only the group's position matters. */
function subscriptionSnapshot(subscription: Subscription, groups: readonly QueueGroup[]) {
  const { id, clientId, inbox, ackInbox, maxInFlight, durableName, isDurable, offline } = subscription;
  const { ackWaitInSecs } = recordOf(subscription);
  return {
    id,
    clientId,
    group: subscription.group === undefined ? 0 : groups.indexOf(subscription.group) + 1,
    inbox,
    ackInbox,
    maxInFlight,
    ackWaitInSecs,
    durableName,
    lastSent: subscription.group === undefined ? subscription.lastSent : 0,
    isDurable,
    offline,
    pending: pendingInOrder(subscription),
    reassigned: pendingInOrder(subscription).filter((sequence) => subscription.pending.get(sequence) === REASSIGNED),
    redeliveries: subscription.group?.consumer === undefined ? repeatsOfPending(subscription) : [],
  };
}

/** A slab holds each message's guid, reply subject and client contiguously. */
function recentSnapshot({ count, bytes, bounds }: PackedMessages): Message<typeof RecentSnapshot> {
  const lengths: number[] = [];
  for (let at = 0; at < count * MARKS; at += MARKS) {
    for (let mark = 1; mark <= PARTS; mark++) lengths.push(bounds[at + mark + 1]! - bounds[at + mark]!);
  }
  return { lengths, bytes: bytes.subarray(0, lengths.reduce((sum, length) => sum + length, 0)) };
}

/** Decodes {@link StateSnapshot.recent}, and skips entries whose lengths exceed the bytes. */
export function recentPublishes({ recent }: StateSnapshot): PackedMessages[] {
  return recent.map(({ lengths, bytes }) => {
    const bounds = new Int32Array(Math.floor(lengths.length / PARTS) * MARKS);
    let count = 0;
    let used = 0;
    for (let i = 0; i + PARTS <= lengths.length; i += PARTS) {
      const at = count * MARKS;
      bounds[at] = bounds[at + 1] = used;
      for (let part = 0; part < PARTS; part++) bounds[at + 2 + part] = used += lengths[i + part]!;
      if (used > bytes.length) break;
      count++;
    }
    return { count, bytes, bounds };
  });
}

/** Reads a snapshot's bytes without building a state. Throws Malformed, or an Error that names an unknown version. */
export function decodeSnapshot(snapshot: Uint8Array): StateSnapshot {
  const decoded = StateSnapshot.decode(snapshot);
  if (decoded.version !== VERSION) {
    throw new Error(`snapshot version ${decoded.version} is not ${VERSION}: it was written by another release`);
  }
  return decoded;
}

/** Builds the state that a snapshot holds, in steps. Throws Malformed. */
export function* stateOf(decoded: StateSnapshot): Steps<State> {
  const fresh = emptyState({ maxChannels: decoded.maxChannels, channels: decoded.limits.map(limitsFrom) });
  for (const client of decoded.clients) addClient(fresh, newClient(client));
  for (const channel of decoded.channels) {
    yield* restoreChannel(fresh, channel);
    yield;
  }
  fresh.digest = decoded.digestScheme === DIGEST_SCHEME ? decoded.digest : UNKNOWN_DIGEST;
  return fresh;
}

/** Moves the contents of `fresh` into `state`. */
export function replaceState(state: State, fresh: State): void {
  state.limits = fresh.limits;
  state.subjects = fresh.subjects;
  state.usage = fresh.usage;
  state.digest = fresh.digest;
  replace(state.clients, fresh.clients);
  replace(state.clientsByConnId, fresh.clientsByConnId);
  replace(state.channels, fresh.channels);
  replace(state.channelsByFold, fresh.channelsByFold);
  replace(state.streams, fresh.streams);
  replace(state.accounts, fresh.accounts);
}

function replace<K, V>(map: Map<K, V>, by: ReadonlyMap<K, V>): void {
  map.clear();
  for (const [key, value] of by) map.set(key, value);
}

function* restoreChannel(state: State, from: ChannelSnapshot): Steps {
  const channel = newChannel(state, from.name, from.incarnation);
  channel.last = from.last;
  channel.lastTimestamp = from.lastTimestamp;
  channel.expiredBefore = from.expiredBefore;
  channel.lastSubscriptionId = from.lastSubscriptionId;
  addChannel(state, channel);
  for (const stream of from.streams) yield* restoreStreamFrom(state, channel, stream, from.first);
  channel.limits = channelLimits(state, channel);
  const groups = from.groups.map(({ name, lastSent, formerIds }) => {
    const group = newGroup(name, lastSent);
    group.formerIds.push(...formerIds);
    channel.groups.set(name, group);
    return group;
  });
  const budget = new StepBudget();
  for (const record of from.subscriptions) {
    const group = record.group === 0 ? undefined : groups[record.group - 1];
    const queueGroup = group?.name ?? "";
    const lastSent = group?.lastSent ?? record.lastSent;
    const isClosed = record.offline;
    const subscription = subscriptionOf(channel, group, { ...record, queueGroup, lastSent, isClosed });
    for (const sequence of record.pending) subscription.pending.set(sequence, 0);
    for (const sequence of record.reassigned) subscription.pending.set(sequence, REASSIGNED);
    const { redeliveries } = record;
    for (let i = 0; i < redeliveries.length; i += 2) {
      recordRedeliveries(subscription, redeliveries[i]!, redeliveries[i + 1]!);
    }
    attachRestored(state, channel, subscription);
    if (budget.spend(1 + record.pending.length)) yield;
  }
  for (const [i, { consumers: [consumer] }] of from.groups.entries()) {
    if (consumer !== undefined) restoredConsumer(channel, groups[i]!, consumer);
    if (budget.spend()) yield;
  }
}

function restoredConsumer(channel: Channel, group: QueueGroup, from: Message<typeof ConsumerSnapshot>): void {
  const sub = channel.subscriptions.get(from.sub);
  if (sub === undefined) return;
  selectInAdvance(attachConsumer(channel, group, sub, { ...from, config: JSON.parse(from.config) }));
  for (let i = 0; i < from.redeliveries.length; i += 2) {
    group.redeliveries.set(from.redeliveries[i]!, from.redeliveries[i + 1]!);
  }
}

/** Registers a restored subscription with its channel, its group or the durables, and its client if it is online. */
export function attachRestored(state: State, channel: Channel, subscription: Subscription): void {
  channel.subscriptions.set(subscription.id, subscription);
  const { group } = subscription;
  if (group !== undefined) {
    if (subscription.offline) group.placeholder = subscription;
    else group.members.push(subscription);
  } else if (subscription.isDurable) {
    channel.durables.set(durableKey(subscription.clientId, channel.name, subscription.durableName), subscription);
  }
  const client = state.clients.get(subscription.clientId);
  if (!subscription.offline && client !== undefined) bringOnline(subscription, client);
}
