/**
 * What the server knows about a message besides its subject. Permissions are checked where a client connects, and the
 * server acts elsewhere, so this travels with the message. It only ever restricts what happens to it.
 */
import { type ByteText, byteText, byteTextIn, sliceBytes } from "./bytes/byte_text.ts";
import { BROKER_STREAM, RESTORED_BROKER_STREAM } from "./mqtt_names.ts";
import { ACCOUNT, includes, type Zone } from "./reach.ts";

export interface Provenance {
  /**
   * - `reply`: the server sends it to a subject that a client has named, and may have no right to publish to. It reaches
   *   NATS subscribers only.
   * - `internal`: a reply whose payload `deny_imports` denies. It reaches only this cluster's mirrors and sources.
   * - `muted`: its publisher has no right to its reply subject, so the server does not reply.
   */
  readonly kind: "publish" | "reply" | "internal" | "muted";
  /** Subjects or patterns that cover those of the stored messages in its payload. Deny lists apply to them. */
  readonly sources: readonly ByteText[];
  /** Set if a consumer or stream with a limited reach sends it. `kind` says what that means in the present zone. */
  readonly sender?: LimitedSender;
}

export interface LimitedSender {
  readonly stream: string;
  /** Empty for a republished message. */
  readonly consumer: string;
  /** The stream's channel, and the destination with its reach. Absent if the message comes from another server. */
  readonly local?: { readonly channel: string; readonly setting: string };
  readonly zones: readonly Zone[];
}

export const PUBLISH: Provenance = { kind: "publish", sources: [] };
export const REPLY: Provenance = { kind: "reply", sources: [] };
export const MUTED: Provenance = { kind: "muted", sources: [] };

export function sentBy(sender: LimitedSender): Provenance {
  return { kind: sender.zones.includes(ACCOUNT) ? "publish" : "reply", sources: [], sender };
}

/**
 * Returns the provenance of a message after it has crossed into another account, or over the leaf connection with the zone
 * `link`. It is an ordinary publish there if its reach includes that zone, and a reply for good if not.
 */
export function beyond(provenance: Provenance | undefined, link?: Zone): Provenance | undefined {
  const sender = provenance?.sender;
  if (sender === undefined) return provenance;
  return link !== undefined && includes(sender.zones, link) ? undefined : sentBy({ ...sender, zones: [] });
}

export const ANY_SUBJECT: ByteText = byteText`>`;

/** In bytes. The sources must fit into a protocol line between servers. */
const SOURCES_MAX = 1_024;
/** The number of tokens that a summary keeps when it first exceeds that size. */
const FIRST_DEPTH = 4;

/** The inboxes of clients, STAN publishers, mirrors and sources. */
const INBOX = /^(_INBOX[^.]*|_STAN\.acks|\$JS\.[MS])\./;
const INBOX_BYTES = new TextEncoder().encode("_INBOX.");

export function isInbox(subject: string): boolean {
  return INBOX.test(subject);
}

/** As {@link isInbox}, without a string for the usual prefix. */
export function isInboxAt(bytes: Uint8Array, start: number, end: number): boolean {
  let same = 0;
  while (same < INBOX_BYTES.length && start + same < end && bytes[start + same] === INBOX_BYTES[same]) same++;
  return same === INBOX_BYTES.length || isInbox(byteTextIn(bytes, start, end));
}

/** The broker's stream, and a copy that is being restored, hold the messages of any topic under subjects of their own. */
export function hidesSubjects(stream: string | undefined): boolean {
  return stream === BROKER_STREAM || stream === RESTORED_BROKER_STREAM;
}

/** Returns the provenance of a reply with one message of the stream. */
export function replyFrom(stream: string, subject: ByteText): Provenance {
  if (!hidesSubjects(stream) && subject.length < SOURCES_MAX) return { kind: "reply", sources: [subject] };
  const summary = new SubjectSummary(stream);
  summary.add(subject);
  return summary.reply;
}

/** Covers any number of subjects with a few patterns, by keeping fewer of their tokens as they grow. */
export class SubjectSummary {
  #patterns = new Set<ByteText>();
  #size = 0;
  #depth: number;

  constructor(stream: string | undefined) {
    this.#depth = hidesSubjects(stream) ? 0 : Infinity;
  }

  /** The provenance of a reply with the messages so far. */
  get reply(): Provenance {
    return { kind: "reply", sources: [...this.#patterns] };
  }

  add(subject: ByteText): void {
    this.#include(subject);
    while (this.#size > SOURCES_MAX) {
      const patterns = this.#patterns;
      [this.#patterns, this.#size, this.#depth] = [new Set(), 0, Math.min(FIRST_DEPTH, this.#depth - 1)];
      for (const pattern of patterns) this.#include(pattern);
    }
  }

  #include(subject: ByteText): void {
    const pattern = truncated(subject, this.#depth);
    if (subject === "" || this.#patterns.has(pattern)) return;
    this.#patterns.add(pattern);
    this.#size += pattern.length + 1;
  }
}

/** Replaces the tokens after the first `depth` by a wildcard. */
function truncated(subject: ByteText, depth: number): ByteText {
  let end = 0;
  for (let kept = 0; kept < depth; kept++) {
    end = subject.indexOf(".", end) + 1;
    if (end === 0) return subject;
  }
  return byteText`${sliceBytes(subject, 0, end)}>`;
}
