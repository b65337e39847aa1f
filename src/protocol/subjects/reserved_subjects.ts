/** Subjects on which a server takes commands. The server must not publish to them, or read them, on a user's behalf. */
import { covers, overlap } from "./subjects.ts";

/** Admin commands and Raft traffic. No stream captures them. */
const PRIVATE_PREFIXES: readonly string[] = ["_STAN.admin.", "_STAN.raft."];

/** `_STAN.acks.` is absent: STAN clients receive their publish acks there. */
const SERVER_PREFIXES: readonly string[] = [
  ...PRIVATE_PREFIXES,
  ...["ft", "part", "discover", "pub", "sub", "unsub", "subclose", "close"].map((token) => `_STAN.${token}.`),
  "$SYS.",
];

/** `$JS.<domain>.API.$KV....` is a bucket's subject in another domain, not a command. */
const JETSTREAM_COMMAND = /^\$JS\.(ACK\.|FC\.|([^.]+\.)?API\.(?!\$))/;

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const PRIVATE_BYTES = PRIVATE_PREFIXES.map((prefix) => encoder.encode(prefix));
const SERVER_BYTES = SERVER_PREFIXES.map((prefix) => encoder.encode(prefix));
const JETSTREAM_BYTES = encoder.encode("$JS.");
const FLOW_CONTROL_BYTES = encoder.encode("$JS.FC.");
const SERVER_INBOX_BYTES = encoder.encode("$SYS._INBOX.");
/** The MQTT broker's requests, and the chunks and acks of a stream's backup. */
const TRANSFER_BYTES = ["$MQTT.", "$JS.SNAPSHOT."].map((prefix) => encoder.encode(prefix));
const UPPER_S = 0x53;

/** Whether `bytes[start, end)` is an admin or Raft subject. */
export function isPrivateSubject(bytes: Uint8Array, start: number, end: number): boolean {
  return startsWithAny(PRIVATE_BYTES, bytes, start, end);
}

/** Whether this is an admin, Raft, system or STAN request subject. */
export function isServerSubject(subject: Uint8Array): boolean {
  return startsWithAny(SERVER_BYTES, subject, 0, subject.length);
}

/** Whether this is a subject of the JetStream API, of acks or of flow control, in any domain. */
export function isJetStreamCommand(subject: Uint8Array): boolean {
  return startsWith(JETSTREAM_BYTES, subject, 0, subject.length) && JETSTREAM_COMMAND.test(decoder.decode(subject));
}

/** Whether no reply may go to this subject. The servers' own inboxes are below `$SYS` too. */
export function isCommandSubject(subject: Uint8Array): boolean {
  if (startsWith(SERVER_INBOX_BYTES, subject, 0, subject.length)) return false;
  return isServerSubject(subject) || isJetStreamCommand(subject) ||
    TRANSFER_BYTES.some((prefix) => startsWith(prefix, subject, 0, subject.length));
}

export function isFlowControl(subject: Uint8Array): boolean {
  return startsWith(FLOW_CONTROL_BYTES, subject, 0, subject.length);
}

/** Whether a destination that a user names is reserved, whatever replaces its wildcards. */
export function isReservedDestination(destination: string): boolean {
  const bytes = encoder.encode(destination);
  return isServerSubject(bytes) || isJetStreamCommand(bytes);
}

/** Whether the pattern matches some admin or Raft subject. */
export function overlapsPrivateSubjects(pattern: string): boolean {
  return PRIVATE_PREFIXES.some((prefix) => overlap(`${prefix}>`, pattern));
}

/** Whether the pattern matches only admin or Raft subjects. */
export function isPrivatePattern(pattern: string): boolean {
  return PRIVATE_PREFIXES.some((prefix) => covers(`${prefix}>`, pattern));
}

function startsWithAny(prefixes: readonly Uint8Array[], bytes: Uint8Array, start: number, end: number): boolean {
  // This runs for every delivery. All prefixes have an `S` in second place, and `_INBOX` has not.
  if (bytes[start + 1] !== UPPER_S) return false;
  for (let i = 0; i < prefixes.length; i++) if (startsWith(prefixes[i]!, bytes, start, end)) return true;
  return false;
}

/** Compares from the end, where the prefixes differ. */
function startsWith(prefix: Uint8Array, bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start < prefix.length) return false;
  for (let i = prefix.length - 1; i >= 0; i--) if (bytes[start + i] !== prefix[i]) return false;
  return true;
}
