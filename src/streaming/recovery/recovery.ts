/** Rebuilds clients, channels and subscriptions from a store at startup, and lists the repairs that the store needs. */
import { STREAM_KEY } from "../../protocol/jetstream/core.ts";
import { DEFAULT_LIMITS, type ResolvedLimits } from "../../protocol/limits.ts";
import type { ClientInfo, SubscriptionState } from "../../protocol/messages/stored_records.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import {
  addChannel,
  channelLimits,
  newChannel,
  recoverRestoreMark,
  recoverTimeMarks,
  restoreDeleted,
  restoreOrigins,
  restoreStream,
} from "../streams/mod.ts";
import {
  type Channel,
  consumerKey,
  emptyState,
  isCounted,
  latestCheckpoint,
  LegacyRemovals,
  readCheckpoints,
  readScheduleRecords,
  recordOf,
  recordRedeliveries,
  recoverUndeliverable,
  redeliveriesKey,
  type State,
  type Stream,
  type Subscription,
  subscriptionOf,
} from "../core/mod.ts";
import { copiedBy, COPY_PREFIX, newGroup } from "../delivery/mod.ts";
import { addClient, newClient } from "../stan/mod.ts";
import { newConsumerSub, restoreConsumer } from "../consumers/mod.ts";
import { attachRestored } from "../snapshot/mod.ts";
import { consumersWithAcks, restoreAcks, restoreExhausted } from "../retention/mod.ts";

/** A channel as its store holds it. */
export interface StoredChannel {
  readonly name: string;
  /** The newest sequence in the message log; 0 when nothing was ever stored. */
  readonly last: Sequence;
  readonly lastTimestamp: Nanos;
  readonly subscriptions: readonly { readonly state: SubscriptionState; readonly pending: readonly Sequence[] }[];
  readonly highestSubscriptionId: number;
  /** The channel's metadata records, by key; absent if there are none. */
  readonly notes?: ReadonlyMap<string, string>;
}

/** A change that makes the store match the recovered state. Repairs must be applied in order. */
export type Repair =
  | { readonly kind: "forget"; readonly channel: string; readonly id: number }
  | { readonly kind: "update"; readonly channel: string; readonly state: SubscriptionState }
  | { readonly kind: "sent"; readonly channel: string; readonly id: number; readonly sequences: readonly Sequence[] }
  | { readonly kind: "acked"; readonly channel: string; readonly id: number; readonly sequences: readonly Sequence[] };

export interface Recovery {
  /** The state for {@link Machine}. Redeliveries and timers start when it becomes leader. */
  readonly state: State;
  readonly repairs: readonly Repair[];
  /** Lines for the log. */
  readonly warnings: readonly string[];
}

/** Rebuilds the state from what a store recovered. Channels above the limit are kept: it counts for new ones only. */
export function recoverState(
  clients: readonly ClientInfo[],
  channels: Iterable<StoredChannel>,
  limits: ResolvedLimits = DEFAULT_LIMITS,
): Recovery {
  const state = emptyState(limits);
  for (const client of clients) addClient(state, newClient(client));
  const work: Work = { state, repairs: [], warnings: [] };
  for (const stored of channels) recoverChannel(work, stored);
  return work;
}

interface Work {
  readonly state: State;
  readonly repairs: Repair[];
  readonly warnings: string[];
}

type Stored = StoredChannel["subscriptions"][number];

function recoverChannel(work: Work, stored: StoredChannel): void {
  const channel = newChannel(work.state, stored.name, 0);
  channel.last = stored.last;
  channel.lastTimestamp = stored.lastTimestamp;
  channel.lastSubscriptionId = stored.highestSubscriptionId;
  addChannel(work.state, channel);
  const { notes: metadata = NO_METADATA } = stored;
  if (metadata.has(STREAM_KEY)) recoverStream(work.state, channel, metadata);
  recoverRestoreMark(channel, metadata);
  recoverTimeMarks(channel, metadata);
  channel.limits = channelLimits(work.state, channel);
  const groups = new Map<string, Stored[]>();
  for (const each of [...stored.subscriptions].sort((a, b) => a.state.id - b.state.id)) {
    channel.lastSubscriptionId = Math.max(channel.lastSubscriptionId, each.state.id);
    const { queueGroup } = each.state;
    if (queueGroup === "") recoverSingle(work, channel, each);
    else groups.set(queueGroup, [...groups.get(queueGroup) ?? [], each]);
  }
  for (const [name, records] of groups) recoverGroup(work, channel, name, records, metadata);
  // A consumer whose subscription record is missing still holds its messages. It resumes after its committed acks.
  for (const [name, upTo] of consumersWithAcks(channel, metadata)) {
    if (groups.has(name)) continue;
    channel.groups.set(name, newGroup(name, Math.min(upTo, channel.last)));
    recoverConsumer(work, channel, name, [], metadata);
  }
  restoreAcks(channel, metadata);
  recoverRedeliveries(channel, metadata);
  recoverUndeliverable(channel, metadata);
}

function recoverStream(state: State, channel: Channel, metadata: ReadonlyMap<string, string>): void {
  const streamRecord = metadata.get(STREAM_KEY)!;
  // A store without messages does not know the sequence that the stream starts or continues with.
  const { first_seq: firstSequence = 1 } = (JSON.parse(streamRecord) as Pick<Stream, "config">).config;
  const { first = 0, last = 0 } = latestCheckpoint(metadata) ?? {};
  // A purge may have moved the stream beyond the store's last message.
  const lastKnown = channel.last > 0 ? first - 1 : Math.max(firstSequence - 1, last);
  if (lastKnown > channel.last) channel.expiredBefore = (channel.last = lastKnown) + 1;
  const stream = restoreStream(state, channel, streamRecord);
  restoreDeleted(stream, metadata, channel.last);
  restoreExhausted(channel, stream, metadata);
  restoreOrigins(stream, metadata);
  const checkpoints = readCheckpoints(stream.checkpoints, metadata);
  stream.contents.followStore(stream.checkpoints.latest?.first ?? 0);
  if (stream.index === undefined) return;
  stream.recorded = {
    ...checkpoints,
    legacy: new LegacyRemovals(metadata),
    schedules: readScheduleRecords(metadata),
    deadLetters: [...metadata.keys()].filter((key) => key.startsWith(COPY_PREFIX)).map(copiedBy),
  };
  stream.index.isComplete = false;
}

/** Whether the stream of these records has interest or work-queue retention. Its replay finishes its dead letters. */
export function hasAckRetention(metadata: ReadonlyMap<string, string> | undefined): boolean {
  const record = metadata?.get(STREAM_KEY);
  return record !== undefined && (JSON.parse(record) as Pick<Stream, "config">).config.retention !== "limits";
}

const NO_METADATA: ReadonlyMap<string, string> = new Map();

/** Restores the redelivery counts of pending messages. */
function recoverRedeliveries(channel: Channel, metadata: ReadonlyMap<string, string>): void {
  if (metadata.size === 0) return;
  for (const subscription of channel.subscriptions.values()) {
    if (!isCounted(subscription)) continue;
    for (const sequence of subscription.pending.keys()) {
      const count = Number(metadata.get(redeliveriesKey(subscription, sequence)) ?? 0);
      if (count > 0) recordRedeliveries(subscription, sequence, count);
    }
  }
}

/** A plain subscription needs its client; a durable is offline without it. */
function recoverSingle(work: Work, channel: Channel, stored: Stored): void {
  const hasClient = work.state.clients.has(stored.state.clientId);
  const isDurable = stored.state.durableName !== "";
  if (!hasClient && !isDurable) return forget(work, channel, stored.state.id);
  const isClosed = stored.state.isClosed || !hasClient;
  const subscription = subscriptionOf(channel, undefined, { ...stored.state, isDurable, isClosed });
  keepPending(work, subscription, stored);
  attachRestored(work.state, channel, subscription);
}

/**
 * Discards the delivery state of messages that never reached the disk. Their sequences will be reused, and the new
 * messages would otherwise never be delivered.
 */
function keepPending(work: Work, subscription: Subscription, stored: Stored): void {
  const { channel } = subscription;
  const beyond: Sequence[] = [];
  for (const sequence of stored.pending) {
    if (sequence <= channel.last) subscription.pending.set(sequence, 0);
    else beyond.push(sequence);
  }
  if (beyond.length > 0) {
    work.repairs.push({ kind: "acked", channel: channel.name, id: subscription.id, sequences: beyond });
  }
  if (subscription.lastSent <= channel.last) return;
  subscription.lastSent = channel.last;
  work.repairs.push({ kind: "update", channel: channel.name, state: recordOf(subscription) });
}

function forget(work: Work, channel: Channel, id: number): void {
  work.repairs.push({ kind: "forget", channel: channel.name, id });
}

/**
 * Recovers the members whose clients exist. A durable member without its client is a ghost: its messages go to the
 * other members, or it becomes the placeholder if nothing else is left of the group.
 */
function recoverGroup(
  work: Work,
  channel: Channel,
  name: string,
  records: readonly Stored[],
  metadata: ReadonlyMap<string, string>,
): void {
  if (channel.stream !== undefined && metadata.has(consumerKey({ name }))) {
    return recoverConsumer(work, channel, name, records, metadata);
  }
  const { clients } = work.state;
  const members = records.filter(({ state }) => clients.has(state.clientId));
  const placeholders = records.filter(({ state }) => state.clientId === "" && state.isDurable);
  const ghosts = records.filter(({ state }) =>
    state.clientId !== "" && !clients.has(state.clientId) && state.isDurable
  );
  if (placeholders.length > 1) {
    work.warnings.push(
      `${placeholders.length} placeholders of durable group "${name}" on channel "${channel.name}"; ` +
        `the one that got furthest is kept`,
    );
  }
  const kept = members.length > 0 ? members : furthest(placeholders) ?? furthest(ghosts) ?? [];
  for (const ghost of ghosts) {
    const { id, clientId } = ghost.state;
    work.warnings.push(
      `ghost durable queue subscription ${id} of group "${name}" on channel "${channel.name}": its client ` +
        `"${clientId}" is unknown; ${kept.includes(ghost) ? "it keeps the group's place" : "removed"}`,
    );
  }
  if (kept.length > 0) rebuildGroup(work, channel, name, kept, members.length === 0, records);
  // The other placeholders are stale: their pending messages were handled under another record.
  const stale = new Set(members.length > 0 ? [] : placeholders);
  const left = records.filter((each) => !kept.includes(each));
  if (kept.length > 0) reassign(work, channel, name, left.filter((each) => !stale.has(each)));
  for (const { state } of left) forget(work, channel, state.id);
}

/**
 * The record without a client is the consumer's subscription. If another server has given that record to a client, a
 * new one is created.
 */
function recoverConsumer(
  work: Work,
  channel: Channel,
  name: string,
  records: readonly Stored[],
  metadata: ReadonlyMap<string, string>,
): void {
  const members = records.filter(({ state }) => work.state.clients.has(state.clientId));
  const consumerRecords = furthest(records.filter(({ state }) => state.clientId === "")) ?? [];
  const kept = [...members, ...consumerRecords];
  if (kept.length > 0) rebuildGroup(work, channel, name, kept, members.length === 0, records);
  let group = channel.groups.get(name);
  if (group === undefined) {
    const lastSent = records.reduce((most, { state }) => Math.max(most, state.lastSent), 0);
    channel.groups.set(name, group = newGroup(name, Math.min(lastSent, channel.last)));
  }
  const sub = group.placeholder ?? newConsumerSub(channel, group);
  if (consumerRecords.length === 0) work.repairs.push({ kind: "update", channel: channel.name, state: recordOf(sub) });
  restoreConsumer(channel, group, sub, metadata);
  const left = records.filter((each) => !kept.includes(each));
  reassign(work, channel, name, left);
  for (const { state } of left) forget(work, channel, state.id);
}

function furthest(records: readonly Stored[]): readonly Stored[] | undefined {
  const highest = records.reduce<Stored | undefined>(
    (best, each) => best === undefined || each.state.lastSent > best.state.lastSent ? each : best,
    undefined,
  );
  return highest === undefined ? undefined : [highest];
}

function rebuildGroup(
  work: Work,
  channel: Channel,
  name: string,
  kept: readonly Stored[],
  isEmpty: boolean,
  records: readonly Stored[],
): void {
  const lastSent = records.reduce((most, { state }) => Math.max(most, state.lastSent), 0);
  const group = newGroup(name, Math.min(lastSent, channel.last));
  channel.groups.set(name, group);
  for (const stored of kept) {
    const isGhost = isEmpty && stored.state.clientId !== "";
    const state = isEmpty ? { ...stored.state, clientId: "" } : stored.state;
    const subscription = subscriptionOf(channel, group, { ...state, isClosed: false });
    keepPending(work, subscription, stored);
    const lagsGroup = stored === kept[0] && kept.every((each) => each.state.lastSent < group.lastSent);
    if (lagsGroup) subscription.lastSent = group.lastSent;
    attachRestored(work.state, channel, subscription);
    if (isGhost || lagsGroup) {
      work.repairs.push({ kind: "update", channel: channel.name, state: recordOf(subscription) });
    }
  }
}

/** Reassigns the pending messages of discarded records to the placeholder or the first member. */
function reassign(work: Work, channel: Channel, name: string, left: readonly Stored[]): void {
  const group = channel.groups.get(name)!;
  const successor = group.placeholder ?? group.members[0]!;
  const isHeld = (sequence: Sequence) =>
    successor.pending.has(sequence) || group.members.some((each) => each.pending.has(sequence));
  const sequences = left.flatMap(({ pending }) => pending)
    .filter((sequence, i, all) => sequence <= channel.last && !isHeld(sequence) && all.indexOf(sequence) === i)
    .sort((a, b) => a - b);
  if (sequences.length === 0) return;
  for (const sequence of sequences) successor.pending.set(sequence, 0);
  work.repairs.push({ kind: "sent", channel: channel.name, id: successor.id, sequences });
}
