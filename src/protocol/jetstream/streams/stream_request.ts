/** Reads and validates the configuration in a request that creates or updates a stream. */
import { isPrivatePattern, isReservedDestination } from "../../subjects/reserved_subjects.ts";
import { findInSteps, runAtOnce, type Steps } from "../../steps.ts";
import { SubjectMap } from "../../subjects/subject_map.ts";
import { covers, overlap } from "../../subjects/subjects.ts";
import { type ApiError, ApiErrors, invalidJson, invalidStream, pedantic } from "../api_error.ts";
import { JsonFields, WrongField } from "../json_fields.ts";
import { DESCRIPTION_MAX, isName, isSubject, METADATA_MAX, NAME_MAX, SECOND, SUBJECTS_MAX } from "../names.ts";
import { readPublishOptions, refusalOfPublishOptions } from "./publish_options.ts";
import { readScheduleOption, refusalOfScheduleOption } from "../publish/schedule_admission.ts";
import { type Origins, readOrigins } from "./sources.ts";
import { isMetadataTooLarge, readAdditions, refusalOfRule } from "./stream_additions.ts";
import { defaultDuplicateWindow, type StreamConfig, takesIn } from "./stream_config.ts";

export interface StreamSurroundings {
  /** The number of voting nodes; 1 on a standalone server. */
  readonly replicas: number;
  readonly isClustered?: boolean;
  /** The name of the NATS cluster, if it has one. */
  readonly clusterName?: string;
  /** The stream of this name, if it exists. It may keep subjects and replicas that a new stream could not have. */
  readonly present?: StreamConfig | undefined;
  /** Unknown fields are ignored. */
  readonly isLenient?: boolean | undefined;
}

const SHORTEST_DURATION = SECOND / 10;
/** nats-server's maximum. A cluster with more nodes accepts more. */
const REPLICAS_MAX = 5;
/** Leaves room for 2^52 messages before sequences stop being exact. */
export const FIRST_SEQUENCE_MAX = 2 ** 52;
const LIMITS = ["max_msgs", "max_msgs_per_subject", "max_bytes", "max_msg_size", "max_consumers"] as const;

/**
 * Returns the configuration with its defaults, or the reason to refuse it. Every node must be able to apply a configuration
 * that this function returns.
 */
export function readStreamConfig(request: unknown, surroundings: StreamSurroundings): StreamConfig | ApiError {
  return runAtOnce(readStreamConfigInSteps(request, surroundings));
}

export function* readStreamConfigInSteps(
  request: unknown,
  surroundings: StreamSurroundings,
): Steps<StreamConfig | ApiError> {
  try {
    const fields = new JsonFields(request);
    const isPedantic = fields.flag("pedantic");
    const origins = yield* readOrigins(fields, surroundings.isLenient);
    if ("err_code" in origins) return origins;
    const config = read(fields, origins);
    // Go clients decode this field as a 32-bit integer.
    if (config.max_msg_size >= 2 ** 31) throw new WrongField("max_msg_size");
    return refusalOfIdentity(config) ?? refusalOfReplicas(config, surroundings) ??
      (isPedantic ? refusalIfPedantic(new JsonFields(request), config) : undefined) ??
      refusalOfRetention(config) ?? refusalOfPublishOptions(config) ?? refusalOfScheduleOption(config) ??
      refusalOfMirror(config) ?? (surroundings.isLenient ? undefined : unsupportedOption(fields)) ??
      (yield* refusalOfSubjects(config, surroundings)) ??
      refusalOfTransform(config) ?? refusalOfRepublish(config) ?? refusalOfPlacement(request, config, surroundings) ??
      config;
  } catch (error) {
    if (error instanceof WrongField) return invalidJson(error);
    throw error;
  }
}

/**
 * Reads the configuration in a backup. It checks only what applying the configuration relies on, because an earlier release
 * accepted settings that a request can no longer have.
 */
export function readStoredStreamConfig(stored: unknown): StreamConfig | ApiError {
  try {
    const fields = new JsonFields(stored);
    // The types of all origins are checked before any origin is refused.
    const origins = runAtOnce(readOrigins(fields));
    const { mirror, sources } = "err_code" in origins ? stored as Origins : origins;
    const config = read(fields, { ...(mirror && { mirror }), ...(sources && { sources }) });
    if (!isName(config.name)) return invalidStream("invalid stream name");
    return config.subjects.every(isSubject) ? config : invalidStream("invalid subject");
  } catch (error) {
    if (error instanceof WrongField) return invalidJson(error);
    throw error;
  }
}

function read(fields: JsonFields, origins: Origins): StreamConfig {
  const name = fields.text("name") ?? "";
  const description = fields.text("description") ?? "";
  const subjects = fields.texts("subjects") ?? [];
  const maxAge = fields.whole("max_age") ?? 0;
  const limit = (name: (typeof LIMITS)[number]): number => Math.max(-1, fields.whole(name) || -1);
  const hasOrigin = origins.mirror !== undefined || origins.sources !== undefined;
  return {
    name,
    ...(description === "" ? {} : { description }),
    subjects: subjects.length === 0 && !hasOrigin ? [name] : subjects,
    retention: fields.choice("retention", ["limits", "interest", "workqueue"]),
    max_consumers: limit("max_consumers"),
    max_msgs: limit("max_msgs"),
    max_bytes: limit("max_bytes"),
    max_age: maxAge,
    max_msgs_per_subject: limit("max_msgs_per_subject"),
    max_msg_size: limit("max_msg_size"),
    discard: fields.choice("discard", ["old", "new"]),
    ...(fields.flag("discard_new_per_subject") ? { discard_new_per_subject: true } : {}),
    storage: fields.choice("storage", ["file", "memory"]),
    num_replicas: fields.whole("num_replicas") || 1,
    ...(fields.flag("no_ack") ? { no_ack: true } : {}),
    duplicate_window: fields.whole("duplicate_window") ||
      (hasOrigin && subjects.length === 0 ? 0 : defaultDuplicateWindow(maxAge)),
    allow_direct: fields.flag("allow_direct"),
    mirror_direct: fields.flag("mirror_direct"),
    sealed: fields.flag("sealed"),
    deny_delete: fields.flag("deny_delete"),
    deny_purge: fields.flag("deny_purge"),
    allow_rollup_hdrs: fields.flag("allow_rollup_hdrs"),
    ...origins,
    ...readAdditions(fields),
    ...readPublishOptions(fields),
    ...readScheduleOption(fields),
  };
}

function refusalOfIdentity({ name, description = "", metadata }: StreamConfig): ApiError | undefined {
  if (/[/\\]/.test(name)) return ApiErrors.streamNameHasSeparators;
  if (!isName(name)) return invalidStream("stream name is required and can not contain '.', '*', '>', '\\', '/'");
  if (name.length > NAME_MAX) return invalidStream(`stream name is too long, maximum allowed is ${NAME_MAX}`);
  if (description.length > DESCRIPTION_MAX) {
    return invalidStream(`stream description is too long, maximum allowed is ${DESCRIPTION_MAX}`);
  }
  if (isMetadataTooLarge(metadata)) {
    return invalidStream(`stream metadata exceeds maximum size of ${METADATA_MAX} bytes`);
  }
  return undefined;
}

function refusalOfReplicas(
  { num_replicas: wanted }: StreamConfig,
  { replicas, isClustered = replicas > 1, present }: StreamSurroundings,
): ApiError | undefined {
  if (wanted < 0) return ApiErrors.replicasNegative;
  if (wanted <= replicas || wanted === present?.num_replicas) return undefined;
  if (wanted > REPLICAS_MAX) return invalidStream(`maximum replicas is ${Math.max(replicas, REPLICAS_MAX)}`);
  if (isClustered) return tooFewPeers(wanted, replicas);
  // A standalone nats-server checks the number only at creation, and nats.js relies on that.
  return present === undefined ? ApiErrors.replicasNotSupported : undefined;
}

/** Clients retry on this code, because more nodes may join. */
function tooFewPeers(wanted: number, voters: number): ApiError {
  const description = `no suitable peers for placement, ${wanted} replicas need more than ${voters} voting nodes`;
  return { ...ApiErrors.noSuitablePeers, description };
}

/** In pedantic mode the server refuses a configuration that it would otherwise adjust. */
function refusalIfPedantic(given: JsonFields, config: StreamConfig): ApiError | undefined {
  const negative = LIMITS.find((name) => (given.whole(name) ?? 0) < -1);
  if (negative !== undefined) return pedantic(`${negative} must be set to -1`);
  const hasOrigin = config.mirror !== undefined || config.sources !== undefined;
  if (!given.whole("duplicate_window") && !hasOrigin && config.duplicate_window < defaultDuplicateWindow(0)) {
    return pedantic("duplicate window cannot be bigger than max age");
  }
  const allowsRollups = given.flag("allow_rollup_hdrs");
  // A TTL that is too short is refused for that.
  if ((config.subject_delete_marker_ttl ?? 0) >= SECOND) {
    const refuse = (what: string) => invalidStream(`subject delete marker cannot be set if ${what} are disabled`);
    if (!given.flag("allow_msg_ttl")) return refuse("message TTLs");
    if (!allowsRollups) return refuse("roll-ups");
    if (given.flag("deny_purge")) return invalidStream("roll-ups require the purge permission");
  }
  if (config.allow_msg_schedules === true && !allowsRollups) {
    return invalidStream("message scheduling cannot be set if roll-ups are disabled");
  }
  return config.republish?.src === "" ? pedantic("republish source can not be empty") : undefined;
}

function refusalOfRetention(config: StreamConfig): ApiError | undefined {
  const { max_age: age, duplicate_window: window, subject_delete_marker_ttl: markerTtl = SECOND } = config;
  if (age < 0) return invalidStream("max age can not be negative");
  if (age !== 0 && age < SHORTEST_DURATION) return invalidStream("max age needs to be >= 100ms");
  if (window < 0) return invalidStream("duplicates window can not be negative");
  if (age !== 0 && window > age) return invalidStream("duplicates window can not be larger then max age");
  if (window !== 0 && window < SHORTEST_DURATION) return invalidStream("duplicates window needs to be >= 100ms");
  if (config.deny_purge && config.allow_rollup_hdrs) return invalidStream("roll-ups require the purge permission");
  if (config.discard_new_per_subject === true) {
    const refuse = (what: string) => invalidStream(`discard new per subject requires ${what}`);
    if (config.discard !== "new") return refuse("discard new policy to be set");
    if (config.max_msgs_per_subject <= 0) return refuse("max msgs per subject > 0");
  }
  if (markerTtl < 0) return invalidStream("subject delete marker TTL must not be negative");
  if (markerTtl < SECOND) return invalidStream("subject delete marker TTL must be at least 1 second");
  if ((config.first_seq ?? 0) > FIRST_SEQUENCE_MAX) {
    return invalidStream(`first sequence is too large, maximum allowed is ${FIRST_SEQUENCE_MAX}`);
  }
  return undefined;
}

function refusalOfMirror(config: StreamConfig): ApiError | undefined {
  if (config.mirror === undefined) return undefined;
  if (config.subjects.length > 0) return ApiErrors.mirrorWithSubjects;
  if (config.subject_delete_marker_ttl !== undefined) {
    return invalidStream("subject delete markers forbidden on mirrors");
  }
  return undefined;
}

/** Names the first option that this server lacks. */
function unsupportedOption(fields: JsonFields): ApiError | undefined {
  const { unknown } = fields;
  return unknown === undefined
    ? undefined
    : invalidStream(`this server does not support the stream option "${unknown}"`);
}

function* refusalOfSubjects(config: StreamConfig, { present }: StreamSurroundings): Steps<ApiError | undefined> {
  const { subjects } = config;
  if (subjects.length > SUBJECTS_MAX) {
    return invalidStream(`stream has ${subjects.length} subjects, maximum allowed is ${SUBJECTS_MAX}`);
  }
  if (!subjects.every(isSubject)) return invalidStream("invalid subject");
  const kept = new Set(config.no_ack === present?.no_ack ? present?.subjects : []);
  const pair = yield* firstOverlap(subjects);
  const refusal = yield* findInSteps(
    pair === undefined ? subjects : subjects.slice(0, pair[0] + 1),
    (subject) => kept.has(subject) ? undefined : refusalOfNamespace(subject, config),
  );
  if (refusal !== undefined || pair === undefined) return refusal;
  const [first, second] = pair.map((i) => subjects[i]);
  return invalidStream(
    first === second ? "duplicate subjects detected" : `subject "${first}" overlaps with "${second}"`,
  );
}

/** The number of overlapping pairs can be quadratic, so the first is chosen among this many. */
const PAIRS_MAX = 10_000;

/** Returns the positions of the first two subjects that overlap, which nats-server names too. */
function* firstOverlap(subjects: readonly string[]): Steps<readonly [number, number] | undefined> {
  let first: readonly [number, number] | undefined;
  let pairs = 0;
  const compare = (a: number, b: number) => {
    if (a >= b) return false;
    if (first === undefined || (a - first[0] || b - first[1]) < 0) first = [a, b];
    return ++pairs >= PAIRS_MAX;
  };
  const positions = new SubjectMap<number>();
  let i = -1;
  yield* findInSteps(subjects, (subject) => {
    const same = positions.add(subject, ++i);
    if (same !== undefined) compare(same.value, i);
  });
  yield* positions.someOverlapping(positions, compare);
  return first;
}

/** A stream that acks the requests of an API would compete with the real replies. */
function refusalOfNamespace(subject: string, { no_ack: noAck, num_replicas }: StreamConfig): ApiError | undefined {
  if (!/^[$*>_]/.test(subject)) return undefined;
  if (isPrivatePattern(subject)) return invalidStream(`subject "${subject}" is reserved for admin commands or Raft`);
  if (subject === ">" && noAck !== true) return invalidStream("capturing all subjects requires no-ack to be true");
  if (subject === ">" && num_replicas !== 1) return invalidStream("capturing all subjects requires replicas of 1");
  if (noAck === true || covers("$JS.EVENT.>", subject) || covers("$SYS.ACCOUNT.>", subject)) return undefined;
  const refuse = (api: string) => invalidStream(`subjects that overlap with ${api} api require no-ack to be true`);
  if (["$JS.>", "$JSC.>", "$NRG.>"].some((each) => overlap(each, subject))) return refuse("jetstream");
  return overlap("$SYS.>", subject) ? refuse("system") : undefined;
}

function refusalOfTransform({ subject_transform: rule }: StreamConfig): ApiError | undefined {
  if (rule?.dest === "") return invalidStream('stream configuration for subject transform needs a "dest"');
  return refusalOfRule("stream", rule);
}

function refusalOfRepublish(config: StreamConfig): ApiError | undefined {
  const rule = config.republish;
  if (rule === undefined) return undefined;
  if (rule.dest === "") return invalidStream('stream configuration for republish needs a "dest"');
  if (isReservedDestination(rule.dest)) {
    return invalidStream(`stream configuration for republish destination "${rule.dest}" is a reserved subject`);
  }
  // With a transform that covers the only subject, `>` to `>` republishes the transformed subjects.
  const { subjects, subject_transform: transform } = config;
  const isImplicit = rule.dest === ">" && (rule.src || ">") === ">" && subjects.length === 1 &&
    transform?.src === subjects[0];
  if (takesIn(config, isImplicit ? transform!.dest : rule.dest)) {
    return invalidStream("stream configuration for republish destination forms a cycle");
  }
  return refusalOfRule("republish", rule);
}

function refusalOfPlacement(
  request: unknown,
  { placement }: StreamConfig,
  { clusterName = "" }: StreamSurroundings,
): ApiError | undefined {
  if (new JsonFields(new JsonFields(request).value("placement") ?? {}).text("preferred")) {
    return invalidStream("preferred server not permitted in placement");
  }
  const isElsewhere = clusterName !== "" && (placement?.cluster ?? clusterName) !== clusterName;
  return isElsewhere ? ApiErrors.noSuitablePeers : undefined;
}
