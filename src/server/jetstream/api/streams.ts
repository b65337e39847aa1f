/** The stream requests of the JetStream API. */
import type { ClusterClock } from "../../../ports/clock.ts";
import type { Journal } from "../../../ports/journal.ts";
import type { MessageBus } from "../../../ports/message_bus.ts";
import type { MessageLog } from "../../../ports/store.ts";
import {
  type ApiError,
  ApiErrors,
  channelOf,
  destinationSetting,
  invalidStream,
  isSameStream,
  reachOf,
  refusalToChange,
  STREAM_CHANNEL_PREFIX,
  type StreamConfig,
  streamNotDeleted,
  withReach,
} from "../../../protocol/jetstream/mod.ts";
import type { Operation, SetStream } from "../../../protocol/operations/operations.ts";
import { isLoading } from "../../../protocol/operations/load_operations.ts";
import { isRefusal } from "../../../protocol/operations/outcomes.ts";
import { foldCase } from "../../../protocol/subjects/subjects.ts";
import { type Awaitable, isLater } from "../../../protocol/units.ts";
import { UNLIMITED_ACCOUNT } from "../../../protocol/jetstream/account_limits.ts";
import {
  type Machine,
  needsIndex,
  refusalToCapture,
  type StreamChannel,
  streamsCapturing,
} from "../../../streaming/mod.ts";
import { admitChannelRemoval } from "../../../streaming/inspection.ts";
import type { Outbound, Recorder } from "../../replica/mod.ts";
import { commit, type CommitDependencies } from "../../publish/mod.ts";
import { limitsOf } from "../limits/account_quota.ts";
import type { Advisories } from "../advisories.ts";
import { type ApiOperations, type ApiReply, type ApiRequest, isApiError, optionsOf } from "./api.ts";
import { errorOf, refusalByAge } from "../errors.ts";
import { KeyedQueue } from "../keyed_queue.ts";
import { pageOf } from "./lists.ts";
import { apiTime, type MessageStores } from "../read/stored_copy.ts";
import { formsCycle, localMirrors, type Mirrors } from "../mirror/mirrors.ts";
import { isListed } from "../mirror/mirror_consumers.ts";
import { admitStream } from "./stream_admission.ts";
import { type CapacityDependencies, refusalToReserve } from "../limits/stream_capacity.ts";
import { channelNameFor } from "./stream_channel_name.ts";
import { streamInfo } from "./stream_info.ts";
import { purge } from "./stream_purge.ts";
import { allSupport, Feature, supports, versionOf } from "../../../protocol/features.ts";
import { Pauses, runInSlices } from "../../../ports/time_slices.ts";
import { STREAM_OFFLINE } from "../limits/offline_streams.ts";

export interface StreamDependencies extends CommitDependencies, MessageStores, CapacityDependencies {
  readonly machine: Machine;
  readonly journal: Journal;
  readonly clock: ClusterClock;
  readonly bus: MessageBus;
  readonly outbound: Outbound;
  readonly advisories: Advisories;
  readonly domain: string;
  /** The name of the NATS cluster; empty when it has none. */
  readonly clusterName: string;
  /** The name of the NATS server; empty if it has none. */
  readonly serverName?: string;
  readonly mirrors: Mirrors;
  readonly mutations: KeyedQueue;
  /** Commits the acks that retention has not seen yet. */
  flushAcks(): Awaitable<void>;
  readonly purgeOffline?: (channel: string) => Promise<number>;
  /** Resolves when this server receives the publishes to all subjects of the channel's stream. */
  whenSubscribed(channel: string): Awaitable<void>;
}

/** The page sizes of a list of streams and a list of names. */
export const LIST_MAX = 256;
export const NAMES_MAX = 1_024;
/** The streams of a list whose stores are read concurrently. */
const LISTED_AT_ONCE = 32;
/** Nodes of earlier releases delete a stream only if no message has arrived since the proposal, so that is retried. */
const REMOVAL_TRIES = 5;
/** When a stream becomes indexed in a cluster, further messages count at the average size. */
const EXACT_SIZES_MAX = 100_000;
/** The paging fields of a stream's info that lists no subjects. */
const NO_SUBJECTS = { total: 0, offset: 0, limit: 0 };
/** A key of `mutations` that no stream or consumer has. */
const ALL_STREAMS = "";

export function streamOperations(deps: StreamDependencies): ApiOperations {
  // Requests that change a stream are decided one after the other, each on the state that the one before has committed. Only the
  // leader proposes them, so this is the order of the log. Names that differ in case compete for one folder.
  const queue = new KeyedQueue();
  const inOrder = (handle: (request: ApiRequest) => ApiReply | Promise<ApiReply>) => (request: ApiRequest) =>
    queue.run(foldCase(request.names[0] ?? ""), () => handle(request));
  return {
    "STREAM.CREATE": {
      replyType: "stream_create_response",
      isRepeatable: true,
      handle: inOrder((request) => create(deps, request)),
    },
    "STREAM.UPDATE": { replyType: "stream_update_response", handle: inOrder((request) => update(deps, request)) },
    "STREAM.INFO": {
      replyType: "stream_info_response",
      isRepeatable: true,
      handle: (request) => {
        const fields = optionsOf(request);
        const subjects = fields.text("subjects_filter") ?? "";
        const details = {
          deleted: fields.flag("deleted_details"),
          offset: Math.max(0, fields.whole("offset") ?? 0),
          ...(subjects === "" ? {} : { subjects, budget: deps.bus.maxPayload / 2 }),
        };
        return onStream(
          deps,
          request,
          async (channel) => ({ ...NO_SUBJECTS, ...await infoOf(deps, channel, details) }),
        );
      },
    },
    "STREAM.DELETE": {
      replyType: "stream_delete_response",
      handle: inOrder((request) => onStream(deps, request, (channel) => remove(deps, channel))),
    },
    "STREAM.PURGE": {
      replyType: "stream_purge_response",
      handle: inOrder((request) => onStream(deps, request, (channel) => purge(deps, channel, request))),
    },
    "STREAM.NAMES": {
      replyType: "stream_names_response",
      isRepeatable: true,
      handle: (request) => {
        const { items, ...page } = pageOf(request, streamsFor(deps, request), NAMES_MAX);
        return { ...page, streams: items.length === 0 ? null : items.map(({ stream }) => stream.config.name) };
      },
    },
    "STREAM.LIST": {
      replyType: "stream_list_response",
      isRepeatable: true,
      handle: async (request) => {
        const { items, ...page } = pageOf(request, streamsFor(deps, request), LIST_MAX);
        const offline = items.filter(({ stream }) => stream.isOffline).map(({ stream }) => stream.config.name);
        const streams = await infosOf(deps, items.filter(({ stream }) => stream.isOffline !== true));
        if (offline.length === 0) return { ...page, streams };
        const reasons = Object.fromEntries(offline.map((name) => [name, STREAM_OFFLINE.description]));
        return { ...page, streams, missing: offline, offline: reasons };
      },
    },
  };
}

/** The stream that a request's subject names first. */
export function findStream({ state }: Machine, { names: [name = ""] }: ApiRequest): StreamChannel | undefined {
  return state.streams.get(name) as StreamChannel | undefined;
}

/** Returns the reply of `handle`, or the error that there is no such stream. */
export function onStream(
  { machine }: { readonly machine: Machine },
  request: ApiRequest,
  handle: (channel: StreamChannel) => ApiReply | Promise<ApiReply>,
): ApiReply | Promise<ApiReply> {
  const channel = findStream(machine, request);
  return channel === undefined ? ApiErrors.streamNotFound : handle(channel);
}

/** Returns the message log of the stream's channel. */
export function messagesOf({ recorder }: { readonly recorder: Recorder }, { name }: StreamChannel): MessageLog {
  return recorder.channels.get(name)!.messages;
}

/** Leaves out the streams that are deleted meanwhile. */
async function infosOf(deps: StreamDependencies, channels: readonly StreamChannel[]): Promise<object[]> {
  const { machine: { state }, clock } = deps;
  const pauses = new Pauses(clock);
  const mirrors = localMirrors(state);
  const infos: object[] = [];
  for (let i = 0; i < channels.length; i += LISTED_AT_ONCE) {
    if (pauses.isDue) await pauses.pause();
    const present = channels.slice(i, i + LISTED_AT_ONCE).filter((each) => state.channels.get(each.name) === each);
    infos.push(...await Promise.all(present.map((channel) => infoOf(deps, channel, {}, mirrors))));
  }
  return infos;
}

async function infoOf(
  deps: StreamDependencies,
  channel: StreamChannel,
  details: Parameters<typeof streamInfo>[3] = {},
  knownMirrors?: ReturnType<typeof localMirrors>,
): Promise<object> {
  const { journal, domain, mirrors, machine, clusterName, clock, serverName = "" } = deps;
  const cluster = journal.describe?.();
  const info = await streamInfo(deps, channel, cluster, details);
  const origins = mirrors.shown(channel.name);
  const copies = cluster && (knownMirrors ?? localMirrors(machine.state)).get(channel.stream.config.name);
  const alternates = [channel, ...copies ?? []];
  return {
    // A standalone server leads its streams.
    ...(serverName !== "" && { cluster: { leader: serverName } }),
    ...info,
    ...origins,
    ...(domain === "" ? {} : { domain }),
    ts: apiTime(clock.wall()),
    // Its mirrors can serve its messages too.
    ...(alternates.length < 2 ? {} : {
      alternates: alternates.map(({ stream }) => ({
        name: stream.config.name,
        ...(domain === "" ? {} : { domain }),
        cluster: clusterName,
      })),
    }),
  };
}

/** Returns the streams sorted by name. With `subject`, only those that capture it. */
function streamsFor({ machine: { state } }: StreamDependencies, request: ApiRequest): StreamChannel[] {
  const subject = optionsOf(request).text("subject") ?? "";
  const streams = subject === "" ? [...state.streams.values()] : streamsCapturing(state, subject);
  return streams.filter(({ stream }) => !isLoading(stream))
    .sort((a, b) => a.stream.config.name < b.stream.config.name ? -1 : 1);
}

async function create(deps: StreamDependencies, request: ApiRequest): Promise<ApiReply> {
  const config = await admitStream(deps, request, "create");
  if (isApiError(config)) return config;
  const { machine: { state }, recorder } = deps;
  const { name } = config;
  const present = findStream(deps.machine, request);
  if (present !== undefined) {
    const stored = present.stream.config;
    if (!isSameStream(stored, config)) return ApiErrors.streamExists;
    if (destinationSetting(stored) === destinationSetting(config)) return createdInfo(deps, request);
    return await set(deps, withReach(stored, reachOf(config)), present.name, false) ?? createdInfo(deps, request);
  }
  if (formsCycle(state, config)) return invalidStream("detected cycle");
  const place = allSupport(deps.journal, Feature.indexedLiterals) ? channelNameFor(state, config) : channelOf(config);
  // This check avoids creating a channel in vain. The operation repeats it.
  const checked = runInSlices(refusalToCapture(state, config, place), deps.clock);
  const overlapping = isLater(checked) ? await checked : checked;
  if (overlapping !== undefined) return errorOf(overlapping, invalidStream);
  const channel = state.channels.get(place);
  const obstacle = channel === undefined ? recorder.refusalOfChannel(place) : undefined;
  if (obstacle !== undefined) return invalidStream(obstacle);
  const refusal = await set(deps, config, place, channel === undefined);
  if (refusal !== undefined) {
    await removeUnused(deps, place);
    return refusal;
  }
  deps.advisories.stream(name, "create");
  return createdInfo(deps, request);
}

function createdInfo(deps: StreamDependencies, request: ApiRequest): ApiReply | Promise<ApiReply> {
  // nats-server names the domain in every other stream info.
  return replyWhenDurable(deps, request, { did_create: true, domain: undefined });
}

/** A create that lost a race for its subjects has already made its channel. */
async function removeUnused(deps: StreamDependencies, name: string): Promise<void> {
  const channel = deps.machine.state.channels.get(name);
  if (channel === undefined || channel.stream !== undefined || !name.startsWith(STREAM_CHANNEL_PREFIX)) return;
  const { incarnation, last, expiredBefore } = channel;
  if (last === 0 || last < expiredBefore) {
    await commit(deps, [{ kind: "delete channel", channel: name, incarnation, last }]);
  }
}

/** Nodes of the first JetStream release enforce new limits on a sealed stream, and index it for `discard: new`. */
function sealedForOldNodes(config: StreamConfig, { stream }: StreamChannel): StreamConfig {
  const { max_msgs, max_bytes, max_msgs_per_subject, discard } = stream.config;
  return { ...config, max_msgs, max_bytes, max_msgs_per_subject, discard, max_age: 0 };
}

async function update(deps: StreamDependencies, request: ApiRequest): Promise<ApiReply> {
  const config = await admitStream(deps, request, "update");
  if (isApiError(config)) return config;
  const present = findStream(deps.machine, request);
  if (present === undefined) return ApiErrors.streamNotFound;
  if (formsCycle(deps.machine.state, config)) return invalidStream("detected cycle");
  const previousRetention = present.stream.config.retention;
  const hasOldNodes = !allSupport(deps.journal, Feature.sealedAtApply) &&
    !supports(present.stream, Feature.sealedAtApply);
  const proposed = config.sealed && hasOldNodes ? sealedForOldNodes(config, present) : config;
  const refusal = refusalToChange(present.stream.config, config) ?? await set(deps, proposed, present.name, false);
  if (refusal !== undefined) return refusal;
  deps.advisories.stream(config.name, "modify");
  if (config.retention !== previousRetention) await deps.flushAcks();
  return replyWhenDurable(deps, request);
}

/** Commits the configuration. Returns why it was refused. Under limits, each request must count its predecessors. */
function set(
  deps: StreamDependencies,
  config: StreamConfig,
  channel: string,
  isNew: boolean,
): Promise<ApiError | undefined> {
  return serialized(deps, () => proposeStream(deps, config, channel, isNew));
}

/** In an account with limits, runs the tasks that reserve space for streams one at a time. */
export function serialized<T>(
  deps: CapacityDependencies & Pick<StreamDependencies, "mutations">,
  task: () => Promise<T>,
): Promise<T> {
  return limitsOf(deps) === UNLIMITED_ACCOUNT ? task() : deps.mutations.run(ALL_STREAMS, task);
}

async function proposeStream(
  deps: StreamDependencies,
  config: StreamConfig,
  channel: string,
  isNew: boolean,
): Promise<ApiError | undefined> {
  const unavailable = refusalByAge(deps.journal) ?? refusalToReserve(deps, config);
  if (unavailable !== undefined) return unavailable;
  const { first_seq: first = 1 } = config;
  const created = deps.clock.wall();
  const setting: Operation = {
    kind: "set stream",
    channel,
    config: JSON.stringify(config),
    created,
    version: versionOf(deps.journal),
    ...contentsFor(deps, channel, config),
  };
  const outcomes = await commit(
    deps,
    isNew ? [{ kind: "create channel", channel, last: first - 1 }, setting] : [setting],
  );
  const refusal = outcomes.find(isRefusal);
  return refusal === undefined ? undefined : errorOf(refusal, invalidStream);
}

/** Describes the messages of a channel-backed stream that becomes an indexed one, so that all nodes build the same index. */
function contentsFor(
  deps: StreamDependencies,
  name: string,
  config: StreamConfig,
): Pick<SetStream, "first" | "size" | "sizes"> {
  const channel = deps.machine.state.channels.get(name);
  if (channel?.stream === undefined) return {};
  if (!needsIndex(channel, config, Math.max(versionOf(deps.journal), channel.stream.version))) return {};
  const { contents } = channel.stream;
  const first = contents.first || channel.last + 1;
  const length = !allSupport(deps.journal, Feature.exactSizes)
    ? 0
    : Math.min(channel.last + 1 - first, EXACT_SIZES_MAX);
  const sizes = Array.from({ length }, (_, i) => contents.sizeAt(first + i));
  return { first, size: contents.size === 0 ? 0 : Math.ceil(contents.bytes / contents.size), sizes };
}

async function replyWhenDurable(deps: StreamDependencies, request: ApiRequest, more: object = {}): Promise<ApiReply> {
  const name = findStream(deps.machine, request)?.name;
  if (name !== undefined) {
    // A repeated request may find the stream of an earlier one whose records are still waiting.
    await deps.recorder.policy.whenResumed(name);
    await deps.whenSubscribed(name);
  }
  return onStream(deps, request, async (channel) => ({ ...await infoOf(deps, channel), ...more }));
}

/** Removes the channel with everything in it, unless STAN clients use it at the moment. */
async function remove(deps: StreamDependencies, channel: StreamChannel): Promise<ApiReply> {
  const { name } = channel.stream.config;
  for (let i = 0; i < REMOVAL_TRIES; i++) {
    const operations = admitChannelRemoval(channel);
    if ("kind" in operations) return streamNotDeleted(operations.text);
    const consumers = [...channel.consumers.values()].filter(isListed);
    const ignoresLast = allSupport(deps.journal, Feature.deletionOfBusyChannels);
    const deletion = operations.map((each) => ignoresLast ? { ...each, ignoresLast } : each);
    if ((await commit(deps, deletion)).at(-1)!.kind !== "channel deleted") continue;
    for (const consumer of consumers) deps.advisories.consumer(name, consumer.name, "delete");
    deps.advisories.stream(name, "delete");
    return { success: true };
  }
  return streamNotDeleted("messages are being published to it: stop the publishers, or upgrade all nodes");
}
