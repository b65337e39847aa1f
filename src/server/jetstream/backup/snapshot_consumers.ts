/** The state of a stream's consumers as a backup holds it. */
import type { Clock } from "../../../ports/clock.ts";
import { type ConsumerConfig, type LoadedConsumerState, MILLISECOND } from "../../../protocol/jetstream/mod.ts";
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import { ackFloorOf, cursorOf, indexedSelectionOf, indexOf, type StreamChannel } from "../../../streaming/mod.ts";
import { consumersOf } from "../api/consumers.ts";
import type { ShownConsumer } from "../api/shared_groups.ts";
import { Pauses } from "../../../ports/time_slices.ts";

/** The clock is read after this many pending messages. */
const CLOCK_INTERVAL = 1_024;

export interface SnapshotConsumer {
  readonly name: string;
  readonly config: ConsumerConfig;
  readonly created: Nanos;
  readonly state: LoadedConsumerState;
}

/**
 * Includes STAN durables. Leaves out the consumers of watchers and mirrors, which end with their connection. The
 * backup takes its messages afterwards, so a restored consumer may repeat a message but skips none.
 */
export async function snapshotConsumers(channel: StreamChannel, clock: Clock): Promise<SnapshotConsumer[]> {
  const pauses = new Pauses(clock);
  const found: SnapshotConsumer[] = [];
  for (const consumer of consumersOf(channel)) {
    const { name, config, created } = consumer;
    if (config.durable_name === undefined && (config.direct === true || config.mem_storage === true)) continue;
    found.push({ name, config, created, state: await stateOf(channel, consumer, clock, pauses) });
    if (pauses.isDue) await pauses.pause();
  }
  return found;
}

async function stateOf(
  channel: StreamChannel,
  consumer: ShownConsumer,
  clock: Clock,
  pauses: Pauses,
): Promise<LoadedConsumerState> {
  const { config, numbers, group: { members, placeholder, redeliveries } } = consumer;
  const floor = ackFloorOf(consumer);
  // Ordering by key holds messages back that are not pending. The format cannot say that, so they all come again.
  const restartsAtFloor = config.order_by !== undefined;
  const cursor = Math.min(restartsAtFloor ? floor.sequence : cursorOf(consumer), channel.last);
  const holders = restartsAtFloor ? [] : [...members, ...placeholder === undefined ? [] : [placeholder]];
  const deadlines = holders.length === 1
    ? holders[0]!.pending
    : new Map(holders.flatMap(({ pending }) => [...pending]));
  const exhausted = exhaustedBy(channel, consumer).filter((sequence) => sequence <= cursor && !deadlines.has(sequence));
  // The format stores sequences as distances above the floor.
  const floorSequence = exhausted.reduce((least, each) => Math.min(least, each - 1), Math.min(floor.sequence, cursor));
  const [now, wall] = [clock.now(), clock.wall()];
  const { backoff = [], ack_wait: ackWait = 0 } = config;
  // Messages of one delivery have the same age, and BigInt arithmetic is slow.
  let [lastAge, timestamp] = [0, wall];
  const redelivered = [
    ...[...redeliveries].filter(([sequence]) => deadlines.has(sequence)).map(([sequence, count]) => ({
      sequence,
      count,
    })),
    ...exhausted.map((sequence) => ({ sequence, count: config.max_deliver })),
  ];
  const isUnnumbered = (delivered: number) =>
    !channel.consumers.has(consumer.name) || (delivered === 0 && config.reset_seq !== undefined);
  let { delivered } = consumer;
  const pending: LoadedConsumerState["pending"][number][] = [];
  // A message that is acknowledged during a pause stays in the list, so that the state is that of one moment.
  for (const sequence of [...deadlines.keys()].sort((a, b) => a - b)) {
    const wait = backoff[redeliveries.get(sequence) ?? 0] ?? backoff.at(-1) ?? ackWait;
    const age = Math.min(wait, Math.max(0, wait - ((deadlines.get(sequence) ?? now) - now) * MILLISECOND));
    if (age !== lastAge) [lastAge, timestamp] = [age, wall - BigInt(Math.round(age))];
    // A STAN durable has no consumer sequences.
    const consumerSequence = Math.max(floor.number + 1, numbers.get(sequence) ?? floor.number + 1 + pending.length);
    delivered = Math.max(delivered, consumerSequence);
    if (pending.push({ sequence, consumerSequence, timestamp }) % CLOCK_INTERVAL === 0 && pauses.isDue) {
      await pauses.pause();
    }
  }
  return {
    // nats-server ignores the position of a consumer that has delivered nothing.
    delivered: { consumer: isUnnumbered(delivered) ? Math.max(delivered, cursor) : delivered, stream: cursor },
    ackFloor: { consumer: floor.number, stream: floorSequence },
    pending,
    redelivered,
  };
}

/** Returns the messages that a work queue or an interest stream retains because they reached `max_deliver`. */
function exhaustedBy({ stream, consumers }: StreamChannel, { name, config }: ShownConsumer): Sequence[] {
  const consumer = consumers.get(name);
  if (consumer === undefined || config.max_deliver <= 0) return [];
  const own = stream.config.retention === "interest" ? consumer.committedAcks?.exhausted : undefined;
  return [...own ?? stream.exhausted].filter((sequence) =>
    stream.contents.retains(sequence) &&
    indexedSelectionOf(consumer).takes(sequence, indexOf(stream).subjectAt(sequence)!)
  );
}
