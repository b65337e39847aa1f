/** Checks the subjects in a message to which the server would send for its publisher, whom only this server knows. */
import { type ByteText, byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import { CLIENTS_ONLY_HEADER, destinationsOf, hasDestinations } from "../../../protocol/jetstream/destinations.ts";
import { isInbox, isInboxAt, MUTED } from "../../../protocol/provenance.ts";
import { utf8 } from "../../wire/frames.ts";
import type { Message } from "../messages/message.ts";
import { withHeader } from "../messages/header_lines.ts";
import type { Permissions } from "./permissions.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";

const DOT = 46;
const UPPER_C = 67;
const UPPER_S = 83;

/** Returns the message to pass on, or the destination for which it is refused. */
export function checkDestinations(
  permissions: Permissions,
  message: Message,
  domainPrefix: ByteText,
): Message | ByteText {
  if (!message.hasReply) return message;
  if (message.provenance === undefined && !mayName(permissions, message, domainPrefix)) message.provenance = MUTED;
  if (!mayConfigure(message)) return message;
  const { buffer, subjectStart, subjectEnd, payload, payloadStart, headerSize, payloadEnd } = message;
  const named = destinationsOf(
    decodeText(buffer, subjectStart, subjectEnd),
    decodeText(payload, payloadStart + headerSize, payloadEnd),
  );
  if (named === undefined) return message;
  const [subject, deadLetter] = [byteTextOf(named.subject), byteTextOf(named.deadLetter)];
  if (deadLetter !== "" && !permissions.mayPublishToAll(deadLetter, domainPrefix)) return deadLetter;
  if (subject === "" || isInbox(subject) || permissions.mayPublishToAll(subject, domainPrefix)) return message;
  // Who may create streams sets up the deliveries of others.
  const isForOthers = permissions.mayPublishTo(byteTextOf(named.streamCreation), domainPrefix);
  const reachesClients = !subject.startsWith("$MQTT.") && (isForOthers || permissions.mayListen(subject));
  return reachesClients ? withHeader(message, utf8(`${CLIENTS_ONLY_HEADER}: true`)) : subject;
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
