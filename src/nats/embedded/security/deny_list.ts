/** A deny list, and the only code that applies one. */
import type { ByteText, PlainText } from "../../../protocol/bytes/byte_text.ts";
import { matches } from "../../../protocol/subjects/subjects.ts";
import type { Message } from "../messages/message.ts";
import { covers, splitEntry, wireEntries } from "../subjects/mod.ts";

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

  /**
   * Whether a message must not reach its recipient. A consumer's delivery has two subjects, the deliver subject and the
   * stored one that the recipient sees, and either may be denied.
   */
  withholds(message: Message, queue?: ByteText): boolean {
    if (this.isEmpty) return false;
    return this.denies(message.subjectText, queue) || (message.isRenamed && this.denies(message.shownText, queue));
  }
}

function appliesTo(denied: ByteText | undefined, queue: ByteText | undefined): boolean {
  return denied === undefined || (queue !== undefined && covers(denied, queue));
}
