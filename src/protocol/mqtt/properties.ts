/** The properties of MQTT 5. */
import { joined } from "../bytes/bytes.ts";
import { FieldReader, malformed, NOTHING, prefixed, tooMany, varintBytes, violation } from "./fields.ts";

export const Property = {
  payloadFormat: 0x01,
  messageExpiry: 0x02,
  contentType: 0x03,
  responseTopic: 0x08,
  correlationData: 0x09,
  subscriptionIdentifier: 0x0b,
  sessionExpiry: 0x11,
  assignedClientId: 0x12,
  serverKeepAlive: 0x13,
  authenticationMethod: 0x15,
  authenticationData: 0x16,
  requestProblemInformation: 0x17,
  willDelay: 0x18,
  requestResponseInformation: 0x19,
  responseInformation: 0x1a,
  serverReference: 0x1c,
  reasonString: 0x1f,
  receiveMaximum: 0x21,
  topicAliasMaximum: 0x22,
  topicAlias: 0x23,
  maximumQos: 0x24,
  retainAvailable: 0x25,
  userProperty: 0x26,
  maximumPacketSize: 0x27,
  wildcardsAvailable: 0x28,
  identifiersAvailable: 0x29,
  sharingAvailable: 0x2a,
} as const;

export type PropertyId = typeof Property[keyof typeof Property];
export type PropertyValue = number | string | Uint8Array | readonly [name: string, value: string];

type Format = "flag" | "short" | "long" | "varint" | "text" | "binary" | "pair";

const FORMATS: ReadonlyMap<number, Format> = new Map([
  [Property.payloadFormat, "flag"],
  [Property.messageExpiry, "long"],
  [Property.contentType, "text"],
  [Property.responseTopic, "text"],
  [Property.correlationData, "binary"],
  [Property.subscriptionIdentifier, "varint"],
  [Property.sessionExpiry, "long"],
  [Property.assignedClientId, "text"],
  [Property.serverKeepAlive, "short"],
  [Property.authenticationMethod, "text"],
  [Property.authenticationData, "binary"],
  [Property.requestProblemInformation, "flag"],
  [Property.willDelay, "long"],
  [Property.requestResponseInformation, "flag"],
  [Property.serverReference, "text"],
  [Property.reasonString, "text"],
  [Property.receiveMaximum, "short"],
  [Property.topicAliasMaximum, "short"],
  [Property.topicAlias, "short"],
  [Property.maximumQos, "flag"],
  [Property.userProperty, "pair"],
  [Property.maximumPacketSize, "long"],
  [Property.responseInformation, "text"],
  [Property.retainAvailable, "flag"],
  [Property.wildcardsAvailable, "flag"],
  [Property.identifiersAvailable, "flag"],
  [Property.sharingAvailable, "flag"],
]);

/** The properties that a server passes on unchanged, and in their order. */
export const FORWARDED: readonly number[] = [
  Property.payloadFormat,
  Property.contentType,
  Property.responseTopic,
  Property.correlationData,
  Property.userProperty,
];

/** Per packet. It does not apply to stored messages, nor to the headers of NATS messages. */
const PROPERTIES_MAX = 10_000;

/** The properties of one packet. */
export interface Properties {
  /** Without the user properties. */
  readonly values: ReadonlyMap<number, PropertyValue>;
  /** The encoding of those in {@link FORWARDED}. */
  readonly forwarded: Uint8Array;
}

export const NO_PROPERTIES: Properties = { values: new Map(), forwarded: NOTHING };

/** Reads a packet's properties with their length. Every packet may have user properties. Throws BadPacket. */
export function readProperties(packet: FieldReader, allowed: readonly number[]): Properties {
  const reader = new FieldReader(packet.take(packet.varint()));
  if (reader.isDone) return NO_PROPERTIES;
  const values = new Map<number, PropertyValue>();
  const forwarded = new Uint8Array(reader.end);
  let length = 0;
  for (let count = 1; !reader.isDone; count++) {
    if (count > PROPERTIES_MAX) tooMany(PROPERTIES_MAX, "properties");
    const start = reader.at;
    const id = reader.byte();
    if (id !== Property.userProperty && !allowed.includes(id)) malformed(`property ${id} is invalid in this packet`);
    if (values.has(id)) violation(`property ${id} is given twice`);
    const value = readValue(reader, id);
    if (id !== Property.userProperty) values.set(id, value);
    if (!FORWARDED.includes(id)) continue;
    forwarded.set(reader.bytes.subarray(start, reader.at), length);
    length += reader.at - start;
  }
  return { values, forwarded: forwarded.subarray(0, length) };
}

/** Yields encoded properties in their order. Throws BadPacket. */
export function* propertiesIn(bytes: Uint8Array): Iterable<readonly [id: number, value: PropertyValue]> {
  for (const reader = new FieldReader(bytes); !reader.isDone;) {
    const id = reader.byte();
    yield [id, readValue(reader, id)];
  }
}

/** Returns a copy of encoded properties without the user properties whose name matches. Throws BadPacket. */
export function withoutUserProperties(bytes: Uint8Array, names: RegExp): Uint8Array {
  const kept = new Uint8Array(bytes.length);
  let length = 0;
  for (const reader = new FieldReader(bytes); !reader.isDone;) {
    const start = reader.at;
    const value = readValue(reader, reader.byte());
    if (Array.isArray(value) && names.test(value[0])) continue;
    kept.set(bytes.subarray(start, reader.at), length);
    length += reader.at - start;
  }
  return length === kept.length ? kept : kept.slice(0, length);
}

/** Throws BadPacket unless the bytes are encoded properties. */
export function checkProperties(bytes: Uint8Array): void {
  for (const reader = new FieldReader(bytes); !reader.isDone;) readValue(reader, reader.byte());
}

function readValue(reader: FieldReader, id: number): PropertyValue {
  const format = FORMATS.get(id) ?? malformed(`property ${id} is unknown`);
  if (format === "pair") return [reader.text(), reader.text()];
  if (format !== "flag") return reader[format]();
  const value = reader.byte();
  return value > 1 ? violation(`property ${id} is neither 0 nor 1`) : value;
}

export function numberIn({ values }: Properties, id: PropertyId): number | undefined {
  const value = values.get(id);
  return typeof value === "number" ? value : undefined;
}

export type PropertyList = readonly (readonly [id: PropertyId, value: PropertyValue | undefined])[];

/** Encodes the properties that have a value, without their length. */
export function encodeProperties(list: PropertyList): Uint8Array {
  return joined(list.flatMap(([id, value]) => value === undefined ? [] : [Uint8Array.of(id), ...fieldsOf(id, value)]));
}

function fieldsOf(id: PropertyId, value: PropertyValue): Uint8Array[] {
  if (typeof value === "string" || value instanceof Uint8Array) return [prefixed(value)];
  if (typeof value !== "number") return value.map(prefixed);
  const format = FORMATS.get(id);
  if (format === "varint") return [varintBytes(value)];
  const bytes = Uint8Array.of(value >>> 24, value >>> 16, value >>> 8, value);
  return [bytes.subarray(format === "long" ? 0 : format === "short" ? 2 : 3)];
}
