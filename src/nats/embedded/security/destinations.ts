/** Checks the subjects in a message to which the server would send for its publisher, whom only this server knows. */
import { type ByteText, byteText, byteTextOf, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import { CLIENTS_ONLY_HEADER, destinationsOf, hasDestinations } from "../../../protocol/jetstream/destinations.ts";
import { isInbox, isInboxAt, MUTED, REPLY } from "../../../protocol/provenance.ts";
import { quoted, readable, utf8 } from "../../wire/frames.ts";
import type { Message } from "../messages/message.ts";
import { headerText, withHeader } from "../messages/header_lines.ts";
import type { Permissions } from "./permissions.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";
import { textMessage } from "../messages/text_message.ts";

const DOT = 46;
const UPPER_C = 67;
const UPPER_S = 83;

const SCHEDULE = /\n[ \t]*Nats-Schedule-(Target|Source)[ \t]*:[ \t]*([^ \t\r\n]+)/gi;

/** Returns the message to pass on, or why it is refused. */
export function checkDestinations(
  permissions: Permissions,
  message: Message,
  domainPrefix: ByteText,
): Message | ByteText {
  if (message.hasReply && !mayName(permissions, message, domainPrefix)) message.provenance ??= MUTED;
  // A stored schedule that a consumer delivers has been checked.
  const mayBeSchedule = message.headerSize > 0 && !message.isRenamed && !message.isServerReply;
  const refusal = mayBeSchedule ? refusalOfSchedule(permissions, headerText(message)) : undefined;
  if (refusal !== undefined || !message.hasReply) return refusal ?? message;
  if (!mayConfigure(message)) return message;
  const { buffer, subjectStart, subjectEnd, payload, payloadStart, headerSize, payloadEnd } = message;
  const named = destinationsOf(
    decodeText(buffer, subjectStart, subjectEnd),
    decodeText(payload, payloadStart + headerSize, payloadEnd),
  );
  if (named === undefined) return message;
  const [subject, deadLetter] = [byteTextOf(named.subject), byteTextOf(named.deadLetter)];
  if (deadLetter !== "") {
    if (!permissions.mayPublishToAll(deadLetter, domainPrefix)) return notWritable(deadLetter);
    const denied = named.filters.map((filter) => byteTextOf(filter)).find((filter) => permissions.deniesSome(filter));
    if (denied !== undefined) {
      return byteText`${notReadable(denied)}: give the consumer a filter without denied subjects`;
    }
  }
  if (subject === "" || isInbox(subject) || permissions.mayPublishToAll(subject, domainPrefix)) return message;
  // Who may create streams sets up the deliveries of others.
  const isForOthers = permissions.mayPublishTo(byteTextOf(named.streamCreation), domainPrefix);
  const reachesClients = !subject.startsWith("$MQTT.") && (isForOthers || permissions.mayListen(subject));
  return reachesClients ? withHeader(message, utf8(`${CLIENTS_ONLY_HEADER}: true`)) : notWritable(subject);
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

/** Returns the reply to a refused request. It is the API's, because a client relates no `-ERR` for another subject to it. */
export function refusalReply(request: Message, refusal: ByteText): Message {
  const error = { code: 403, err_code: 10003, description: readable(refusal) };
  return Object.assign(textMessage(request.replyText, utf8(JSON.stringify({ error }))), { provenance: REPLY });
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

/** This runs for every request. Each subject that configures has the token `CONSUMER` or `STREAM`. */
function mayConfigure(message: Message): boolean {
  const { buffer, subjectStart, subjectEnd } = message;
  for (let at = subjectStart; at < subjectEnd - 1; at++) {
    const next = buffer[at] === DOT ? buffer[at + 1] : 0;
    if (next === UPPER_C || next === UPPER_S) return hasDestinations(message.subjectText);
  }
  return false;
}
