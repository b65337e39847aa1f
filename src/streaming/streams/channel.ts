/** The channel lifecycle: creation, sequences, expiry, inactivity and deletion. */
import { streamLabel } from "../../protocol/channel_labels.ts";
import { capturedBy, caseConflict, Text } from "../../protocol/errors.ts";
import { areSameLimits, type ChannelLimits, limitsOf } from "../../protocol/limits.ts";
import { STREAM_CHANNEL_PREFIX, streamLimits } from "../../protocol/jetstream/core.ts";
import { goDuration } from "../../protocol/measures.ts";
import { MessageParts } from "../../protocol/messages/message_headers.ts";
import {
  type CreateChannel,
  type DeleteChannel,
  type Expire,
  MARKS,
  type PackedMessages,
  type Publish,
  type SetLimits,
} from "../../protocol/operations/operations.ts";
import { type Outcome, type Refusal, refused } from "../../protocol/operations/outcomes.ts";
import { foldCase } from "../../protocol/subjects/subjects.ts";
import { type Millis, millisFromNanos, type Sequence } from "../../protocol/units.ts";
import { isAccountChannel } from "../../protocol/jetstream/account_channels.ts";
import {
  asStream,
  beginEviction,
  type Channel,
  type Context,
  countUsage,
  endEviction,
  hasIndex,
  isIndexed,
  type State,
  type Stream,
  type StreamChannel,
  timestampsOf,
  unregisterStream,
} from "../core/mod.ts";
import { limit, sizeOf, trim, trimTo } from "./retention.ts";
import { noteMirrorSetback, recordOrigins } from "./mirror_positions.ts";
import { forgetDeleted } from "./message_deletion.ts";
import { takeStaged } from "./publish_conditions.ts";

const DONE: Outcome = { kind: "done" };
const NO_MARKS: Channel["timeMarks"] = [];

/** Names of channels that are about to be created, by their lower-cased form. */
export type PlannedChannels = Map<string, string>;

const NOTHING_PLANNED: PlannedChannels = new Map();

/** Why a channel of this name cannot be created; `undefined` when it can, or exists. */
export function refusalToCreate(state: State, name: string, planned = NOTHING_PLANNED): Refusal | undefined {
  if (state.channels.has(name)) return undefined;
  const fold = foldCase(name);
  const similar = state.channelsByFold.get(fold)?.name ?? planned.get(fold);
  if (similar === name) return undefined;
  if (similar !== undefined) return refused(caseConflict(name, similar));
  const stream = name.startsWith(STREAM_CHANNEL_PREFIX) ? undefined : streamCapturing(state, name);
  if (stream !== undefined) return refused(capturedBy(name, stream));
  if (isAccountChannel(name)) return undefined;
  const { maxChannels } = state.limits;
  // Streams are only created explicitly, and do not count against this limit.
  const isFull = maxChannels > 0 && state.channels.size - state.streams.size + planned.size >= maxChannels;
  return isFull ? refused(Text.tooManyChannels) : undefined;
}

/** Returns the name of the indexed stream that captures the subject. */
function streamCapturing({ streams, subjects }: State, subject: string): string | undefined {
  return subjects.findCovering(subject, ({ value }) => isIndexed(streams.get(value)))?.value;
}

/** Like {@link refusalToCreate}, for several names before any is created. Each allowed name counts as a channel. */
export function planChannel(context: Context, name: string): Refusal | undefined {
  const refusal = refusalToCreate(context.state, name, context.planned);
  if (refusal === undefined && !context.state.channels.has(name)) context.planned.set(foldCase(name), name);
  return refusal;
}

/** A channel without subscriptions. */
export function newChannel(state: State, name: string, incarnation: number): Channel {
  return {
    name,
    incarnation,
    limits: limitsOf(name, state.limits),
    expiredBefore: 0,
    last: 0,
    lastTimestamp: 0n,
    timeMarks: NO_MARKS,
    byAckInbox: new Map(),
    subscriptions: new Map(),
    durables: new Map(),
    groups: new Map(),
    stream: undefined,
    consumers: new Map(),
    directConsumers: 0,
    lastSubscriptionId: 0,
    restoreMark: undefined,
    lastActivity: -Infinity,
    deleting: false,
    first: 0,
    moreAsked: false,
    deadLetters: 0,
    givenUp: 0,
  };
}

export function addChannel(state: State, channel: Channel): void {
  state.channels.set(channel.name, channel);
  state.channelsByFold.set(foldCase(channel.name), channel);
}

/** Creates the channel. When it already exists, the outcome has its incarnation. */
export function createChannel(context: Context, operation: CreateChannel, index: number, now: Millis): Outcome {
  const { state } = context;
  context.planned.clear();
  const refusal = refusalToCreate(state, operation.channel);
  if (refusal !== undefined) return refusal;
  let channel = state.channels.get(operation.channel);
  if (channel === undefined) {
    channel = newChannel(state, operation.channel, index);
    channel.lastActivity = now;
    const { last = 0 } = operation;
    if (last > 0) channel.expiredBefore = (channel.last = last) + 1;
    addChannel(state, channel);
    // An indexed stream is logged when it gets its configuration.
    if (!channel.name.startsWith(STREAM_CHANNEL_PREFIX)) {
      context.log("notice", `Channel "${channel.name}" has been created`);
    }
    startIdling(context, channel, now);
  }
  return { kind: "channel created", incarnation: channel.incarnation };
}

/** Logs an event in the life of a stream. */
export function logStream(context: Context, { account, config }: Stream, event: string): void {
  context.log("notice", `${streamLabel(account, config.name).replace(/^s/, "S")} ${event}`);
}

/** Returns a channel's limits. A stream has its own, and is never deleted for inactivity. */
export function channelLimits(state: State, { name, stream }: Pick<Channel, "name" | "stream">): ChannelLimits {
  const limits = limitsOf(name, state.limits);
  return stream === undefined ? limits : streamLimits(limits, stream.config, isIndexed({ stream }));
}

/** Applies a batch that is already in the store. */
export function publish(context: Context, operation: Publish, now: Millis): Outcome {
  const channel = context.state.channels.get(operation.channel);
  if (channel === undefined) return refused(Text.channelBeingDeleted);
  const stagedPublish = channel.stream === undefined ? undefined : takeStaged(context, operation);
  const stored = stagedPublish?.stored ?? operation.messages;
  const { count } = stored;
  const first = channel.last + 1 + (stagedPublish?.stored.skipped ?? 0);
  channel.last = first + count - 1;
  if (channel.stream?.config.mirror !== undefined && count > 0) {
    noteMirrorSetback(context, asStream(channel), operation.time, channel.lastTimestamp);
  }
  channel.lastTimestamp = timestampsOf(channel, channel.stream, operation.time, stored).last;
  if (channel.stream !== undefined && channel.stream.index === undefined) retain(context, channel, first, stored);
  channel.lastActivity = now;
  const { unstored, previous, details, firstLeft, origins, rollups } = stagedPublish ?? {};
  if (firstLeft !== undefined) trimTo(context, channel, firstLeft);
  if (origins !== undefined) recordOrigins(context, asStream(channel), origins);
  if (rollups !== undefined && context.leading) context.appliedRollups.push(...rollups);
  return {
    kind: "published",
    first,
    count,
    ...(unstored && { unstored }),
    ...(previous && { previous }),
    ...(details && { details }),
  };
}

const parts = new MessageParts();

/**
 * Adds stored messages to a channel-backed stream. It always discards old ones, so its limits are enforced once per
 * batch.
 */
function retain(
  context: Context,
  channel: StreamChannel,
  first: Sequence,
  { count, bytes, bounds }: PackedMessages,
): void {
  const { contents, config, sizing } = channel.stream;
  for (let i = 0; i < count; i++) {
    parts.find(bytes, bounds[i * MARKS]!, bounds[i * MARKS + 1]!);
    contents.add(first + i, channel.name, sizeOf(parts, sizing));
  }
  const { size } = contents;
  if (!config.sealed) limit(contents, config);
  if (contents.size < size) trim(context, channel);
}

export function expire(context: Context, operation: Expire): Outcome {
  const channel = context.state.channels.get(operation.channel);
  if (channel === undefined || channel.incarnation !== operation.incarnation) return refused(Text.unknownChannel);
  channel.expiredBefore = Math.max(channel.expiredBefore, Math.min(operation.first, channel.last + 1));
  forgetDeleted(context, channel, channel.expiredBefore);
  if (hasIndex(channel)) {
    const size = operation.byOperator === true ? 0 : beginEviction(channel);
    channel.stream.index.removeBefore(operation.first);
    endEviction(channel, size);
    trim(context, channel);
  }
  return DONE;
}

export function setLimits(context: Context, operation: SetLimits, now: Millis): Outcome {
  const { state } = context;
  // Every new leader commits its limits, which are usually those in force.
  const hasChanged = !areSameLimits(state.limits, operation);
  state.limits = { maxChannels: operation.maxChannels, channels: operation.channels };
  if (hasChanged) { for (const channel of state.channels.values()) limitChannel(context, channel, now); }
  return DONE;
}

/** Applies the channel's current limits. */
export function limitChannel(context: Context, channel: Channel, now: Millis): void {
  const before = channel.limits.maxInactivity;
  channel.limits = channelLimits(context.state, channel);
  if (channel.limits.maxInactivity === before) return;
  if (before > 0n) stopIdling(context, channel);
  startIdling(context, channel, now);
}

/** Deletes the given incarnation of the channel, unless a client has subscribed or published since the proposal. */
export function deleteChannel(context: Context, operation: DeleteChannel, now: Millis): Outcome {
  const { state } = context;
  const channel = state.channels.get(operation.channel);
  if (channel === undefined || channel.incarnation !== operation.incarnation) return refused(Text.unknownChannel);
  if (isInUse(channel, operation)) {
    keepChannel(context, channel, now);
    return refused(`channel "${channel.name}" is in use`);
  }
  state.channels.delete(channel.name);
  state.channelsByFold.delete(foldCase(channel.name));
  if (channel.stream !== undefined) {
    countUsage(state, channel.stream, 0);
    unregisterStream(state, channel);
    for (const consumer of channel.consumers.values()) context.emit({ kind: "consumer deleted", consumer });
    context.emit({ kind: "stream changed", channel: channel.name });
    logStream(context, channel.stream, "has been deleted");
  }
  if (channel.stream === undefined || !channel.name.startsWith(STREAM_CHANNEL_PREFIX)) {
    context.log("notice", `Channel "${channel.name}" has been deleted`);
  }
  return { kind: "channel deleted" };
}

function isInUse(channel: Channel, operation: DeleteChannel): boolean {
  return isActive(channel) || (channel.last !== operation.last && operation.ignoresLast !== true);
}

/** Whether a client is subscribed at the moment: offline durables and empty groups do not count. */
export function isActive(channel: Channel): boolean {
  return channel.byAckInbox.size > 0;
}

/** Starts the inactivity timer if the channel has `max_inactivity` and no client is subscribed. */
export function startIdling(context: Context, channel: Channel, now: Millis): void {
  const { maxInactivity } = channel.limits;
  if (!context.leading || maxInactivity === 0n || isActive(channel)) return;
  context.debug(() => `Channel "${channel.name}" delete timer set to fire in ${goDuration(maxInactivity)}`);
  wakeIdle(context, channel, now + millisFromNanos(maxInactivity));
}

/** Stops the inactivity timer, because a client subscribed. */
export function stopIdling(context: Context, channel: Channel): void {
  channel.deleting = false;
  if (!context.leading || channel.limits.maxInactivity === 0n) return;
  context.debug(() => `Channel "${channel.name}" delete timer stopped`);
  wakeIdle(context, channel, Infinity);
}

/** Handles the inactivity timer: proposes the deletion, or rearms the timer if there was a publish meanwhile. */
export function idled(context: Context, channel: Channel, now: Millis): void {
  if (!context.leading || channel.limits.maxInactivity === 0n || isActive(channel) || channel.deleting) return;
  const until = channel.lastActivity + millisFromNanos(channel.limits.maxInactivity);
  if (until > now) return wakeIdle(context, channel, until);
  channel.deleting = true;
  const { name, incarnation, last } = channel;
  context.debug(() => `Channel "${name}" is being deleted`);
  context.emit({ kind: "delete channel", channel: name, incarnation, last });
}

/** The deletion was not committed: the idle timer starts again. */
export function keepChannel(context: Context, channel: Channel, now: Millis): void {
  channel.deleting = false;
  startIdling(context, channel, now);
}

function wakeIdle(context: Context, channel: Channel, at: Millis): void {
  context.emit({ kind: "wake", key: `idle/${channel.name}`, at });
}
