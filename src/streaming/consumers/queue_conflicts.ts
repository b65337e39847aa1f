/** In a work queue, at most one consumer may match each subject. The state machine checks this for new consumers. */
import { type ApiError, ApiErrors, type ConsumerConfig } from "../../protocol/jetstream/core.ts";
import type { SetConsumer } from "../../protocol/operations.ts";
import { runAtOnce, type Steps } from "../../protocol/steps.ts";
import {
  allConsumersOf,
  type Channel,
  consumerIndexOf,
  type Context,
  filtersOf,
  type State,
  type StreamChannel,
} from "../core/mod.ts";

export function conflictInQueue(
  { queueConflicts }: Context,
  channel: Channel,
  operation: SetConsumer,
  config: ConsumerConfig,
): ApiError | undefined {
  const prepared = queueConflicts.get(operation);
  if (queueConflicts.delete(operation)) return prepared;
  return joinsOthers(channel, operation) ? runAtOnce(findConflict(channel, config)) : undefined;
}

/** Whether the check may compare long lists of filters. One filter is looked up in the index, which is quick. */
export function mayCheckManyFilters(state: State, operation: SetConsumer): boolean {
  const channel = state.channels.get(operation.channel);
  if (channel === undefined || !joinsOthers(channel, operation)) return false;
  const index = consumerIndexOf(channel);
  return index?.size !== channel.consumers.size || index.hasWide || operation.config.includes('"filter_subjects"');
}

/** Does the check of {@link conflictInQueue} in steps. */
export function* prepareSetConsumer({ state, queueConflicts }: Context, operation: SetConsumer): Steps {
  const channel = state.channels.get(operation.channel);
  if (channel === undefined || !joinsOthers(channel, operation)) return;
  queueConflicts.set(operation, yield* findConflict(channel, JSON.parse(operation.config) as ConsumerConfig));
}

function joinsOthers(channel: Channel, { consumer }: SetConsumer): channel is StreamChannel {
  const { stream, consumers } = channel;
  return stream?.config.retention === "workqueue" && consumers.size > 0 && !consumers.has(consumer);
}

function* findConflict(channel: StreamChannel, config: ConsumerConfig): Steps<ApiError | undefined> {
  const filters = filtersOf(config);
  if (filters.length === 0) return ApiErrors.consumerWorkQueueUnfiltered;
  const overlaps = yield* allConsumersOf(channel).overlaps(filters, undefined);
  return overlaps ? ApiErrors.consumerWorkQueueNotUnique : undefined;
}
