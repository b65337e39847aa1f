/** In a work queue, at most one worker may match each subject. The state machine checks this for new consumers. */
import { type ApiError, ApiErrors, type ConsumerConfig, isCopying } from "../../protocol/jetstream/core.ts";
import type { SetConsumer } from "../../protocol/operations/operations.ts";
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
import { admitsCopies } from "../retention/mod.ts";

/** Whether the consumer counts towards `max_consumers`, and must not overlap a worker. */
export function isCounted(context: Context, channel: Channel, config: ConsumerConfig): boolean {
  return !isCopying(config) || !admitsCopies(context, channel);
}

export function conflictInQueue(
  context: Context,
  channel: Channel,
  operation: SetConsumer,
  config: ConsumerConfig,
): ApiError | undefined {
  const { queueConflicts } = context;
  const prepared = queueConflicts.get(operation);
  if (queueConflicts.delete(operation)) return prepared;
  return joinsOthers(channel, operation) ? runAtOnce(findConflict(context, channel, config)) : undefined;
}

/** Whether the check may compare long lists of filters. One filter is looked up in the index, which is quick. */
export function mayCheckManyFilters(state: State, operation: SetConsumer): boolean {
  const channel = state.channels.get(operation.channel);
  if (channel === undefined || !joinsOthers(channel, operation)) return false;
  const index = consumerIndexOf(channel);
  return index?.size !== channel.consumers.size || index.hasWide || operation.config.includes('"filter_subjects"');
}

/** Does the check of {@link conflictInQueue} in steps. */
export function* prepareSetConsumer(context: Context, operation: SetConsumer): Steps {
  const { state, queueConflicts } = context;
  const channel = state.channels.get(operation.channel);
  if (channel === undefined || !joinsOthers(channel, operation)) return;
  queueConflicts.set(operation, yield* findConflict(context, channel, JSON.parse(operation.config) as ConsumerConfig));
}

function joinsOthers(channel: Channel, { consumer }: SetConsumer): channel is StreamChannel {
  const { stream, consumers } = channel;
  return stream?.config.retention === "workqueue" && consumers.size > 0 && !consumers.has(consumer);
}

function* findConflict(context: Context, channel: StreamChannel, config: ConsumerConfig): Steps<ApiError | undefined> {
  const counts = (each: { readonly config: ConsumerConfig }) => isCounted(context, channel, each.config);
  if (!counts({ config }) || !channel.consumers.values().some(counts)) return undefined;
  const filters = filtersOf(config);
  if (filters.length === 0) return ApiErrors.consumerWorkQueueUnfiltered;
  const overlaps = yield* allConsumersOf(channel).overlaps(filters, counts);
  return overlaps ? ApiErrors.consumerWorkQueueNotUnique : undefined;
}
