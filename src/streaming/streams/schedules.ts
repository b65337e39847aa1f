/**
 * How stored messages change a stream's schedules. Each occurrence of a schedule fires exactly once, because:
 *
 * 1. The produced message is the only record of its firing. Its headers remove the schedule or set its next due time, so
 *    no crash can separate the two, and a replay of the stored messages has the same result.
 * 2. The leader marks the message with the schedule's sequence. Every replica drops it if, at that point of the log, the
 *    schedule is gone or the occurrence has fired.
 *
 * The first due time depends on a node's time zone database, so no replicated decision reads it.
 */
import {
  type ApiError,
  firstDueTime,
  notStored,
  parseSchedulePattern,
  parseScheduleTime,
  PURGE,
  readScheduleHeaders,
  ScheduleErrors,
  type ScheduleHeaders,
} from "../../protocol/jetstream/core.ts";
import type { MessageParts } from "../../protocol/messages/message_headers.ts";
import { MARKS, messageKind, type PackedMessages } from "../../protocol/operations/operations.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { MessageSchedules, type Subject } from "../contents/mod.ts";
import { type Context, indexOf, type Stream } from "../core/mod.ts";
import type { Arrival, UndoLog } from "./retention.ts";
import { required } from "../../protocol/assert.ts";

/** Per stream. A `Map` holds at most 2^24 entries. */
const SCHEDULES_MAX = 10_000_000;
/** `@`. The mark of a mirrored or restored message begins with a digit. */
const FIRING_MARK = 0x40;
const NOT_DUE = notStored("the schedule has fired, or was replaced or removed");
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export interface Firing {
  /** The sequence of the schedule. */
  readonly schedule: Sequence;
  /** With `Feature.earlyFirings`: the due time that the firing precedes, because the clock was set back. */
  readonly due?: Millis | undefined;
}

/** Encodes the mark that a produced message has in place of a STAN message's guid. */
export function firingMark({ schedule, due }: Firing): Uint8Array {
  return encoder.encode(due === undefined ? `@${schedule}` : `@${schedule} ${due}`);
}

/** Returns the schedule that has produced message `i`, if one has. */
export function scheduleFiredBy(messages: PackedMessages, i: number): Firing | undefined {
  const { bytes, bounds } = messages;
  const [start, end] = [bounds[i * MARKS + 1]!, bounds[i * MARKS + 2]!];
  if (messageKind(messages, i) !== "copy" || bytes[start] !== FIRING_MARK) return undefined;
  const [schedule = 0, due] = decoder.decode(bytes.subarray(start + 1, end)).split(" ").map(Number);
  return { schedule, due };
}

/** Gives a stream its schedules when its configuration first allows them. `last` is its last sequence. */
export function enableSchedules({ settings }: Context, stream: Stream, last: Sequence): void {
  if (stream.config.allow_msg_schedules === true && stream.index !== undefined) {
    stream.schedules ??= new MessageSchedules(stream.index, last);
  }
  // A loaded stream has its schedules from its record already.
  if (stream.schedules !== undefined && settings.clustered === false) stream.schedules.unrecorded ??= new Set();
}

/** Returns the part of an {@link Arrival} that concerns schedules, for the message that `parts` has found in `bytes`. */
export function scheduleOf(
  stream: Stream,
  bytes: Uint8Array,
  parts: MessageParts,
  published: Millis,
): Arrival["schedule"] {
  const headers = stream.schedules && readScheduleHeaders(bytes, parts.headersStart, parts.headersEnd);
  return headers && { headers, published };
}

/** Returns why a message that a schedule has produced at `time` is dropped. */
export function refusalToFire(
  stream: Stream,
  { schedule: sequence, due: replaced }: Firing,
  arrival: Arrival | undefined,
  time: Millis,
): ApiError | undefined {
  const { state = "stopped", due = 0 } = stream.schedules?.get(sequence) ?? {};
  const hasFired = replaced === undefined ? due > time : due !== replaced;
  if (state === "stopped" || (state === "repeating" && hasFired)) return NOT_DUE;
  // A message whose headers did not advance its schedule would be produced forever.
  return schedulerOf(stream, arrival?.schedule?.headers)?.first === sequence ? undefined : NOT_DUE;
}

/** Returns why a client's schedule or cancellation is refused. */
export function refusalToSchedule(stream: Stream, arrival: Arrival | undefined): ApiError | undefined {
  if (arrival?.schedule === undefined) return undefined;
  const { subject, schedule: { headers } } = arrival;
  const schedules = schedulesOf(stream);
  const cancelled = headers.next === PURGE ? schedulerOf(stream, headers) : undefined;
  if (cancelled !== undefined && schedules.get(cancelled.last) === undefined) return ScheduleErrors.scheduler;
  if (!headers.pattern || schedules.size < SCHEDULES_MAX) return undefined;
  const isReplacement = schedules.get(stream.contents.subject(subject)?.first ?? 0) !== undefined;
  return isReplacement ? undefined : notStored(`the stream has ${SCHEDULES_MAX} schedules, which is the maximum`);
}

/**
 * Removes, advances or stops the schedule that an arriving message refers to. A schedule rolls up its subject, so it is
 * the subject's first message. `removed` collects the removed messages, for a rollback.
 */
export function updateSchedules(stream: Stream, { subject, schedule }: Arrival, removed: UndoLog | undefined): void {
  const schedules = schedulesOf(stream);
  const { pattern, scheduler, next = "" } = schedule?.headers ?? {};
  if (!pattern && !scheduler?.length) {
    const superseded = indexOf(stream).subject(subject)?.first ?? 0;
    const state = schedules.get(superseded)?.state ?? "stopped";
    if (state !== "stopped") schedules.set(superseded, { state: "stopped", due: 0 });
  }
  const owner = schedulerOf(stream, schedule?.headers);
  if (owner === undefined) return;
  if (next === PURGE) {
    for (const sequence of owner.sequences) {
      const message = indexOf(stream).remove(sequence)!;
      removed?.push({ sequence, ...message });
    }
    return;
  }
  const due = parseScheduleTime(next);
  const state = schedules.get(owner.first)?.state ?? "stopped";
  if (due !== undefined && due > 0 && state !== "stopped") schedules.set(owner.first, { state: "repeating", due });
}

/** Adds the schedule that a message defines, if the stream has retained the message. */
export function addSchedule(stream: Stream, sequence: Sequence, { schedule }: Arrival): void {
  if (!schedule?.headers.pattern) return;
  const schedules = schedulesOf(stream);
  if (sequence <= schedules.enabledAfter || !indexOf(stream).has(sequence)) return;
  const pattern = parseSchedulePattern(schedule.headers.pattern, schedule.headers.timeZone);
  // If this node cannot evaluate the pattern, it reports that when it tries to fire the schedule.
  const due = (pattern && firstDueTime(pattern, schedule.published)) ?? schedule.published;
  schedules.set(sequence, { state: "new", due });
}

/**
 * Adds a restored or imported message to a stream with schedules. A load may include messages that were removed at its
 * origin, so the rollup of a schedule is repeated.
 */
export function loadSchedule(stream: Stream, sequence: Sequence, arrival: Arrival): void {
  const index = indexOf(stream);
  updateSchedules(stream, arrival, undefined);
  if (arrival.schedule?.headers.pattern) {
    for (const replaced of index.subject(arrival.subject)?.sequences ?? []) index.remove(replaced);
  }
  index.add(sequence, arrival.subject, arrival.size);
  addSchedule(stream, sequence, arrival);
}

function schedulerOf(stream: Stream, headers: ScheduleHeaders | undefined): Subject | undefined {
  const bytes = headers?.scheduler;
  return bytes?.length ? indexOf(stream).subject({ bytes, start: 0, end: bytes.length }) : undefined;
}

export function schedulesOf({ schedules }: Stream): MessageSchedules {
  return required(schedules, "the stream's schedules");
}
