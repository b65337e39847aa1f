/** A deny list, and the only code that applies one. */
import { type ByteText, type PlainText, sliceBytes } from "../../../protocol/bytes/byte_text.ts";
import { matches, overlap } from "../../../protocol/subjects/subjects.ts";
import type { Message } from "../messages/message.ts";
import { covers, splitEntry, wireEntries } from "../subjects/mod.ts";
import { ANY_SUBJECT } from "../../../protocol/provenance.ts";

const DOLLAR = 36;
const UPPER_J = 74;
const UPPER_S = 83;
const RESTORE = /^(\$JS\.SNAPSHOT\.RESTORE\.|_STAN\.admin\..+\.restore\.(messages|stream)$)/;
const REQUEST_PREFIX = /^(\$MQTT\.publish\.|\$JS\.([^.]+\.)?API\.(?=\$))/;
/** Denying the subjects of the protocols themselves says nothing about data of unknown subjects. */
const PROTOCOL = /^(_STAN\.|_INBOX|\$SYS\.|\$JS\.)/;

export class DenyList {
  readonly #entries: readonly ReturnType<typeof splitEntry>[];

  /** An entry is `subject`, or `subject queue` to deny the subject to these queue groups only. */
  constructor(entries: readonly PlainText[] = []) {
    this.#entries = wireEntries(entries).map(splitEntry);
  }

  /** Returns a list for a connection between servers, where an entry with a queue group denies its whole subject. */
  static forEveryGroup(entries: readonly PlainText[] = []): DenyList {
    return new DenyList(entries.map((entry) => /[^ \t\r\n]+/.exec(entry)?.[0] ?? ""));
  }

  get isEmpty(): boolean {
    return this.#entries.length === 0;
  }

  /** Whether every subject that matches the pattern is denied. */
  covers(pattern: ByteText, queue?: ByteText): boolean {
    return this.#entries.some((entry) => appliesTo(entry.queue, queue) && covers(entry.subject, pattern));
  }

  denies(subject: ByteText, queue?: ByteText): boolean {
    return this.#entries.some((entry) => appliesTo(entry.queue, queue) && matches(entry.subject, subject));
  }

  patternsFor(queue: ByteText | undefined): ByteText[] {
    return this.#entries.filter((entry) => appliesTo(entry.queue, queue)).map(({ subject }) => subject);
  }

  /** Whether some subject that matches the pattern is denied. */
  overlaps(pattern: ByteText, queue?: ByteText): boolean {
    return this.#entries.some(({ subject, queue: denied }) =>
      appliesTo(denied, queue) && overlap(subject, pattern) && !(pattern === ANY_SUBJECT && PROTOCOL.test(subject))
    );
  }

  /** Whether a message must not reach its recipient. */
  withholds(message: Message, queue?: ByteText): boolean {
    return !this.isEmpty && (this.denies(message.subjectText, queue) || this.withholdsPayload(message, queue));
  }

  /** Whether the payload was published under a denied subject, and now travels under another. */
  withholdsPayload(message: Message, queue?: ByteText): boolean {
    if (this.isEmpty) return false;
    if (message.isRenamed && this.denies(message.shownText, queue)) return true;
    if (message.provenance?.sources.some((source) => this.overlaps(source, queue))) return true;
    const requested = requestedSubjectOf(message);
    return requested !== undefined && this.denies(requested, queue);
  }

  /** A backup on its way to the server can hold any subject. Routes do not ask, because they lead to that server. */
  withholdsRestore(message: Message, queue?: ByteText): boolean {
    if (this.isEmpty) return false;
    const second = message.buffer[message.subjectStart + 1];
    return (second === UPPER_J || second === UPPER_S) && this.overlaps(ANY_SUBJECT, queue) &&
      RESTORE.test(message.subjectText);
  }
}

/** Returns the subject that the message asks an MQTT broker or another domain to publish it under. */
export function requestedSubjectOf(message: Message): ByteText | undefined {
  if (message.buffer[message.subjectStart] !== DOLLAR) return undefined;
  const subject = message.subjectText;
  const prefix = REQUEST_PREFIX.exec(subject)?.[0];
  return prefix === undefined ? undefined : sliceBytes(subject, prefix.length);
}

function appliesTo(denied: ByteText | undefined, queue: ByteText | undefined): boolean {
  return denied === undefined || (queue !== undefined && covers(denied, queue));
}
