/** Adding a message to an indexed stream. An interest stream keeps it only if a consumer's filter matches it. */
import type { ByteRun } from "../../protocol/bytes.ts";
import type { Sequence } from "../../protocol/units.ts";
import { allConsumersOf, indexOf, type StreamChannel, type StreamLimits } from "../core/mod.ts";
import { type Arrival, type Removed, take } from "./retention.ts";
import { addSchedule, updateSchedules } from "./schedules.ts";
import { Feature, supports } from "../../protocol/features.ts";

/** Whether the stream retains a new message on this subject. */
export function isOfInterest(channel: StreamChannel, subject: ByteRun): boolean {
  if (channel.stream.config.retention !== "interest") return true;
  return allConsumersOf(channel).some(subject, ({ config }) => config.direct !== true);
}

const NO_LIMITS: StreamLimits = { max_msgs: -1, max_bytes: -1, max_msgs_per_subject: -1, discard: "old" };

/**
 * Adds a message to an indexed stream and applies its retention. A message that no consumer is interested in only takes
 * a sequence, and its rollup applies. `removed` collects the removed messages, for a rollback.
 */
export function retainArrival(channel: StreamChannel, sequence: Sequence, arrival: Arrival, removed?: Removed[]): void {
  const stream = channel.stream;
  const index = indexOf(stream);
  const isWanted = isOfInterest(channel, arrival.subject);
  if (stream.schedules !== undefined) updateSchedules(stream, arrival, removed);
  take(
    index,
    isWanted || !supports(stream, Feature.replicatedLimits) ? stream.config : NO_LIMITS,
    sequence,
    arrival,
    removed,
  );
  if (arrival.goneAt !== undefined) index.ending.add(sequence, arrival.goneAt, index);
  addSchedule(stream, sequence, arrival);
  const gone = isWanted ? undefined : index.remove(sequence);
  if (gone !== undefined) removed?.push({ sequence, ...gone });
}
