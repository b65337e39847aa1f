/** Caches the forms of recent subjects, because each message needs several of them. */
import { type ByteText, byteTextIn } from "../../../protocol/bytes/byte_text.ts";
import { isText, subjectOfTopic, textOf, topicOfSubject } from "../../../protocol/mqtt/mod.ts";

const CACHED_MAX = 4_096;
/** Longer subjects are not cached. A topic is converted before its length is checked, and may have 64 KB. */
const CACHED_LENGTH_MAX = 512;
const encoder = new TextEncoder();

/** A subject that has a topic. */
export interface Name {
  readonly subject: string;
  readonly bytes: Uint8Array;
  readonly byteText: ByteText;
  readonly topic: Uint8Array;
}

export class Names {
  readonly #bySubject = new Map<string, Name>();

  /** Returns `undefined` if no topic maps to the subject. */
  ofSubject(subject: string): Name | undefined {
    const known = this.#bySubject.get(subject);
    if (known !== undefined) return known;
    const topic = topicOfSubject(subject);
    if (topic === undefined) return undefined;
    const bytes = encoder.encode(subject);
    const name = { subject, bytes, byteText: byteTextIn(bytes), topic: encoder.encode(topic) };
    if (bytes.length > CACHED_LENGTH_MAX) return name;
    if (this.#bySubject.size >= CACHED_MAX) this.#bySubject.clear();
    this.#bySubject.set(subject, name);
    return name;
  }

  ofSubjectBytes(bytes: Uint8Array): Name | undefined {
    return isText(bytes) ? this.ofSubject(textOf(bytes)) : undefined;
  }

  /** Returns `undefined` for bytes that are no topic name. */
  ofTopic(topic: Uint8Array): Name | undefined {
    const subject = isText(topic) ? subjectOfTopic(textOf(topic)) : undefined;
    return subject === undefined ? undefined : this.ofSubject(subject);
  }
}
