/** Adding a message to an indexed stream. An interest stream keeps it only if a consumer's filter matches it. */
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import type { Sequence } from "../../protocol/units.ts";
import {
  allConsumersOf,
  beginEviction,
  endEviction,
  indexOf,
  type Stream,
  type StreamChannel,
  type StreamLimits,
} from "../core/mod.ts";
import { type Arrival, take, type UndoLog } from "./retention.ts";
import { addSchedule, updateSchedules } from "./schedules.ts";
import { Feature, supports } from "../../protocol/features.ts";

/** Whether the stream retains a new message on this subject. */
export function isOfInterest(channel: StreamChannel, subject: ByteRun): boolean {
  if (channel.stream.config.retention !== "interest") return true;
  return allConsumersOf(channel).some(subject, ({ config }) => config.direct !== true);
}

/** Whether {@link retainArrival} only indexes a message that has neither a rollup nor a TTL. */
export function retainsAll({ config, schedules }: Stream): boolean {
  return config.retention !== "interest" && schedules === undefined && config.max_msgs_per_subject <= 0 &&
    (config.discard !== "old" || (config.max_msgs <= 0 && config.max_bytes <= 0));
}

const NO_LIMITS: StreamLimits = { max_msgs: -1, max_bytes: -1, max_msgs_per_subject: -1, discard: "old" };

/**
 * Adds a message to an indexed stream and applies its retention. A message that no consumer is interested in only takes
 * a sequence, and its rollup applies. `removed` collects the removed messages, for a rollback.
 */
export function retainArrival(channel: StreamChannel, sequence: Sequence, arrival: Arrival, removed?: UndoLog): void {
  const stream = channel.stream;
  const index = indexOf(stream);
  const isWanted = isOfInterest(channel, arrival.subject);
  if (stream.schedules !== undefined) updateSchedules(stream, arrival, removed);
  // A rollup is its publisher's request.
  const size = arrival.rollup === undefined ? beginEviction(channel) + 1 : 0;
  take(
    index,
    isWanted || !supports(stream, Feature.replicatedLimits) ? stream.config : NO_LIMITS,
    sequence,
    arrival,
    removed,
  );
  endEviction(channel, size);
  if (arrival.goneAt !== undefined) index.ending.add(sequence, arrival.goneAt, index);
  addSchedule(stream, sequence, arrival);
  const gone = isWanted ? undefined : index.remove(sequence);
  if (gone !== undefined) removed?.push({ sequence, ...gone });
}
