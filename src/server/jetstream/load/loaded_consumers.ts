/** Turns the consumers of a backup or of nats-server's store into the records of a `finish load` operation. */
import type { MessageLog } from "../../../ports/store.ts";
import {
  type ConsumerConfig,
  type ConsumerRecord,
  type LoadedConsumer,
  LoadRefused,
  MILLISECOND,
  parseApiTime,
  restoreFailed,
} from "../../../protocol/jetstream/mod.ts";
import { millisFromNanos, type Nanos, type Sequence } from "../../../protocol/units.ts";
import { consumerGroup } from "../../../streaming/mod.ts";

export interface RecordContext {
  readonly messages: MessageLog;
  readonly isIndexed: boolean;
  /** Wall time. */
  readonly now: Nanos;
  /** When the backup was taken, if it has records. */
  readonly takenAt: Nanos;
}

export async function consumerRecordOf(
  { name, config, created, state, record }: LoadedConsumer<ConsumerConfig>,
  { messages, isIndexed, now, takenAt }: RecordContext,
): Promise<ConsumerRecord> {
  if (record !== undefined) {
    const elapsed = Math.max(0, Math.floor(millisFromNanos(now - takenAt)));
    const pending = record.pending.map(([sequence, number, count, wait]) =>
      [sequence, number, count, Math.max(0, wait - elapsed)] as const
    );
    return { ...record, name, config, pending };
  }
  const fresh = {
    name,
    config,
    created: String(created || now),
    delivered: 0,
    floor: [0, 0],
    pending: [],
    exhausted: [],
  } as const;
  if (config.deliver_policy === "last_per_subject" && (state?.delivered.consumer ?? 0) === 0) {
    // The policy selects among the messages before the consumer's creation. If that time is unknown, none is skipped.
    const lastOnlyUpTo = created === 0n ? 0 : Math.max(0, await messages.sequenceAt(created) - 1);
    const cursor = Math.max(state?.delivered.stream ?? 0, isIndexed ? 0 : lastOnlyUpTo - 1);
    return { ...fresh, cursor, ...(isIndexed && { lastOnlyUpTo }) };
  }
  const hasPosition = state !== undefined && (state.delivered.consumer > 0 || state.delivered.stream > 0);
  if (!hasPosition) {
    // A state of zeros can mean the first message. The creation time tells only if it is known and no filter applies.
    const { deliver_policy: policy, filter_subject: filter, filter_subjects: filters } = config;
    const isAtStart = (policy === "new" && created === 0n) ||
      (policy === "last" && state !== undefined && (filter ?? filters) !== undefined);
    return { ...fresh, cursor: isAtStart ? 0 : await cursorOf(config, created, messages) };
  }
  const { delivered, ackFloor } = state;
  const counts = new Map(state.redelivered.map(({ sequence, count }) => [sequence, count]));
  const pending = state.pending.toSorted((a, b) => a.sequence - b.sequence).map((each) => {
    const count = counts.get(each.sequence) ?? 0;
    const { backoff = [], ack_wait: ackWait = 0 } = config;
    const wait = (backoff[count] ?? backoff.at(-1) ?? ackWait) / MILLISECOND;
    const left = Math.min(wait, Math.max(0, wait - millisFromNanos(now - each.timestamp)));
    return [each.sequence, each.consumerSequence, count, Math.ceil(left)] as const;
  });
  for (const [sequence] of pending) counts.delete(sequence);
  const floor = [ackFloor.consumer, ackFloor.stream] as const;
  const exhausted = [...counts.keys()];
  return {
    ...fresh,
    cursor: delivered.stream,
    delivered: delivered.consumer,
    floor,
    pending,
    exhausted,
    undeliverable: exhausted,
  };
}

/** Returns the position of a consumer that has delivered nothing since it was created. */
async function cursorOf(
  config: ConsumerConfig,
  created: Nanos,
  messages: MessageLog,
): Promise<Sequence> {
  const before = async (time: Nanos) => Math.max(0, await messages.sequenceAt(time) - 1);
  switch (config.deliver_policy) {
    case "all":
    case "last_per_subject":
      return 0;
    case "by_start_sequence":
      return config.opt_start_seq! - 1;
    case "by_start_time":
      return await before(parseApiTime(config.opt_start_time!)!);
    case "new":
      return await before(created);
    case "last":
      return Math.max(0, await before(created) - 1);
  }
}

/** Returns the record without what nodes without `Feature.exactLoads` would ignore. Throws LoadRefused. */
export function withoutExactFields(record: ConsumerRecord): ConsumerRecord {
  const { name, config, created, cursor, delivered, floor, pending, exhausted, group } = record;
  if (group !== undefined && group !== consumerGroup(name, (config as ConsumerConfig).durable_name !== undefined)) {
    const what = `consumer ${JSON.stringify(name)}, which is a STAN durable,`;
    throw new LoadRefused(restoreFailed(`${what} needs every node of the cluster to be upgraded`));
  }
  const numbered = pending.map(([sequence, number, ...rest]) => [sequence, Math.max(1, number), ...rest] as const);
  return { name, config, created, cursor, delivered, floor, pending: numbered, exhausted };
}
