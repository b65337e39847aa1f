/**
 * The replicated position of mirrors and sources. Each copied message carries its origin sequence and the sequence that
 * precedes it, so replicas store it once and in order, whichever leader proposes it.
 *
 * With `Feature.originTimes` it also carries its time at the origin. Only such a message has these rules, so
 * earlier log entries keep their results:
 *
 * - A mirror stores it under its origin sequence, without placeholders for the sequences before it.
 * - A source records the time, by which it recognizes a recreated origin.
 * - A source passes over it if its id is in the duplicate window.
 */
import { Feature, supports } from "../../protocol/features.ts";
import { ApiErrors, type CounterSource, sourceKey } from "../../protocol/jetstream/core.ts";
import {
  type IdentifyOrigin,
  MARKS,
  messageKind,
  type PackedMessages,
  type RestartSource,
} from "../../protocol/operations/operations.ts";
import { type Outcome, refused } from "../../protocol/operations/outcomes.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { type Channel, checkpoint, type Context, type Stream, type StreamChannel } from "../core/mod.ts";

/** A wall time in microseconds, which unlike nanoseconds is a safe integer. */
export type Micros = number;

export function microsFromNanos(time: Nanos): Micros {
  return Math.min(Math.max(0, Number(time / 1_000n)), Number.MAX_SAFE_INTEGER);
}

export interface Copied {
  /** The origin's key. */
  readonly origin: string;
  /** The origin sequence of the previous copied message; 0 if there is none. */
  readonly after: Sequence;
  readonly sequence: Sequence;
  /** When the origin stored the message. */
  readonly time?: Micros | undefined;
  /** Set if a counter stream sources the message. */
  readonly counterSource?: CounterSource | undefined;
}

/** Encodes the mark that a copied message has in place of a STAN message's guid. */
export function copyMark(
  { origin, after, sequence, time, counterSource }: Copied,
  encode = (text: string): Uint8Array => new TextEncoder().encode(text),
): Uint8Array {
  const counter = counterSource === undefined ? "" : ` ${counterSource.stream} ${counterSource.subject}`;
  return encode(`${after} ${sequence}${time === undefined ? "" : `/${time}`} ${origin}${counter}`);
}

const decoder = new TextDecoder();
const MARK = /^([^ ]*) ([^ /]*)(?:\/([^ ]*))? ([^ ]*)(?: ([^ ]*) ([^ ]*))?/;

/** Returns `undefined` if message `i` was not copied from another stream. */
export function copiedAt(messages: PackedMessages, i: number): Copied | undefined {
  if (messageKind(messages, i) !== "copy") return undefined;
  const { bytes, bounds } = messages;
  const mark = i * MARKS;
  const text = decoder.decode(bytes.subarray(bounds[mark + 1]!, bounds[mark + 2]!));
  const [, after, sequence, time, origin = "", stream, subject = ""] = MARK.exec(text) ?? [];
  const copied = {
    origin,
    after: Number(after),
    sequence: Number(sequence),
    time: time === undefined ? undefined : Number(time),
  };
  return stream === undefined ? copied : { ...copied, counterSource: { stream, subject } };
}

/** Returns the key in `Stream.origins` of a source's last origin time. No source's own key has a slash. */
export function timeKey(origin: string): string {
  return `${origin}/time`;
}

/** Returns the latest origin time of the messages that were copied; 0 if that is not known. */
function lastOriginTime({ stream, lastTimestamp }: Channel, origin: string): Micros {
  if (stream?.config.mirror !== undefined) return microsFromNanos(lastTimestamp);
  return stream?.origins.get(timeKey(origin)) ?? 0;
}

/** Returns the key in `Stream.origins` of a position that recovery found in a message, and whose time is not known. */
function untimedKey(origin: string): string {
  return `${origin}/untimed`;
}

/**
 * Returns the key in `Stream.origins` of how much older than {@link lastOriginTime} the message at the position is. The
 * value changes only while the origin's clock is set back. Needs `Feature.originSetbacks`.
 */
export function setbackKey(origin: string): string {
  return `${origin}/behind`;
}

/** Notes that a mirror has stored messages of this origin time. Their timestamps were raised to its newest one. */
export function noteMirrorSetback(context: Context, channel: StreamChannel, time: Nanos, newest: Nanos): void {
  const { stream } = channel;
  const { mirror } = stream.config;
  if (mirror === undefined || !supports(stream, Feature.originSetbacks)) return;
  const key = setbackKey(sourceKey(mirror));
  const setback = time < newest ? microsFromNanos(newest - time) : 0;
  if (stream.origins.get(key) === setback) return;
  stream.origins.set(key, setback);
  recordOrigins(context, channel, [key]);
}

/** What a copy knows of the time at which the origin stored the message at its position. */
export interface CopiedTime {
  /** 0 if it is not known. */
  readonly time: Micros;
  /** `latest`: the latest time of all copied messages, which is later if the origin's clock was set back. */
  readonly kind: "exact" | "latest" | "lower bound";
}

export function timeAtPosition(channel: Channel, origin: string): CopiedTime {
  const { stream, last } = channel;
  const latest = lastOriginTime(channel, origin);
  const position = stream?.origins.get(origin);
  if (stream === undefined || stream.origins.get(untimedKey(origin)) === position) {
    return { time: latest, kind: "lower bound" };
  }
  const setback = stream.origins.get(setbackKey(origin));
  // A mirror can end in a placeholder or a gap.
  const isSure = stream.config.mirror === undefined || (position === last && stream.contents.has(last));
  if (setback === undefined || (setback === 0 && !isSure)) return { time: latest, kind: "latest" };
  return { time: latest - setback, kind: isSure ? "exact" : "lower bound" };
}

/** Sets a position that was found in a message, which does not have its time at the origin. */
export function setUntimedPosition(origins: Map<string, number>, origin: string, sequence: Sequence): void {
  if (origins.get(origin) === sequence) return;
  if (origins.has(timeKey(origin))) origins.set(untimedKey(origin), sequence);
  for (const key of [setbackKey(origin), lastCopyKey(origin)]) origins.delete(key);
  origins.set(origin, sequence);
}

/** Returns the key in `Stream.origins` of the stream's last sequence at a source's last restart. Needs `Feature.originIdentities`. */
function restartedKey(origin: string): string {
  return `${origin}/restarted`;
}

/** Returns the key in `Stream.origins` of the stream's last sequence at a source's last copy. Needs `Feature.originSetbacks`. */
export function lastCopyKey(origin: string): string {
  return `${origin}/last`;
}

/** Returns the sequences of a stream that can hold copies of a source's current origin. */
export function copiesRange(
  { stream, last }: StreamChannel,
  origin: string,
): { readonly after: Sequence; readonly last: Sequence } {
  return {
    after: stream.origins.get(restartedKey(origin)) ?? 0,
    last: stream.origins.get(lastCopyKey(origin)) ?? last,
  };
}

/** How far a stream has copied one origin. Only this folder knows the keys under which that is stored. */
export interface CopyProgress {
  /** The last origin sequence that is stored; 0 if there is none. */
  readonly position: Sequence;
  /** The latest origin time of the copied messages; 0 if that is not known. */
  readonly time: Micros;
  readonly atPosition: CopiedTime;
  /** The creation time of the stream that the position refers to; 0 if that is not known. */
  readonly created: Micros;
  /** The checksum of that stream's `Nats-Stream-Identity`; 0 if that is not known. */
  readonly identity: number;
  /** The source has started over, so its configured start no longer applies. */
  readonly wasRestarted: boolean;
}

export function copyProgress(channel: StreamChannel, origin: string): CopyProgress {
  const { origins } = channel.stream;
  return {
    position: origins.get(origin) ?? 0,
    time: lastOriginTime(channel, origin),
    atPosition: timeAtPosition(channel, origin),
    created: origins.get(createdKey(origin)) ?? 0,
    identity: origins.get(createdKey(identityKey(origin))) ?? 0,
    wasRestarted: origins.get(origin) === 0 || origins.has(restartedKey(origin)),
  };
}

export type OriginIdentity = Pick<CopyProgress, "created" | "identity">;

/** An identity is stored as the creation time of this key, so that nodes of earlier releases store it too. */
function identityKey(origin: string): string {
  return `${origin}/identity`;
}

/** Returns the operations that record what is new about an origin. */
export function identifications(channel: StreamChannel, origin: string, found: OriginIdentity): IdentifyOrigin[] {
  const known = copyProgress(channel, origin);
  const common = { kind: "identify origin", channel: channel.name, incarnation: channel.incarnation } as const;
  return [
    ...found.created === known.created ? [] : [{ ...common, origin, created: found.created }],
    ...found.identity === known.identity ? [] : [{ ...common, origin: identityKey(origin), created: found.identity }],
  ];
}

export function restartSource(context: Context, operation: RestartSource): Outcome {
  const { origin, position } = operation;
  const channel = context.state.channels.get(operation.channel);
  if (channel?.stream === undefined || channel.incarnation !== operation.incarnation) {
    return refused(ApiErrors.streamNotFound.description);
  }
  const { origins } = channel.stream;
  if (origins.get(origin) !== position) return { kind: "done" };
  // Recovery takes positions from the messages after the last checkpoint, and those must be of the new origin.
  checkpoint(context, channel);
  // If a crash keeps only the first record, the source still starts at the beginning.
  const keys = [origin, timeKey(origin)];
  for (const key of keys) origins.set(key, 0);
  if (supports(channel.stream, Feature.originIdentities)) {
    origins.set(restartedKey(origin), channel.last);
    keys.unshift(restartedKey(origin));
  }
  recordOrigins(context, channel, keys);
  return { kind: "done" };
}

/** Returns the key in `Stream.origins` of the creation time of the stream that the position refers to. */
function createdKey(origin: string): string {
  return `${origin}/created`;
}

export function identifyOrigin(context: Context, operation: IdentifyOrigin): Outcome {
  const channel = context.state.channels.get(operation.channel);
  if (channel?.stream === undefined || channel.incarnation !== operation.incarnation) {
    return refused(ApiErrors.streamNotFound.description);
  }
  const key = createdKey(operation.origin);
  channel.stream.origins.set(key, operation.created);
  recordOrigins(context, channel, [key]);
  return { kind: "done" };
}

/** The prefix of the channel metadata keys that hold the position in each origin. */
const PREFIX = "origin/";

/** Persists the positions, because the messages that record them may be removed before a restart. */
export function recordOrigins(context: Context, { name, stream }: StreamChannel, origins: Iterable<string>): void {
  for (const origin of origins) {
    const text = String(stream.origins.get(origin));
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

/** A message that holds its origin time. */
export interface RecoveredCopy {
  readonly sequence: Sequence;
  readonly time: Micros;
}

/** Advances a position from a stored source header: a crash may have come before the metadata was written. */
export function restoreSourcePosition(channel: StreamChannel, source: string, copy?: RecoveredCopy): void {
  const { origins, config } = channel.stream;
  const [origin = "", text] = source.split(" ");
  const sequence = Number(text);
  if (!(sequence >= (origins.get(origin) ?? 1))) return;
  if (copy === undefined) return setUntimedPosition(origins, origin, sequence);
  const { time } = copy;
  const latest = Math.max(time, lastOriginTime(channel, origin));
  origins.set(origin, sequence).set(setbackKey(origin), latest - time);
  if (config.mirror === undefined) origins.set(timeKey(origin), latest).set(lastCopyKey(origin), copy.sequence);
}
