/** What the consumer requests share: committing a change, and describing its result. */
import type { MessageBus } from "../../../ports/message_bus.ts";
import {
  type ApiError,
  ApiErrors,
  type ConsumerConfig,
  invalidConsumer,
  pauseLeft,
} from "../../../protocol/jetstream/mod.ts";
import type { Nuid } from "../../../protocol/nuid.ts";
import type { Operation, Start } from "../../../protocol/operations/operations.ts";
import { isRefusal } from "../../../protocol/operations/outcomes.ts";
import type { Consumer, StreamChannel } from "../../../streaming/mod.ts";
import { commit } from "../../publish/mod.ts";
import { consumerInfo, type ConsumerUse } from "./consumer_info.ts";
import type { ConsumerServices } from "../consume/consumer_services.ts";
import { errorOf, refusalByAge } from "../errors.ts";
import type { KeyedQueue } from "../keyed_queue.ts";
import type { ShownConsumer } from "./shared_groups.ts";
import { apiTime } from "../read/stored_copy.ts";
import { type ClusterFacts, clusterInfo } from "./stream_info.ts";
import { messagesOf, type StreamDependencies } from "./streams.ts";

export interface ConsumerDependencies extends StreamDependencies, ClusterFacts {
  readonly nuid: Nuid;
  readonly bus: MessageBus;
  /**
   * Serializes the requests that change one consumer. Only the leader proposes, and each request checks its conditions
   * after its predecessor has been applied, so the conditions are decided in log order.
   */
  readonly mutations: KeyedQueue;
  readonly services: Pick<ConsumerServices, "restarted" | "whileCreating">;
  readonly useOf: (consumer: Consumer) => ConsumerUse;
}

export function keyOf(stream: string, consumer: string): string {
  return `${stream}.${consumer}`;
}

export function infoOf(deps: ConsumerDependencies, channel: StreamChannel, shown: ShownConsumer): object {
  // The stream may have been deleted while the request waited for its commit.
  if (deps.machine.state.channels.get(channel.name) !== channel) return ApiErrors.streamNotFound;
  const consumer = channel.consumers.get(shown.name);
  const use = consumer === undefined ? { waiting: 0, isBound: undefined } : deps.useOf(consumer);
  const cluster = clusterInfo(deps.journal.describe?.(), deps, shown.config.num_replicas);
  const now = deps.clock.wall();
  const info = { ...consumerInfo(channel, shown, messagesOf(deps, channel), use, cluster), ts: apiTime(now) };
  const left = pauseLeft(shown.config, deps.clock.earliest());
  return left > 0n ? { ...info, paused: true, pause_remaining: Number(left) } : info;
}

/** A mirror takes its start position from the reply, so the reply must not reflect deliveries that have begun since. */
export function asBegun({ begunAt: lastSent, dispatch: _dispatch, ...consumer }: Consumer): ShownConsumer {
  const group = { ...consumer.group, lastSent, members: [], placeholder: undefined, redeliveries: new Map() };
  return { ...consumer, group, delivered: 0, numbers: new Map() };
}

export function settingOf(
  { clock }: ConsumerDependencies,
  { name: channel }: StreamChannel,
  { name, config, group }: { readonly name: string; config: ConsumerConfig; readonly group: { readonly name: string } },
  start: Start = { kind: "new" },
): Operation {
  const created = clock.wall();
  return {
    kind: "set consumer",
    channel,
    consumer: name,
    group: group.name,
    start,
    config: JSON.stringify(config),
    created,
  };
}

export async function commitOn(
  deps: ConsumerDependencies,
  operations: readonly Operation[],
): Promise<ApiError | undefined> {
  const outdated = refusalByAge(deps.journal);
  if (outdated !== undefined) return outdated;
  const refusal = (await commit(deps, operations)).find(isRefusal);
  return refusal === undefined ? undefined : errorOf(refusal, invalidConsumer);
}
