/**
 * What a stream's future depends on besides its configuration and its messages. Backup files store it as JSON, so a field
 * keeps its name and meaning.
 */
import type { Millis, Sequence } from "../../units.ts";
import { parseApiTime } from "../api_time.ts";

/** How a mirror or source continues that nats-server has run before. */
export interface InheritedOrigin {
  /** The origin's key. */
  readonly key: string;
  /** nats-server's name for the durable consumer on the origin. */
  readonly consumer: string;
  /** RFC 3339. Where copying continues as long as the position is unknown. */
  readonly since?: string | undefined;
}

export interface ConsumerRecord {
  readonly name: string;
  readonly config: object;
  /** Nanoseconds, in decimal. */
  readonly created: string;
  /** The last stream sequence that was delivered or passed; `"last"`, from release 1.4.0, is resolved as that deliver policy. */
  readonly cursor: Sequence | "last";
  /** The last consumer sequence. */
  readonly delivered: number;
  readonly floor: readonly [number: number, sequence: Sequence];
  /** Ascending. `number` is the consumer sequence of the first delivery, and `wait` what is left of the ack wait. */
  readonly pending: readonly (readonly [sequence: Sequence, number: number, redeliveries: number, wait: Millis])[];
  /** Messages that reached `max_deliver`. */
  readonly exhausted: readonly Sequence[];
  /** The following fields need `Feature.exactLoads`. This one names a group that STAN clients may share. */
  readonly group?: string | undefined;
  /** The pending messages that wait for a receiver, in their order. One whose `number` is 0 may never have been sent. */
  readonly queued?: readonly Sequence[] | undefined;
  /** The messages that reached `max_deliver` and count in `num_redelivered`. */
  readonly undeliverable?: readonly Sequence[] | undefined;
  /** Among the messages up to this sequence, only the last of each subject is delivered. */
  readonly lastOnlyUpTo?: Sequence | undefined;
  /** Consumer info reports no lower position. */
  readonly purgedUpTo?: Sequence | undefined;
  readonly wasReset?: boolean | undefined;
  /** In an interest stream or a work queue. Absent: the position and the pending messages are the only evidence. */
  readonly acks?: AcksRecord | undefined;
}

/** A consumer's `CommittedAcks`. The lists are ascending. */
export interface AcksRecord {
  readonly upTo: Sequence;
  readonly unacknowledged: readonly Sequence[];
  readonly exhausted: readonly Sequence[];
}

export interface StreamState {
  /** Nanoseconds in decimal: the stream's creation, its last message, and the instant of this state. */
  readonly created: string;
  readonly lastTime: string;
  readonly takenAt: string;
  readonly indexed: boolean;
  /** The number of messages. */
  readonly messages: number;
  readonly sizing: "file" | "memory";
  readonly omitsSubjects: boolean;
  readonly purgedUnused: boolean;
  /** The last sequence before the stream allowed schedules. */
  readonly schedulesAfter?: Sequence | undefined;
  /** Pairs of sequence and due time of the schedules that have fired. The time is 0 for one that is stopped. */
  readonly schedules: readonly number[];
  /** The messages that are retained because they reached `max_deliver`, ascending. */
  readonly exhausted: readonly Sequence[];
  /** The last sequence that was copied from each origin, by its key. */
  readonly origins: readonly (readonly [key: string, position: Sequence])[];
  readonly inherited: readonly InheritedOrigin[];
  /** The id of the last message; empty if it has none. */
  readonly lastId: string;
  readonly consumers: readonly ConsumerRecord[];
}

/** A message id within the duplicate window. The message may have left the stream. */
export type MessageIdRecord = readonly [id: string, sequence: Sequence, time: Millis];

/** A backup's description of a stream is invalid. */
export class BadStreamState extends Error {
  override readonly name = "BadStreamState";
}

type Check = (value: unknown) => boolean;

const isCount: Check = (value) => Number.isSafeInteger(value) && Number(value) >= 0 && Number(value) <= 2 ** 52;
const isTime: Check = (value) => Number.isSafeInteger(value) && Number(value) >= 0;
const isFlag: Check = (value) => typeof value === "boolean";
const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;
const text = (pattern: RegExp): Check => (value) => typeof value === "string" && pattern.test(value);
const optional = (check: Check): Check => (value) => value === undefined || check(value);
const list = (check: Check): Check => (value) => Array.isArray(value) && value.every(check);
const tuple = (...checks: Check[]): Check => (value) =>
  Array.isArray(value) && value.length === checks.length && checks.every((check, i) => check(value[i]));
const isNanos: Check = (value) => text(/^\d{1,19}$/)(value) && BigInt(String(value)) < 2n ** 63n;
const isKey = text(/^[^ \r\n]{1,1000}$/);
/** Snapshots separate ids by CRLF. */
const isId: Check = (value) => typeof value === "string" && !value.includes("\r\n");

type Checks<T> = Readonly<Record<keyof T, Check>>;

const INHERITED: Checks<InheritedOrigin> = {
  key: isKey,
  consumer: text(/^JS_(SRC|MIRROR)_[0-9A-Za-z]{8}$/),
  since: optional((value) => typeof value === "string" && parseApiTime(value) !== undefined),
};

const ACKS: Checks<AcksRecord> = { upTo: isCount, unacknowledged: list(isCount), exhausted: list(isCount) };

const CONSUMER: Checks<ConsumerRecord> = {
  name: text(/^[^.*> \t-\r]+$/u),
  config: isObject,
  created: isNanos,
  cursor: isCount,
  delivered: isCount,
  floor: tuple(isCount, isCount),
  pending: (value) =>
    list(tuple(isCount, isCount, isCount, isTime))(value) &&
    (value as number[][]).every(([sequence = 0], i, all) => sequence > (all[i - 1]?.[0] ?? 0)),
  exhausted: list(isCount),
  group: optional(text(/:/)),
  queued: optional(list(isCount)),
  undeliverable: optional(list(isCount)),
  lastOnlyUpTo: optional(isCount),
  purgedUpTo: optional(isCount),
  wasReset: optional(isFlag),
  acks: optional(isObject),
};

const STREAM: Checks<StreamState> = {
  created: isNanos,
  lastTime: isNanos,
  takenAt: isNanos,
  indexed: isFlag,
  messages: isCount,
  sizing: text(/^(file|memory)$/),
  omitsSubjects: isFlag,
  purgedUnused: isFlag,
  schedulesAfter: optional(isCount),
  schedules: (value) => list(isTime)(value) && (value as number[]).length % 2 === 0,
  exhausted: list(isCount),
  origins: list(tuple(isKey, isCount)),
  inherited: list(isObject),
  lastId: isId,
  consumers: list(isObject),
};

/** Returns the known fields. */
function checked<T>(value: unknown, checks: Checks<T>, what: string): T {
  const given = new Map(Object.entries(isObject(value) ? value : {}));
  return Object.fromEntries(
    Object.entries<Check>(checks).map(([field, check]) => {
      if (!check(given.get(field))) throw new BadStreamState(`"${field}" of ${what} is missing or invalid`);
      return [field, given.get(field)];
    }),
  ) as T;
}

/** Validates all but the consumers' configurations. Throws BadStreamState. */
export function readStreamState(value: unknown): StreamState {
  const state = checked<StreamState>(value, STREAM, "the stream's state");
  return {
    ...state,
    inherited: state.inherited.map((each) => checked<InheritedOrigin>(each, INHERITED, "an origin")),
    consumers: state.consumers.map(readConsumerRecord),
  };
}

/** Throws BadStreamState. */
export function readConsumerRecord(value: unknown): ConsumerRecord {
  const record = checked<ConsumerRecord>(value, CONSUMER, "a consumer");
  return { ...record, acks: record.acks && checked<AcksRecord>(record.acks, ACKS, "a consumer's acks") };
}

/** Throws BadStreamState. */
export function readMessageIds(value: unknown): readonly MessageIdRecord[] {
  if (!list(tuple(isId, isCount, isTime))(value)) throw new BadStreamState("the list of message ids is invalid");
  return (value as MessageIdRecord[]).filter(([id, sequence]) => id !== "" && sequence > 0);
}
