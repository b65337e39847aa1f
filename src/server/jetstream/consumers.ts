/** The consumer requests of the JetStream API. */
import { yieldAfter } from "../../ports/clock.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import {
  type ApiError,
  ApiErrors,
  changedByLimits,
  type ConsumerConfig,
  consumerNamesProblem,
  extendedSettingOf,
  invalidConsumer,
  isSameConsumer,
  JsonFields,
  ORDER_NEEDS_INDEX,
  parseApiTime,
  pauseLeft,
  refusalToChangeConsumer,
} from "../../protocol/jetstream/mod.ts";
import { readConsumerRequest, workQueueProblem } from "../../protocol/jetstream/consumer_request.ts";
import { withinBatchLimit } from "../../protocol/jetstream/server_limits.ts";
import type { Nuid } from "../../protocol/nuid.ts";
import { EXTENDED_STREAMS_VERSION, type Operation, type Start } from "../../protocol/operations.ts";
import { isRefusal } from "../../protocol/outcomes.ts";
import { type Awaitable, isLater } from "../../protocol/units.ts";
import {
  ackFloorOf,
  type Consumer,
  consumerGroup,
  consumerInUse,
  filtersOf,
  SubjectPatterns,
} from "../../streaming/mod.ts";
import { runInSlices } from "../replica/mod.ts";
import { commit } from "../requests/mod.ts";
import { withinAckLimit, withinConsumerLimit } from "./account_quota.ts";
import { type ApiOperations, type ApiReply, type ApiRequest, fieldsOf, isApiError } from "./api.ts";
import { consumerInfo, type ConsumerUse } from "./consumer_info.ts";
import { invalidReset, refusalToReset, resetCommits } from "./consumer_reset.ts";
import type { ConsumerServices } from "./consumer_services.ts";
import { startOf } from "./consumer_start.ts";
import { errorOf, refusalByAge, refusalByVersion } from "./errors.ts";
import type { KeyedQueue } from "./keyed_queue.ts";
import { pageOf } from "./lists.ts";
import { prepareCount } from "./message_search.ts";
import { isDurableSourcing, type NamedConfig, planSourcing, sourcingConfig } from "./mirror_consumers.ts";
import { refusalOfReplicatedConsumer } from "./replicated_assets.ts";
import { sharedGroups, type ShownConsumer } from "./shared_groups.ts";
import { apiTime } from "./stored_copy.ts";
import { clusterInfo, type StreamChannel } from "./stream_info.ts";
import { messagesOf, onStream, type StreamDependencies } from "./streams.ts";
import { refusalOfQueue, withDisjointFilters } from "./work_queue_consumers.ts";

export interface ConsumerDependencies extends StreamDependencies {
  readonly nuid: Nuid;
  readonly bus: MessageBus;
  /**
   * Serializes the requests that change one consumer. Only the leader proposes, and each request checks its conditions
   * after its predecessor has been applied, so the conditions are decided in log order.
   */
  readonly mutations: KeyedQueue;
  readonly services: Pick<ConsumerServices, "restarted" | "whileCreating">;
  readonly useOf: (consumer: Consumer) => ConsumerUse;
}

const LIST_MAX = 256;
const NAMES_MAX = 1_024;
/** With more filters, metadata or backoff values, other work runs between the stages of a request. */
const LONG_LIST = 500;

export function consumerOperations(deps: ConsumerDependencies): ApiOperations {
  const named = (handle: (channel: StreamChannel, consumer: ShownConsumer) => Awaitable<ApiReply>) => {
    return (request: ApiRequest) =>
      onStream(deps, request, (channel) => {
        const consumer = findConsumer(channel, request.names[1] ?? "");
        return consumer === undefined ? ApiErrors.consumerNotFound : handle(channel, consumer);
      });
  };
  const serialized = (handle: (request: ApiRequest) => Awaitable<ApiReply>) => (request: ApiRequest) =>
    deps.mutations.run(keyOf(request.names[0] ?? "", request.names[1] ?? ""), () => handle(request));
  return {
    "CONSUMER.CREATE": {
      replyType: "consumer_create_response",
      isRepeatable: true,
      handle: (request) => create(deps, request, false),
    },
    "CONSUMER.DURABLE.CREATE": {
      replyType: "consumer_create_response",
      isRepeatable: true,
      handle: (request) => create(deps, request, true),
    },
    "CONSUMER.INFO": {
      replyType: "consumer_info_response",
      isRepeatable: true,
      handle: named((channel, consumer) => infoOf(deps, channel, consumer)),
    },
    "CONSUMER.DELETE": {
      replyType: "consumer_delete_response",
      handle: serialized(named((channel, consumer) => remove(deps, channel, consumer))),
    },
    "CONSUMER.PAUSE": {
      replyType: "consumer_pause_response",
      isRepeatable: true,
      handle: serialized((request) => named((channel, consumer) => pause(deps, channel, consumer, request))(request)),
    },
    "CONSUMER.RESET": {
      replyType: "consumer_reset_response",
      handle: serialized((request) => named((channel, consumer) => reset(deps, channel, consumer, request))(request)),
    },
    "CONSUMER.NAMES": {
      replyType: "consumer_names_response",
      isRepeatable: true,
      handle: (request) =>
        onStream(deps, request, (channel) => {
          const { items, ...page } = pageOf(request, consumersOf(channel), NAMES_MAX);
          return { ...page, consumers: items.map(({ name }) => name) };
        }),
    },
    "CONSUMER.LIST": {
      replyType: "consumer_list_response",
      isRepeatable: true,
      handle: (request) =>
        onStream(deps, request, (channel) => {
          const { items, ...page } = pageOf(request, consumersOf(channel), LIST_MAX);
          return { ...page, consumers: items.map((consumer) => infoOf(deps, channel, consumer)) };
        }),
    },
  };
}

function keyOf(stream: string, consumer: string): string {
  return `${stream}.${consumer}`;
}

/** Returns the consumer of that name, or the STAN durable that is listed under it. */
export function findConsumer(channel: StreamChannel, name: string): ShownConsumer | undefined {
  return channel.consumers.get(name) ?? sharedGroups(channel).get(name);
}

/** Returns the consumers and the STAN durables, sorted by name. */
export function consumersOf(channel: StreamChannel): ShownConsumer[] {
  return [...channel.consumers.values(), ...sharedGroups(channel).values()].sort((a, b) => a.name < b.name ? -1 : 1);
}

function infoOf(deps: ConsumerDependencies, channel: StreamChannel, shown: ShownConsumer): object {
  const consumer = channel.consumers.get(shown.name);
  const use = consumer === undefined ? { waiting: 0, isBound: undefined } : deps.useOf(consumer);
  const cluster = clusterInfo(deps.journal.describe?.(), deps.clusterName, shown.config.num_replicas);
  const now = deps.clock.wall();
  const info = { ...consumerInfo(channel, shown, messagesOf(deps, channel), use, cluster), ts: apiTime(now) };
  const left = pauseLeft(shown.config, now);
  return left > 0n ? { ...info, paused: true, pause_remaining: Number(left) } : info;
}

interface Asked {
  /** The name in the request's subject; empty if it has none. */
  readonly name: string;
  readonly action: string;
  readonly config: ConsumerConfig;
}

/** `durably`: the request is the legacy `CONSUMER.DURABLE.CREATE`. */
function create(deps: ConsumerDependencies, request: ApiRequest, durably: boolean): ApiReply | Promise<ApiReply> {
  const fields = fieldsOf(request);
  const [stream, name = "", ...filter] = request.names;
  const action = fields.text("action") ?? "";
  const given = fields.value("config") ?? {};
  const isPedantic = fields.flag("pedantic");
  if (fields.text("stream_name") !== stream) return ApiErrors.streamMismatch;
  const { unknown } = fields;
  if (unknown !== undefined) return invalidConsumer(`this server does not support "${unknown}"`);
  const problem = consumerNamesProblem(name, filter.join("."), new JsonFields(given), durably);
  return problem ?? onStream(deps, request, (channel) => {
    const changed = isPedantic ? changedByLimits(given, channel.stream.config) : undefined;
    if (changed !== undefined) return changed;
    // As on nats-server, the subject's name replaces that of a durable's configuration.
    const named = name !== "" && new JsonFields(given).text("durable_name") === name ? { ...given, name } : given;
    const steps = readConsumerRequest(named, channel.stream.config, deps.journal.describe !== undefined);
    const createFrom = (read: ConsumerConfig | ApiError) => {
      const config = isApiError(read) ? read : withinLimits(deps, channel, read, given);
      return isApiError(config) ? config : createOn(deps, channel, { name, action, config });
    };
    const read = runInSlices(steps, deps.clock);
    return isLater(read) ? read.then(createFrom) : createFrom(read);
  });
}

/** Applies the limits of the server, the account and the cluster's version. `given`: the configuration in the request. */
function withinLimits(
  deps: ConsumerDependencies,
  { stream }: StreamChannel,
  read: ConsumerConfig,
  given: unknown,
): ConsumerConfig | ApiError {
  const config = withinBatchLimit(deps.serverLimits ?? {}, read);
  if (isApiError(config)) return config;
  if (config.order_by !== undefined && stream.index === undefined) return ORDER_NEEDS_INDEX;
  const setting = extendedSettingOf(config);
  const outdated = setting === undefined
    ? undefined
    : refusalByVersion(deps.journal, EXTENDED_STREAMS_VERSION, setting);
  return outdated ?? withinAckLimit(deps, stream.config, config, !new JsonFields(given).whole("max_ack_pending"));
}

function createOn(deps: ConsumerDependencies, channel: StreamChannel, asked: Asked): Awaitable<ApiReply> {
  const { config: stream } = channel.stream;
  const config = sourcingConfig(asked.config, asked.name || asked.config.name || "", stream, () => deps.nuid.next());
  const { name } = config;
  // The request is checked, not the stored form: a `direct` consumer may start anywhere in a work queue.
  const problem = isDurableSourcing(config) ? workQueueProblem(asked.config, stream) : undefined;
  return problem ?? deps.mutations.run(
    keyOf(stream.name, name),
    () =>
      isDurableSourcing(config)
        ? createOrReset(deps, channel, config)
        : createOrUpdate(deps, channel, { ...asked, name, config }),
  );
}

/** Handles a mirror or source that connects to an interest stream or a work queue. */
async function createOrReset(
  deps: ConsumerDependencies,
  channel: StreamChannel,
  wanted: NamedConfig,
): Promise<ApiReply> {
  const { name } = wanted;
  const requested = await startOf(deps, channel, wanted);
  if (deps.machine.state.channels.get(channel.name) !== channel) return ApiErrors.streamNotFound;
  const present = channel.consumers.get(name);
  if (present !== undefined && present.config.sourcing !== true) return ApiErrors.consumerNameExists;
  const plan = planSourcing(wanted, requested.kind === "sequence" ? requested.sequence : channel.last + 1, present);
  const start: Start = { kind: "sequence", sequence: plan.start };
  const group = present?.group ?? { name: consumerGroup(name, true) };
  const setting = settingOf(deps, channel, { name, config: plan.config, group }, start);
  const reset: Operation = { kind: "restart consumer", channel: channel.name, consumer: name, start };
  const operations = present === undefined ? [setting] : [setting, reset];
  const refusal = await withDisjointFilters(deps, channel, { ...plan.config, name }, () => commitOn(deps, operations));
  if (refusal !== undefined) return refusal;
  if (present === undefined) deps.advisories.consumer(channel.stream.config.name, name, "create");
  const consumer = channel.consumers.get(name);
  if (consumer === undefined) return ApiErrors.consumerNotFound;
  return infoOf(deps, channel, asBegun({ ...consumer, begunAt: Math.min(plan.start - 1, channel.last) }));
}

async function createOrUpdate(deps: ConsumerDependencies, channel: StreamChannel, asked: Asked): Promise<ApiReply> {
  const { name } = asked;
  const filters = filtersOf(asked.config);
  if (hasLongList(asked.config)) await yieldAfter(deps.clock, Infinity);
  if (filters.length > 0) await prepareCount(deps, channel, new SubjectPatterns(filters), 0);
  if (deps.machine.state.channels.get(channel.name) !== channel) return ApiErrors.streamNotFound;
  const present = channel.consumers.get(name);
  // Only a pause request changes the pause of an existing consumer.
  const { pause_until: askedPause, ...settings } = asked.config;
  const pause = present === undefined ? askedPause : present.config.pause_until;
  const reset = present?.config.reset_seq;
  const config: ConsumerConfig = {
    ...settings,
    name,
    ...(pause === undefined ? {} : { pause_until: pause }),
    ...(reset === undefined ? {} : { reset_seq: reset }),
  };
  if (present === undefined && asked.action === "update") return ApiErrors.consumerMissing;
  if (present !== undefined) {
    if (isSameConsumer(present.config, config)) return infoOf(deps, channel, present);
    if (asked.action === "create") return ApiErrors.consumerExists;
  }
  return withDisjointFilters(deps, channel, config, () => setConsumer(deps, channel, name, config));
}

async function setConsumer(
  deps: ConsumerDependencies,
  channel: StreamChannel,
  name: string,
  config: ConsumerConfig,
): Promise<ApiReply> {
  const present = channel.consumers.get(name);
  if (present !== undefined) {
    const refusal = refusalToChangeConsumer(present.config, config);
    if (refusal !== undefined) return refusal;
    // Queue workers that start together each bring an inbox. The first one wins, and the others must join it.
    const { deliver_subject: subject } = present.config;
    const isMoved = subject !== undefined && subject !== config.deliver_subject;
    if (isMoved && deps.bus.isHeard!(new TextEncoder().encode(subject))) return ApiErrors.consumerNameExists;
  }
  const unfit = (present === undefined ? refusalOfQueue(channel, config) : undefined) ??
    refusalOfReplicatedConsumer(deps, channel, config);
  if (unfit !== undefined) return unfit;
  // The checks, the commit and the reply each take a turn of their own.
  const isLong = hasLongList(config);
  if (isLong) await yieldAfter(deps.clock, Infinity);
  const shared = sharedGroups(channel).get(name)?.group.name;
  const group = present?.group.name ?? shared ?? consumerGroup(name, config.durable_name !== undefined);
  const start = present === undefined ? await startOf(deps, channel, config) : undefined;
  const setting = settingOf(deps, channel, { name, config, group: { name: group } }, start);
  const propose = () => withinConsumerLimit(deps, channel, config, () => commitOn(deps, [setting]));
  const refusal = await (present === undefined ? deps.services.whileCreating(channel, name, propose) : propose());
  if (refusal !== undefined) return refusal;
  if (present === undefined) deps.advisories.consumer(channel.stream.config.name, name, "create");
  else await deps.sweepOf(channel.name);
  if (isLong) {
    await yieldAfter(deps.clock, Infinity);
    if (deps.machine.state.channels.get(channel.name) !== channel) return ApiErrors.streamNotFound;
  }
  const consumer = channel.consumers.get(name);
  if (consumer === undefined) return ApiErrors.consumerNotFound;
  return infoOf(deps, channel, present === undefined && shared === undefined ? asBegun(consumer) : consumer);
}

function hasLongList({ filter_subjects: filters = [], metadata = {}, backoff = [] }: ConsumerConfig): boolean {
  return filters.length + Object.keys(metadata).length + backoff.length > LONG_LIST;
}

/** A mirror takes its start position from the reply, so the reply must not reflect deliveries that have begun since. */
function asBegun({ begunAt: lastSent, dispatch: _dispatch, ...consumer }: Consumer): ShownConsumer {
  const group = { ...consumer.group, lastSent, members: [], placeholder: undefined, redeliveries: new Map() };
  return { ...consumer, group, delivered: 0, numbers: new Map() };
}

/** Returns the consumer. A STAN durable that is only listed as a consumer is converted into one first. */
export async function adopt(
  deps: ConsumerDependencies,
  channel: StreamChannel,
  shown: ShownConsumer,
): Promise<Consumer | undefined> {
  await deps.mutations.run(keyOf(channel.stream.config.name, shown.name), async () => {
    if (!channel.consumers.has(shown.name)) await commitOn(deps, [settingOf(deps, channel, shown)]);
  });
  return channel.consumers.get(shown.name);
}

function settingOf(
  { clock }: ConsumerDependencies,
  { name: channel }: StreamChannel,
  { name, config, group }: { readonly name: string; config: ConsumerConfig; readonly group: { readonly name: string } },
  start: Start = { kind: "new" },
): Operation {
  const created = clock.wall();
  return {
    kind: "set consumer",
    channel,
    consumer: name,
    group: group.name,
    start,
    config: JSON.stringify(config),
    created,
  };
}

async function commitOn(deps: ConsumerDependencies, operations: readonly Operation[]): Promise<ApiError | undefined> {
  const outdated = refusalByAge(deps.journal);
  if (outdated !== undefined) return outdated;
  // A sweep decides by the consumers, so their change would keep messages that are already due for removal.
  const [first] = operations;
  const sweep = first !== undefined && "channel" in first ? deps.sweepOf(first.channel) : undefined;
  if (sweep !== undefined) await sweep;
  const refusal = (await commit(deps, operations)).find(isRefusal);
  return refusal === undefined ? undefined : errorOf(refusal, invalidConsumer);
}

/** Pauses deliveries until `pause_until`. A time in the past resumes them. */
async function pause(
  deps: ConsumerDependencies,
  channel: StreamChannel,
  shown: ShownConsumer,
  request: ApiRequest,
): Promise<ApiReply> {
  const until = fieldsOf(request).time("pause_until");
  const { pause_until: before, ...rest } = shown.config;
  const left = pauseLeft({ ...(until && { pause_until: until }) }, deps.clock.wall());
  const config: ConsumerConfig = left > 0n ? { ...rest, pause_until: until! } : rest;
  const refusal = await commitOn(deps, [settingOf(deps, channel, { ...shown, config })]);
  if (refusal !== undefined) return refusal;
  if (config.pause_until !== before) {
    deps.advisories.pause(channel.stream.config.name, shown.name, left > 0n, until ?? apiTime(0n));
  }
  return {
    paused: left > 0n,
    pause_until: until ?? apiTime(0n),
    ...(left > 0n ? { pause_remaining: Number(left) } : {}),
  };
}

/** Moves the consumer to the requested sequence, or back to its ack floor. Its consumer sequence begins again at 1. */
async function reset(
  deps: ConsumerDependencies,
  channel: StreamChannel,
  shown: ShownConsumer,
  request: ApiRequest,
): Promise<ApiReply> {
  const { name, config, group } = shown;
  const asked = fieldsOf(request).sequence("seq") ?? 0;
  const time = asked === 0 ? undefined : parseApiTime(config.opt_start_time ?? "");
  const startByTime = time === undefined ? 0 : await messagesOf(deps, channel).sequenceAt(time, deps.clock.wall());
  if (deps.machine.state.channels.get(channel.name) !== channel) return ApiErrors.streamNotFound;
  if (group.members.some(({ consumer, offline }) => consumer === undefined && !offline)) {
    return invalidReset(consumerInUse(shown));
  }
  const sequence = asked || ackFloorOf(shown).sequence + 1;
  const setting = settingOf(deps, channel, { name, group, config: { ...config, reset_seq: sequence } });
  let refusal = (asked === 0 ? undefined : refusalToReset(config, asked, startByTime)) ??
    refusalByVersion(deps.journal, EXTENDED_STREAMS_VERSION, "a consumer reset");
  for (const operations of resetCommits(channel, shown, sequence, setting, deps.machine.isClustered)) {
    refusal ??= await commitOn(deps, operations);
  }
  if (refusal !== undefined) return refusal;
  const consumer = channel.consumers.get(name);
  if (consumer === undefined) return ApiErrors.consumerNotFound;
  deps.services.restarted(consumer);
  const info = infoOf(deps, channel, asBegun({ ...consumer, begunAt: sequence - 1 }));
  await deps.sweepOf(channel.name);
  return { ...info, reset_seq: sequence };
}

/** Deletes the consumer, unless its group currently has STAN members. */
async function remove(deps: ConsumerDependencies, channel: StreamChannel, shown: ShownConsumer): Promise<ApiReply> {
  const { name } = shown;
  const adoption = channel.consumers.has(name) ? [] : [settingOf(deps, channel, shown)];
  const deletion: Operation = { kind: "delete consumer", channel: channel.name, consumer: name };
  const refusal = await commitOn(deps, [...adoption, deletion]);
  if (refusal !== undefined) return refusal;
  deps.advisories.consumer(channel.stream.config.name, name, "delete");
  await deps.sweepOf(channel.name);
  return { success: true };
}

/** Deletes a consumer that has been inactive for too long, unless another one has taken its name meanwhile. */
export function removeInactive(deps: ConsumerDependencies, consumer: Consumer): Promise<unknown> {
  const channel = consumer.sub.channel as StreamChannel;
  const isPresent = () => deps.machine.state.channels.get(channel.name)?.consumers.get(consumer.name) === consumer;
  const key = keyOf(channel.stream.config.name, consumer.name);
  return deps.mutations.run(key, () => isPresent() ? remove(deps, channel, consumer) : undefined);
}
