/** The leader's checks of a work queue's new and updated consumers. */
import type { Clock } from "../../../ports/clock.ts";
import { workQueueProblem } from "../../../protocol/jetstream/consumer_request.ts";
import { type ApiError, ApiErrors, type ConsumerConfig } from "../../../protocol/jetstream/mod.ts";
import type { Awaitable } from "../../../protocol/units.ts";
import { allConsumersOf, type Machine, type StreamChannel } from "../../../streaming/mod.ts";
import type { KeyedQueue } from "../keyed_queue.ts";
import { runInSlices } from "../../../ports/time_slices.ts";

/** As on nats-server, a stream at its consumer limit reports that first. */
export function refusalOfQueue(
  { stream: { config: stream }, consumers }: StreamChannel,
  config: ConsumerConfig,
): ApiError | undefined {
  const problem = workQueueProblem(config, stream);
  const isFull = stream.max_consumers > 0 && consumers.size >= stream.max_consumers;
  return problem !== undefined && isFull ? ApiErrors.maximumConsumers : problem;
}

export interface QueueDependencies {
  readonly machine: Machine;
  readonly clock: Clock;
  readonly mutations: KeyedQueue;
}

/**
 * Runs `commit`, which sets the consumer, unless its new filters overlap those of another consumer of a work queue.
 *
 * The state machine checks new consumers. An update is checked here, because nodes of earlier releases apply every
 * update. No other consumer of the stream gets filters between that check and the commit.
 */
export function withDisjointFilters<Reply>(
  { machine, clock, mutations }: QueueDependencies,
  channel: StreamChannel,
  config: ConsumerConfig,
  commit: () => Promise<Reply>,
): Promise<Reply | ApiError> {
  const { name: stream, retention } = channel.stream.config;
  if (retention !== "workqueue") return commit();
  // Stream and consumer names have no spaces.
  const key = `filters of ${stream}`;
  const isDeleted = () => machine.state.channels.get(channel.name) !== channel;
  const commitIfPresent = (): Awaitable<Reply | ApiError> => isDeleted() ? ApiErrors.streamNotFound : commit();
  const present = channel.consumers.get(config.name!);
  if (present === undefined) return mutations.runShared(key, commitIfPresent);
  const filters = filtersOrAll(config);
  if (filters.join(" ") === filtersOrAll(present.config).join(" ")) return commit();
  return mutations.run(key, async () => {
    const overlaps = !isDeleted() && await runInSlices(allConsumersOf(channel).overlaps(filters, present), clock);
    return overlaps ? ApiErrors.consumerWorkQueueNotUnique : commitIfPresent();
  });
}

function filtersOrAll(config: ConsumerConfig): readonly string[] {
  return config.filter_subjects ?? [config.filter_subject ?? ">"];
}
