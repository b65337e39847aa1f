/** Permission entries and well-known subjects. Strings have one character per byte. */
import { utf8 } from "../../wire/frames.ts";

/** The subject on which a client asks for its user, account and permissions. */
export const USER_INFO = "$SYS.REQ.USER.INFO";

/** The subject of auth callout requests, which carry credentials, and the prefix of their reply subjects. */
export const CALLOUT_SUBJECT = "$SYS.REQ.USER.AUTH";
export const CALLOUT_INBOX = "$SYS._INBOX.";

/** The prefix of JetStream requests that name no domain. */
export const JETSTREAM_API = "$JS.API.";

/** The parts of an entry `subject` or `subject queue`. */
export function splitEntry(entry: string): { readonly subject: string; readonly queue: string | undefined } {
  const [subject, queue] = entry.split(/[ \t\r\n]+/).filter((part) => part !== "");
  return { subject: subject ?? "", queue };
}

/** Converts configured entries to one character a byte, the form in which subjects from the wire are compared. */
export function wireEntries(entries: readonly string[] = []): string[] {
  return entries.map(utf8);
}
