/** The errors of the JetStream API, with nats-server's codes and texts. */
import { goDuration } from "../measures.ts";
import { NOT_AN_OBJECT, WrongField } from "./json_fields.ts";

/** Clients tell errors apart by `err_code`. */
export interface ApiError {
  /** As an HTTP status. */
  readonly code: number;
  readonly err_code: number;
  readonly description: string;
}

function error(code: number, err_code: number, description: string): ApiError {
  return { code, err_code, description };
}

/** Errors without a variable part. */
export const ApiErrors = {
  accountWithoutJetStream: error(503, 10039, "JetStream not enabled for account"),
  apiLevelRequired: error(412, 10185, "JetStream minimum api level required"),
  atomicPublishDisabled: error(400, 10174, "atomic publish is disabled"),
  badRequest: error(400, 10003, "bad request"),
  clusterRequired: error(503, 10010, "JetStream clustering support required"),
  consumerAckWaitNegative: error(400, 10183, "consumer ack wait needs to be positive"),
  consumerBackoffNegative: error(400, 10184, "consumer backoff needs to be positive"),
  consumerDirectNeedsEphemeral: error(400, 10091, "consumer direct requires an ephemeral consumer"),
  consumerDirectNeedsPush: error(400, 10090, "consumer direct requires a push based consumer"),
  consumerFiltersWithSubjectApi: error(
    400,
    10137,
    "consumer with multiple subject filters cannot use subject based API",
  ),
  consumerMetadataTooLarge: error(400, 10135, "consumer metadata exceeds maximum size of 128KB"),
  consumerNameHasSeparators: error(400, 10127, "Consumer name can not contain path separators"),
  consumerPinTimeoutWithoutPolicy: error(400, 10197, "PinnedTTL cannot be set when PriorityPolicy is none"),
  consumerPullNeedsAcks: error(400, 10084, "consumer in pull mode requires explicit ack policy on workqueue stream"),
  consumerDeliverCycle: error(400, 10081, "consumer deliver subject forms a cycle"),
  consumerDeliverToWildcards: error(400, 10079, "consumer deliver subject has wildcards"),
  consumerDurableNameInvalid: error(400, 10103, "durable name can not contain '.', '*', '>'"),
  consumerDurableNameMismatch: error(400, 10017, "consumer name in subject does not match durable name in request"),
  consumerDurableNameNotSet: error(400, 10018, "consumer expected to be durable but a durable name was not set"),
  consumerEphemeralWithDurable: error(
    400,
    10020,
    "consumer expected to be ephemeral but a durable name was set in request",
  ),
  consumerFilterMismatch: error(
    400,
    10131,
    "Consumer create request did not match filtered subject from create subject",
  ),
  consumerFilterEmpty: error(400, 10139, "consumer filter in FilterSubjects cannot be empty"),
  consumerFiltersBoth: error(400, 10136, "consumer cannot have both FilterSubject and FilterSubjects specified"),
  consumerFiltersOverlap: error(400, 10138, "consumer subject filters cannot overlap"),
  consumerFlowControlNeedsHeartbeats: error(400, 10108, "consumer with flow control also needs heartbeats"),
  consumerFlowControlNeedsPush: error(400, 10089, "consumer flow control requires a push based consumer"),
  consumerHeartbeatNeedsPush: error(400, 10088, "consumer idle heartbeat requires a push based consumer"),
  consumerHeartbeatTooShort: error(400, 10083, "consumer idle heartbeat needs to be >= 100ms"),
  consumerInvalidDeliverSubject: error(400, 10112, "invalid push consumer deliver subject"),
  consumerMaxDeliverBackoff: error(400, 10116, "max deliver is required to be > length of backoff values"),
  consumerMaxPendingNeedsAcks: error(400, 10082, "consumer requires ack policy for max ack pending"),
  consumerExists: error(400, 10148, "consumer already exists"),
  consumerMissing: error(400, 10149, "consumer does not exist"),
  consumerNameExists: error(400, 10013, "consumer name already in use"),
  consumerNameMismatch: error(400, 10132, "Consumer Durable and Name have to be equal if both are provided"),
  consumerNotFound: error(404, 10014, "consumer not found"),
  consumerPriorityGroupEmpty: error(400, 10161, "Group name cannot be an empty string"),
  consumerPriorityGroupInvalid: error(
    400,
    10162,
    "Valid priority group name must match A-Z, a-z, 0-9, -_/=)+ and may not exceed 16 characters",
  ),
  consumerPriorityGroupUnknown: error(400, 10160, "Provided priority group does not exist for this consumer"),
  consumerPriorityGroupsWithoutPolicy: error(
    400,
    10196,
    "consumer can not have priority groups when policy is none",
  ),
  consumerPriorityPolicyWithoutGroup: error(
    400,
    10159,
    "Setting PriorityPolicy requires at least one PriorityGroup to be set",
  ),
  consumerPushWithPriorities: error(400, 10178, "priority groups can not be used with push consumers"),
  consumerPullWithRateLimit: error(400, 10086, "consumer in pull mode can not have rate limit set"),
  consumerPushMaxWaiting: error(400, 10080, "consumer in push mode can not set max waiting"),
  consumerReplicasExceedStream: error(400, 10126, "consumer config replica count exceeds parent stream"),
  consumerRequestExpiresTooShort: error(400, 10115, "consumer max request expires needs to be >= 1ms"),
  consumerWorkQueueNeedsAcks: error(400, 10098, "workqueue stream requires explicit ack"),
  consumerWorkQueueNeedsAll: error(400, 10101, "consumer must be deliver all on workqueue stream"),
  consumerWorkQueueNotUnique: error(400, 10100, "filtered consumer not unique on workqueue stream"),
  consumerWorkQueueUnfiltered: error(400, 10099, "multiple non-filtered consumers not allowed on workqueue stream"),
  countersDisabled: error(400, 10168, "message counters is disabled"),
  expectedSubjectWithoutSequence: error(400, 10193, "missing sequence for expected last sequence per subject"),
  headersTooLarge: error(400, 10097, "header size exceeds maximum allowed of 64k"),
  insufficientResources: error(503, 10023, "insufficient resources"),
  invalidJson: error(400, 10025, "invalid JSON"),
  maximumConsumers: error(400, 10026, "maximum consumers limit reached"),
  maximumStreams: error(400, 10027, "maximum number of streams reached"),
  messageTooLarge: error(400, 10054, "message size exceeds maximum allowed"),
  mirrorChanged: error(400, 10055, "stream mirror configuration can not be updated"),
  mirrorMessageSize: error(400, 10030, "stream mirror must have max message size >= source"),
  mirrorWithSources: error(400, 10031, "stream mirrors can not also contain other sources"),
  mirrorWithSubjects: error(400, 10034, "stream mirrors can not contain subjects"),
  mirrorWithTwoStarts: error(400, 10032, "stream mirrors can not have both start seq and start time configured"),
  noSuitablePeers: error(400, 10005, "no suitable peers for placement"),
  noMessageFound: error(404, 10037, "no message found"),
  notEmptyRequest: error(400, 10038, "expected an empty request payload"),
  notLeader: error(503, 10008, "JetStream system temporarily unavailable"),
  replicasNegative: error(400, 10133, "replicas count cannot be negative"),
  replicasNotSupported: error(500, 10074, "replicas > 1 not supported in non-clustered mode"),
  schedulesDisabled: error(400, 10188, "message schedules is disabled"),
  sourceMessageSize: error(400, 10046, "stream source must have max message size >= target"),
  streamExists: error(400, 10058, "stream name already in use with a different configuration"),
  streamMismatch: error(400, 10056, "stream name in subject does not match request"),
  streamNameHasSeparators: error(400, 10128, "Stream name can not contain path separators"),
  streamNotFound: error(404, 10059, "stream not found"),
  streamNotMatch: error(400, 10060, "expected stream does not match"),
  streamSealed: error(400, 10109, "invalid operation on sealed stream"),
  ttlDisabled: error(400, 10166, "per-message TTL is disabled"),
  ttlInvalid: error(400, 10165, "invalid per-message TTL"),
  subjectOverlap: error(400, 10065, "subjects overlap with an existing stream"),
} as const;

/** The reply to a request that could not be parsed, or that has a field of the wrong type. */
export function invalidJson(cause: WrongField | SyntaxError): ApiError {
  const reason = !(cause instanceof WrongField)
    ? cause.message
    : cause.message === NOT_AN_OBJECT
    ? "an object is expected"
    : `the value of "${cause.message}" has the wrong type or is out of range`;
  return error(400, 10025, `invalid JSON: ${reason}`);
}

export function badRequest(reason: string): ApiError {
  return error(400, 10003, reason);
}

/** The reply when a handler fails because of a bug. 10051 is nats-server's general stream error. */
export function internalError(): ApiError {
  return error(500, 10051, "internal error: the server's log has the details");
}

export type TransformOwner = "stream" | "mirror" | "source";

const TRANSFORM_CODES = {
  stream: { source: 10155, destination: 10156 },
  mirror: { source: 10151, destination: 10154 },
  source: { source: 10145, destination: 10146 },
} as const;

export function invalidTransform(owner: TransformOwner, part: "source" | "destination", reason: string): ApiError {
  const what = part === "source" ? "transform source" : "transform";
  return error(400, TRANSFORM_CODES[owner][part], `${owner} ${what}: ${reason}`);
}

export function invalidStream(reason: string): ApiError {
  return error(500, 10052, reason);
}

export function streamNotDeleted(reason: string): ApiError {
  return error(500, 10050, reason);
}

export function streamNotPurged(reason: string): ApiError {
  return error(500, 10110, reason);
}

export function messageNotDeleted(reason: string): ApiError {
  return error(500, 10057, reason);
}

export function notStored(reason: string): ApiError {
  return error(503, 10077, reason);
}

export function rollupFailed(reason: string): ApiError {
  return error(500, 10111, reason);
}

export function invalidConsumer(reason: string): ApiError {
  return error(500, 10012, reason);
}

export function invalidStart(reason: string): ApiError {
  return error(400, 10094, reason);
}

export function invalidSampling(reason: string): ApiError {
  return error(400, 10095, `failed to parse consumer sampling configuration: ${reason}`);
}

export function sequenceNotFound(sequence: number): ApiError {
  return error(400, 10043, `sequence ${sequence} not found`);
}

export function wrongLastSequence(last: number): ApiError {
  return error(400, 10071, `wrong last sequence: ${last}`);
}

export function wrongLastMessageId(id: string): ApiError {
  return error(400, 10070, `wrong last msg ID: ${id}`);
}

export function consumerNameTooLong(longest: number): ApiError {
  return error(400, 10102, `consumer name is too long, maximum allowed is ${longest}`);
}

export function pedantic(reason: string): ApiError {
  return error(400, 10157, `pedantic mode: ${reason}`);
}

export function consumerPendingAboveLimit(limit: number): ApiError {
  return error(400, 10121, `consumer max ack pending exceeds system limit of ${limit}`);
}

export function consumerThresholdAboveLimit(limit: number): ApiError {
  return error(400, 10153, `consumer inactive threshold exceeds system limit of ${goDuration(BigInt(limit))}`);
}

export function consumerDescriptionTooLong(longest: number): ApiError {
  return error(400, 10107, `consumer description is too long, maximum allowed is ${longest}`);
}
