/**
 * The replicated position of mirrors and sources. Each copied message carries its origin sequence and the sequence that
 * precedes it, so replicas store it once and in order, whichever leader proposes it.
 */
import type { CounterSource } from "../../protocol/jetstream/mod.ts";
import { MARKS, messageKind, type PackedMessages } from "../../protocol/operations.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Channel, Context, Stream } from "../core/mod.ts";

export interface Copied {
  /** The origin's key. */
  readonly origin: string;
  /** The origin sequence of the previous copied message; 0 if there is none. */
  readonly after: Sequence;
  readonly sequence: Sequence;
  /** Set if a counter stream sources the message. */
  readonly counterSource?: CounterSource | undefined;
}

/** Encodes the mark that a copied message has in place of a STAN message's guid. */
export function copyMark({ origin, after, sequence, counterSource }: Copied): Uint8Array {
  const counter = counterSource === undefined ? "" : ` ${counterSource.stream} ${counterSource.subject}`;
  return new TextEncoder().encode(`${after} ${sequence} ${origin}${counter}`);
}

const decoder = new TextDecoder();

/** Returns `undefined` if message `i` was not copied from another stream. */
export function copiedAt(messages: PackedMessages, i: number): Copied | undefined {
  if (messageKind(messages, i) !== "copy") return undefined;
  const { bytes, bounds } = messages;
  const mark = i * MARKS;
  const text = decoder.decode(bytes.subarray(bounds[mark + 1]!, bounds[mark + 2]!));
  const [after, sequence, origin, stream, subject = ""] = text.split(" ");
  const copied = { origin: origin!, after: Number(after), sequence: Number(sequence) };
  return stream === undefined ? copied : { ...copied, counterSource: { stream, subject } };
}

/** The prefix of the channel metadata keys that hold the position in each origin. */
const PREFIX = "origin/";

/** Persists the positions, because the messages that record them may be removed before a restart. */
export function recordOrigins(context: Context, { name, stream }: Channel, origins: Iterable<string>): void {
  for (const origin of origins) {
    const text = String(stream!.origins.get(origin));
    context.emit({ kind: "metadata", channel: name, key: PREFIX + origin, text });
  }
}

/** Loads the positions from channel metadata. */
export function restoreOrigins({ origins }: Stream, metadata: ReadonlyMap<string, string>): void {
  for (const [key, text] of metadata) if (key.startsWith(PREFIX)) origins.set(key.slice(PREFIX.length), Number(text));
}

/** Returns the last sequence that was restored from a backup; 0 if there is none. */
export function restoredUpTo(metadata: ReadonlyMap<string, string>): Sequence {
  return Number(metadata.get(`${PREFIX}backup`) ?? 0);
}

/** Advances a position from a stored source header: a crash may have come before the metadata was written. */
export function restoreSourcePosition({ origins }: Stream, source: string): void {
  const [origin = "", text] = source.split(" ");
  const sequence = Number(text);
  if (sequence > (origins.get(origin) ?? 0)) origins.set(origin, sequence);
}
