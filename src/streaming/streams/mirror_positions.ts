/**
 * The replicated position of mirrors and sources. Each copied message carries its origin sequence and the sequence that
 * precedes it, so replicas store it once and in order, whichever leader proposes it.
 */
import { MARKS, messageKind, type PackedMessages } from "../../protocol/operations.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Channel, Context, Stream } from "../core/mod.ts";

export interface Copied {
  /** The origin's key. */
  readonly origin: string;
  /** The origin sequence of the previous copied message; 0 if there is none. */
  readonly after: Sequence;
  readonly sequence: Sequence;
}

/** Encodes the mark that a copied message has in place of a STAN message's guid. */
export function copyMark({ origin, after, sequence }: Copied): Uint8Array {
  return new TextEncoder().encode(`${after} ${sequence} ${origin}`);
}

const decoder = new TextDecoder();

/** Returns `undefined` if message `i` was not copied from another stream. */
export function copiedAt(messages: PackedMessages, i: number): Copied | undefined {
  if (messageKind(messages, i) !== "copy") return undefined;
  const { bytes, bounds } = messages;
  const mark = i * MARKS;
  const [after, sequence, origin] = decoder.decode(bytes.subarray(bounds[mark + 1]!, bounds[mark + 2]!)).split(" ");
  return { origin: origin!, after: Number(after), sequence: Number(sequence) };
}

/** The prefix of the channel metadata keys that hold the position in each origin. */
const PREFIX = "origin/";

/** Persists the positions, because the messages that record them may be removed before a restart. */
export function recordOrigins(context: Context, { name, stream }: Channel, origins: Iterable<string>): void {
  for (const origin of origins) {
    const text = String(stream!.origins.get(origin));
    context.emit({ kind: "note", channel: name, key: PREFIX + origin, text });
  }
}

/** Loads the positions from channel metadata. */
export function restoreOrigins({ origins }: Stream, notes: ReadonlyMap<string, string>): void {
  for (const [key, text] of notes) if (key.startsWith(PREFIX)) origins.set(key.slice(PREFIX.length), Number(text));
}

/** Advances a position from a stored source header: a crash may have come before the metadata was written. */
export function restoreSourcePosition({ origins }: Stream, source: string): void {
  const [origin = "", text] = source.split(" ");
  const sequence = Number(text);
  if (sequence > (origins.get(origin) ?? 0)) origins.set(origin, sequence);
}
