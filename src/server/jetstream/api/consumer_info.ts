/** Builds the consumer info of the JetStream API. */
import type { MessageLog } from "../../../ports/store.ts";
import { shownConsumerConfig } from "../../../protocol/jetstream/mod.ts";
import type { Nanos } from "../../../protocol/units.ts";
import { ackFloorOf, countPending, cursorOf, type StreamChannel } from "../../../streaming/mod.ts";
import { messagesAfter, pendingAfter } from "../read/contents.ts";
import type { Pin } from "../consume/priority_group.ts";
import type { ShownConsumer } from "./shared_groups.ts";
import { apiTime } from "../read/stored_copy.ts";

export interface ConsumerUse {
  /** The number of waiting pull requests. */
  readonly waiting: number;
  /** Whether the deliver subject has a subscriber; `undefined` for a pull consumer. */
  readonly isBound: boolean | undefined;
  /** The pinned client of the priority group. */
  readonly pin?: Pin | undefined;
  /** The times of the last delivery and the last ack, as far as the current leader knows them. */
  readonly sentAt?: Nanos | undefined;
  readonly ackedAt?: Nanos | undefined;
}

export function consumerInfo(
  channel: StreamChannel,
  consumer: ShownConsumer,
  messages: MessageLog,
  { waiting, isBound, pin, sentAt, ackedAt }: ConsumerUse,
  /** The result of `clusterInfo`. */
  cluster: object,
): object {
  const { name, config, created, delivered, group } = consumer;
  const cursor = cursorOf(consumer);
  const floor = ackFloorOf(consumer);
  const own = channel.consumers.get(name);
  const { purgedUpTo = 0, undeliverable } = own?.dispatch ?? {};
  return {
    stream_name: channel.stream.config.name,
    name,
    created: apiTime(created),
    config: shownConsumerConfig(config),
    delivered: { consumer_seq: delivered, stream_seq: Math.max(cursor, purgedUpTo), ...activeAt(sentAt) },
    ack_floor: { consumer_seq: floor.number, stream_seq: Math.max(floor.sequence, purgedUpTo), ...activeAt(ackedAt) },
    num_ack_pending: countPending(consumer),
    num_redelivered: config.max_deliver === 1 ? 0 : group.redeliveries.size + (undeliverable?.size ?? 0),
    num_waiting: waiting,
    num_pending: own === undefined ? messagesAfter(channel, messages, cursor) : pendingAfter(own, messages, cursor),
    ...(isBound === true ? { push_bound: true } : {}),
    ...(config.priority_groups === undefined ? {} : {
      priority_groups: config.priority_groups.map((group) => ({
        group,
        ...(pin === undefined ? {} : { pinned_client_id: pin.id }),
        pinned_ts: apiTime(pin?.since ?? 0n),
      })),
    }),
    ...cluster,
  };
}

function activeAt(time: Nanos | undefined): object {
  return time === undefined ? {} : { last_active: apiTime(time) };
}
