/**
 * Derives acks for the consumers of a stream from nats-server or from a backup of release 1.4.0. Those formats have only a
 * position and pending messages, and do not list every exhausted message.
 */
import type { AcksRecord, ConsumerConfig, ConsumerRecord } from "../../protocol/jetstream/mod.ts";
import type { Sequence } from "../../protocol/units.ts";
import { SubjectPatterns } from "../contents/mod.ts";
import { type Channel, filtersOf, hasIndex, type IndexedChannel, startOf } from "../core/mod.ts";
import { isWorkQueue } from "./evidence.ts";
import { ascending } from "../../protocol/operations/sequence_runs.ts";

/** `hasFloors`: the ack floors are stored ones. Without them a work queue delivers again what it still has. */
export function withPresumedAcks(
  channel: Channel,
  records: readonly ConsumerRecord[],
  hasFloors: boolean,
): readonly ConsumerRecord[] {
  if (!hasIndex(channel) || channel.stream.config.retention === "limits") return records;
  const presumed = presumedExhausted(channel, records);
  const hasCopy = records.some(({ config }) => (config as ConsumerConfig).sourcing === true);
  return records.map((given) => {
    const exhausted = ascending([...given.exhausted, ...presumed.get(given) ?? []]);
    const record = { ...given, exhausted };
    if (!isWorkQueue(channel)) return { ...record, acks: acksOf(record) };
    // Beside a copy, a message above the ack floor can be acknowledged and still stored.
    const exact = hasCopy && records.length > 1 ? acksOf(record) : undefined;
    return { ...record, acks: !hasFloors ? undefined : exact ? { ...exact, exhausted: [] } : acksInQueue(record) };
  });
}

function acksInQueue({ config, cursor, delivered, floor: [, floor] }: ConsumerRecord): AcksRecord | undefined {
  if (cursor === "last") return undefined;
  const upTo = Math.max(delivered === 0 ? cursor : floor, startOf(config as ConsumerConfig) - 1);
  return { upTo, unacknowledged: [], exhausted: [] };
}

/** Only the leader knows which messages wait for an earlier one of their key, so it imports such a consumer's acks. */
function acksOf({ config, cursor, pending, exhausted }: ConsumerRecord): AcksRecord | undefined {
  if (cursor === "last" || "order_by" in config) return undefined;
  return {
    upTo: cursor,
    unacknowledged: ascending([...pending.map(([sequence]) => sequence), ...exhausted]),
    exhausted,
  };
}

/**
 * A stored message that no consumer waits for counts as exhausted by each consumer with `max_deliver` that has passed it. If a
 * consumer lists it as exhausted, the others would too, except with `max_deliver: 1`, for which nats-server may keep no count.
 */
function presumedExhausted(
  { stream: { index } }: IndexedChannel,
  records: readonly ConsumerRecord[],
): Map<ConsumerRecord, Sequence[]> {
  const mayExhaust = ({ config }: ConsumerRecord) => (config as ConsumerConfig).max_deliver > 0;
  const found = new Map(records.filter(mayExhaust).map((record) => [record, [] as Sequence[]]));
  if (found.size === 0) return found;
  const consumers = records.map((record) => ({
    record,
    filters: new SubjectPatterns(filtersOf(record.config as ConsumerConfig)),
    cursor: record.cursor === "last" ? 0 : record.cursor,
    pending: new Set(record.pending.map(([sequence]) => sequence)),
    exhausted: new Set(record.exhausted),
  }));
  const end = consumers.reduce((most, { record, cursor }) => found.has(record) ? Math.max(most, cursor) : most, 0);
  for (const sequence of index.sequences()) {
    const subject = sequence <= end ? index.subjectAt(sequence)?.bytes : undefined;
    if (subject === undefined) continue;
    const wanting = consumers.filter(({ filters }) => filters.matchesAll || filters.matches(subject));
    if (wanting.some(({ cursor, pending }) => sequence > cursor || pending.has(sequence))) continue;
    const isListed = wanting.some(({ exhausted }) => exhausted.has(sequence));
    for (const { record } of wanting) {
      if (!isListed || (record.config as ConsumerConfig).max_deliver === 1) found.get(record)?.push(sequence);
    }
  }
  return found;
}
