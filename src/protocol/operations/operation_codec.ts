/**
 * Operations and delivery facts in the encoding of the Raft log. The bytes of published messages are written once
 * and read as views.
 *
 *     operation:  | kind u8 | body length varint | body |
 *     publish:    | name length varint | name | time varint | count varint
 *                 | count × 4 length varints (fields, guid, reply, client) | bytes |
 *     copy:       | original length varint | original | publish |
 *
 * All other bodies are protobuf, declared below. A list is its elements one after the other.
 */
import {
  type Connect,
  type DeliveryFact,
  MARKS,
  type Operation,
  type Original,
  type PackedMessages,
  type Publish,
  type Start,
} from "./operations.ts";
import { limitsFrom } from "../limits.ts";
import { LOAD_BODIES } from "./load_operations.ts";
import {
  bool,
  bytes,
  type Declared,
  int32,
  int64,
  type Message,
  message,
  packed,
  repeated,
  string,
  uint64,
} from "../bytes/schema.ts";
import { Malformed, varint64Length, varintLength, VarintReader, writeVarint, writeVarint64 } from "../bytes/varint.ts";

const KINDS = [
  "connect",
  "disconnect",
  "create channel",
  "delete channel",
  "publish",
  "subscribe",
  "unsubscribe",
  "expire",
  "set limits",
  "set stream",
  "set consumer",
  "delete consumer",
  "delete message",
  "correct time",
  "purge",
  "remove messages",
  "restart consumer",
  "begin load",
  "load messages",
  "finish load",
  "commit acks",
  "import acks",
  "restart source",
  "mark restore",
  "identify origin",
  "set time",
  "mark time",
  "set budget",
] as const satisfies readonly Operation["kind"][];
/** A publish with preconditions. It has its own kind so that older releases do not apply it unconditionally. */
const CONDITIONAL_PUBLISH = 32;
/** A copy that replaces another message. It has its own kind so that older releases do not keep both messages. */
const COPY = 33;
const PUBLISHES: readonly number[] = [KINDS.indexOf("publish"), CONDITIONAL_PUBLISH, COPY];
/** Added to the kind of a publish whose body begins with its `idCutoff`. */
const WITH_ID_CUTOFF = 128;

const ConnectBody = message({
  clientId: string(1),
  heartbeatInbox: string(2),
  connId: bytes(3),
  protocol: int32(4),
  pingInterval: int32(5),
  pingMaxOut: int32(6),
  replace: bool(7),
});
const DisconnectBody = message({ clientId: string(1), heartbeatInbox: string(2) });
const ChannelBody = message({
  channel: string(1),
  incarnation: uint64(2),
  first: uint64(3),
  last: uint64(4),
  byOperator: bool(5),
  ignoresLast: bool(6),
});
const SubscribeBody = message({
  clientId: string(1),
  channel: string(2),
  queueGroup: string(3),
  inbox: string(4),
  ackInbox: string(5),
  maxInFlight: int32(6),
  ackWaitInSecs: int32(7),
  durableName: string(8),
  startKind: int32(9),
  startSequence: uint64(10),
  replaceDurable: bool(11),
});
const UnsubscribeBody = message({ clientId: string(1), channel: string(2), inbox: string(3), remove: bool(4) });
const LimitsBody = message({
  pattern: string(1),
  maxSubscriptions: uint64(2),
  maxMessages: uint64(3),
  maxBytes: uint64(4),
  maxAge: int64(5),
  maxInactivity: int64(6),
  maxDeliver: uint64(7),
  backoff: packed(8),
  deadLetter: string(9),
});
const SetLimitsBody = message({ maxChannels: uint64(1), channels: repeated(2, LimitsBody) });
const StreamBody = message({
  channel: string(1),
  config: string(2),
  created: int64(3),
  first: uint64(4),
  size: uint64(5),
  version: uint64(6),
  sizes: packed(7),
});
const ConsumerBody = message({
  channel: string(1),
  consumer: string(2),
  group: string(3),
  startKind: int32(4),
  startSequence: uint64(5),
  config: string(6),
  created: int64(7),
});
const MessageBody = message({ channel: string(1), incarnation: uint64(2), sequence: uint64(3), counter: string(4) });
const OriginalBody = message({
  channel: string(1),
  incarnation: uint64(2),
  sequence: uint64(3),
  subscriptionId: uint64(4),
});
const FactBody = message({
  channel: string(1),
  incarnation: uint64(2),
  subscriptionId: uint64(3),
  sent: packed(4),
  acknowledged: packed(5),
  isComplete: bool(6),
  lastSent: uint64(7),
  redeliveries: packed(8),
  delivered: uint64(9),
  undeliverable: packed(10),
});
const FactsBody = message({ facts: repeated(1, FactBody) });

/** The declared body of an operation other than a publish; fields that a body shares by name need no mapping. */
// deno-lint-ignore no-explicit-any -- indexed by kind; `bodyOf` and `operationOf` keep the types together
const BODIES: Record<Exclude<Operation["kind"], "publish">, Declared<any>> = {
  ...LOAD_BODIES,
  connect: ConnectBody,
  disconnect: DisconnectBody,
  "create channel": ChannelBody,
  "delete channel": ChannelBody,
  subscribe: SubscribeBody,
  unsubscribe: UnsubscribeBody,
  expire: ChannelBody,
  "set limits": SetLimitsBody,
  "set stream": StreamBody,
  "set consumer": ConsumerBody,
  "delete consumer": message({ channel: string(1), consumer: string(2) }),
  "delete message": MessageBody,
  "correct time": message({ channel: string(1), time: int64(2) }),
  "set budget": message({ node: string(1), capacity: uint64(2) }),
  "set time": message({ record: string(1) }),
  "mark time": message({ channel: string(1), offset: int64(2), at: int64(3), closes: bool(4) }),
  "remove messages": message({ channel: string(1), incarnation: uint64(2), removed: packed(3), exhausted: packed(4) }),
  "commit acks": message({
    channel: string(1),
    incarnation: uint64(2),
    subscriptionId: uint64(3),
    acknowledged: packed(4),
    exhausted: packed(5),
  }),
  "import acks": message({
    channel: string(1),
    incarnation: uint64(2),
    subscriptionId: uint64(3),
    upTo: uint64(4),
    unacknowledged: packed(5),
    exhausted: packed(6),
  }),
  "restart source": message({ channel: string(1), incarnation: uint64(2), origin: string(3), position: uint64(4) }),
  "identify origin": message({ channel: string(1), incarnation: uint64(2), origin: string(3), created: uint64(4) }),
  purge: message({
    channel: string(1),
    incarnation: uint64(2),
    filter: string(3),
    before: uint64(4),
    keep: uint64(5),
    advances: bool(6),
  }),
  "restart consumer": message({
    channel: string(1),
    consumer: string(2),
    startKind: int32(3),
    startSequence: uint64(4),
    renumbers: bool(5),
  }),
};

/** Encodes operations in order into one new buffer. */
export function encodeOperations(operations: readonly Operation[]): Uint8Array {
  let size = 0;
  const lengths: number[] = [];
  for (const operation of operations) {
    const length = bodyLength(operation);
    lengths.push(length);
    size += 1 + varintLength(length) + length;
  }
  const into = new Uint8Array(size);
  let at = 0;
  operations.forEach((operation, i) => {
    into[at++] = kindByte(operation);
    at = writeVarint(into, at, lengths[i]!);
    if (operation.kind === "publish") at = writePublish(operation, into, at);
    else at = BODIES[operation.kind].encodeInto(bodyOf(operation), into, at);
  });
  return into;
}

/** Decodes what {@link encodeOperations} made; published bytes are views of `encoded`. Throws Malformed. */
export function decodeOperations(encoded: Uint8Array): Operation[] {
  const reader = new VarintReader();
  reader.reset(encoded, 0, encoded.length);
  const operations: Operation[] = [];
  while (!reader.done) {
    const byte = encoded[reader.at]!;
    const kind = PUBLISHES.includes(byte & ~WITH_ID_CUTOFF) ? "publish" : KINDS[byte];
    if (kind === undefined) throw new Malformed(`unknown operation kind ${byte}`, reader.at);
    reader.at++;
    const length = reader.readNumber();
    const end = reader.at + length;
    if (end > encoded.length) throw new Malformed("operation ends early", reader.at);
    operations.push(
      kind === "publish"
        ? readPublish(encoded, reader.at, end, byte)
        : operationOf(kind, BODIES[kind].decode(encoded, reader.at, end)),
    );
    reader.at = end;
  }
  return operations;
}

function kindByte(operation: Operation): number {
  if (operation.kind === "publish") {
    const flag = operation.idCutoff === undefined ? 0 : WITH_ID_CUTOFF;
    if (operation.original !== undefined) return COPY + flag;
    return (operation.conditional === true ? CONDITIONAL_PUBLISH : KINDS.indexOf("publish")) + flag;
  }
  return KINDS.indexOf(operation.kind);
}

/** Encodes delivery facts in order. */
export function encodeFacts(facts: readonly DeliveryFact[]): Uint8Array {
  return FactsBody.encode({
    facts: facts.map(({ complete, redeliveries = [], undeliverable = [], delivered = 0, ...fact }) => ({
      ...fact,
      delivered,
      redeliveries: [...redeliveries],
      undeliverable: [...undeliverable],
      sent: [...fact.sent],
      acknowledged: [...fact.acknowledged],
      isComplete: complete !== undefined,
      lastSent: complete?.lastSent ?? 0,
    })),
  });
}

/** Throws Malformed. */
export function decodeFacts(encoded: Uint8Array): DeliveryFact[] {
  return FactsBody.decode(encoded).facts.map((
    { isComplete, lastSent, redeliveries, undeliverable, delivered, ...fact },
  ) => ({
    ...fact,
    ...(isComplete ? { complete: { lastSent } } : {}),
    ...(redeliveries.length === 0 ? {} : { redeliveries }),
    ...(undeliverable.length === 0 ? {} : { undeliverable }),
    ...(delivered === 0 ? {} : { delivered }),
  }));
}

function bodyLength(operation: Operation): number {
  if (operation.kind !== "publish") return BODIES[operation.kind].size(bodyOf(operation));
  const { count, bounds } = operation.messages;
  let length = nameSize(operation.channel) + varint64Length(operation.time) + varintLength(count);
  if (operation.idCutoff !== undefined) length += varint64Length(operation.idCutoff);
  if (operation.original !== undefined) {
    const size = OriginalBody.size(operation.original);
    length += varintLength(size) + size;
  }
  for (let i = 0; i < count * MARKS; i += MARKS) {
    for (let j = i; j < i + MARKS - 1; j++) length += varintLength(bounds[j + 1]! - bounds[j]!);
  }
  return length + packedSize(operation.messages);
}

function packedSize(messages: PackedMessages): number {
  let size = 0;
  for (let i = 0; i < messages.count * MARKS; i += MARKS) {
    size += messages.bounds[i + MARKS - 1]! - messages.bounds[i]!;
  }
  return size;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

function nameSize(name: string): number {
  const length = encoder.encode(name).length;
  return varintLength(length) + length;
}

function writePublish(publish: Publish, into: Uint8Array, at: number): number {
  const { count, bytes, bounds } = publish.messages;
  if (publish.idCutoff !== undefined) at = writeVarint64(into, at, publish.idCutoff);
  if (publish.original !== undefined) {
    at = writeVarint(into, at, OriginalBody.size(publish.original));
    at = OriginalBody.encodeInto(publish.original, into, at);
  }
  const name = encoder.encode(publish.channel);
  at = writeVarint(into, at, name.length);
  into.set(name, at);
  at = writeVarint64(into, at + name.length, publish.time);
  at = writeVarint(into, at, count);
  let contiguous = true;
  for (let i = 0; i < count * MARKS; i += MARKS) {
    for (let j = i; j < i + MARKS - 1; j++) at = writeVarint(into, at, bounds[j + 1]! - bounds[j]!);
    if (i > 0 && bounds[i] !== bounds[i - 1]) contiguous = false;
  }
  if (contiguous && count > 0) {
    const view = bytes.subarray(bounds[0]!, bounds[count * MARKS - 1]!);
    into.set(view, at);
    return at + view.length;
  }
  for (let i = 0; i < count * MARKS; i += MARKS) {
    const view = bytes.subarray(bounds[i]!, bounds[i + MARKS - 1]!);
    into.set(view, at);
    at += view.length;
  }
  return at;
}

function readPublish(encoded: Uint8Array, start: number, end: number, byte: number): Publish {
  const reader = new VarintReader();
  reader.reset(encoded, start, end);
  const kind = byte & ~WITH_ID_CUTOFF;
  const idCutoff = kind === byte ? undefined : reader.readInt64();
  const original = kind === COPY ? readOriginal(encoded, reader, end) : undefined;
  const nameLength = reader.readNumber();
  if (reader.at + nameLength > end) throw new Malformed("channel name ends early", reader.at);
  const channel = decoder.decode(encoded.subarray(reader.at, reader.at + nameLength));
  reader.at += nameLength;
  const time = reader.readInt64();
  const count = reader.readNumber();
  if (count * (MARKS - 1) > end - reader.at) throw new Malformed(`message count ${count}`, reader.at);
  const bounds = new Int32Array(count * MARKS);
  let used = 0;
  for (let i = 0; i < bounds.length; i += MARKS) {
    bounds[i] = used;
    for (let j = i + 1; j < i + MARKS; j++) bounds[j] = used += reader.readNumber();
  }
  if (reader.at + used !== end) throw new Malformed("message lengths do not add up", reader.at);
  const messages = { count, bytes: encoded.subarray(reader.at, end), bounds };
  const plain = { kind: "publish", channel, time, messages } as const;
  const publish = idCutoff === undefined ? plain : { ...plain, idCutoff };
  if (original !== undefined) return { ...publish, original };
  return kind === CONDITIONAL_PUBLISH ? { ...publish, conditional: true } : publish;
}

function readOriginal(encoded: Uint8Array, reader: VarintReader, end: number): Original {
  const length = reader.readNumber();
  const afterField = reader.at + length;
  if (afterField > end) throw new Malformed("original ends early", reader.at);
  const original = OriginalBody.decode(encoded, reader.at, afterField);
  reader.at = afterField;
  return original;
}

const STARTS = ["new", "last", "sequence"] as const satisfies readonly Start["kind"][];

function bodyOf(operation: Exclude<Operation, Publish>): Record<string, unknown> {
  if ("start" in operation) {
    const { start, ...rest } = operation;
    return {
      ...rest,
      startKind: STARTS.indexOf(start.kind),
      startSequence: start.kind === "sequence" ? start.sequence : 0,
    };
  }
  return { ...operation };
}

function operationOf(kind: Exclude<Operation["kind"], "publish">, body: Record<string, unknown>): Operation {
  if ("startKind" in body) {
    const { startKind, startSequence, renumbers, ...rest } = body as {
      startKind: number;
      startSequence: number;
      renumbers?: boolean;
    };
    const name = STARTS[startKind];
    if (name === undefined) throw new Malformed(`unknown start ${startKind}`, 0);
    const start: Start = name === "sequence" ? { kind: name, sequence: startSequence } : { kind: name };
    return { kind, ...rest, start, ...(renumbers && { renumbers }) } as Operation;
  }
  if (kind === "connect") return { kind, ...body as Omit<Connect, "kind"> };
  if (kind === "set limits") {
    const { maxChannels, channels } = body as Message<typeof SetLimitsBody>;
    return { kind, maxChannels, channels: channels.map(limitsFrom) };
  }
  if (kind === "set stream") {
    const { first, size, sizes, version, ...rest } = body as Message<typeof StreamBody>;
    return {
      kind,
      ...rest,
      ...(first === 0 && size === 0 ? {} : { first, size }),
      ...(sizes.length === 0 ? {} : { sizes }),
      ...(version === 0 ? {} : { version }),
    };
  }
  if (kind === "delete message") {
    const { counter, ...rest } = body as Message<typeof MessageBody>;
    return { kind, ...rest, ...(counter === "" ? {} : { counter }) };
  }
  if (kind === "purge" && body.advances === false) delete body.advances;
  if (kind === "create channel") {
    const { channel, last } = body as Message<typeof ChannelBody>;
    return last === 0 ? { kind, channel } : { kind, channel, last };
  }
  if (kind === "delete channel" || kind === "expire") {
    const { channel, incarnation, first, last, byOperator, ignoresLast } = body as Message<typeof ChannelBody>;
    const what = kind === "expire" ? { kind, channel, incarnation, first } : { kind, channel, incarnation, last };
    return { ...what, ...(byOperator && { byOperator }), ...(ignoresLast && { ignoresLast }) };
  }
  return { kind, ...body } as Operation;
}
