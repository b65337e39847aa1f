/** Builds the message that a due schedule produces. */
import type { ClusterClock } from "../../../ports/clock.ts";
import { joined } from "../../../protocol/bytes/bytes.ts";
import {
  firstDueTime,
  formatInZone,
  nextDueTime,
  parseSchedulePattern,
  producedHeaders,
  PURGE,
  readPublishConditions,
  readScheduleHeaders,
  type StreamConfig,
  UTC,
} from "../../../protocol/jetstream/mod.ts";
import { type Millis, millisFromNanos, type Sequence } from "../../../protocol/units.ts";
import { goneAt, indexOf, type Machine, NEVER, schedulesOf, type StreamChannel } from "../../../streaming/mod.ts";
import { SubjectRewriting } from "../publish/republishing.ts";
import { type MessageStores, readStored, type StoredCopy } from "../read/stored_copy.ts";
import { appliesTo, Feature } from "../../../protocol/features.ts";

export interface ScheduledMessage {
  /** The sequence of its schedule. */
  readonly schedule: Sequence;
  /** The schedule's due time, if the message precedes it. */
  readonly due: Millis | undefined;
  readonly subject: Uint8Array;
  /** The header block, followed by the data. */
  readonly payload: Uint8Array;
  readonly headersLength: number;
  /** The bytes that count against storage limits. A message that only replaces its schedule has none. */
  readonly growth: number;
}

/** Why a schedule produces no message now. */
export interface NotProduced {
  readonly retryAfter: Millis;
  /** For the log, if the operator has to know. */
  readonly problem?: string;
}

/** The schedule or its source has just changed. */
const CHANGED: NotProduced = { retryAfter: 5 };
/** The removal of the schedule is about to be proposed. */
const EXPIRED: NotProduced = { retryAfter: 1_000 };
const UNREADABLE: NotProduced = { retryAfter: 10_000, problem: "its message or its source cannot be read" };
const UNSUPPORTED: NotProduced = { retryAfter: 60_000, problem: "this server cannot evaluate its headers" };
const encoder = new TextEncoder();

/** Returns the subject under which a stream stores a message that is published to `subject`. */
export function transformedSubject(
  { subject_transform: rule }: StreamConfig,
  subject: Uint8Array,
  isExact: boolean,
  seed = 0,
): Uint8Array {
  return (rule && new SubjectRewriting(rule, isExact).apply(subject, seed)) ?? subject;
}

/** `now` is no later than the publish that will store the message. Throws StoreFailed. */
export async function scheduledMessage(
  stores: MessageStores & { readonly machine: Machine; readonly clock: ClusterClock },
  channel: StreamChannel,
  sequence: Sequence,
  now: Millis,
): Promise<ScheduledMessage | NotProduced> {
  const { config } = channel.stream;
  // A schedule that is staged but not applied may be rolled back.
  const own = sequence > channel.last ? CHANGED : await read(stores, channel, sequence);
  if ("retryAfter" in own) return own;
  const isExact = appliesTo(stores.machine, channel.stream, Feature.maxAgeOverTtl);
  const age = stores.clock.agesIn(channel).of(sequence, own.time);
  if (expiryOf(own, config, isExact) <= millisFromNanos(own.time + age)) return EXPIRED;
  const headers = readScheduleHeaders(own.headers) ?? {};
  const pattern = parseSchedulePattern(headers.pattern ?? "", headers.timeZone);
  if (pattern === undefined || !headers.target) return UNSUPPORTED;
  const source = headers.source ? indexOf(channel.stream).subject(headers.source) : undefined;
  const content = source === undefined ? own : await read(stores, channel, source.lastUpTo(channel.last));
  if ("retryAfter" in content) return content;
  const schedule = schedulesOf(channel.stream).get(sequence);
  if (schedule === undefined) return CHANGED;
  const { bytes, start, end } = indexOf(channel.stream).subjectAt(sequence)!.bytes;
  const due = nextDueTime(pattern, Math.min(schedule.due, schedulesOf(channel.stream).firesAt(sequence)), now);
  const next = due === undefined ? PURGE : formatInZone(due, pattern.kind === "cron" ? pattern.zone : UTC);
  const block = producedHeaders(content.headers, bytes.subarray(start, end), headers, next);
  const copied = content.headers.length + content.data.length - own.headers.length - own.data.length;
  return {
    schedule: sequence,
    due: schedule.due > now && appliesTo(stores.machine, channel.stream, Feature.earlyFirings)
      ? schedule.due
      : undefined,
    subject: transformedSubject(config, encoder.encode(headers.target), isExact, now + sequence),
    payload: joined([block, content.data]),
    headersLength: block.length,
    growth: due === undefined ? Math.max(0, copied) : block.length + content.data.length,
  };
}

/**
 * Returns when a schedule is due for a clock that was set back to `now`. After a small step a calendar schedule keeps its
 * time, so that it does not repeat an occurrence. Throws StoreFailed.
 */
export async function dueAfterStep(
  stores: MessageStores,
  channel: StreamChannel,
  sequence: Sequence,
  { now, isSmall }: { readonly now: Millis; readonly isSmall: boolean },
): Promise<Millis> {
  const own = await readStored(stores, channel, sequence);
  const headers = (own && readScheduleHeaders(own.headers)) ?? {};
  const pattern = parseSchedulePattern(headers.pattern ?? "", headers.timeZone);
  const due = pattern === undefined || (isSmall && pattern.kind === "cron") ? undefined : firstDueTime(pattern, now);
  return Math.min(due ?? Infinity, schedulesOf(channel.stream).get(sequence)?.due ?? Infinity);
}

async function read(
  stores: MessageStores,
  channel: StreamChannel,
  sequence: Sequence,
): Promise<StoredCopy | NotProduced> {
  return await readStored(stores, channel, sequence) ?? (channel.stream.contents.has(sequence) ? UNREADABLE : CHANGED);
}

/** After an outage, a schedule can be due although it has expired and is not removed yet. */
function expiryOf(
  { headers, time }: StoredCopy,
  { allow_msg_ttl: hasTtl, max_age: maxAge }: StreamConfig,
  isExact: boolean,
): Millis {
  const published = millisFromNanos(time);
  const ttl = hasTtl === true ? readPublishConditions(headers, 0, headers.length)?.ttl : undefined;
  const byTtl = goneAt(ttl, published);
  if (byTtl !== undefined && (byTtl === NEVER || !isExact)) return byTtl;
  return Math.min(byTtl ?? Infinity, maxAge > 0 ? published + maxAge / 1e6 : Infinity);
}
