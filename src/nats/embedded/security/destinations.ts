/** Checks the subjects in a message to which the server would send for its publisher, whom only this server knows. */
import { type ByteText, byteText, byteTextOf, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import { CLIENTS_ONLY_HEADER, destinationsOf, hasDestinations } from "../../../protocol/jetstream/destinations.ts";
import { isInbox, isInboxAt, MUTED } from "../../../protocol/provenance.ts";
import { MQTT_FEED } from "../../../protocol/mqtt_names.ts";
import { ACCOUNT, ALL_LINKS, type Reach, reachText, type Zone } from "../../../protocol/reach.ts";
import { JETSTREAM_API } from "../subjects/mod.ts";
import { quoted, utf8 } from "../../wire/frames.ts";
import type { Message } from "../messages/message.ts";
import { headerText, withHeader } from "../messages/header_lines.ts";
import type { Permissions } from "./permissions.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";

const DOT = 46;
const UPPER_C = 67;
const UPPER_D = 68;
const UPPER_S = 83;

const SCHEDULE = /\n[ \t]*Nats-Schedule-(Target|Source)[ \t]*:[ \t]*([^ \t\r\n]+)/gi;

export interface Requester {
  /** `undefined` if it is not restricted. */
  readonly permissions: Permissions | undefined;
  readonly domainPrefix: ByteText;
  /** The zone beyond its connection, if it is another server. */
  readonly link?: Zone;
}

/** Returns the message to pass on, or why it is refused. */
export function checkDestinations(requester: Requester, message: Message): Message | ByteText {
  const { permissions, domainPrefix, link } = requester;
  if (permissions !== undefined) {
    if (message.hasReply && !mayName(permissions, message, domainPrefix)) message.provenance ??= MUTED;
    // A stored schedule that a consumer delivers has been checked.
    const mayBeSchedule = message.headerSize > 0 && !message.isRenamed && !message.isServerReply;
    const refusal = mayBeSchedule ? refusalOfSchedule(permissions, headerText(message)) : undefined;
    if (refusal !== undefined) return refusal;
  }
  if (!message.hasReply || !mayBeApiRequest(message)) return message;
  permissions?.requests?.add(message);
  if (!hasDestinations(message.subjectText)) return message;
  const granted = permissions && reachOf({ ...requester, permissions }, message);
  if (typeof granted === "string") return granted;
  // What a server beyond the connection has granted for all of its links is, from here, this link.
  const isLimited = link !== undefined && headerText(message).includes(CLIENTS_ONLY_HEADER);
  const zones = granted ?? (isLimited ? [ACCOUNT, link] : undefined);
  return zones === undefined ? message : withHeader(message, utf8(`${CLIENTS_ONLY_HEADER}: ${reachText(zones)}`));
}

/** Returns the reach of the destination in a request that configures a consumer or stream, or why it is refused. */
function reachOf(requester: Requester & { readonly permissions: Permissions }, request: Message): Reach | ByteText {
  const { permissions, domainPrefix, link } = requester;
  const { buffer, subjectStart, subjectEnd, payload, payloadStart, headerSize, payloadEnd } = request;
  const named = destinationsOf(
    decodeText(buffer, subjectStart, subjectEnd),
    decodeText(payload, payloadStart + headerSize, payloadEnd),
  );
  if (named === undefined) return undefined;
  const [subject, deadLetter] = [byteTextOf(named.subject), byteTextOf(named.deadLetter)];
  const filters = named.filters.map((filter) => byteTextOf(filter));
  const mayPublish = (to: ByteText) => permissions.mayPublishToAll(to, domainPrefix);
  // Between servers, the subjects without the domain do not cross, so a permission for them grants nothing.
  const administers = (api: ByteText) =>
    mayPublish(byteText`${api}STREAM.UPDATE.*`) &&
    (link === undefined || permissions.mayPublishToAll(byteText`${api}STREAM.UPDATE.*`, NO_BYTES));
  const isAdministrator = administers(byteTextOf(named.api));

  if (deadLetter !== "") {
    const isWritable = mayPublish(deadLetter) || (isAdministrator && !permissions.deniesPublishing(deadLetter));
    if (!isWritable) return notWritable(deadLetter);
    const denied = filters.find((filter) => permissions.deniesSome(filter));
    if (denied !== undefined) {
      return byteText`${notReadable(denied)}: give the consumer a filter without denied subjects`;
    }
  }
  if (named.isOrdered && filters.every((filter) => permissions.deniesAll(filter))) {
    return byteText`Permissions Violation: the subjects of this consumer are denied to this user`;
  }
  if (named.isOrdered && permissions.requests?.takeGap(filters) === true) {
    return byteText`Permissions Violation: a subject of this consumer is denied to this user: give it a narrower filter`;
  }
  if (subject === "" || isInbox(subject) || mayPublish(subject)) return undefined;

  // A feed publishes each message under its stored subject.
  const isDenied = [subject, ...subject === MQTT_FEED ? filters : []].some((to) => permissions.deniesPublishing(to));
  const isListener = permissions.mayListen(subject);
  const zones = isAdministrator && !isDenied ? [ACCOUNT] : [];
  if (zones.length === 0) {
    const isForbidden = !isListener && (isDenied || permissions.deniesSome(subject));
    if (isForbidden || subject.startsWith("$MQTT.")) return notWritable(subject);
  }
  if (link !== undefined) return isListener ? [...zones, link] : zones;
  const ownApis = domainPrefix === "" ? [JETSTREAM_API] : [JETSTREAM_API, domainPrefix];
  return !isDenied && ownApis.some(administers) ? [...zones, ALL_LINKS] : zones;
}

/** A schedule in these headers writes to its target, and can copy from its source. */
export function refusalOfSchedule(permissions: Permissions, headers: ByteText): ByteText | undefined {
  for (const [, role, named] of headers.matchAll(SCHEDULE)) {
    const subject = named as ByteText;
    if (role?.toLowerCase() === "source") {
      if (permissions.deniesSome(subject)) return notReadable(subject);
    } else if (subject.startsWith("$JS.") || !permissions.mayPublishToAll(subject, NO_BYTES)) {
      return notWritable(subject);
    }
  }
}

function notWritable(subject: ByteText): ByteText {
  return byteText`the user may not publish to ${quoted(subject)}, where this request would send messages`;
}

function notReadable(pattern: ByteText): ByteText {
  return byteText`the user may not read all of ${quoted(pattern)}, which this request would copy`;
}

function mayName(permissions: Permissions, message: Message, domainPrefix: ByteText): boolean {
  const { buffer, replyStart, replyEnd } = message;
  // A consumer's delivery from another server has that server's reply subject.
  if (message.isRenamed || isInboxAt(buffer, replyStart, replyEnd)) return true;
  const subject = message.replyText;
  return permissions.mayListen(subject) || permissions.mayPublishToAll(subject, domainPrefix);
}

/** This runs for every request. Those that matter here have the token `CONSUMER`, `DIRECT` or `STREAM`. */
function mayBeApiRequest({ buffer, subjectStart, subjectEnd }: Message): boolean {
  for (let at = subjectStart; at < subjectEnd - 1; at++) {
    const next = buffer[at] === DOT ? buffer[at + 1] : 0;
    if (next === UPPER_C || next === UPPER_D || next === UPPER_S) return true;
  }
  return false;
}
