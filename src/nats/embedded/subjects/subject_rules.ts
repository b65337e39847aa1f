/** Permission entries and well-known subjects. */
import { type ByteText, byteText, NO_BYTES, sliceBytes, splitBytes } from "../../../protocol/bytes/byte_text.ts";
import { utf8 } from "../../wire/frames.ts";

/** The subject on which a client asks for its user, account and permissions. */
export const USER_INFO = byteText`$SYS.REQ.USER.INFO`;

/** The subject of auth callout requests, which carry credentials, and the prefix of their reply subjects. */
export const CALLOUT_SUBJECT = byteText`$SYS.REQ.USER.AUTH`;
export const CALLOUT_INBOX = byteText`$SYS._INBOX.`;

/** The prefix of JetStream requests that name no domain. */
export const JETSTREAM_API = byteText`$JS.API.`;

/** KV and object store subjects, which clients prefix with the domain as they do API requests. */
export const BUCKETS = /^\$(KV|OBJ)\./;

export const ACKS = byteText`$JS.ACK.`;
const TOKENS_IN_DOMAIN = 12;

/** Returns the beginning of the ack subjects that name a domain. They also have one more token at their end. */
export function acksInDomain(domainPrefix: ByteText): ByteText {
  return byteText`${ACKS}${sliceBytes(domainPrefix, "$JS.".length, -".API.".length)}._.`;
}

/** Returns the form that a request, an ack or a bucket's subject has without the domain; `undefined` if it names none. */
export function withoutDomain(subject: ByteText, domainPrefix: ByteText): ByteText | undefined {
  if (domainPrefix === "") return undefined;
  const acks = acksInDomain(domainPrefix);
  if (subject.startsWith(acks) && subject.split(".").length === TOKENS_IN_DOMAIN) {
    return byteText`${ACKS}${sliceBytes(subject, acks.length, subject.lastIndexOf("."))}`;
  }
  if (!subject.startsWith(domainPrefix)) return undefined;
  const rest = sliceBytes(subject, domainPrefix.length);
  return BUCKETS.test(rest) ? rest : byteText`${JETSTREAM_API}${rest}`;
}

/** The parts of an entry `subject` or `subject queue`. */
export function splitEntry(entry: ByteText): { readonly subject: ByteText; readonly queue: ByteText | undefined } {
  const [subject, queue] = splitBytes(entry, /[ \t\r\n]+/).filter((part) => part !== "");
  return { subject: subject ?? NO_BYTES, queue };
}

/** Converts configured entries to one character a byte, the form in which subjects from the wire are compared. */
export function wireEntries(entries: readonly string[] = []): ByteText[] {
  return entries.map(utf8);
}
