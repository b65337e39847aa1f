/**
 * Converts between MQTT's properties and NATS's headers. A user property is a header, the response topic is the reply
 * subject, and three other properties have a header each.
 */
import { Buffer } from "node:buffer";
import { base64Of } from "../bytes.ts";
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

const encoder = new TextEncoder();

/** What a NATS message has besides its subject and payload. Both may be empty. */
export interface NatsParts {
  readonly reply: string;
  readonly headers: Uint8Array;
}

const NO_PARTS: NatsParts = { reply: "", headers: NOTHING };

/** Returns a copy of a client's properties without those that only a server may set. */
export function withoutVouched(properties: Uint8Array): Uint8Array {
  return properties.length === 0 ? NOTHING : withoutUserProperties(properties, VOUCHED);
}

/** `id` becomes the `Nats-Msg-Id`, unless a user property has that name. */
export function toNats({ properties }: MqttMessage, id?: string): NatsParts {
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
  return { reply: responseSubjectOf(properties) ?? "", headers: block };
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

/** Returns the encoded properties of a NATS message. Headers that are no MQTT strings are left out. */
export function fromNats({ reply, headers }: NatsParts): Uint8Array {
  if (reply === "" && headers.length === 0) return NOTHING;
  const single = new Map<PropertyId, PropertyValue | undefined>();
  const pairs: (readonly [PropertyId, PropertyValue])[] = [];
  if (reply !== "" && !isReservedSubject(reply)) single.set(Property.responseTopic, topicOfSubject(reply));
  for (const line of linesOf(headers)) {
    const colon = line.indexOf(":");
    if (colon <= 0) continue;
    const [name, value] = [line.slice(0, colon), line.slice(colon + 1).trim()];
    if (name === CONTENT_TYPE) single.set(Property.contentType, value);
    else if (name === CORRELATION_DATA) single.set(Property.correlationData, Buffer.from(value, "base64"));
    else if (name === PAYLOAD_FORMAT) single.set(Property.payloadFormat, Number(value === "1"));
    else pairs.push([Property.userProperty, [name, value]]);
  }
  return encodeProperties([...single, ...pairs]);
}

/** Yields the lines after the status line. */
function* linesOf(headers: Uint8Array): Iterable<string> {
  for (
    let start = headers.indexOf(10) + 1, end;
    start > 0 && (end = headers.indexOf(10, start)) >= 0;
    start = end + 1
  ) {
    const line = headers.subarray(start, end);
    if (line.length <= FIELD_MAX && isText(line)) yield textOf(line);
  }
}
