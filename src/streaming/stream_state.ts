/** Describes a stream for a backup. `stream_load.ts` is the inverse. No publish to the stream may be staged. */
import { assert } from "../protocol/assert.ts";
import type { ConsumerRecord, MessageIdRecord, StreamState } from "../protocol/jetstream/mod.ts";
import { decodeText } from "../protocol/bytes/text.ts";
import type { Millis, Nanos, Sequence } from "../protocol/units.ts";
import { ackFloorOf, type Channel, type Consumer, selectionOf, type Stream } from "./core/mod.ts";

const SCHEDULE_BYTES = 17;

/** The consumers of watchers, ordered subscriptions and mirrors end with their connection. */
export function isBackedUp({ durable_name: durable, direct, mem_storage: inMemory }: Consumer["config"]): boolean {
  return durable !== undefined || (direct !== true && inMemory !== true);
}

export function streamState(
  channel: Channel,
  now: Millis,
  wall: Nanos,
  consumers = channel.consumers.values(),
): StreamState {
  const { stream, last, lastTimestamp } = channel;
  assert(stream?.staged === 0, "a stream is described between publishes");
  const exhausted = [...stream.exhausted].filter((sequence) => stream.contents.has(sequence)).sort((a, b) => a - b);
  return {
    ...{ created: String(stream.created), lastTime: String(lastTimestamp), takenAt: String(wall) },
    ...{ indexed: stream.index !== undefined, messages: stream.contents.size, sizing: stream.sizing },
    ...{ omitsSubjects: stream.omitsSubjects === true, purgedUnused: stream.purgedUnused === true },
    ...{ schedulesAfter: stream.schedules?.enabledAfter, schedules: advancedSchedules(stream), exhausted },
    ...{ origins: [...stream.origins], inherited: stream.inherited ?? [], lastId: stream.ids.lastId(last) },
    consumers: [...consumers].filter(({ config }) => isBackedUp(config))
      .map((consumer) => consumerRecord(consumer, exhaustedBy(consumer, stream, exhausted), now)),
  };
}

/** A schedule that has neither fired nor stopped follows from its message. */
function advancedSchedules({ schedules }: Stream): number[] {
  if (schedules === undefined) return [];
  const { buffer, byteOffset, length } = schedules.serialize();
  const view = new DataView(buffer, byteOffset, length);
  const pairs: number[] = [];
  for (let at = 0; at < length; at += SCHEDULE_BYTES) {
    const sequence = view.getFloat64(at, true);
    const schedule = schedules.get(sequence);
    if (schedule !== undefined && schedule.state !== "new") pairs.push(sequence, Math.round(schedule.due));
  }
  return pairs;
}

function exhaustedBy(consumer: Consumer, { index }: Stream, exhausted: readonly Sequence[]): Sequence[] {
  if (consumer.committedAcks !== undefined) return [];
  return exhausted.filter((sequence) => {
    const subject = index?.subjectAt(sequence);
    return subject !== undefined && sequence <= consumer.group.lastSent && !consumer.sub.pending.has(sequence) &&
      selectionOf(consumer)?.takes(sequence, subject) === true;
  });
}

function consumerRecord(consumer: Consumer, exhausted: readonly Sequence[], now: Millis): ConsumerRecord {
  const { name, config, created, delivered, group, sub, numbers, dispatch, lastOnlyUpTo, wasReset } = consumer;
  const { committedAcks: acks, sub: { channel: { stream } } } = consumer;
  const held = (set: Iterable<Sequence>) => [...set].filter((each) => stream?.contents.has(each)).sort((a, b) => a - b);
  const floor = ackFloorOf(consumer);
  const deadlines = group.members.length === 1
    ? sub.pending
    : new Map(group.members.flatMap(({ pending }) => [...pending]));
  const pending = Array.from(Float64Array.from(deadlines.keys()).sort(), (sequence) => {
    const wait = Math.min(Math.max(0, Math.ceil((deadlines.get(sequence) ?? 0) - now)), Number.MAX_SAFE_INTEGER);
    return [sequence, numbers.get(sequence) ?? 0, group.redeliveries.get(sequence) ?? 0, wait] as const;
  });
  return {
    ...{ name, config, created: String(created), group: group.name, cursor: group.lastSent, delivered },
    ...{ floor: [floor.number, floor.sequence], pending, exhausted, lastOnlyUpTo, wasReset },
    queued: [...new Set([...dispatch.redeliveryQueue, ...dispatch.keys?.unsent ?? []])],
    ...{ undeliverable: [...dispatch.undeliverable], purgedUpTo: dispatch.purgedUpTo },
    acks: acks && { upTo: acks.upTo, unacknowledged: held(acks.unacknowledged), exhausted: held(acks.exhausted) },
  };
}

/** Returns the ids of the first messages in `(after, last]`, ascending. They take about `bytesMax`, unless they are all. */
export function messageIds({ ids }: Stream, after: Sequence, last: Sequence, bytesMax: number): MessageIdRecord[] {
  const found: MessageIdRecord[] = [];
  let bytes = 0;
  let end = last;
  for (const run of ids.share()) {
    run((text, start, stop, sequence, time) => {
      if (sequence <= after || sequence > end) return;
      found.push([decodeText(text, start, stop), sequence, Math.max(0, Math.floor(time))]);
      // An id that was used again keeps its place in the queue, so a later one can still have a lower sequence.
      if ((bytes += stop - start + 32) >= bytesMax && end === last) end = sequence;
    });
  }
  return found.filter(([, sequence]) => sequence <= end).sort((a, b) => a[1] - b[1]);
}
