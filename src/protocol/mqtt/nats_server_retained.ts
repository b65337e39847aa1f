/** Reads a retained message as nats-server stores it: with headers since version 2.10, and as JSON before. */
import { Buffer } from "node:buffer";
import { NOTHING, textOf } from "./fields.ts";
import type { Qos } from "./packets.ts";
import type { MqttMessage } from "./requests.ts";
import { isReservedSubject, subjectOfTopic, topicOfSubject } from "./topics.ts";

const SUBJECT_PREFIX = "$MQTT.rmsgs.";

interface Stored {
  readonly subject: string;
  readonly headers: Uint8Array;
  readonly data: Uint8Array;
}

/** An empty payload means that the topic's message was deleted. Returns `undefined` for anything unreadable. */
export function retainedOfNatsServer(stored: Stored): MqttMessage | undefined {
  const fields = withHeaders(stored) ?? asJson(stored.data);
  // The subject reflects the transforms of a source, which the topic does not.
  const own = stored.subject.startsWith(SUBJECT_PREFIX) ? stored.subject.slice(SUBJECT_PREFIX.length) : "";
  const subject = topicOfSubject(own) === undefined ? subjectOfTopic(fields?.topic ?? "") : own;
  if (fields === undefined || subject === undefined || isReservedSubject(subject)) return undefined;
  const qos = Math.min(2, fields.flags >> 1 & 3) as Qos;
  return { subject, payload: fields.payload, properties: NOTHING, qos, retain: true, lifetime: undefined };
}

interface Fields {
  readonly topic: string;
  /** Those of the PUBLISH. */
  readonly flags: number;
  readonly payload: Uint8Array;
}

function withHeaders({ headers, data }: Stored): Fields | undefined {
  const block = textOf(headers);
  const [, deleted, flags] = /^Nmqtt-RFlags: ?(-?)([0-9a-f]+)/im.exec(block) ?? [];
  const topic = /^Nmqtt-RTopic: ?(.*)/m.exec(block)?.[1] ?? "";
  return flags === undefined ? undefined : { topic, flags: parseInt(flags, 16), payload: deleted ? NOTHING : data };
}

function asJson(data: Uint8Array): Fields | undefined {
  try {
    const { topic = "", flags = 0, msg = "" } = JSON.parse(textOf(data));
    return { topic: String(topic), flags: Number(flags), payload: Buffer.from(String(msg), "base64") };
  } catch {
    return undefined;
  }
}
