/**
 * The ages in a backup. Ours has the elapsed time and the marks. An archive of the nats tool has no place for them, so the
 * times from which lifetimes count move onto one clock there.
 */
import { joined, viewOf } from "./bytes/bytes.ts";
import type { CopiedChannel } from "./administration.ts";
import { ClockSteps, EARLIEST_NOW } from "./clock_steps.ts";
import {
  Ages,
  ANY_TIME,
  decodeTimeMarks,
  decodeTimeRecord,
  encodeTimeMarks,
  encodeTimeRecord,
  isRegular,
  resumed,
  type TimeMark,
  type TimeRecord,
} from "./elapsed_time.ts";
import type { StreamConfig } from "./jetstream/mod.ts";
import { BROKER_STREAM } from "./mqtt_names.ts";
import { type Millis, millisFromNanos, type Nanos, nanosFromMillis, type Sequence } from "./units.ts";

/** A session's subject, and the length that precedes its JSON: see `server/mqtt/records.ts`. */
const SESSION_PREFIX = "s.";
const SESSION_HEAD = 4;
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

export type TimeFields = Pick<CopiedChannel, "time" | "time_marks" | "clock_steps">;

/** Returns the time that gives a message its age on a server whose clock has never stepped. */
export type Move = (sequence: Sequence, time: Nanos) => Nanos;

/** Returns what a backup needs besides a channel's timestamps. */
export function timeFields(record: TimeRecord, marks: readonly TimeMark[]): TimeFields {
  if (isRegular(record) && marks.length === 0) return {};
  const steps = record.steps.end === 0n ? {} : { clock_steps: record.steps.toString() };
  return { time: encodeTimeRecord(record), time_marks: encodeTimeMarks(marks), ...steps };
}

/** The time between the backup and the wall time `now` counts as downtime does. `undefined`: the timestamps tell the ages. */
export function agesOfBackup(
  { time, time_marks: marks, clock_steps: listed }: TimeFields,
  now: Nanos,
): Ages | undefined {
  const record = decodeTimeRecord(String(time));
  if (record !== undefined) {
    const current = resumed(record, now);
    return new Ages(decodeTimeMarks(String(marks)), current, current.elapsed);
  }
  if (typeof listed !== "string") return undefined;
  const steps = new ClockSteps(listed, ANY_TIME, false);
  if (steps.unsetSince !== undefined && now >= EARLIEST_NOW) steps.skip(steps.unsetSince, now);
  return new Ages([], { since: 0n, steps, delays: [] }, now);
}

/** `offset` is how far the target's clock is ahead of the elapsed time. The placeholder of a lost message has no time. */
export function moveTo(ages: Ages, offset: Nanos): Move {
  return (sequence, time) => {
    const moved = time === 0n ? 0n : ages.birthOf(sequence, time) + offset;
    return moved < 0n ? 1n : moved;
  };
}

/** Whether the stream's messages can expire. Other streams keep their timestamps. */
export function hasLifetimes({ name, max_age: maxAge, allow_msg_ttl: hasTtls }: StreamConfig): boolean {
  return maxAge > 0 || hasTtls === true || name === BROKER_STREAM;
}

export function isSessionRecord(stream: string | undefined, subject: Uint8Array): boolean {
  return stream === BROKER_STREAM && decoder.decode(subject).startsWith(SESSION_PREFIX);
}

function movedMillis(sequence: Sequence, time: Millis, move: Move): Millis {
  const nanos = nanosFromMillis(time);
  return time + Math.ceil(millisFromNanos(move(sequence, nanos) - nanos));
}

/** Moves the time at which an MQTT session was closed, if its record does not say how long ago that was. */
export function movedSession(sequence: Sequence, payload: Uint8Array, move: Move): Uint8Array {
  const [fields] = JSON.parse(decoder.decode(payload.subarray(SESSION_HEAD))) as [
    { closedAt: Millis; writtenAt?: Millis },
  ];
  if (!(fields.closedAt > (fields.writtenAt ?? 0))) return payload;
  const closedAt = movedMillis(sequence, fields.closedAt, move);
  const json = encoder.encode(JSON.stringify([{ ...fields, closedAt, writtenAt: undefined }]));
  const head = new Uint8Array(SESSION_HEAD);
  viewOf(head).setUint32(0, json.length);
  return joined([head, json]);
}
