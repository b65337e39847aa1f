/** What a client may publish, subscribe to and receive: the permissions and limits of its user, in terms of topics. */
import { bytesOf, type ByteText, byteTextIn, byteTextOf, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import {
  type Content,
  type Delivery,
  isBridgeState,
  isBrokerPattern,
  isReservedSubject,
  type MqttMessage,
  parseFilter,
  Reason,
  REPLY_MAX,
  responseSubjectOf,
  textOf,
  toNats,
  withoutVouched,
} from "../../../protocol/mqtt/mod.ts";
import type { Client } from "../clients/mod.ts";
import type { Name, Names } from "./names.ts";
import { refusalOfSchedule } from "../security/mod.ts";

/** What a protocol line has besides its subject and reply subject. */
const LINE_OVERHEAD = 64;
const SUBJECT_MAX_FLOOR = 256;
/** Stands for the longest `Nats-Msg-Id` that the broker adds. */
const LONGEST_ID = "x".repeat(48);
/** A property grows by at most this factor as a header. */
const HEADER_GROWTH = 16;

export interface Refusal {
  readonly reason: number;
  readonly text: string;
  /** Set if a message is refused. */
  readonly topic?: string;
}

type User = Pick<Client, "permissions" | "account" | "limits" | "server">;

/** Returns a copy of the content under its mapped subject, or why the user may not publish it. */
export function admitMessage(user: User, names: Names, name: Name, content: Content): MqttMessage | Refusal {
  const { map } = user.account;
  const mapped = map === undefined ? name : names.ofSubjectBytes(bytesOf(map(name.byteText)));
  if (mapped === undefined) return refusal(Reason.invalidTopic, name, "is mapped to a subject that has no topic");
  if (mapped.bytes.length > subjectMaxOf(user)) {
    return refusal(Reason.invalidTopic, name, "is too long: raise max_control_line");
  }
  if (isReservedSubject(mapped.subject) && !isBridgeState(mapped.subject)) {
    return refusal(Reason.notAuthorized, name, "is reserved");
  }
  const { permissions } = user;
  if (
    permissions?.mayPublishTo(mapped.byteText, NO_BYTES, user.server.memory) === false &&
    !permissions.mayReply(mapped.byteText)
  ) {
    return refusal(Reason.notAuthorized, name, "is not among the user's publish permissions");
  }
  const { qos, retain, lifetime } = content;
  const properties = withoutVouched(content.properties);
  const message = { subject: mapped.subject, payload: content.payload.slice(), properties, qos, retain, lifetime };
  const headers = permissions === undefined || properties.length === 0 ? undefined : toNats(message).headers;
  const schedule = permissions && headers && refusalOfSchedule(permissions, byteTextIn(headers));
  if (schedule !== undefined) {
    return refusal(Reason.notAuthorized, name, `has a schedule: ${textOf(bytesOf(schedule))}`);
  }
  // A packet within the announced size must not end the connection, even if its properties grow as headers.
  return fits(message, user.limits.maxPayload) ? message : refusal(
    properties.length + message.payload.length > user.limits.maxPayload
      ? Reason.tooLarge
      : Reason.implementationSpecific,
    name,
    `has a message of more than ${user.limits.maxPayload} bytes with its headers: ${payloadRemedyOf(user)}`,
  );
}

/** Names the setting that limits the user's messages. */
export function payloadRemedyOf({ limits, server }: Pick<User, "limits" | "server">): string {
  return limits.maxPayload < server.limits.maxPayload
    ? "raise the payload limit of the user or its account"
    : "raise max_payload";
}

/** Whether the user may still publish a message that was admitted earlier. */
export function mayPublish({ permissions }: User, subject: string): boolean {
  return permissions?.mayPublishTo(byteTextOf(subject)) ?? true;
}

/** Returns why the user may not subscribe, if it may not. */
export function filterRefusal(user: User, filter: string): Refusal | undefined {
  const parsed = parseFilter(filter);
  const refuse = (reason: number, text: string) => ({ reason, text: `the filter ${shown(filter)} ${text}` });
  if (parsed === undefined) return refuse(Reason.invalidFilter, "is invalid");
  const pattern = byteTextOf(parsed.pattern);
  if (pattern.length + parsed.group.length > subjectMaxOf(user)) {
    return refuse(Reason.invalidFilter, "is too long: raise max_control_line");
  }
  const { maxSubTokens } = user.server.limits;
  if (maxSubTokens > 0 && pattern.split(".").length > maxSubTokens) {
    return refuse(Reason.notAuthorized, "has too many levels: raise max_sub_tokens");
  }
  if (isReservedSubject(parsed.pattern) && !isBrokerPattern(parsed.pattern)) {
    return refuse(Reason.notAuthorized, "is reserved");
  }
  return user.permissions?.maySubscribe(pattern, queueOf(parsed.group)) === false
    ? refuse(Reason.notAuthorized, "is not among the user's subscribe permissions")
    : undefined;
}

/** For a shared subscription: returns the patterns whose messages must go to another member. */
export function deniedIn(user: User, filter: string): string[] | undefined {
  const group = parseFilter(filter)?.group ?? "";
  if (group === "") return undefined;
  if (filterRefusal(user, filter) !== undefined) return [">"];
  return user.permissions?.deniedTo(queueOf(group)).map((pattern) => textOf(bytesOf(pattern))) ?? [];
}

/**
 * Whether the user may get a message. A session can come from another user or from earlier permissions, so the
 * subscription proves nothing. The user may then reply to the message.
 */
export function admitDelivery({ permissions }: User, name: Name, { group, message }: Delivery): boolean {
  if (permissions === undefined) return true;
  const queue = queueOf(group);
  if (!permissions.mayRead(name.byteText, queue)) return false;
  if (message.storedSubject !== undefined && permissions.denies(message.storedSubject, queue)) return false;
  const reply = permissions.rules.responses && responseSubjectOf(message.properties);
  if (reply !== undefined) permissions.allowReply(byteTextOf(reply));
  return true;
}

function queueOf(group: string): ByteText | undefined {
  return group === "" ? undefined : byteTextOf(group);
}

/** Another server would close the connection on which a longer line arrives. */
function subjectMaxOf({ limits }: User): number {
  return Math.max(SUBJECT_MAX_FLOOR, limits.maxControlLine - REPLY_MAX - LINE_OVERHEAD);
}

function fits(message: MqttMessage, maxPayload: number): boolean {
  const { payload, properties, qos } = message;
  if (payload.length + HEADER_GROWTH * (properties.length + LONGEST_ID.length) <= maxPayload) return true;
  return payload.length + toNats(message, qos === 2 ? LONGEST_ID : undefined).headers.length <= maxPayload;
}

function refusal(reason: number, { topic }: Name, text: string): Refusal {
  return { reason, text: `the topic ${shown(textOf(topic))} ${text}`, topic: textOf(topic) };
}

function shown(text: string): string {
  return JSON.stringify(text.length > SUBJECT_MAX_FLOOR ? `${text.slice(0, SUBJECT_MAX_FLOOR)}…` : text);
}
