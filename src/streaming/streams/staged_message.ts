/** One message of a publish while it is staged. */
import { joined } from "../../protocol/bytes/bytes.ts";
import { editHeaders, type PublishConditions, readPublishConditions } from "../../protocol/jetstream/core.ts";
import { MessageParts, withContent } from "../../protocol/messages/message_headers.ts";
import { MARKS, type PackedMessages } from "../../protocol/operations/operations.ts";
import type { Millis, Offset } from "../../protocol/units.ts";
import type { Stream } from "../core/mod.ts";
import { type Arrival, goneAt, recordsTtls, sizeOf } from "./retention.ts";
import { scheduleOf } from "./schedules.ts";
import { Feature, supports } from "../../protocol/features.ts";

export interface StagedMessage {
  /** Its index in the publish. */
  readonly place: number;
  /** `bytes[start, end)` are the fields to store. */
  readonly bytes: Uint8Array;
  readonly start: Offset;
  readonly end: Offset;
  /** It is mirrored, sourced or restored. */
  readonly isCopy: boolean;
  readonly conditions: PublishConditions;
  /** Set in an indexed stream. */
  readonly arrival: Arrival | undefined;
}

/** The stream that receives a publish, and the publish's wall time. */
export interface Destination {
  readonly stream: Stream;
  readonly time: Millis;
}

/** The conditions of a message that has none. */
export const UNCONDITIONAL: PublishConditions = {};

const parts = new MessageParts();

export function messageAt(to: Destination, messages: PackedMessages, i: number, isCopy = false): StagedMessage {
  const message = describe(to, i, messages.bytes, messages.bounds[i * MARKS]!, messages.bounds[i * MARKS + 1]!, isCopy);
  // A schedule replaces the earlier messages of its subject.
  const lacksRollup = message.arrival?.schedule?.headers.pattern && message.conditions.rollup === undefined;
  return lacksRollup ? rewritten(to, message, [], "Nats-Rollup: sub\r\n") : message;
}

function describe(
  { stream, time }: Destination,
  place: number,
  bytes: Uint8Array,
  start: Offset,
  end: Offset,
  isCopy: boolean,
): StagedMessage {
  parts.find(bytes, start, end);
  const hasExactIds = supports(stream, Feature.exactIds);
  const conditions = readPublishConditions(bytes, parts.headersStart, parts.headersEnd, hasExactIds) ?? UNCONDITIONAL;
  if (stream.index === undefined) return { place, bytes, start, end, isCopy, conditions, arrival: undefined };
  const { rollup, ttl } = isCopy ? conditionsOfCopy(stream, conditions) : conditions;
  const subject = { bytes, start: parts.subjectStart, end: parts.subjectEnd };
  const schedule = scheduleOf(stream, bytes, parts, time);
  const arrival = { subject, size: sizeOf(parts, stream.sizing), rollup, goneAt: goneAt(ttl, time), schedule };
  return { place, bytes, start, end, isCopy, conditions, arrival };
}

/** Returns the headers that take effect on a mirrored or sourced message. It is stored whatever they say. */
export function conditionsOfCopy(stream: Stream, { rollup, ttl }: PublishConditions): PublishConditions {
  const { allow_rollup_hdrs: allowsRollup } = stream.config;
  return {
    ...(ttl !== undefined && recordsTtls(stream) ? { ttl } : {}),
    ...(rollup !== undefined && allowsRollup && supports(stream, Feature.rollupsOfCopies) ? { rollup } : {}),
  };
}

export function contentOf({ bytes, start, end }: StagedMessage): { headers: Uint8Array; data: Uint8Array } {
  parts.find(bytes, start, end);
  return {
    headers: bytes.subarray(parts.headersStart, parts.headersEnd),
    data: bytes.subarray(parts.dataStart, parts.dataEnd),
  };
}

/**
 * Returns the message with other header lines or data: see `editHeaders`. Messages are changed here and not by the
 * leader, because followers recognize a publish in the log by the content that its client sent.
 */
export function rewritten(
  to: Destination,
  message: StagedMessage,
  dropped: readonly string[],
  added = "",
  data?: Uint8Array,
): StagedMessage {
  const { place, bytes, start, end, isCopy } = message;
  const content = contentOf(message);
  const fields = withContent(
    bytes.subarray(start, end),
    editHeaders(content.headers, dropped, added),
    data ?? content.data,
  );
  return describe(to, place, fields, 0, fields.length, isCopy);
}

/** Returns the messages of a publish that are kept, as a view unless one of them was rewritten. */
export function packKept(messages: PackedMessages, kept: readonly StagedMessage[]): PackedMessages {
  const { count, bytes, bounds } = messages;
  const isUnchanged = kept.every((message) => message.bytes === bytes);
  if (isUnchanged && kept.length === count) return messages;
  const own = new Int32Array(kept.length * MARKS);
  const pieces: Uint8Array[] = [];
  let used = 0;
  kept.forEach(({ place, bytes: fields, start, end }, i) => {
    const marks = bounds.subarray(place * MARKS, (place + 1) * MARKS);
    if (isUnchanged) return own.set(marks, i * MARKS);
    pieces.push(fields.subarray(start, end), bytes.subarray(marks[1]!, marks[MARKS - 1]!));
    own[i * MARKS] = used;
    for (let j = 1; j < MARKS; j++) own[i * MARKS + j] = used + end - start + marks[j]! - marks[1]!;
    used = own[(i + 1) * MARKS - 1]!;
  });
  return { count: kept.length, bytes: isUnchanged ? bytes : joined(pieces), bounds: own };
}
