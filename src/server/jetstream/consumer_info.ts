/** What the JetStream API tells about consumers. */
import type { MessageLog } from "../../ports/store.ts";
import { shownConsumerConfig } from "../../protocol/jetstream/mod.ts";
import type { Nanos } from "../../protocol/units.ts";
import { ackFloorOf, countPending, cursorOf } from "../../streaming/mod.ts";
import { messagesAfter, pendingAfter } from "./contents.ts";
import type { Pin } from "./priority_group.ts";
import type { ShownConsumer } from "./shared_groups.ts";
import { apiTime } from "./stored_copy.ts";
import type { StreamChannel } from "./stream_info.ts";

export interface ConsumerUse {
  /** Requests that wait. */
  readonly waiting: number;
  /** Whether somebody listens on its own subject; `undefined`: it has none. */
  readonly isBound: boolean | undefined;
  /** The client that gets all messages. */
  readonly pin?: Pin | undefined;
  /** When it last got a message, and when one was last acknowledged, as far as the server knows that leads. */
  readonly sentAt?: Nanos | undefined;
  readonly ackedAt?: Nanos | undefined;
}

export function consumerInfo(
  channel: StreamChannel,
  consumer: ShownConsumer,
  messages: MessageLog,
  { waiting, isBound, pin, sentAt, ackedAt }: ConsumerUse,
  /** As `clusterInfo` tells it. */
  cluster: object,
): object {
  const { name, config, created, delivered, group } = consumer;
  const cursor = cursorOf(consumer);
  const floor = ackFloorOf(consumer);
  const own = channel.consumers.get(name);
  return {
    stream_name: channel.stream.config.name,
    name,
    created: apiTime(created),
    config: shownConsumerConfig(config),
    delivered: { consumer_seq: delivered, stream_seq: cursor, ...activeAt(sentAt) },
    ack_floor: { consumer_seq: floor.number, stream_seq: floor.sequence, ...activeAt(ackedAt) },
    num_ack_pending: countPending(consumer),
    num_redelivered: config.max_deliver === 1 ? 0 : group.redeliveries.size,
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
