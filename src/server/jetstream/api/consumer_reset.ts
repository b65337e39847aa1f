/** Decides where a reset request moves a consumer. */
import type { ApiError, ConsumerConfig } from "../../../protocol/jetstream/mod.ts";
import type { Sequence } from "../../../protocol/units.ts";

/** A consumer's start, like a stream's `first_seq`, must leave room for exact arithmetic. */
const SEQUENCE_MAX = 2 ** 52;

export function invalidReset(reason: string): ApiError {
  return { code: 400, err_code: 10204, description: `invalid reset: ${reason}` };
}

/**
 * A reset must not reach messages that the deliver policy excludes. `startByTime` is the first sequence at or after the
 * consumer's start time, if it has one.
 */
export function refusalToReset(
  config: ConsumerConfig,
  sequence: Sequence,
  startByTime: Sequence,
): ApiError | undefined {
  if (sequence > SEQUENCE_MAX) return invalidReset(`sequence ${sequence} is above the maximum of ${SEQUENCE_MAX}`);
  switch (config.deliver_policy) {
    case "all":
      return undefined;
    case "by_start_sequence":
      return sequence < config.opt_start_seq! ? invalidReset("below start seq") : undefined;
    case "by_start_time":
      return sequence < startByTime ? invalidReset("below start time") : undefined;
    default:
      return invalidReset("not allowed");
  }
}
