/** Moves the times from which lifetimes count past a clock's steps, so that data keeps its age on another server. */
import { joined, viewOf } from "./bytes/bytes.ts";
import type { ClockSteps } from "./clock_steps.ts";
import type { StreamConfig } from "./jetstream/mod.ts";
import { BROKER_STREAM } from "./mqtt_names.ts";
import { type Millis, millisFromNanos, nanosFromMillis } from "./units.ts";

/** A session's subject, and the length that precedes its JSON: see `server/mqtt/records.ts`. */
const SESSION_PREFIX = "s.";
const SESSION_HEAD = 4;
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Whether the stream's messages can expire. Other streams keep their timestamps. */
export function hasLifetimes({ name, max_age: maxAge, allow_msg_ttl: hasTtls }: StreamConfig): boolean {
  return maxAge > 0 || hasTtls === true || name === BROKER_STREAM;
}

export function isSessionRecord(stream: string | undefined, subject: Uint8Array): boolean {
  return stream === BROKER_STREAM && decoder.decode(subject).startsWith(SESSION_PREFIX);
}

export function movedMillis(time: Millis, steps: ClockSteps): Millis {
  const nanos = nanosFromMillis(time);
  return time + Math.ceil(millisFromNanos(steps.movedPast(nanos) - nanos));
}

/** An MQTT session's expiry and its will's delay count from `closedAt`, which is 0 while its client is connected. */
export function movedSession(payload: Uint8Array, steps: ClockSteps): Uint8Array {
  const [fields] = JSON.parse(decoder.decode(payload.subarray(SESSION_HEAD))) as [{ closedAt: Millis }];
  if (!(fields.closedAt > 0)) return payload;
  const json = encoder.encode(JSON.stringify([{ ...fields, closedAt: movedMillis(fields.closedAt, steps) }]));
  const head = new Uint8Array(SESSION_HEAD);
  viewOf(head).setUint32(0, json.length);
  return joined([head, json]);
}
