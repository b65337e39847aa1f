/** Reads and validates the configuration in a request that creates or updates a consumer. */
import { isReservedDestination } from "../../subjects/reserved_subjects.ts";
import { findInSteps, runAtOnce, type Steps } from "../../steps.ts";
import { SubjectMap } from "../../subjects/subject_map.ts";
import { hasWildcard } from "../../subjects/subjects.ts";
import {
  type ApiError,
  ApiErrors,
  consumerDescriptionTooLong,
  consumerNameTooLong,
  consumerPendingAboveLimit,
  consumerThresholdAboveLimit,
  invalidConsumer,
  invalidJson,
  invalidSampling,
  invalidStart,
  invalidStream,
  pedantic,
} from "../api_error.ts";
import type { ConsumerConfig } from "./consumer_config.ts";
import { withMetadataOptions } from "./consumer_metadata.ts";
import { JsonFields, WrongField } from "../json_fields.ts";
import { DESCRIPTION_MAX, isName, isSubject, MILLISECOND, NAME_MAX, SECOND, SUBJECTS_MAX } from "../names.ts";
import { readPriorities, refusalOfPriorities } from "./priority_groups.ts";
import { isMetadataTooLarge, readMetadata } from "../streams/stream_additions.ts";
import { type StreamConfig, takesIn } from "../streams/stream_config.ts";

const ACK_WAIT = 30 * SECOND;
const MAX_ACK_PENDING = 1_000;
const MAX_WAITING = 512;
/** The default for ephemeral consumers. */
const INACTIVE_THRESHOLD = 5 * SECOND;
const SHORTEST_HEARTBEAT = SECOND / 10;
const BACKOFF_MAX = 10_000;

const TEXTS = [
  "durable_name",
  "name",
  "description",
  "filter_subject",
  "sample_freq",
  "deliver_subject",
  "deliver_group",
];
/** A negative value of one of these counts as absent. */
const POSITIVES = ["max_waiting", "max_batch", "max_expires", "max_bytes", "idle_heartbeat", "inactive_threshold"];
const FLAGS = ["flow_control", "headers_only", "mem_storage", "direct", "sourcing"];

/**
 * Returns the configuration with its defaults, or the reason to refuse it. Every node must be able to apply a configuration
 * that this function returns.
 */
export function readConsumerConfig(
  request: unknown,
  stream: StreamConfig,
  isClustered: boolean = stream.num_replicas > 1,
): ConsumerConfig | ApiError {
  const config = runAtOnce(readConsumerRequest(request, stream, isClustered));
  return "err_code" in config ? config : refusalOfWorkQueue(config, stream) ?? config;
}

/** As {@link readConsumerConfig} without {@link refusalOfWorkQueue}, which a request gets only for a new consumer. */
export function* readConsumerRequest(
  request: unknown,
  stream: StreamConfig,
  isClustered: boolean,
  isLenient: boolean = false,
): Steps<ConsumerConfig | ApiError> {
  try {
    const fields = new JsonFields(request);
    const config = read(fields, stream.consumer_limits ?? {});
    return refusalOfIdentity(config) ?? refusalOfReplicas(config, stream, isClustered) ?? refusalOfFlowAcks(config) ??
      refusalOfRedelivery(config) ??
      (config.deliver_subject === undefined ? refusalOfPull(config, stream) : refusalOfPush(config, stream)) ??
      refusalOfLimits(config, stream) ?? (yield* refusalOfFilters(config)) ?? refusalOfStart(config) ??
      refusalOfConsumerOptions(config) ??
      refusalOfPriorities(config) ?? (isLenient ? undefined : unsupportedOption(fields)) ??
      withMetadataOptions(config, stream);
  } catch (error) {
    if (error instanceof WrongField) return invalidJson(error);
    throw error;
  }
}

/** Reads the configuration in a backup. As with streams, only the types and the subjects are checked. */
export function readStoredConsumerConfig(stored: unknown): ConsumerConfig | ApiError {
  try {
    const { opt_start_time: start, pause_until: until } = (stored ?? {}) as Partial<ConsumerConfig>;
    // Earlier releases stored any time that `Date.parse` accepts.
    const fields = new JsonFields({ ...stored as object, opt_start_time: null, pause_until: null });
    const config = read(fields, {});
    fields.sequence("reset_seq");
    const isTime = (time: unknown) =>
      time === undefined || (typeof time === "string" && !Number.isNaN(Date.parse(time)));
    if (!isTime(start) || !isTime(until)) throw new WrongField(isTime(start) ? "pause_until" : "opt_start_time");
    const { order_by: order, dead_letter: deadLetter, ...rest } = (stored ?? {}) as Partial<ConsumerConfig>;
    const restored = { ...config, ...Object.fromEntries(Object.entries(rest).filter(([, value]) => value !== null)) };
    // The options in the metadata apply only if they applied where the backup was made.
    return runAtOnce(refusalOfFilters(config)) ??
      ((order ?? deadLetter) === undefined ? restored : withMetadataOptions(restored));
  } catch (error) {
    if (error instanceof WrongField) return invalidJson(error);
    throw error;
  }
}

function read(fields: JsonFields, limits: NonNullable<StreamConfig["consumer_limits"]>): ConsumerConfig {
  const given = {
    ...pick(TEXTS, (name) => fields.text(name)),
    ...pick(["opt_start_time", "pause_until"], (name) => fields.time(name)),
    ...pick(POSITIVES, (name) => Math.max(0, fields.whole(name) ?? 0)),
    ...pick(["max_ack_pending"], (name) => Math.max(-1, fields.whole(name) ?? 0)),
    ...pick(["ack_wait"], (name) => fields.whole(name)),
    ...pick(["opt_start_seq", "rate_limit_bps"], (name) => fields.sequence(name)),
    ...pick(FLAGS, (name) => fields.flag(name)),
  } as Partial<ConsumerConfig>;
  const backoff = fields.wholes("backoff") ?? [];
  const filters = fields.texts("filter_subjects") ?? [];
  const metadata = readMetadata(fields);
  const threshold = given.inactive_threshold ?? limits.inactive_threshold ??
    (given.durable_name === undefined ? INACTIVE_THRESHOLD : undefined);
  const ackPolicy = fields.choice("ack_policy", ["none", "all", "explicit", "flow_control"]);
  const hasAckWait = ackPolicy === "explicit" || ackPolicy === "all";
  const isPushWithoutAcks = ackPolicy === "none" && given.deliver_subject !== undefined;
  const maxPending = given.max_ack_pending ?? (isPushWithoutAcks ? undefined : limits.max_ack_pending) ??
    (ackPolicy === "none" ? undefined : MAX_ACK_PENDING);
  const policies = ["all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject"] as const;
  return {
    ...given,
    deliver_policy: fields.choice("deliver_policy", policies),
    ack_policy: ackPolicy,
    max_deliver: Math.max(-1, fields.whole("max_deliver") || -1),
    replay_policy: fields.choice("replay_policy", ["instant", "original"]),
    num_replicas: fields.whole("num_replicas") ?? 0,
    ...readPriorities(fields),
    ...(threshold === undefined ? {} : { inactive_threshold: threshold }),
    ...(metadata === undefined ? {} : { metadata }),
    ...(backoff.length === 0 ? {} : { backoff }),
    ...(filters.length === 0 ? {} : { filter_subjects: filters }),
    ...(hasAckWait ? { ack_wait: backoff[0] ?? given.ack_wait ?? ACK_WAIT } : {}),
    ...(ackPolicy === "flow_control" ? FLOW_ACK_SETTINGS : {}),
    ...(maxPending === undefined ? {} : { max_ack_pending: maxPending }),
    ...(given.deliver_subject === undefined ? { max_waiting: given.max_waiting ?? MAX_WAITING } : {}),
  };
}

/** Leaves out the fields that are absent, empty, zero or false. */
function pick<T>(names: readonly string[], read: (name: string) => T | undefined): Record<string, T> {
  return Object.fromEntries(names.flatMap((name) => {
    const value = read(name);
    return value ? [[name, value]] : [];
  }));
}

/**
 * Checks the configuration against the name and the filter in the request's subject, on which permissions rely. Either is
 * empty if the subject has none. Throws WrongField.
 */
export function refusalOfConsumerNames(
  name: string,
  filter: string,
  config: JsonFields,
  isDurableApi: boolean,
): ApiError | undefined {
  const durable = config.text("durable_name") || undefined;
  const effective = name || config.text("name") || "_";
  if (/[/\\]/.test(effective)) return ApiErrors.consumerNameHasSeparators;
  if (isDurableApi && durable === undefined) return ApiErrors.consumerDurableNameNotSet;
  if (name === "" && durable !== undefined) return ApiErrors.consumerEphemeralWithDurable;
  if (name !== "" && durable !== undefined && durable !== name) return ApiErrors.consumerDurableNameMismatch;
  if (!isName(effective)) return invalidStream("consumer name can not contain '.', '*', '>', '\\', '/'");
  if (effective.length > NAME_MAX) return consumerNameTooLong(NAME_MAX);
  if (filter === "") return undefined;
  if (config.texts("filter_subjects")?.length) return ApiErrors.consumerFiltersWithSubjectApi;
  return filter === config.text("filter_subject") ? undefined : ApiErrors.consumerFilterMismatch;
}

/** In pedantic mode the server refuses a configuration that it would otherwise adjust. Throws WrongField. */
export function changedByLimits(
  request: unknown,
  { consumer_limits: limits = {} }: StreamConfig,
): ApiError | undefined {
  const numberOf = (name: string): number => new JsonFields(request).whole(name) ?? 0;
  const unlimited = ["max_deliver", "max_ack_pending"].find((name) => numberOf(name) < -1);
  if (unlimited !== undefined) return pedantic(`${unlimited} must be set to -1`);
  const negative = [...POSITIVES, "priority_timeout"].find((name) => numberOf(name) < 0);
  if (negative !== undefined) return pedantic(`${negative} must not be negative`);
  const [first] = new JsonFields(request).wholes("backoff") ?? [];
  if (first !== undefined && first !== (numberOf("ack_wait") || ACK_WAIT)) {
    return pedantic("first backoff value has to equal batch AckWait");
  }
  const missing = (["max_ack_pending", "inactive_threshold"] as const)
    .find((name) => limits[name] !== undefined && numberOf(name) === 0);
  if (missing !== undefined) return pedantic(`${missing} must be set if it's configured in stream limits`);
  return missingFlowAckSetting(new JsonFields(request));
}

function refusalOfIdentity(
  { durable_name: durable, name, description = "", metadata }: ConsumerConfig,
): ApiError | undefined {
  if (description.length > DESCRIPTION_MAX) return consumerDescriptionTooLong(DESCRIPTION_MAX);
  if (durable !== undefined && name !== undefined && durable !== name) return ApiErrors.consumerNameMismatch;
  if ((durable ?? name ?? "").length > NAME_MAX) return consumerNameTooLong(NAME_MAX);
  return isMetadataTooLarge(metadata) ? ApiErrors.consumerMetadataTooLarge : undefined;
}

function refusalOfReplicas(config: ConsumerConfig, stream: StreamConfig, isClustered: boolean): ApiError | undefined {
  const { num_replicas: wanted } = config;
  if (wanted < 0) return ApiErrors.replicasNegative;
  if (wanted <= stream.num_replicas) return undefined;
  return isClustered ? ApiErrors.consumerReplicasExceedStream : ApiErrors.replicasNotSupported;
}

function refusalOfRedelivery(
  { backoff = [], ack_wait: wait = 0, max_deliver: most }: ConsumerConfig,
): ApiError | undefined {
  if (backoff.length > BACKOFF_MAX) {
    return invalidConsumer(`consumer has ${backoff.length} backoff values, maximum allowed is ${BACKOFF_MAX}`);
  }
  if (backoff.some((each) => each < 0)) return ApiErrors.consumerBackoffNegative;
  if (wait < 0) return ApiErrors.consumerAckWaitNegative;
  return most > 0 && most < backoff.length ? ApiErrors.consumerMaxDeliverBackoff : undefined;
}

function refusalOfPull(config: ConsumerConfig, stream: StreamConfig): ApiError | undefined {
  if (config.ack_policy === "none" && stream.retention === "workqueue") return ApiErrors.consumerPullNeedsAcks;
  if (config.rate_limit_bps !== undefined) return ApiErrors.consumerPullWithRateLimit;
  if (config.idle_heartbeat !== undefined) return ApiErrors.consumerHeartbeatNeedsPush;
  if (config.flow_control === true) return ApiErrors.consumerFlowControlNeedsPush;
  if ((config.max_expires ?? MILLISECOND) < MILLISECOND) return ApiErrors.consumerRequestExpiresTooShort;
  return config.direct === true ? ApiErrors.consumerDirectNeedsPush : undefined;
}

function refusalOfPush(config: ConsumerConfig, stream: StreamConfig): ApiError | undefined {
  const { deliver_subject: subject = "", deliver_group: group = "", idle_heartbeat: heartbeat = Infinity } = config;
  if (hasWildcard(subject)) return ApiErrors.consumerDeliverToWildcards;
  if (!isSubject(subject)) return ApiErrors.consumerInvalidDeliverSubject;
  if (isReservedDestination(subject)) {
    const { description, ...error } = ApiErrors.consumerInvalidDeliverSubject;
    return { ...error, description: `${description}: "${subject}" is a reserved subject` };
  }
  if (/[ \t-\r]/.test(group)) return invalidConsumer("consumer deliver group can not contain whitespace");
  if (takesIn(stream, subject)) return ApiErrors.consumerDeliverCycle;
  if (config.max_waiting !== undefined) return ApiErrors.consumerPushMaxWaiting;
  if (config.ack_policy === "none" && (config.max_ack_pending ?? 0) > 0) return ApiErrors.consumerMaxPendingNeedsAcks;
  if (heartbeat < SHORTEST_HEARTBEAT) return ApiErrors.consumerHeartbeatTooShort;
  return config.direct === true && config.durable_name !== undefined
    ? ApiErrors.consumerDirectNeedsEphemeral
    : undefined;
}

/** The consumer of a mirror or source cannot know the stream's limits, so they do not apply to it. */
function refusalOfLimits(config: ConsumerConfig, { consumer_limits: limits = {} }: StreamConfig): ApiError | undefined {
  const { max_ack_pending: maxPending = Infinity, inactive_threshold: maxThreshold = Infinity } = limits;
  if (config.direct === true) return undefined;
  if ((config.max_ack_pending ?? 0) > maxPending) return consumerPendingAboveLimit(maxPending);
  return (config.inactive_threshold ?? 0) > maxThreshold ? consumerThresholdAboveLimit(maxThreshold) : undefined;
}

/** A filter need not match a subject of the stream: the stream may get that subject later. */
function* refusalOfFilters(
  { filter_subject: one, filter_subjects: several = [] }: ConsumerConfig,
): Steps<ApiError | undefined> {
  if (one !== undefined && several.length > 0) return ApiErrors.consumerFiltersBoth;
  if (several.length > SUBJECTS_MAX) {
    return invalidConsumer(`consumer has ${several.length} filter subjects, maximum allowed is ${SUBJECTS_MAX}`);
  }
  if (several.includes("")) return ApiErrors.consumerFilterEmpty;
  const invalid = yield* findInSteps(
    one === undefined ? several : [one],
    (filter) => isSubject(filter) ? undefined : filter,
  );
  if (invalid !== undefined) return invalidStream("invalid subject");
  const filters = new SubjectMap<true>();
  const repeated = yield* findInSteps(several, (filter) => filters.add(filter, true));
  if (repeated !== undefined) return ApiErrors.consumerFiltersOverlap;
  const covering = yield* findInSteps(
    several,
    (filter) => filters.findCovering(filter, ({ pattern }) => pattern !== filter),
  );
  return covering && ApiErrors.consumerFiltersOverlap;
}

/** Each deliver policy needs its own start position and allows no other. */
function refusalOfStart(config: ConsumerConfig): ApiError | undefined {
  const { deliver_policy: policy, opt_start_seq: sequence, opt_start_time: time, filter_subject: filter } = config;
  const isBySequence = policy === "by_start_sequence";
  const isByTime = policy === "by_start_time";
  const refuse = (what: string) =>
    invalidStart(`consumer delivery policy is deliver ${policy.replaceAll("_", " ")}, but optional ${what}`);
  if (isBySequence && sequence === undefined) return refuse("start sequence is not set");
  if (isByTime && time === undefined) return refuse("start time is not set");
  if (!isBySequence && sequence !== undefined) return refuse("start sequence is also set");
  if (!isByTime && time !== undefined) return refuse("start time is also set");
  const hasFilter = filter !== undefined || config.filter_subjects !== undefined;
  return policy === "last_per_subject" && !hasFilter ? refuse("filter subject is not set") : undefined;
}

function refusalOfConsumerOptions(config: ConsumerConfig): ApiError | undefined {
  const { sample_freq: frequency = "0", priority_timeout: pinTimeout = 0 } = config;
  if (!/^\d+%?$/.test(frequency)) return invalidSampling(`${JSON.stringify(frequency)} is not a percentage`);
  if (config.flow_control === true && config.idle_heartbeat === undefined) {
    return ApiErrors.consumerFlowControlNeedsHeartbeats;
  }
  const hasPriorities = config.priority_policy !== undefined || config.priority_groups !== undefined;
  return pinTimeout > 0 && !hasPriorities ? ApiErrors.consumerPinTimeoutWithoutPolicy : undefined;
}

export function refusalOfWorkQueue(config: ConsumerConfig, stream: StreamConfig): ApiError | undefined {
  if (stream.retention !== "workqueue" || config.direct === true) return undefined;
  if (config.ack_policy === "none" || config.ack_policy === "all") return ApiErrors.consumerWorkQueueNeedsAcks;
  return config.deliver_policy === "all" ? undefined : ApiErrors.consumerWorkQueueNeedsAll;
}

/** Names the first option that this server lacks. */
function unsupportedOption({ unknown }: JsonFields): ApiError | undefined {
  return unknown === undefined
    ? undefined
    : invalidConsumer(`this server does not support the consumer option "${unknown}"`);
}

/** The settings that the policy implies. */
const FLOW_ACK_SETTINGS = { flow_control: true, idle_heartbeat: SECOND } as const;

function requires(err_code: number, what: string): ApiError {
  return { code: 400, err_code, description: `flow control ack policy requires ${what}` };
}

/** The ack policy `flow_control`: the replies to flow-control requests acknowledge, as a mirror or a source sends them. */
function refusalOfFlowAcks(config: ConsumerConfig): ApiError | undefined {
  if (config.ack_policy !== "flow_control") return undefined;
  if (config.deliver_subject === undefined) return requires(10218, "a push based consumer");
  if ((config.max_ack_pending ?? 0) <= 0) return requires(10220, "max ack pending");
  if (config.ack_wait !== undefined || config.backoff !== undefined) return requires(10221, "unset ack wait");
  return config.max_deliver > 0 ? requires(10222, "unset max deliver") : undefined;
}

/** A pedantic request must state the implied settings itself. Throws WrongField. */
function missingFlowAckSetting(request: JsonFields): ApiError | undefined {
  if (request.value("ack_policy") !== "flow_control" || !request.text("deliver_subject")) return undefined;
  if (request.flag("flow_control") !== true) return requires(10219, "flow control");
  return request.whole("idle_heartbeat") === FLOW_ACK_SETTINGS.idle_heartbeat
    ? undefined
    : invalidStream("flow control ack policy heartbeat needs to be 1s");
}
