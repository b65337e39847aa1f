/** Retention by limits: which messages a stream keeps when a message arrives or its limits change. */
import { readTtl, type ScheduleHeaders } from "../../protocol/jetstream/core.ts";
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import type { MessageParts } from "../../protocol/messages/message_headers.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { Channel, Context, Stream, StreamLimits } from "../core/mod.ts";
import {
  ChannelContents,
  type RemovedMessage,
  type StreamContents,
  SubjectIndex,
  type SubjectMessages,
} from "../contents/mod.ts";
import { Feature, supports } from "../../protocol/features.ts";

/** A message that is about to be added to a stream. */
export interface Arrival {
  readonly subject: ByteRun;
  readonly size: number;
  /** `all`: it replaces all earlier messages; `sub`: those of its subject. */
  readonly rollup?: string | undefined;
  /** When its TTL ends (wall time). */
  readonly goneAt?: Millis | undefined;
  /** Set if it defines, cancels or advances a schedule. `published` is a wall time. */
  readonly schedule?: { readonly headers: ScheduleHeaders; readonly published: Millis } | undefined;
}

/** When the TTL `never` ends. */
export const NEVER: Millis = Number.MAX_SAFE_INTEGER;

/** Returns when the TTL of a message published at `time` ends; `undefined` when it has none. */
export function goneAt(ttl: string | undefined, time: Millis): Millis | undefined {
  const lifetime = ttl === undefined ? undefined : readTtl(ttl);
  return lifetime === undefined ? undefined : Math.min(time + lifetime, NEVER);
}

/** Whether the TTLs in a stream's index wait for `allow_msg_ttl`. Until then they must remove nothing. */
export function hasDormantTtls(stream: Pick<Stream, "config" | "version">): boolean {
  return stream.config.allow_msg_ttl !== true && supports(stream, Feature.dormantTtls);
}

/** Whether the index records the TTLs of a stream's messages. Only a copy has one while they are not allowed. */
export function recordsTtls(stream: Pick<Stream, "config" | "version">): boolean {
  const { allow_msg_ttl: isAllowed, mirror, sources } = stream.config;
  return isAllowed === true || ((mirror ?? sources) !== undefined && hasDormantTtls(stream));
}

/** What a rollback needs: a removed message, or a function that undoes a bulk removal. */
export type Removed = RemovedMessage & { readonly sequence: Sequence } | (() => void);
export type UndoLog = Pick<Removed[], "push">;

/** The bytes that nats-server counts for a message besides its subject, headers and data. */
const FILE_OVERHEAD = 30;
const FILE_HEADERS_OVERHEAD = 4;
const MEMORY_OVERHEAD = 16;

/** Returns what a message counts in a stream's bytes. */
export function sizeOf(
  { subjectStart, subjectEnd, headersStart, headersEnd, dataStart, dataEnd }: MessageParts,
  sizing: Stream["sizing"] = "file",
): number {
  const headers = headersEnd - headersStart;
  const content = subjectEnd - subjectStart + headers + dataEnd - dataStart;
  if (sizing === "memory") return content + MEMORY_OVERHEAD;
  return content + FILE_OVERHEAD + (headers === 0 ? 0 : FILE_HEADERS_OVERHEAD);
}

/** Returns why a stream with `discard: new` refuses the message; `undefined` when it takes it. */
export function exceededLimit(stream: Stream, { subject: name, size, rollup }: Arrival): string | undefined {
  const { contents, config } = stream;
  if (config.discard !== "new") return undefined;
  const { max_msgs: maxMessages, max_bytes: maxBytes, max_msgs_per_subject: maxPerSubject } = config;
  const subject = contents.subject(name);
  const isSubjectFull = subject !== undefined && maxPerSubject > 0 && subject.count >= maxPerSubject;
  const replacesSubject = rollup !== undefined && supports(stream, Feature.replicatedLimits);
  if (isSubjectFull && config.discard_new_per_subject === true && !replacesSubject) {
    return "maximum messages per subject exceeded";
  }
  if (maxMessages > 0 && contents.size >= maxMessages && !isSubjectFull) return "maximum messages exceeded";
  if (maxBytes <= 0 || contents.bytes + size <= maxBytes) return undefined;
  // A message on a full subject replaces that subject's oldest one.
  const freed = isSubjectFull ? contents.sizeAt(subject.first) : 0;
  const fits = supports(stream, Feature.replicatedLimits) ? freed >= size : contents.bytes - freed + size <= maxBytes;
  return fits ? undefined : "maximum bytes exceeded";
}

/**
 * Adds a message and removes those that it replaces or pushes over a limit. `removed` collects these, for a rollback.
 */
export function take(
  contents: StreamContents,
  limits: StreamLimits,
  sequence: Sequence,
  { subject: name, size, rollup }: Arrival,
  removed?: UndoLog,
): void {
  if (rollup !== undefined && contents instanceof SubjectIndex) {
    const undo = contents.removeInBulk(rollup === "all" ? undefined : name);
    if (undo !== undefined) removed?.push(undo);
  }
  const subject = contents.add(sequence, name, size);
  if (rollup === "all") removeWhile(contents, () => contents.size > 1 ? contents.first : 0, removed);
  limitSubject(contents, rollup === "sub" ? 1 : limits.max_msgs_per_subject, subject, removed);
  if (limits.discard === "old") limitStream(contents, limits, removed);
}

/** Enforces limits on the messages that are there. A stream with `discard: new` keeps those above its totals. */
export function limit(contents: StreamContents, limits: StreamLimits): void {
  const { max_msgs_per_subject: maxPerSubject } = limits;
  if (maxPerSubject > 0 && contents.size - contents.subjectCount >= maxPerSubject) {
    for (const subject of contents.subjects()) limitSubject(contents, maxPerSubject, subject);
  }
  if (limits.discard === "old") limitStream(contents, limits);
}

function limitSubject(contents: StreamContents, most: number, subject: SubjectMessages, removed?: UndoLog): void {
  if (most <= 0 || subject.count <= most) return;
  if (removed === undefined && contents.subjectCount === 1) removeOldest(contents, subject.count - most);
  else if (subject.count === most + 1) remove(contents, subject.first, removed);
  else removeWhile(contents, () => subject.count > most ? subject.first : 0, removed);
}

function limitStream(contents: StreamContents, limits: StreamLimits, removed?: UndoLog): void {
  const { max_msgs: maxMessages, max_bytes: maxBytes } = limits;
  if (removed === undefined && maxMessages > 0) removeOldest(contents, contents.size - maxMessages);
  if (maxBytes > 0 && contents instanceof ChannelContents) contents.removePagesAbove(maxBytes);
  if (!isAbove(contents, limits)) return;
  remove(contents, contents.first, removed);
  if (isAbove(contents, limits)) removeWhile(contents, () => isAbove(contents, limits) ? contents.first : 0, removed);
}

function isAbove(
  { size, bytes }: StreamContents,
  { max_msgs: maxMessages, max_bytes: maxBytes }: StreamLimits,
): boolean {
  return (maxMessages > 0 && size > maxMessages) || (maxBytes > 0 && bytes > maxBytes);
}

/** Removes the messages that `next` returns, until it returns 0. */
function removeWhile(contents: StreamContents, next: () => Sequence, removed: UndoLog | undefined): void {
  const removeAll = () => {
    for (let sequence = next(); sequence > 0; sequence = next()) remove(contents, sequence, removed);
  };
  if (contents instanceof SubjectIndex) contents.inBatch(removeAll);
  else removeAll();
}

/**
 * Removes `count` messages in bulk. Each step covers at most as many sequences as there are messages left to remove.
 */
function removeOldest(contents: StreamContents, count: number): void {
  for (const size = contents.size - count; contents.size > size;) {
    contents.removeBefore(contents.first + contents.size - size);
  }
}

function remove(contents: StreamContents, sequence: Sequence, removed: UndoLog | undefined): void {
  const { name, size } = contents.remove(sequence)!;
  removed?.push({ sequence, name, size });
}

/** Lets the store evict everything before the stream's first message. `durably`: also across a restart. */
export function trim(context: Context, channel: Channel, durably = false): void {
  const { name, last, stream } = channel;
  if (stream === undefined) return;
  const first = stream.contents.first || last + 1;
  if (stream.index !== undefined) trimTo(context, channel, first, durably);
  // `expiredBefore` is replicated, and the first sequence of a channel-backed stream is not.
  else context.emit({ kind: "trim", channel: name, first, durably });
}

/** As {@link trim} for an indexed stream, whose index may already include publishes that are yet to be applied. */
export function trimTo(context: Context, channel: Channel, first: Sequence, durably = false): void {
  if (channel.stream?.index?.isComplete !== true) return;
  if (first < channel.expiredBefore || (first === channel.expiredBefore && !durably)) return;
  channel.expiredBefore = first;
  context.emit({ kind: "trim", channel: channel.name, first, durably });
}
