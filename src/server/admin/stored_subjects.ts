/** Collects the subjects of the stored messages in a reply, to which the deny lists of its recipients apply. */
import { byteTextIn } from "../../protocol/bytes/byte_text.ts";
import { MessageParts } from "../../protocol/messages/message_headers.ts";
import { type Provenance, SubjectSummary } from "../../protocol/provenance.ts";
import type { Channel } from "../../streaming/mod.ts";

const parts = new MessageParts();

export class StoredSubjects {
  readonly #summary: SubjectSummary;
  /** A channel that is no stream has no NATS subject. */
  readonly #isStream: boolean;

  constructor({ stream }: Channel) {
    this.#summary = new SubjectSummary(stream?.config.name);
    this.#isStream = stream !== undefined;
  }

  get reply(): Provenance {
    return this.#summary.reply;
  }

  add(stored: Uint8Array, start: number, end: number): void {
    if (!this.#isStream) return;
    parts.find(stored, start, end);
    this.#summary.add(byteTextIn(stored, parts.subjectStart, parts.subjectEnd));
  }
}
