/** The client's side of MQTT 5 and 3.1.1, for bridges: the packets that it sends, and those that only a server sends. */
import { BRIDGE_PROPERTY } from "../bridge_settings.ts";
import { joined } from "../bytes/bytes.ts";
import { decodePacket } from "./decode.ts";
import { FieldReader, NOTHING, prefixed, varintBytes, violation } from "./fields.ts";
import {
  type AckPacket,
  NEVER_EXPIRES,
  PACKET_ID_MAX,
  PacketType,
  type PublishPacket,
  type Qos,
  Reason,
  type Version,
} from "./packets.ts";
import {
  encodeProperties,
  NO_PROPERTIES,
  numberIn,
  type Properties,
  Property,
  type PropertyList,
  readProperties,
} from "./properties.ts";

export const PINGREQ: Uint8Array = Uint8Array.of(PacketType.pingreq << 4, 0);

/** A reason code of MQTT 5, and the server's reason string or an empty one. */
export interface Verdict {
  readonly reason: number;
  readonly text: string;
}

export interface Connack extends Verdict {
  readonly type: typeof PacketType.connack;
  readonly isPresent: boolean;
  readonly receiveMaximum: number;
  readonly maxQos: Qos;
  readonly maxPacketSize: number;
  readonly hasRetain: boolean;
  /** In seconds, if the server overrides what the client has asked for. */
  readonly keepAlive: number | undefined;
  readonly sessionExpiry: number | undefined;
}

export type ServerPacket =
  | Connack
  | PublishPacket
  | AckPacket & Verdict
  /** For one filter. */
  | { readonly type: typeof PacketType["suback" | "unsuback"]; readonly id: number } & Verdict
  | { readonly type: typeof PacketType.disconnect } & Verdict
  | { readonly type: typeof PacketType.pingresp };

export interface Login {
  readonly clientId: string;
  readonly user: string;
  readonly password: string;
  /** In seconds. */
  readonly keepAlive: number;
  readonly receiveMaximum: number;
  readonly maxPacketSize: number;
  /** It is retained, and has QoS 1. */
  readonly will?: { readonly topic: string; readonly payload: Uint8Array } | undefined;
}

const RETAINED_WILL = 0x04 | 0x08 | 0x20;
const ANY_PROPERTY: readonly number[] = Object.values(Property);
/** By the return code of MQTT 3.1.1. */
const CONNACK_REASONS = [0, Reason.unsupportedVersion, Reason.invalidClientId, Reason.unavailable, 0x86, 0x87];
/** No Local, Retain As Published, and retained messages for a new subscription only. */
const BRIDGE_OPTIONS = 0x04 | 0x08 | 0x10;

const REASON_NAMES: ReadonlyMap<number, string> = new Map([
  [0x80, "unspecified error"],
  [0x81, "malformed packet"],
  [0x82, "protocol error"],
  [0x83, "implementation specific error"],
  [0x84, "unsupported protocol version"],
  [0x85, "client identifier not valid"],
  [0x86, "bad user name or password"],
  [0x87, "not authorized"],
  [0x88, "server unavailable"],
  [0x89, "server busy"],
  [0x8a, "banned"],
  [0x8b, "server shutting down"],
  [0x8d, "keep alive timeout"],
  [0x8e, "session taken over"],
  [0x8f, "topic filter invalid"],
  [0x90, "topic name invalid"],
  [0x93, "receive maximum exceeded"],
  [0x95, "packet too large"],
  [0x96, "message rate too high"],
  [0x97, "quota exceeded"],
  [0x98, "administrative action"],
  [0x99, "payload format invalid"],
  [0x9a, "retain not supported"],
  [0x9b, "QoS not supported"],
  [0xa2, "wildcard subscriptions not supported"],
]);
const SHOWN_TEXT_MAX = 256;

/** For example `not authorized (0x87)`. The server's own text is a stranger's, so it is cut and quoted. */
export function verdictText({ reason, text }: Verdict): string {
  const name = `${REASON_NAMES.get(reason) ?? "reason"} (0x${reason.toString(16).toUpperCase().padStart(2, "0")})`;
  return text === "" ? name : `${name}, ${JSON.stringify(text.slice(0, SHOWN_TEXT_MAX))}`;
}

function packet(first: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const body = joined(parts);
  return joined([Uint8Array.of(first), varintBytes(body.length), body]);
}

function propertiesOf(version: Version, list: PropertyList): Uint8Array {
  const properties = encodeProperties(list);
  return version === 5 ? joined([varintBytes(properties.length), properties]) : NOTHING;
}

/** Asks for the client's session, and that it never expires. */
export function encodeConnect(version: Version, login: Login): Uint8Array {
  const { clientId, user, password, keepAlive, will } = login;
  // Before MQTT 5 a password needs a user name.
  const hasUser = user !== "" || (password !== "" && version < 5);
  const flags = (hasUser ? 0x80 : 0) | (password === "" ? 0 : 0x40) | (will === undefined ? 0 : RETAINED_WILL);
  return packet(
    PacketType.connect << 4,
    prefixed("MQTT"),
    Uint8Array.of(version, flags, keepAlive >> 8, keepAlive),
    propertiesOf(version, [
      [Property.sessionExpiry, NEVER_EXPIRES],
      [Property.receiveMaximum, login.receiveMaximum],
      [Property.maximumPacketSize, login.maxPacketSize],
      [Property.userProperty, [BRIDGE_PROPERTY, "1"]],
    ]),
    prefixed(clientId),
    ...will === undefined ? [] : [propertiesOf(version, []), prefixed(will.topic), prefixed(will.payload)],
    hasUser ? prefixed(user) : NOTHING,
    password === "" ? NOTHING : prefixed(password),
  );
}

export function encodeSubscribe(version: Version, id: number, filter: string, qos: Qos): Uint8Array {
  const options = Uint8Array.of(qos | (version === 5 ? BRIDGE_OPTIONS : 0));
  const head = [Uint8Array.of(id >> 8, id), propertiesOf(version, [])];
  return packet(PacketType.subscribe << 4 | 2, ...head, prefixed(filter), options);
}

export function encodeUnsubscribe(version: Version, id: number, filter: string): Uint8Array {
  const head = [Uint8Array.of(id >> 8, id), propertiesOf(version, [])];
  return packet(PacketType.unsubscribe << 4 | 2, ...head, prefixed(filter));
}

/** Decodes one complete packet. The byte arrays of a PUBLISH are views. Throws BadPacket. */
export function decodeServerPacket(bytes: Uint8Array, version: Version): ServerPacket {
  const reader = new FieldReader(bytes);
  const type = reader.byte() >> 4;
  reader.varint();
  const code = () => reader.isDone ? Reason.success : reader.byte();
  const properties = () => version < 5 || reader.isDone ? NO_PROPERTIES : readProperties(reader, ANY_PROPERTY);
  switch (type) {
    case PacketType.publish:
      return decodePacket(bytes, 0, bytes.length, version) as PublishPacket;
    case PacketType.connack:
      return connackOf(reader.byte(), reader.byte(), properties());
    case PacketType.puback:
    case PacketType.pubrec:
    case PacketType.pubrel:
    case PacketType.pubcomp:
      return { type, id: reader.short(), reason: code(), text: textIn(properties()) };
    case PacketType.suback:
    case PacketType.unsuback:
      return { type, id: reader.short(), text: textIn(properties()), reason: code() };
    case PacketType.disconnect:
      return { type, reason: code(), text: textIn(properties()) };
    case PacketType.pingresp:
      return { type };
    default:
      return violation(`packet type ${type} is not expected from a broker`);
  }
}

function textIn({ values }: Properties): string {
  return String(values.get(Property.reasonString) ?? "");
}

/** A server without MQTT 5 refuses that version with a return code of its own. */
function connackOf(flags: number, code: number, properties: Properties): Connack {
  return {
    type: PacketType.connack,
    reason: code >= Reason.unspecified ? code : CONNACK_REASONS[code] ?? Reason.unspecified,
    text: textIn(properties),
    isPresent: (flags & 1) !== 0,
    receiveMaximum: numberIn(properties, Property.receiveMaximum) || PACKET_ID_MAX,
    maxQos: (numberIn(properties, Property.maximumQos) ?? 2) as Qos,
    maxPacketSize: numberIn(properties, Property.maximumPacketSize) || Infinity,
    hasRetain: numberIn(properties, Property.retainAvailable) !== 0,
    keepAlive: numberIn(properties, Property.serverKeepAlive),
    sessionExpiry: numberIn(properties, Property.sessionExpiry),
  };
}
