/** Creating and updating streams, and their metadata record. */
import {
  ApiErrors,
  channelOf,
  isChannel,
  STREAM_CHANNEL_PREFIX,
  STREAM_KEY,
  type StreamConfig,
} from "../../protocol/jetstream/core.ts";
import type { SetStream } from "../../protocol/operations/operations.ts";
import { type Outcome, type Refusal, refused } from "../../protocol/operations/outcomes.ts";
import { Text } from "../../protocol/errors.ts";
import { SubjectMap } from "../../protocol/subjects/subject_map.ts";
import type { Millis, Nanos } from "../../protocol/units.ts";
import { accountOfChannel, isAccountChannel } from "../../protocol/jetstream/account_channels.ts";
import { findInSteps, runAtOnce, type Steps } from "../../protocol/steps.ts";
import { limitChannel, logStream } from "./channel.ts";
import { ChannelContents, DeletedSequences, MessageIds, MessageSchedules, SubjectIndex } from "../contents/mod.ts";
import {
  beginEviction,
  type Channel,
  CheckpointLog,
  type Context,
  countUsage,
  endEviction,
  indexOf,
  RecordedSet,
  registerStream,
  type State,
  type Stream,
  type StreamChange,
  type StreamChannel,
  streamsOf,
  unregisterSubjects,
  withStream,
} from "../core/mod.ts";
import { addIndex, needsIndex, seedOf } from "./index_building.ts";
import { limit, trim } from "./retention.ts";
import { enableSchedules } from "./schedules.ts";
import { Feature, OPERATIONS_VERSION, supports } from "../../protocol/features.ts";
export function setStream(context: Context, operation: SetStream, now: Millis): Outcome {
  const { state } = context;
  const known = state.channels.get(operation.channel);
  if (known === undefined) return refused(Text.channelBeingDeleted);
  const change = context.streamChanges.get(operation) ?? runAtOnce(changeOf(context, known, operation));
  context.streamChanges.delete(operation);
  if ("kind" in change) return change;
  const { config, version } = change;
  const isNew = known.stream === undefined;
  const channel = isNew ? withStream(known, createStream(known, config, operation.created, version)) : known;
  if (isNew) logStream(context, channel.stream, "has been created");
  else {
    if (needsIndex(channel, config, version)) addIndex(context, channel, operation);
    unregisterSubjects(state, channel.stream, change.removedSubjects);
    // The bytes are counted again after the operation, under the new configuration.
    countUsage(state, channel.stream, 0);
    channel.stream.config = config;
    channel.stream.version = version;
    if (config.allow_batched !== true && supports(change, Feature.fastBatchesEnd)) channel.stream.fastBatches.clear();
  }
  enableSchedules(context, channel.stream, channel.last);
  registerStream(state, channel, change.addedSubjects);
  limitChannel(context, channel, now);
  context.emit({ kind: "metadata", channel: channel.name, key: STREAM_KEY, text: encodeStreamRecord(channel.stream) });
  enforceLimits(context, channel);
  context.emit({ kind: "stream changed", channel: channel.name });
  return { kind: "done" };
}

/** Checks the subjects for {@link setStream}, in steps. */
export function* prepareSetStream(context: Context, operation: SetStream): Steps {
  const channel = context.state.channels.get(operation.channel);
  if (channel !== undefined) context.streamChanges.set(operation, yield* changeOf(context, channel, operation));
}

function* changeOf(
  { state, settings }: Context,
  channel: Channel,
  operation: SetStream,
): Steps<StreamChange | Refusal> {
  const { stream } = channel;
  const config = operation.config === "" ? stream?.config : JSON.parse(operation.config) as StreamConfig;
  if (config === undefined) return refused(ApiErrors.streamNotFound.description);
  const proposed = settings.clustered === false ? OPERATIONS_VERSION : operation.version ?? Feature.jetStream;
  const version = Math.max(proposed, stream?.version ?? 0);
  const captured = refusalToSet(state, channel, config, version) ?? (yield* checkSubjects(state, config, channel.name));
  if (!(captured instanceof SubjectMap)) return captured;
  if (stream === undefined) return { config, version, addedSubjects: captured, removedSubjects: [] };
  // A subject that stays is registered already.
  const removedSubjects = [...new Set(stream.config.subjects)].filter((each) => !captured.delete(each));
  return { config, version, addedSubjects: captured, removedSubjects };
}

function enforceLimits(context: Context, channel: StreamChannel): void {
  const stream = channel.stream;
  // Nodes of earlier releases trim a sealed index, and the index is replicated.
  if (stream.config.sealed && (supports(stream, Feature.sealedAtApply) || stream.index === undefined)) return;
  const size = beginEviction(channel);
  limit(stream.contents, stream.config);
  endEviction(channel, size);
  trim(context, channel);
}

function refusalToSet(state: State, channel: Channel, config: StreamConfig, version: number): Refusal | undefined {
  const owner = streamsOf(state, accountOfChannel(channel.name)).streams.get(config.name);
  if (owner !== undefined && owner !== channel) return refused(ApiErrors.streamExists.description);
  const present = channel.stream?.config;
  if (present !== undefined && present.name !== config.name) return refused(ApiErrors.subjectOverlap.description);
  // Without their index it is not known which of the channel's messages were removed.
  if (
    present === undefined && startsIndexed(channel, config, version) &&
    channel.last >= Math.max(channel.expiredBefore, 1)
  ) {
    return refused(`the channel "${channel.name}" holds messages of an earlier stream: remove it first`);
  }
  if (
    needsIndex(channel, config, version) && channel.subscriptions.values().some((each) => each.consumer === undefined)
  ) {
    return refused(`streaming clients are subscribed to the channel "${channel.name}": it can have no more subjects`);
  }
  return undefined;
}

/**
 * Returns why a stream cannot capture its subjects: another stream or a STAN channel has one. `own`: its own channel.
 */
export function* refusalToCapture(state: State, config: StreamConfig, own: string): Steps<Refusal | undefined> {
  const checked = yield* checkSubjects(state, config, own);
  return checked instanceof SubjectMap ? undefined : checked;
}

/** As {@link refusalToCapture}. Without a refusal, returns the map of the subjects to the stream's name. */
function* checkSubjects(
  state: State,
  { name, subjects }: StreamConfig,
  own: string,
): Steps<SubjectMap<string> | Refusal> {
  const taken = streamsOf(state, accountOfChannel(own)).subjects;
  const captured = new SubjectMap<string>();
  yield* findInSteps(subjects, (subject) => void captured.set(subject, name));
  const overlaps = yield* taken.someOverlapping(captured, (owner) => owner !== name);
  if (overlaps) return refused(ApiErrors.subjectOverlap.description);
  const isOwnPlain = state.channels.has(own) && state.channels.get(own)?.stream === undefined;
  if (isAccountChannel(own) || state.channels.size === state.streams.size + Number(isOwnPlain)) return captured;
  for (const { name: channel, stream } of state.channels.values()) {
    if (stream !== undefined || channel === own || channel.startsWith(STREAM_CHANNEL_PREFIX)) continue;
    const subject = captured.findCovering(channel)?.pattern;
    if (subject !== undefined) {
      return refused(`"${subject}" takes in the channel "${channel}" of streaming clients: name other subjects`);
    }
  }
  return captured;
}

/** Whether a new stream in this channel is an indexed one. */
function startsIndexed({ name }: Channel, config: StreamConfig, version: number): boolean {
  return !isChannel(config) || (supports({ version }, Feature.indexedLiterals) && channelOf(config) !== name);
}

function createStream(channel: Channel, config: StreamConfig, created: Nanos, version: number): Stream {
  const sizing = supports({ version }, Feature.replicatedLimits) ? config.storage : "file";
  const omitsSubjects = (config.mirror !== undefined && supports({ version }, Feature.mirrorsWithoutSubjects)) ||
    undefined;
  return newStream(
    channel,
    { config, created, version, sizing, omitsSubjects },
    startsIndexed(channel, config, version),
  );
}

function newStream(
  { name, expiredBefore, last }: Channel,
  recorded: Pick<Stream, "config" | "created" | "version" | "sizing" | "omitsSubjects">,
  hasIndex: boolean,
): Stream {
  const deletions = new DeletedSequences();
  const index = hasIndex ? new SubjectIndex(seedOf(recorded.created)) : undefined;
  return {
    ...recorded,
    account: accountOfChannel(name),
    contents: index ?? new ChannelContents(name, deletions, expiredBefore, last),
    index,
    deletions,
    ids: new MessageIds(seedOf(recorded.created)),
    exhausted: new RecordedSet(),
    origins: new Map(),
    counters: new Map(),
    fastBatches: new Map(),
    staged: 0,
    countedBytes: 0,
    checkpoints: new CheckpointLog(),
    recorded: undefined,
  };
}

/** The stream's metadata record, in a store or a snapshot. */
interface StreamRecord {
  readonly config: StreamConfig;
  readonly created: string;
  /** It is an indexed stream. */
  readonly apart?: boolean;
  readonly version?: number;
  readonly sizing?: Stream["sizing"];
  readonly omitsSubjects?: true;
  readonly purgedUnused?: true;
  /** The last sequence before the stream allowed schedules. */
  readonly schedulesAfter?: number;
  readonly inherited?: Stream["inherited"];
}

export function encodeStreamRecord(stream: Stream): string {
  const { config, created, index, version, sizing, omitsSubjects, purgedUnused, schedules } = stream;
  const record: StreamRecord = {
    config,
    created: String(created),
    // A sealed channel-backed stream has a configuration that would otherwise imply an index.
    ...(index === undefined && isChannel(config) ? {} : { apart: index !== undefined }),
    ...(version === Feature.jetStream ? {} : { version }),
    ...(sizing === "file" ? {} : { sizing }),
    ...(omitsSubjects && { omitsSubjects }),
    ...(purgedUnused && { purgedUnused }),
    ...(schedules && { schedulesAfter: schedules.enabledAfter }),
    ...(stream.inherited && { inherited: stream.inherited }),
  };
  return JSON.stringify(record);
}

/** Makes a channel, whose sequences are already restored, the stream that a metadata record describes. */
export function restoreStream(state: State, plain: Channel, text: string): Stream {
  const record = JSON.parse(text) as StreamRecord;
  const { config, created, apart: indexed = !isChannel(config), version = Feature.jetStream, sizing = "file" } = record;
  const { schedulesAfter, omitsSubjects } = record;
  const recorded = { config, created: BigInt(created), version, sizing, omitsSubjects };
  const channel = withStream(plain, newStream(plain, recorded, indexed));
  if (record.purgedUnused) channel.stream.purgedUnused = true;
  if (record.inherited) channel.stream.inherited = record.inherited;
  if (schedulesAfter !== undefined) {
    channel.stream.schedules = new MessageSchedules(indexOf(channel.stream), schedulesAfter);
  }
  registerStream(state, channel);
  return channel.stream;
}

/** A standalone server has recovered the stream. It has no older peers, so the current rules apply from now on. */
export function upgradeStream(context: Context, { name, stream }: StreamChannel): void {
  if (context.settings.clustered !== false || supports(stream, Feature.replicatedLimits)) return;
  stream.version = Feature.replicatedLimits;
  context.emit({ kind: "metadata", channel: name, key: STREAM_KEY, text: encodeStreamRecord(stream) });
}
