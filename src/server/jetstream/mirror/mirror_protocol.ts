/** The requests that a mirror or source sends to its origin stream, and the replies and deliveries that it parses. */
import { crc32 } from "node:zlib";
import { agesOfOneClock } from "../../../protocol/carried_ages.ts";
import { type ApiError, MILLISECOND, parseApiTime, type StreamSource } from "../../../protocol/jetstream/mod.ts";
import { PAUSE, PAUSE_HEADER, TAKES_PAUSES } from "../../../protocol/jetstream/idle_copies.ts";
import { JETSTREAM_NATS_VERSION } from "../../../protocol/nats_version.ts";
import type { Millis, Nanos, Sequence } from "../../../protocol/units.ts";
import { historyOf, type OriginHistory } from "./origin_history.ts";
import { identityIn } from "./stream_identity.ts";

export const HEARTBEAT: Millis = 5_000;
/** The origin deletes an ephemeral consumer that has had no subscriber for this long. */
const INACTIVE_THRESHOLD: Millis = 30_000;

/** The remedy for a mirror of a replaced origin. Its messages may exist nowhere else. */
export const NEW_MIRROR = "keep this mirror for its messages, create another, and then seal this one";

const INVALID_JSON = 10025;
const CONSUMER_NAME_IN_USE = 10013;
const CONSUMER_EXISTS = 10148;

export interface ConsumerRequest {
  readonly origin: StreamSource;
  /** The last origin sequence that is stored here; 0 if there is none. */
  readonly position: Sequence;
  /** The origin was recreated, so the configured start sequence does not apply. */
  readonly wasRestarted: boolean;
  readonly inbox: string;
  /** With a name and `sourcing`, an interest stream or work queue creates a durable consumer that waits for acks. */
  readonly name: string | undefined;
  readonly sourcing: boolean;
  /** How long the last reply took. The consumer must outlast the time until this server subscribes. */
  readonly roundTrip: Millis;
  /** Tells the origin's operator which stream the consumer belongs to. */
  readonly metadata: Readonly<Record<string, string>>;
}

/** The consumer that the origin created or reset. */
export interface OriginConsumer {
  readonly name: string;
  /** The origin retains each message until a flow control reply acknowledges it. */
  readonly isDurable: boolean;
  /** The origin may be the first release of this server, whose push consumers can deliver out of order. */
  readonly mayReorder: boolean;
  /** The start sequence in its configuration; 0 if it has none. */
  readonly start: Sequence;
  /** The stream sequence and the consumer sequence before its next delivery. */
  readonly sequence: Sequence;
  readonly number: number;
  readonly pending: number;
  /** The version of the nats-server that has it; empty if that is not known, or if it may be this server. */
  readonly natsVersion: string;
  /** Its subject filters; none means all subjects. */
  readonly filters: readonly string[];
  /** The checksum of the stream's identity; 0 unless the reply has one. */
  readonly identity: number;
  /** Absent unless the origin's reply has it. */
  readonly history: OriginHistory | undefined;
  /** The origin stream's last sequence; absent unless the reply has it. */
  readonly originLast: Sequence | undefined;
  /** When the origin stored the message before the requested start; absent unless the reply has it. */
  readonly previousTime: Nanos | undefined;
  /** The ages of the origin's messages at the time of the reply, as `encodeAges` writes them; empty if it does not tell. */
  readonly ages?: string;
}

/** The numbers in the reply subject of a delivery. */
export interface DeliveryInfo {
  readonly stream: string;
  readonly consumer: string;
  readonly sequence: Sequence;
  /** The consumer sequence. */
  readonly number: number;
  readonly time: Nanos;
  /** How many later messages match the consumer's filters. */
  readonly pending: number;
}

export function apiSubject({ name, external }: StreamSource, operation: string): string {
  return `${external?.api ?? "$JS.API"}.${operation}.${name}`;
}

/** Returns the subject filters of an origin; none means all subjects. */
export function originFilters({ filter_subject: filter, subject_transforms: transforms = [] }: StreamSource): string[] {
  return filter === undefined ? transforms.map(({ src }) => src || ">") : [filter];
}

/** The subjects on which an origin creates a consumer. An export or a permission may allow only the one with the filter. */
export function createSubjects(origin: StreamSource, name: string): string[] {
  const plain = apiSubject(origin, "CONSUMER.CREATE");
  const filters = originFilters(origin);
  return filters.length === 1 ? [plain, `${plain}.${name}.${filters[0]}`] : [plain];
}

export function createRequest(request: ConsumerRequest): { readonly stream_name: string; readonly config: Reply } {
  const { origin, inbox, name, sourcing, metadata, roundTrip } = request;
  const filters = originFilters(origin);
  const config = {
    ...(name === undefined ? {} : { name }),
    ...startOf(request),
    deliver_subject: inbox,
    ack_policy: "none",
    replay_policy: "instant",
    max_deliver: 1,
    idle_heartbeat: HEARTBEAT * MILLISECOND,
    flow_control: true,
    inactive_threshold: Math.max(INACTIVE_THRESHOLD, 8 * Math.ceil(roundTrip)) * MILLISECOND,
    direct: true,
    ...(sourcing ? { sourcing } : {}),
    metadata: origin.external === undefined ? metadata : { ...metadata, [TAKES_PAUSES]: "1" },
    ...(filters.length === 1 ? { filter_subject: filters[0] } : {}),
    ...(filters.length > 1 ? { filter_subjects: filters } : {}),
  };
  return { stream_name: origin.name, config };
}

function startOf({ origin, position, wasRestarted }: ConsumerRequest): object {
  const { opt_start_seq: first, opt_start_time: time } = origin;
  const sequence = position > 0 ? position + 1 : wasRestarted ? undefined : first;
  if (sequence !== undefined) return { deliver_policy: "by_start_sequence", opt_start_seq: sequence };
  return time === undefined ? { deliver_policy: "all" } : { deliver_policy: "by_start_time", opt_start_time: time };
}

/** A reply comes from another server, so no field is trusted to exist or to have its type. */
export type Reply = Readonly<Record<string, unknown>>;

export function objectIn(value: unknown): Reply {
  return typeof value === "object" && value !== null ? value as Reply : {};
}

export function countIn(value: unknown): number {
  return Number.isSafeInteger(value) && (value as number) > 0 ? value as number : 0;
}

export function textsIn(value: unknown): string[] {
  return Array.isArray(value) ? value.filter((each) => typeof each === "string" && each !== "") : [];
}

/** Returns `undefined` unless the reply reports an error. */
export function errorIn({ error }: Reply): ApiError | undefined {
  if (error === undefined) return undefined;
  const { code, err_code, description } = objectIn(error);
  const text = typeof description === "string" && description !== "" ? description : "refused";
  return { code: countIn(code) || 500, err_code: countIn(err_code), description: text };
}

/**
 * An origin that implements sourcing makes the consumer durable or appends a suffix to `requestedName`. Older
 * nats-servers drop the `sourcing` field. Only the first release of this server echoes the field and does neither.
 */
export function consumerIn(reply: Reply, requestedName: string, headers = ""): OriginConsumer | undefined {
  const { name } = reply;
  if (typeof name !== "string") return undefined;
  const config = objectIn(reply.config);
  const delivered = objectIn(reply.delivered);
  const isDurable = config.ack_policy === "flow_control";
  const { last_seq: last, previous_ts: previousTime, ages } = objectIn(reply.stream_history);
  const [natsVersion, now] = [natsVersionIn(config), timeIn(reply.ts)];
  return {
    name,
    isDurable,
    mayReorder: config.sourcing === true && !isDurable && !name.startsWith(`${requestedName}-`),
    start: countIn(config.opt_start_seq),
    sequence: countIn(delivered.stream_seq),
    number: countIn(delivered.consumer_seq),
    pending: countIn(reply.num_pending),
    natsVersion,
    filters: textsIn(config.filter_subjects ?? [config.filter_subject]),
    identity: crc32(identityIn(headers) ?? ""),
    history: historyIn(objectIn(reply.stream_history)),
    originLast: last === undefined ? undefined : countIn(last),
    previousTime: timeIn(previousTime) || undefined,
    // A nats-server counts every age from the timestamp.
    ages: typeof ages === "string"
      ? ages
      : natsVersion !== "" && now > 0n
      ? agesOfOneClock(now, Number.MAX_SAFE_INTEGER)
      : "",
  };
}

/** The replies of nats-server 2.14.0 cannot be told from those of this server, which reports that version. */
function natsVersionIn({ metadata }: Reply): string {
  const version = objectIn(metadata)["_nats.ver"];
  return typeof version === "string" && version !== JETSTREAM_NATS_VERSION ? version : "";
}

/** Returns `undefined` unless the reply is stream info. */
export function lastInInfo({ state }: Reply): Sequence | undefined {
  return state === undefined ? undefined : countIn(objectIn(state).last_seq);
}

function historyIn({ since, first_seq: first, created, begin_seq: begin }: Reply): OriginHistory | undefined {
  if (typeof since !== "string") return undefined;
  return { since: timeIn(since), first: countIn(first), created: timeIn(created), begin: countIn(begin) };
}

/** Returns `undefined` unless the reply is stream info. */
export function historyInInfo({ created, config, state }: Reply): OriginHistory | undefined {
  if (state === undefined) return undefined;
  const { first_seq: first, first_ts: firstTime, messages } = objectIn(state);
  const { mirror, max_msgs_per_subject: perSubject, allow_rollup_hdrs: hasRollups, first_seq: begin } = objectIn(
    config,
  );
  return historyOf({
    created: timeIn(created),
    isMirror: objectIn(mirror).name !== undefined,
    isCompacted: countIn(perSubject) > 0 || hasRollups === true,
    configuredFirst: countIn(begin),
    first: countIn(first),
    firstTime: countIn(messages) > 0 ? timeIn(firstTime) : undefined,
  });
}

export function timeIn(value: unknown): Nanos {
  return (typeof value === "string" ? parseApiTime(value) : undefined) ?? 0n;
}

/** A failure without an API error of the origin has the error code 0. */
export function failure(description: string): ApiError {
  return { code: 503, err_code: 0, description };
}

/** nats-server 2.12 rejects a request with a field that it does not know. */
export function rejectsSourcing({ err_code }: ApiError): boolean {
  return err_code === INVALID_JSON;
}

/** An origin without sourcing cannot reset the consumer that an earlier request created under the same name. */
export function isNameConflict({ err_code, description }: ApiError): boolean {
  return err_code === CONSUMER_NAME_IN_USE || err_code === CONSUMER_EXISTS ||
    /can not be updated|already (exists|in use)/.test(description);
}

/** The stream, the consumer, the number of deliveries, and four further numbers. */
const DELIVERY = String.raw`([^.]*)\.([^.]*)\.[^.]*` + String.raw`\.(\d{1,19})`.repeat(4);
const SHORT_ACK = new RegExp(String.raw`^(?:[^.]*\.){2}${DELIVERY}$`);
const LONG_ACK = new RegExp(String.raw`^(?:[^.]*\.){4}${DELIVERY}(?:\.|$)`);

/** The long form of an ack subject has a domain and an account before the stream, and may end with more tokens. */
export function deliveryIn(ackSubject: string): DeliveryInfo | undefined {
  const parts = SHORT_ACK.exec(ackSubject) ?? LONG_ACK.exec(ackSubject);
  const sequence = Number(parts?.[3]);
  if (parts === null || !Number.isSafeInteger(sequence)) return undefined;
  return {
    stream: parts[1] ?? "",
    consumer: parts[2] ?? "",
    sequence,
    number: Number(parts[4]),
    time: BigInt.asIntN(64, BigInt(parts[5] ?? 0)),
    pending: Number(parts[6]),
  };
}

export interface Status {
  readonly code: number;
  /** In a heartbeat: the consumer sequence of the origin's last delivery. */
  readonly lastNumber: number | undefined;
  /** In a heartbeat: the stream sequence that the consumer has reached. */
  readonly lastSequence: Sequence | undefined;
  /** Where the origin waits for a flow control reply. */
  readonly flowSubject: string | undefined;
}

/** The origin chooses the subject that this server publishes to, so only flow control subjects are accepted. */
const FLOW_SUBJECT = /^(_GR_\.[^.]+\.[^.]+\.)?\$JS\.FC\./;

const ANNOUNCED_PAUSE = new RegExp(`^${PAUSE_HEADER}: *(\\d+)`, "mi");

/** No origin can postpone the detection of its silence for long. */
export function pauseIn(headers: string): Millis {
  return Math.min(Number(ANNOUNCED_PAUSE.exec(headers)?.[1] ?? 0), 3 * PAUSE);
}

export function statusIn(headers: string, reply: string): Status {
  const last = /^Nats-Last-Consumer: *(\d+)/mi.exec(headers)?.[1];
  const reached = /^Nats-Last-Stream: *(\d+)/mi.exec(headers)?.[1];
  // Across a route or a leaf connection, the first release appends `@<inbox>` to the subject that it expects.
  const subject = reply.replace(/^(.*\$JS\.FC\.[^.]+\.[^.]+\.[^.@]+)@.*$/, "$1") ||
    (/^Nats-Consumer-Stalled: *([^ \t-\r]+)/mi.exec(headers)?.[1] ?? "");
  return {
    code: Number(/^NATS\/1\.0 (\d+)/.exec(headers)?.[1] ?? 0),
    lastNumber: last === undefined ? undefined : Number(last),
    lastSequence: reached === undefined ? undefined : Number(reached),
    flowSubject: FLOW_SUBJECT.test(subject) ? subject : undefined,
  };
}

/** The headers of a flow control reply that acknowledges all deliveries up to this one. */
export function ackHeaders({ sequence, number }: Pick<DeliveryInfo, "sequence" | "number">): string {
  return `NATS/1.0\r\nNats-Last-Consumer: ${number}\r\nNats-Last-Stream: ${sequence}\r\n\r\n`;
}
