/**
 * The records in an account's stream. Each is a message whose subject names its kind and owner, and whose data is
 *
 *     length of the JSON (4) | JSON | the properties and the payload of an MQTT message, if it has one
 */
import { borrowedBytesOf } from "../../protocol/bytes/text.ts";
import {
  checkProperties,
  type MqttMessage,
  NEVER_EXPIRES,
  PACKET_ID_MAX,
  type Qos,
  type SubscriptionRequest,
} from "../../protocol/mqtt/mod.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";

export const STREAM_NAME = "$MQTT_broker";

/** The first token of a record's subject. Stored streams depend on these. */
export const Kind = {
  /** `s.<session>`: a {@link SessionRecord}. The last one counts. */
  session: "s",
  /** `f.<session>`: a {@link SubscriptionRecord}. The last one per filter counts. */
  subscription: "f",
  /** `i.<session>`: a {@link ReceiptRecord}. The last one per packet identifier counts. */
  receipt: "i",
  /** `m`: a queued message and a {@link BodyRecord}. Its entries follow it. */
  body: "m",
  /** `q.<session>`: an {@link Entry} for the nearest body before it. PUBACK or PUBREC removes it. */
  entry: "q",
  /** `p.<session>`: follows an entry with QoS 2, and is empty. PUBCOMP removes it. */
  completion: "p",
  /** `n.<session>`: a {@link SubstituteRecord}. The end of that delivery removes it. */
  substitute: "n",
  /** `r.<subject>`: a retained message. The last one counts, and an empty payload means none. */
  retained: "r",
  /** `w`: a will and a {@link WillRecord}. The last one per token counts. */
  will: "w",
  /** `x`: a {@link Tombstone}. */
  tombstone: "x",
  /** `a.<creation time>`: the retained messages of that stream of nats-server have been copied. It is empty. */
  adoption: "a",
  /** `d`: an {@link AcceptedRecord}. The last run per token counts. */
  accepted: "d",
  /** `b.<bridge>.<stream>`: a {@link PositionRecord}, which follows the entry of its message. The last one counts. */
  position: "b",
} as const;

export interface SessionRecord {
  readonly clientId: string;
  /** The node and the token of the last connection. The token is empty once that connection's will is cancelled. */
  node: string;
  token: string;
  /** In seconds. */
  expiry: number;
  /** The wall time at which the last connection ended; 0 while it lasts. */
  closedAt: Millis;
  /** `closedAt` plus the time that had elapsed since then when the record was written. Absent before release 1.7.0. */
  writtenAt?: Millis | undefined;
  /** What the last connection's CONNACK says. */
  isPresent: boolean;
  /** When the last connection ended, no entry after this one had been sent. */
  sent: Sequence;
  /** The user of the last connection, as `ConnectRequest.login` has it. */
  login?: string | undefined;
  /** Whether the last CONNECT was admitted above the storage limits. */
  isAboveLimit?: boolean | undefined;
  /** Set for the session of a bridge. */
  bridge?: BridgeRecord | undefined;
}

export interface BridgeRecord {
  /** The filters that the bridge's session at the remote may have. */
  readonly filters: readonly string[];
  /** Whether a remote has ever accepted it. */
  readonly hasConnected?: boolean;
  /** The stream's number of restores when the remote last held no packet identifier: see `bridges/stale_ids.ts`. */
  readonly inStepAt?: number | undefined;
}

/** A message of a stream that a bridge has copied into its queue. The times are decimal, and identify both. */
export interface PositionRecord {
  readonly sequence: Sequence;
  readonly time: string;
  /** The stream's creation; absent for a STAN channel. */
  readonly created?: string | undefined;
}

export interface SubscriptionRecord extends SubscriptionRequest {
  /** Identifies the request, so that its repetition does not queue the retained messages again. */
  readonly request: string;
  readonly owed?: Owed | undefined;
}

/** The retained messages that a subscription has yet to get, by the sequences of their records. */
export interface Owed {
  /** The first that may not have reached the client with QoS 0, and the first that is not in its queue. */
  readonly unconfirmed: Sequence;
  readonly unqueued: Sequence;
  /** The subscription has got the messages from this one on when they were published. */
  readonly end: Sequence;
  /** These are not sent, because the session has got a newer message on their topic. */
  readonly overtaken?: readonly Sequence[] | undefined;
}

/** The packet identifier of an entry, in place of the one that follows from its sequence. */
export interface SubstituteRecord {
  readonly entry: Sequence;
  readonly id: number;
}

/** An offer to the capturing streams, each of which may or may not have stored the message. */
export interface Attempt {
  /** The `Nats-Msg-Id`. */
  readonly id: string;
  /** The last sequence of the account's own stream before the first offer. */
  readonly after: Sequence;
  /** The same for streams beyond imports. The key is a hash, because the account may not know their names. */
  readonly imported?: Readonly<Record<number, Sequence>>;
}

/** A QoS 2 message that its client has not released. With `attempt` it has not been routed yet. */
export interface ReceiptRecord {
  readonly id: number;
  readonly attempt?: Attempt;
}

/** The requests with QoS 1 that the records before this one have stored, by connection. */
export interface AcceptedRecord {
  readonly runs: readonly (readonly [token: string, first: number, last: number])[];
}

export interface BodyRecord {
  /** The number of records after this one that are committed together with it. */
  readonly count: number;
}

/** How one session gets a message. */
export interface Entry {
  readonly qos: Qos;
  readonly retain: boolean;
  readonly identifiers: readonly number[];
  /** The filter of a shared subscription, or empty. */
  readonly shared: string;
}

/** A will is armed while a session has its token. With `attempt` it is due, whatever became of the session. */
export interface WillRecord {
  readonly clientId: string;
  readonly token: string;
  /** In seconds. */
  readonly delay: number;
  readonly attempt?: Attempt;
  /** With `attempt`: the record of the armed will. */
  readonly replaces?: Sequence;
}

/** Voids another record as part of an append, because a removal cannot be atomic with one. */
export interface Tombstone {
  readonly voids: Sequence;
}

export interface Decoded<Fields> {
  readonly fields: Fields;
  readonly message: MqttMessage | undefined;
}

type MessageFields = [subject: string, qos: Qos, retain: boolean, lifetime: number | null, properties: number];

const HEAD = 4;
const IDENTIFIER_MAX = 0xfff_ffff;
const decoder = new TextDecoder();

/** About what the stream counts for an entry, a completion, or a record's fields. */
export const RECORD_BYTES = 100;

/** Returns about what the stream counts for a record with this message. */
export function recordSizeOf({ subject, properties, payload }: MqttMessage): number {
  return RECORD_BYTES + subject.length + properties.length + payload.length;
}

export function encodeRecord(fields: object, message?: MqttMessage): Uint8Array {
  const described = message &&
    [message.subject, message.qos, message.retain, message.lifetime, message.properties.length];
  const json = borrowedBytesOf(JSON.stringify(described === undefined ? [fields] : [fields, described]));
  const end = HEAD + json.length;
  const record = new Uint8Array(end + (message === undefined ? 0 : message.properties.length + message.payload.length));
  for (let i = 0; i < HEAD; i++) record[i] = json.length >>> 8 * (HEAD - 1 - i);
  record.set(json, HEAD);
  if (message === undefined) return record;
  record.set(message.properties, end);
  record.set(message.payload, end + message.properties.length);
  return record;
}

type Check = (value: unknown) => boolean;
/** Has a check for every field, so a new one cannot be forgotten. */
type Shape<Fields> = { readonly [Name in keyof Fields]-?: Check };

const isUpTo = (max: number): Check => (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= max;
const isText: Check = (value) => typeof value === "string";
const isFlag: Check = (value) => typeof value === "boolean";
const isObject = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null;
const isListOf = (isItem: Check): Check => (list) => Array.isArray(list) && list.every(isItem);
const optional = (check: Check): Check => (value) => value === undefined || check(value);
const isSequence = isUpTo(Number.MAX_SAFE_INTEGER);
const isLifetime = optional(isUpTo(NEVER_EXPIRES));
const isAttempt = optional((value) => isObject(value) && invalidField(ATTEMPT, value) === undefined);

const ATTEMPT: Shape<Attempt> = {
  id: isText,
  after: isSequence,
  imported: optional((value) => isObject(value) && Object.values(value).every(isSequence)),
};

const OWED: Shape<Owed> = {
  unconfirmed: isSequence,
  unqueued: isSequence,
  end: isSequence,
  overtaken: optional((value) => Array.isArray(value) && value.every(isSequence)),
};

const MESSAGE = { subject: isText, qos: isUpTo(2), retain: isFlag, lifetime: isLifetime };

/** By kind. Timers and the nodes use these fields without expecting an error. */
const SHAPES = new Map(Object.entries<Record<string, Check>>({
  [Kind.session]: {
    clientId: isText,
    node: isText,
    token: isText,
    expiry: Number.isFinite,
    closedAt: Number.isFinite,
    writtenAt: optional(Number.isFinite),
    isPresent: isFlag,
    sent: isSequence,
    login: optional(isText),
    isAboveLimit: optional(isFlag),
    bridge: optional((value) => isObject(value) && isListOf(isText)(value["filters"])),
  } satisfies Shape<SessionRecord>,
  [Kind.position]: { sequence: isSequence, time: isText, created: optional(isText) } satisfies Shape<PositionRecord>,
  [Kind.subscription]: {
    filter: isText,
    qos: isUpTo(2),
    noLocal: isFlag,
    retainAsPublished: isFlag,
    retainHandling: isUpTo(2),
    identifier: isUpTo(IDENTIFIER_MAX),
    denied: optional(isListOf(isText)),
    request: isText,
    owed: optional((value) => isObject(value) && invalidField(OWED, value) === undefined),
  } satisfies Shape<SubscriptionRecord>,
  [Kind.receipt]: { id: isUpTo(PACKET_ID_MAX), attempt: isAttempt } satisfies Shape<ReceiptRecord>,
  [Kind.substitute]: { entry: isSequence, id: isUpTo(PACKET_ID_MAX) } satisfies Shape<SubstituteRecord>,
  [Kind.body]: { count: isSequence } satisfies Shape<BodyRecord>,
  [Kind.entry]: {
    qos: isUpTo(2),
    retain: isFlag,
    identifiers: isListOf(isUpTo(IDENTIFIER_MAX)),
    shared: isText,
  } satisfies Shape<Entry>,
  [Kind.will]: {
    clientId: isText,
    token: isText,
    delay: Number.isFinite,
    attempt: isAttempt,
    replaces: optional(isSequence),
    lifetime: isLifetime,
  } satisfies Shape<WillRecord & Pick<MqttMessage, "lifetime">>,
  [Kind.accepted]: {
    runs: isListOf((run) => Array.isArray(run) && isText(run[0]) && isSequence(run[1]) && isSequence(run[2])),
  } satisfies Shape<AcceptedRecord>,
  [Kind.tombstone]: { voids: isSequence } satisfies Shape<Tombstone>,
}));

function invalidField(shape: Record<string, Check>, fields: Record<string, unknown>): string | undefined {
  for (const name in shape) if (shape[name]?.(fields[name]) === false) return name;
}

function checkFields(shape: Record<string, Check>, fields: Record<string, unknown>): void {
  const name = invalidField(shape, fields);
  if (name !== undefined) throw new TypeError(`its "${name}" is ${JSON.stringify(fields[name])?.slice(0, 80)}`);
}

/** A record was not written by a broker, as can happen in a stream that a user has changed or restored. */
export class RecordInvalid extends Error {
  override readonly name = "RecordInvalid";
  readonly code = "invalid";
  constructor(sequence: Sequence, cause: unknown) {
    const why = cause instanceof Error ? cause.message : String(cause);
    super(`message ${sequence} is not a valid record (${why}): delete it, or restore the stream`, { cause });
  }
}

/** Throws RecordInvalid. */
export function decodeRecord<Fields>(sequence: Sequence, subject: string, record: Uint8Array): Decoded<Fields> {
  try {
    const end = HEAD + new DataView(record.buffer, record.byteOffset, record.length).getUint32(0);
    const [fields, described] = JSON.parse(decoder.decode(record.subarray(HEAD, end))) as [Fields, MessageFields?];
    checkFields(SHAPES.get(subject.charAt(0)) ?? {}, Object(fields));
    return { fields, message: described === undefined ? undefined : decodeMessage(described, record.subarray(end)) };
  } catch (cause) {
    throw new RecordInvalid(sequence, cause);
  }
}

function decodeMessage([subject, qos, retain, lifetime, length]: MessageFields, bytes: Uint8Array): MqttMessage {
  checkFields({ properties: isUpTo(bytes.length) }, { properties: length });
  const [properties, payload] = [bytes.subarray(0, length), bytes.subarray(length)];
  const message = { subject, qos, retain, lifetime: lifetime ?? undefined, properties, payload };
  checkFields(MESSAGE, message);
  checkProperties(properties);
  return message;
}

/** Returns the message with its remaining lifetime, which is 0 if it has expired. */
export function aged(message: MqttMessage, age: Millis): MqttMessage {
  if (message.lifetime === undefined) return message;
  return { ...message, lifetime: Math.max(0, message.lifetime - Math.floor(Math.max(0, age) / 1_000)) };
}
