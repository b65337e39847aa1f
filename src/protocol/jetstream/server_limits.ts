/** The `limits` of the server's `jetstream` block, which cap settings of the streams and consumers of all accounts. */
import type { Millis } from "../units.ts";
import { type ApiError, invalidStream } from "./api_error.ts";
import type { ConsumerConfig } from "./consumers/consumer_config.ts";
import type { StreamConfig } from "./streams/stream_config.ts";

/** An absent limit, or one that is not positive, is no limit. */
export interface ServerLimits {
  max_ack_pending?: number;
  max_request_batch?: number;
  /** In nanoseconds. */
  duplicate_window?: number;
  /** The most streams and consumers with more than one replica. */
  max_ha_assets?: number;
  /** The most consumers of a stream, if neither the stream nor its account has such a limit. */
  default_max_consumers?: number;
  batch?: BatchLimits;
}

/** An absent limit has its default. All are positive. */
export interface BatchLimits {
  max_inflight_per_stream?: number;
  max_inflight_total?: number;
  max_msgs?: number;
  timeout?: Millis;
}

/** Lowers a default duplicate window to the limit, and refuses a larger one that the client has asked for. */
export function withinWindowLimit(
  { duplicate_window: limit = 0 }: ServerLimits,
  config: StreamConfig,
  isDefault: boolean,
): StreamConfig | ApiError {
  if (limit <= 0 || config.duplicate_window <= limit) return config;
  return isDefault
    ? { ...config, duplicate_window: limit }
    : invalidStream(`duplicates window can not be larger then server limit of ${limit / 1e9}s`);
}

/** Gives a pull consumer without `max_batch` the limit, and refuses a larger one. */
export function withinBatchLimit(
  { max_request_batch: limit = 0 }: ServerLimits,
  config: ConsumerConfig,
): ConsumerConfig | ApiError {
  if (limit <= 0 || config.deliver_subject !== undefined) return config;
  const { max_batch: batch = limit } = config;
  return batch <= limit
    ? { ...config, max_batch: batch }
    : { code: 400, err_code: 10125, description: `consumer max request batch exceeds server limit of ${limit}` };
}
