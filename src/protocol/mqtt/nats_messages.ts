/**
 * Converts between MQTT's properties and NATS's headers. A user property is a header, the response topic is the reply
 * subject, and three other properties have a header each.
 */
import { Buffer } from "node:buffer";
import { base64Of, copyBytes, joined, sameBytes } from "../bytes/bytes.ts";
import type { Offset } from "../units.ts";
import { isText, NOTHING, textOf } from "./fields.ts";
import {
  encodeProperties,
  propertiesIn,
  Property,
  type PropertyId,
  type PropertyValue,
  withoutUserProperties,
} from "./properties.ts";
import type { MqttMessage } from "./requests.ts";
import { isReservedSubject, subjectOfTopic, topicOfSubject } from "./topics.ts";
import { MUTED, type Provenance } from "../provenance.ts";

const CONTENT_TYPE = "Content-Type";
const CORRELATION_DATA = "Mqtt-Correlation-Data";
const PAYLOAD_FORMAT = "Mqtt-Payload-Format";
/** Headers that a server vouches for, or that would make it act beyond storing this one message. */
const WITHHELD = /^Nats-(Request-Info$|Trace-|Batch-)/i;
/** A subscriber trusts this property, and may ignore case and white space in its name. */
const VOUCHED = /^\s*Nats-Request-Info\s*$/i;
const FIELD_MAX = 0xffff;
/** A longer reply subject would not fit into a default control line. */
export const REPLY_MAX = 1_024;
const LF = 10;
const COLON = 58;

const encoder = new TextEncoder();

/** The headers that stand for a property other than a user property. */
const OWN_HEADERS = [
  { name: encoder.encode(CONTENT_TYPE), id: Property.contentType },
  { name: encoder.encode(CORRELATION_DATA), id: Property.correlationData },
  { name: encoder.encode(PAYLOAD_FORMAT), id: Property.payloadFormat },
];

/** What a NATS message has besides its subject and payload. Both may be empty. */
export interface NatsParts {
  readonly reply: string;
  readonly headers: Uint8Array;
  readonly provenance?: Provenance | undefined;
}

const NO_PARTS: NatsParts = { reply: "", headers: NOTHING };

/** Returns a copy of a client's properties without those that only a server may set. */
export function withoutVouched(properties: Uint8Array): Uint8Array {
  return properties.length === 0 ? NOTHING : withoutUserProperties(properties, VOUCHED);
}

/** `id` becomes the `Nats-Msg-Id`, unless a user property has that name. */
export function toNats({ properties, awaitsServer }: MqttMessage, id?: string): NatsParts {
  if (properties.length === 0 && id === undefined) return NO_PARTS;
  const headers: (readonly [string, string])[] = [];
  for (const [property, value] of propertiesIn(properties)) {
    if (value instanceof Uint8Array) headers.push([CORRELATION_DATA, base64Of(value)]);
    else if (typeof value === "number") headers.push([PAYLOAD_FORMAT, String(value)]);
    else if (property === Property.contentType) headers.push([CONTENT_TYPE, String(value)]);
    else if (typeof value !== "string" && value[0] !== "" && !WITHHELD.test(value[0])) headers.push(value);
  }
  if (id !== undefined && !headers.some(([name]) => name === "Nats-Msg-Id")) headers.push(["Nats-Msg-Id", id]);
  const lines = headers.map(([name, value]) =>
    `${name.replace(/[^!-9;-~]+/g, encodeURIComponent)}: ${value.replace(/[\r\n]+/g, encodeURIComponent)}\r\n`
  );
  const block = lines.length === 0 ? NOTHING : encoder.encode(`NATS/1.0\r\n${lines.join("")}\r\n`);
  const reply = responseSubjectOf(properties) ?? "";
  return { reply, headers: block, ...(reply !== "" && awaitsServer !== true && { provenance: MUTED }) };
}

/** Returns the subject of the response topic, unless a NATS client could not name it as a reply subject either. */
export function responseSubjectOf(properties: Uint8Array): string | undefined {
  for (const [property, value] of propertiesIn(properties)) {
    if (property !== Property.responseTopic) continue;
    const subject = subjectOfTopic(String(value));
    const isUsable = subject !== undefined && encoder.encode(subject).length <= REPLY_MAX &&
      !isReservedSubject(subject) && !subject.startsWith("_R_.");
    return isUsable ? subject : undefined;
  }
}

/**
 * Returns the encoded properties of a NATS message. Headers that are no MQTT strings are left out. A message can have
 * hundreds of thousands, so they are copied as bytes.
 */
export function fromNats({ reply, headers }: NatsParts): Uint8Array {
  if (reply === "" && headers.length === 0) return NOTHING;
  const single = new Map<PropertyId, PropertyValue | undefined>();
  if (reply !== "" && !isReservedSubject(reply)) single.set(Property.responseTopic, topicOfSubject(reply));
  const isAllText = isText(headers);
  const values = new Map<PropertyId, readonly [start: Offset, end: Offset]>();
  // The shortest line has three bytes, and its property six.
  const pairs = new Uint8Array(2 * headers.length);
  let length = 0;
  for (
    let start = headers.indexOf(LF) + 1, end;
    start > 0 && (end = headers.indexOf(LF, start)) >= 0;
    start = end + 1
  ) {
    let colon = start;
    while (colon < end && headers[colon] !== COLON) colon++;
    if (colon === start || colon === end || end - start > FIELD_MAX) continue;
    if (!isAllText && !isText(headers.subarray(start, end))) continue;
    let [from, to] = [colon + 1, end];
    while (from < to && isBlank(headers[from])) from++;
    while (from < to && isBlank(headers[to - 1])) to--;
    const own = OWN_HEADERS.find(({ name }) => sameBytes(name, 0, name.length, headers, start, colon));
    if (own !== undefined) values.set(own.id, [from, to]);
    else {
      pairs[length] = Property.userProperty;
      length = putField(headers, from, to, pairs, putField(headers, start, colon, pairs, length + 1));
    }
  }
  for (const [id, [from, to]] of values) single.set(id, ownValue(id, textOf(headers.subarray(from, to))));
  return joined([encodeProperties([...single]), pairs.subarray(0, length)]);
}

function ownValue(id: PropertyId, text: string): PropertyValue {
  if (id === Property.correlationData) return Buffer.from(text, "base64");
  return id === Property.payloadFormat ? Number(text === "1") : text;
}

function isBlank(byte = 0): boolean {
  return byte === 32 || (byte >= 9 && byte <= 13);
}

/** Writes `from[start, end)` with its length, and returns the offset after it. */
function putField(from: Uint8Array, start: Offset, end: Offset, into: Uint8Array, at: Offset): Offset {
  into[at] = (end - start) >> 8;
  into[at + 1] = end - start;
  return copyBytes(from, start, end, into, at + 2);
}
