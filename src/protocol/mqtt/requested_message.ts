/** Reads the message for which a NATS publisher asks for QoS 1. Three headers are options, and the others properties. */
import { bytesOf, type ByteText, byteTextIn } from "../bytes/byte_text.ts";
import { isText, textOf } from "./fields.ts";
import { fromNats, REPLY_MAX } from "./nats_messages.ts";
import type { MqttMessage } from "./requests.ts";
import { subjectOfTopic } from "./topics.ts";

const OPTION = /\nMqtt-(Retain|Message-Expiry|Response-Topic):([^\n]*)/g;

/** Returns the message, or why its headers are invalid. */
export function requestedMessage(subject: string, headers: Uint8Array, payload: Uint8Array): MqttMessage | string {
  const options = new Map<string, string>();
  const others = byteTextIn(headers).replace(OPTION, (_, name: string, value: ByteText) => {
    const bytes = bytesOf(value);
    options.set(name, isText(bytes) ? textOf(bytes).trim() : "");
    return "";
  });
  const refusal = (name: string, wanted: string) =>
    `the header Mqtt-${name} is ${JSON.stringify(options.get(name)?.slice(0, 80))}: use ${wanted}`;
  const [retain = "false", expiry, topic] = ["Retain", "Message-Expiry", "Response-Topic"].map((each) =>
    options.get(each)
  );
  if (retain !== "true" && retain !== "false") return refusal("Retain", "true or false");
  if (expiry !== undefined && !/^[1-9]\d{0,8}$/.test(expiry)) {
    return refusal("Message-Expiry", "a positive number of seconds");
  }
  const reply = topic === undefined ? "" : topic.length > REPLY_MAX ? undefined : subjectOfTopic(topic);
  if (reply === undefined) {
    return refusal("Response-Topic", `a topic without wildcards, of at most ${REPLY_MAX} characters`);
  }
  const properties = fromNats({ reply, headers: bytesOf(others as ByteText) });
  return {
    subject,
    payload,
    properties,
    qos: 1,
    retain: retain === "true",
    lifetime: expiry === undefined ? undefined : Number(expiry),
  };
}
