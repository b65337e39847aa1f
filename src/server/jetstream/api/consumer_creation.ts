/** The requests that create or update a consumer. */
import { readConsumerRequest, refusalOfWorkQueue } from "../../../protocol/jetstream/consumers/consumer_request.ts";
import {
  type ApiError,
  ApiErrors,
  changedByLimits,
  type ConsumerConfig,
  destinationSetting,
  extendedSettingOf,
  invalidConsumer,
  isCopying,
  isSameConsumer,
  JsonFields,
  ORDER_NEEDS_INDEX,
  parseApiTime,
  pauseLeft,
  reachOf,
  refusalOfConsumerNames,
  refusalToChangeConsumer,
  withReach,
} from "../../../protocol/jetstream/mod.ts";
import { encodeAges } from "../../../protocol/carried_ages.ts";
import { withinBatchLimit } from "../../../protocol/jetstream/server_limits.ts";
import { generatedConsumerName } from "../../../protocol/jetstream/unique_names.ts";
import type { Operation, Start } from "../../../protocol/operations/operations.ts";
import { andThen, type Awaitable, isLater, type Sequence } from "../../../protocol/units.ts";
import {
  allConsumersOf,
  type Consumer,
  consumerGroup,
  excludesAll,
  filtersOf,
  type Machine,
  type StreamChannel,
  SubjectPatterns,
} from "../../../streaming/mod.ts";
import { withinAckLimit, withinConsumerLimit } from "../limits/account_quota.ts";
import { type ApiReply, type ApiRequest, fieldsOf, isApiError, withIdentity } from "./api.ts";
import { asBegun, commitOn, type ConsumerDependencies, infoOf, keyOf, settingOf } from "./consumer_commits.ts";
import { refusalByVersion } from "../errors.ts";
import { prepareCount } from "../read/message_search.ts";
import { isDurableSourcing, type NamedConfig, planSourcing, sourcingConfig } from "../mirror/mirror_consumers.ts";
import { identityMismatch, identityOf } from "../mirror/stream_identity.ts";
import { historyOf } from "../mirror/origin_history.ts";
import { refusalOfReplicatedConsumer } from "../limits/replicated_assets.ts";
import { sharedGroups } from "./shared_groups.ts";
import { apiTime, readHead } from "../read/stored_copy.ts";
import { messagesOf, onStream, type StreamDependencies } from "./streams.ts";
import { appliesTo, Feature } from "../../../protocol/features.ts";
import { runInSlices } from "../../../ports/time_slices.ts";
import { contentsOf } from "../read/contents.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { KeyedQueue } from "../keyed_queue.ts";

/** Keeps the reply to a mirror small. The mirror counts the ages of later messages from their timestamps. */
const MARKS_TOLD = 64;

interface Asked {
  /** The name in the request's subject; empty if it has none. */
  readonly name: string;
  readonly action: string;
  readonly config: ConsumerConfig;
}

/** `durably`: the request is the legacy `CONSUMER.DURABLE.CREATE`. */
export function createConsumer(
  deps: ConsumerDependencies,
  request: ApiRequest,
  durably: boolean,
): ApiReply | Promise<ApiReply> {
  const fields = fieldsOf(request);
  const [stream, name = "", ...filter] = request.names;
  const action = fields.text("action") ?? "";
  const given = fields.value("config") ?? {};
  const isPedantic = fields.flag("pedantic");
  if (fields.text("stream_name") !== stream) return ApiErrors.streamMismatch;
  const unknown = request.isLenient ? undefined : fields.unknown;
  if (unknown !== undefined) return invalidConsumer(`this server does not support "${unknown}"`);
  const refusal = refusalOfConsumerNames(name, filter.join("."), new JsonFields(given), durably);
  return refusal ?? onStream(deps, request, (channel) => {
    const changed = isPedantic ? changedByLimits(given, channel.stream.config) : undefined;
    if (changed !== undefined) return changed;
    // As on nats-server, the subject's name replaces that of a durable's configuration.
    const named = name !== "" && new JsonFields(given).text("durable_name") === name ? { ...given, name } : given;
    const steps = readConsumerRequest(
      named,
      channel.stream.config,
      deps.journal.describe !== undefined,
      request.isLenient,
    );
    const createFrom = (read: ConsumerConfig | ApiError) => {
      const config = isApiError(read) ? read : withinLimits(deps, channel, read, given);
      if (isApiError(config)) return config;
      const asked = { name, action, config: withReach(config, request.reach) };
      if (config.direct !== true && config.sourcing !== true) return createOn(deps, channel, asked);
      const identity = identityOf(channel.stream);
      if ((request.streamIdentity || identity) !== identity) return identityMismatch(identity);
      return andThen(createOn(deps, channel, asked), (reply) => withIdentity(reply, identity));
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
  const outdated = setting === undefined ? undefined : refusalByVersion(deps.journal, Feature.consumerOptions, setting);
  return outdated ?? withinAckLimit(deps, stream.config, config, !new JsonFields(given).whole("max_ack_pending"));
}

function createOn(deps: ConsumerDependencies, channel: StreamChannel, asked: Asked): Awaitable<ApiReply> {
  const { config: stream } = channel.stream;
  const given = asked.name || asked.config.name || "";
  const uniqueId = () => deps.nuid.next();
  const isTaken = (name: string) => channel.consumers.has(name) || sharedGroups(channel).has(name);
  const unusedName = () => generatedConsumerName(uniqueId, isTaken);
  const config = sourcingConfig(asked.config, given, stream, given === "" ? unusedName : uniqueId);
  const { name } = config;
  // The request is checked, not the stored form: a `direct` consumer may start anywhere in a work queue.
  const refusal = isDurableSourcing(config) ? refusalOfWorkQueue(asked.config, stream) : undefined;
  const create = () =>
    isDurableSourcing(config)
      ? createOrReset(deps, channel, config)
      : createOrUpdate(deps, channel, { ...asked, name, config });
  const resumedAt = asked.config.direct === true ? asked.config.opt_start_seq ?? 1 : undefined;
  const run = resumedAt === undefined ? create : () => withHistory(deps, channel, resumedAt, create);
  return refusal ?? deps.mutations.run(keyOf(stream.name, name), run);
}

/** Tells a mirror or source what it needs to recognize a recreated stream, because it may not read the stream's info. */
async function withHistory(
  deps: ConsumerDependencies,
  channel: StreamChannel,
  start: number,
  create: () => Promise<ApiReply>,
): Promise<ApiReply> {
  const { created, config, contents } = channel.stream;
  const first = contents.first || channel.last + 1;
  const oldest = await readHead(deps, channel, first, channel.last);
  const found = historyOf({
    created,
    isMirror: config.mirror !== undefined,
    isCompacted: config.max_msgs_per_subject > 0 || config.allow_rollup_hdrs === true,
    configuredFirst: config.first_seq ?? 0,
    first,
    firstTime: oldest?.time,
  });
  // The message can arrive during the read, and the end that is reported must not include it then.
  const { last } = channel;
  const previous = start > 1 ? await readHead(deps, channel, start - 1) : undefined;
  const reply = await create();
  if (reply === undefined || isApiError(reply)) return reply;
  const history = {
    since: apiTime(found.since),
    created: apiTime(found.created),
    begin_seq: found.begin,
    first_seq: first,
    last_seq: last,
    ages: encodeAges(deps.clock.agesIn(channel), start, last, MARKS_TOLD),
  };
  return { ...reply, stream_history: { ...history, ...(previous && { previous_ts: apiTime(previous.time) }) } };
}

/** Handles a mirror or source that connects to an interest stream or a work queue. */
async function createOrReset(
  deps: ConsumerDependencies,
  channel: StreamChannel,
  wanted: NamedConfig,
): Promise<ApiReply> {
  const { name } = wanted;
  const isDeleted = () => deps.machine.state.channels.get(channel.name) !== channel;
  if (isDeleted()) return ApiErrors.streamNotFound;
  const requested = await startOf(deps, channel, wanted);
  if (isDeleted()) return ApiErrors.streamNotFound;
  const present = channel.consumers.get(name);
  if (present !== undefined && present.config.sourcing !== true) return ApiErrors.consumerNameExists;
  const first = requested.kind === "sequence" ? requested.sequence : channel.last + 1;
  const plan = planSourcing(wanted, first, present);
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
  if (filters.length > 0) await prepareCount(deps, channel, new SubjectPatterns(filters), 0);
  if (deps.machine.state.channels.get(channel.name) !== channel) return ApiErrors.streamNotFound;
  const present = channel.consumers.get(name);
  if (present !== undefined && asked.action !== "update" && isReplaced(deps, present, asked.config)) {
    const refusal = await commitOn(deps, [{ kind: "delete consumer", channel: channel.name, consumer: name }]);
    return refusal ?? createOrUpdate(deps, channel, asked);
  }
  // Only a pause request changes the pause of an existing consumer.
  const { pause_until: askedPause, ...settings } = asked.config;
  const pause = present === undefined ? askedPause : present.config.pause_until;
  const reset = present?.config.reset_seq;
  const config: ConsumerConfig = {
    ...withReach(settings, reachOf(settings), present?.config),
    name,
    ...(pause === undefined ? {} : { pause_until: pause }),
    ...(reset === undefined ? {} : { reset_seq: reset }),
  };
  if (present === undefined && asked.action === "update") return ApiErrors.consumerMissing;
  if (present !== undefined) {
    const isSame = isSameConsumer(present.config, config);
    if (isSame && destinationSetting(present.config) === destinationSetting(config)) {
      // A repeated request may find the consumer of an earlier one whose records are still waiting.
      await deps.recorder.policy.whenResumed(channel.name);
      const isDeleted = deps.machine.state.channels.get(channel.name) !== channel;
      return isDeleted ? ApiErrors.streamNotFound : infoOf(deps, channel, present);
    }
    if (!isSame && asked.action === "create") return ApiErrors.consumerExists;
  }
  return withDisjointFilters(deps, channel, config, () => setConsumer(deps, channel, name, config));
}

/**
 * nats-server loses an ordered consumer when it restarts, so clients create theirs again under the same name. Here it
 * outlives a restart or a leader change, and gives way to the new one.
 */
function isReplaced({ leaderSince }: ConsumerDependencies, present: Consumer, wanted: ConsumerConfig): boolean {
  const isOrdered = (config: ConsumerConfig) =>
    config.mem_storage === true && config.durable_name === undefined && config.ack_policy === "none";
  return isOrdered(present.config) && isOrdered(wanted) && present.created < (leaderSince?.() ?? 0n);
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
  const shared = sharedGroups(channel).get(name)?.group.name;
  const group = present?.group.name ?? shared ?? consumerGroup(name, config.durable_name !== undefined);
  const start = present === undefined ? await startOf(deps, channel, config) : undefined;
  const setting = settingOf(deps, channel, { name, config, group: { name: group } }, start);
  const propose = () => withinConsumerLimit(deps, channel, config, () => commitOn(deps, [setting]));
  const refusal = await (present === undefined ? deps.services.whileCreating(channel, name, propose) : propose());
  if (refusal !== undefined) return refusal;
  if (present === undefined) deps.advisories.consumer(channel.stream.config.name, name, "create");
  const consumer = channel.consumers.get(name);
  if (consumer === undefined) return ApiErrors.consumerNotFound;
  if (present === undefined && pauseLeft(config, deps.clock.wall()) > 0n) deps.advisories.ownPause(consumer, true);
  return infoOf(deps, channel, present === undefined && shared === undefined ? asBegun(consumer) : consumer);
}

async function startOf(
  deps: StreamDependencies,
  channel: StreamChannel,
  config: ConsumerConfig,
): Promise<Start> {
  const messages = messagesOf(deps, channel);
  // Messages that were removed before the consumer existed do not count as missed.
  const from = (sequence: Sequence): Start => {
    return { kind: "sequence", sequence: Math.max(1, sequence, contentsOf(channel, messages).first) };
  };
  switch (config.deliver_policy) {
    case "all":
      return from(1);
    case "new":
      return { kind: "new" };
    case "by_start_sequence":
      return from(config.opt_start_seq!);
    case "by_start_time": {
      const time = parseApiTime(config.opt_start_time!)!;
      const first = await messages.sequenceAt(time);
      return from(firstMatching(channel, config, first));
    }
    case "last":
    case "last_per_subject": {
      const { contents } = channel.stream;
      // A channel's last sequence need not hold a message for the consumer.
      const lacksLast = contents.fixedSubject !== undefined &&
        (contents.size === 0 || excludesAll(channel.stream, config));
      return lacksLast ? from(1) : { kind: "last" };
    }
  }
}

/** As on nats-server, a start time before all of the consumer's messages moves to the first, unless that is the last. */
function firstMatching(
  { stream: { contents }, last }: StreamChannel,
  config: ConsumerConfig,
  from: Sequence,
): Sequence {
  const filters = filtersOf(config);
  if (filters.length === 0) return from;
  let first = last;
  contents.visitMatching(new SubjectPatterns(filters), 0, last, (sequence) => (first = sequence, false));
  return first > from && first < last ? first : from;
}

/** As on nats-server, a stream at its consumer limit reports that first. */
function refusalOfQueue(
  { stream: { config: stream }, consumers }: StreamChannel,
  config: ConsumerConfig,
): ApiError | undefined {
  const refusal = refusalOfWorkQueue(config, stream);
  if (refusal === undefined || stream.max_consumers <= 0) return refusal;
  const count = [...consumers.values()].filter(({ config }) => !isCopying(config)).length;
  return count >= stream.max_consumers ? ApiErrors.maximumConsumers : refusal;
}

interface QueueDependencies {
  readonly journal: ConsumerDependencies["journal"];
  readonly machine: Machine;
  readonly clock: Clock;
  readonly mutations: KeyedQueue;
}

/**
 * Runs `commit`, which sets the consumer, unless its new filters overlap those of another worker of a work queue.
 *
 * The state machine checks new consumers. An update is checked here, because nodes of earlier releases apply every
 * update. No other consumer of the stream gets filters between that check and the commit.
 */
function withDisjointFilters<Reply>(
  { journal, machine, clock, mutations }: QueueDependencies,
  channel: StreamChannel,
  config: ConsumerConfig,
  commit: () => Promise<Reply>,
): Promise<Reply | ApiError> {
  const { name: stream, retention } = channel.stream.config;
  if (retention !== "workqueue") return commit();
  // Stream and consumer names have no spaces.
  const key = `filters of ${stream}`;
  const isDeleted = () => machine.state.channels.get(channel.name) !== channel;
  const commitIfPresent = (): Awaitable<Reply | ApiError> => isDeleted() ? ApiErrors.streamNotFound : commit();
  const present = channel.consumers.get(config.name!);
  if (present === undefined) return mutations.runShared(key, commitIfPresent);
  const admitsCopies = appliesTo(
    { isClustered: journal.describe !== undefined },
    channel.stream,
    Feature.uncountedCopies,
  );
  const isWorker = (config: ConsumerConfig) => !admitsCopies || !isCopying(config);
  const filters = filtersOrAll(config);
  const isUnchanged = isWorker(present.config) && filters.join(" ") === filtersOrAll(present.config).join(" ");
  if (isUnchanged || !isWorker(config)) return commit();
  return mutations.run(key, async () => {
    const isRival = (other: typeof present) => other !== present && isWorker(other.config);
    const overlaps = !isDeleted() && await runInSlices(allConsumersOf(channel).overlaps(filters, isRival), clock);
    return overlaps ? ApiErrors.consumerWorkQueueNotUnique : commitIfPresent();
  });
}

function filtersOrAll(config: ConsumerConfig): readonly string[] {
  return config.filter_subjects ?? [config.filter_subject ?? ">"];
}
