/** The leader's checks of a work queue's new and updated consumers. */
import { workQueueProblem } from "../../protocol/jetstream/consumer_request.ts";
import { type ApiError, ApiErrors, type ConsumerConfig } from "../../protocol/jetstream/mod.ts";
import { allConsumersOf } from "../../streaming/mod.ts";
import type { StreamChannel } from "./stream_info.ts";

/** As on nats-server, a stream at its consumer limit reports that first. */
export function refusalOfQueue(
  { stream: { config: stream }, consumers }: StreamChannel,
  config: ConsumerConfig,
): ApiError | undefined {
  const problem = workQueueProblem(config, stream);
  const isFull = stream.max_consumers > 0 && consumers.size >= stream.max_consumers;
  return problem !== undefined && isFull ? ApiErrors.maximumConsumers : problem;
}

/**
 * The filters of a work queue's consumers stay disjoint after an update. This is checked before the commit, because nodes
 * of earlier releases apply every update.
 */
export function refusalOfOverlap(channel: StreamChannel, config: ConsumerConfig): ApiError | undefined {
  if (channel.stream.config.retention !== "workqueue") return undefined;
  const filters = (each: ConsumerConfig) => each.filter_subjects ?? [each.filter_subject ?? ">"];
  const own = filters(config);
  const present = channel.consumers.get(config.name!)!;
  if (own.join(" ") === filters(present.config).join(" ")) return undefined;
  return allConsumersOf(channel).overlaps(own, present) ? ApiErrors.consumerWorkQueueNotUnique : undefined;
}
