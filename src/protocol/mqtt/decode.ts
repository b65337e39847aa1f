/** Decodes the packets that a client sends. */
import { BRIDGE_PROPERTY } from "../bridge_settings.ts";
import type { Offset } from "../units.ts";
import { BadPacket, FieldReader, malformed, NOTHING, textOf, tooMany, violation } from "./fields.ts";
import {
  type AckPacket,
  type ConnectPacket,
  NEVER_EXPIRES,
  type Packet,
  PACKET_ID_MAX,
  PacketType,
  type PublishPacket,
  type Qos,
  Reason,
  type SubscribePacket,
  type SubscriptionOptions,
  type Version,
} from "./packets.ts";
import {
  FORWARDED,
  NO_PROPERTIES,
  numberIn,
  type Properties,
  propertiesIn,
  Property,
  readProperties,
} from "./properties.ts";

/** A Mosquitto bridge sets this bit of the protocol level. */
const BRIDGE_BIT = 0x80;

/** Per packet. */
const FILTERS_MAX = 10_000;

const OF_CONNECT = [
  Property.sessionExpiry,
  Property.receiveMaximum,
  Property.maximumPacketSize,
  Property.topicAliasMaximum,
  Property.requestResponseInformation,
  Property.requestProblemInformation,
  Property.authenticationMethod,
  Property.authenticationData,
];
const OF_WILL = [...FORWARDED, Property.messageExpiry, Property.willDelay];
const OF_PUBLISH = [...FORWARDED, Property.messageExpiry, Property.topicAlias];
const OF_ACK = [Property.reasonString];
const OF_DISCONNECT = [Property.sessionExpiry, Property.reasonString, Property.serverReference];

/**
 * Returns the whole length of the packet that begins at `from`, or 0 while its fixed header is incomplete. Throws
 * BadPacket.
 */
export function packetLength(bytes: Uint8Array, from: Offset, to: Offset): number {
  let remaining = 0;
  for (let i = 1; from + i < to; i++) {
    const byte = bytes[from + i] as number;
    remaining |= (byte & 0x7f) << 7 * (i - 1);
    if (byte < 0x80) return 1 + i + remaining;
    if (i === 4) malformed("the remaining length has more than four bytes");
  }
  return 0;
}

/**
 * Decodes the complete packet in `bytes[from, to)`. A CONNECT names its own version, and `onVersion` learns it before
 * the rest can fail. The topic of a PUBLISH is not validated. Throws BadPacket.
 */
export function decodePacket(
  bytes: Uint8Array,
  from: Offset,
  to: Offset,
  version: Version,
  onVersion?: (version: Version) => void,
): Packet {
  const reader = new FieldReader(bytes, from, to);
  const first = reader.byte();
  reader.varint();
  const type = first >> 4;
  if (type === PacketType.publish) return readPublish(reader, first, version);
  const hasQos = type === PacketType.pubrel || type === PacketType.subscribe || type === PacketType.unsubscribe;
  const flags = first & 0x0f;
  // MQTT 3.1 leaves unused flags undefined.
  if (version > 3 && flags !== (hasQos ? 2 : 0)) malformed(`packet type ${type} has the reserved flags ${flags}`);
  const packet = type === PacketType.connect ? readConnect(reader, onVersion) : readBody(reader, type, version);
  return reader.isDone ? packet : malformed(`packet type ${type} has bytes after its last field`);
}

function readBody(reader: FieldReader, type: number, version: Version): Packet {
  switch (type) {
    case PacketType.puback:
    case PacketType.pubrec:
    case PacketType.pubrel:
    case PacketType.pubcomp:
      return readAck(reader, type, version);
    case PacketType.subscribe:
      return readSubscribe(reader, version);
    case PacketType.unsubscribe: {
      const id = readId(reader);
      propertiesOf(reader, version, []);
      return { type, id, filters: readList(reader, () => reader.text()) };
    }
    case PacketType.pingreq:
      return { type };
    case PacketType.disconnect: {
      const reason = version < 5 || reader.isDone ? Reason.success : reader.byte();
      const properties = reader.isDone ? NO_PROPERTIES : propertiesOf(reader, version, OF_DISCONNECT);
      return { type, reason, sessionExpiry: numberIn(properties, Property.sessionExpiry) };
    }
    default:
      return violation(`packet type ${type} is not accepted from a client`);
  }
}

function propertiesOf(reader: FieldReader, version: Version, allowed: readonly number[]): Properties {
  return version === 5 ? readProperties(reader, allowed) : NO_PROPERTIES;
}

function readId(reader: FieldReader): number {
  return reader.short() || violation("the packet identifier is 0");
}

function qosOf(bits: number): Qos {
  return (bits & 3) === 3 ? malformed("the QoS is 3") : (bits & 3) as Qos;
}

function readList<T>(reader: FieldReader, read: () => T): T[] {
  if (reader.isDone) violation("the packet has no topic filter");
  const list: T[] = [];
  while (!reader.isDone) if (list.push(read()) > FILTERS_MAX) tooMany(FILTERS_MAX, "topic filters");
  return list;
}

function readPublish(reader: FieldReader, first: number, version: Version): PublishPacket {
  const qos = qosOf(first >> 1);
  if (version > 3 && qos === 0 && (first & 8) !== 0) malformed("a message with QoS 0 is marked as a duplicate");
  const topic = reader.binary();
  const id = qos === 0 ? 0 : readId(reader);
  const properties = propertiesOf(reader, version, OF_PUBLISH);
  const hasProperties = properties !== NO_PROPERTIES;
  if (hasProperties) checkResponseTopic(properties);
  return {
    type: PacketType.publish,
    id,
    topic,
    payload: reader.take(reader.end - reader.at),
    properties: properties.forwarded,
    qos,
    retain: (first & 1) !== 0,
    isDuplicate: (first & 8) !== 0,
    lifetime: hasProperties ? numberIn(properties, Property.messageExpiry) : undefined,
    topicAlias: hasProperties ? numberIn(properties, Property.topicAlias) : undefined,
  };
}

function checkResponseTopic({ values }: Properties): void {
  const topic = values.get(Property.responseTopic);
  if (typeof topic === "string" && /^$|[+#]/.test(topic)) violation("the response topic is empty or has a wildcard");
}

function readAck(reader: FieldReader, type: AckPacket["type"], version: Version): AckPacket {
  const id = readId(reader);
  const reason = version < 5 || reader.isDone ? Reason.success : reader.byte();
  if (!reader.isDone) propertiesOf(reader, version, OF_ACK);
  return { type, id, reason };
}

function readSubscribe(reader: FieldReader, version: Version): SubscribePacket {
  const id = readId(reader);
  const properties = propertiesOf(reader, version, [Property.subscriptionIdentifier]);
  const identifier = positive(properties, Property.subscriptionIdentifier) ?? 0;
  const subscriptions = readList(reader, (): SubscriptionOptions => {
    const filter = reader.text();
    const options = reader.byte();
    if (options >> (version === 5 ? 6 : 2) !== 0) malformed("a subscription has reserved options");
    const retainHandling = options >> 4;
    if (retainHandling === 3) violation("the retain handling is 3");
    const [noLocal, retainAsPublished] = [(options & 4) !== 0, (options & 8) !== 0];
    if (noLocal && filter.startsWith("$share/")) violation("a shared subscription has the option No Local");
    return { filter, qos: qosOf(options), noLocal, retainAsPublished, retainHandling, identifier };
  });
  return { type: PacketType.subscribe, id, subscriptions };
}

function positive(properties: Properties, id: Parameters<typeof numberIn>[1]): number | undefined {
  const value = numberIn(properties, id);
  return value === 0 ? violation(`property ${id} is 0`) : value;
}

function versionOf(name: string, level: number): Version {
  if (name !== "MQTT" && name !== "MQIsdp") malformed("the protocol name is not MQTT");
  if (name === "MQTT" ? level === 4 || level === 5 : level === 3) return level as Version;
  throw new BadPacket(Reason.unsupportedVersion, `protocol level ${level} is unknown: use MQTT 3.1, 3.1.1 or 5.0`);
}

function readConnect(reader: FieldReader, onVersion?: (version: Version) => void): ConnectPacket {
  const [name, level] = [reader.text(), reader.byte()];
  const version = versionOf(name, level & ~BRIDGE_BIT);
  onVersion?.(version);
  const flags = reader.byte();
  const has = (bit: number) => (flags & bit) !== 0;
  if (version > 3 && (has(0x01) || (!has(0x04) && has(0x38)))) malformed(`CONNECT has the invalid flags ${flags}`);
  if (version === 4 && has(0x40) && !has(0x80)) malformed("CONNECT has a password but no user name");
  const keepAlive = reader.short();
  const properties = propertiesOf(reader, version, OF_CONNECT);
  const cleanStart = has(0x02);
  // In MQTT 3.1 the packet's length takes precedence over the flags of the credentials.
  const hasField = (bit: number) => has(bit) && (version > 3 || !reader.isDone);
  return {
    type: PacketType.connect,
    version,
    isBridge: (level & BRIDGE_BIT) !== 0,
    ...hasBridgeProperty(properties) && { keepsOrder: true },
    cleanStart,
    keepAlive,
    clientId: reader.text(),
    will: has(0x04) ? readWill(reader, flags, version) : undefined,
    user: hasField(0x80) ? reader.text() : "",
    ...passwordOf(hasField(0x40) ? reader.binary() : NOTHING),
    sessionExpiry: version < 5 && !cleanStart ? NEVER_EXPIRES : numberIn(properties, Property.sessionExpiry) ?? 0,
    receiveMaximum: positive(properties, Property.receiveMaximum) ?? PACKET_ID_MAX,
    maxPacketSize: positive(properties, Property.maximumPacketSize) ?? Infinity,
    topicAliasMaximum: numberIn(properties, Property.topicAliasMaximum) ?? 0,
    takesReasonStrings: version === 5 && numberIn(properties, Property.requestProblemInformation) !== 0,
    hasAuthenticationMethod: properties.values.has(Property.authenticationMethod),
  };
}

function hasBridgeProperty({ forwarded }: Properties): boolean {
  return [...propertiesIn(forwarded)].some(([, value]) => Array.isArray(value) && value[0] === BRIDGE_PROPERTY);
}

function readWill(reader: FieldReader, flags: number, version: Version): ConnectPacket["will"] {
  const properties = propertiesOf(reader, version, OF_WILL);
  checkResponseTopic(properties);
  return {
    topic: reader.binary(),
    payload: reader.binary(),
    properties: properties.forwarded,
    qos: qosOf(flags >> 3),
    retain: (flags & 0x20) !== 0,
    lifetime: numberIn(properties, Property.messageExpiry),
    delay: numberIn(properties, Property.willDelay) ?? 0,
  };
}

/** A password is binary data. */
function passwordOf(bytes: Uint8Array): Pick<ConnectPacket, "password" | "passwordBytes"> {
  const password = textOf(bytes);
  return { password, ...(password.includes("\uFFFD") && { passwordBytes: bytes.slice() }) };
}
