/** The consumers that a stream creates at its origin. */
import type { ConsumerConfig } from "../consumers/consumer_config.ts";

/** Whether a mirror or a source reads through the consumer. Such a consumer counts towards no limit. */
export function isCopying({ direct, sourcing }: ConsumerConfig): boolean {
  return direct === true || sourcing === true;
}
