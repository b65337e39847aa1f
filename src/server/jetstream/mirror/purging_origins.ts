/**
 * nats-server 2.14 and 2.15 can purge an interest stream that has a consumer which starts beyond its end, for example at
 * a restart. A copy's consumer would start there after its origin was replaced.
 *
 * Invariant: on such an origin, the consumer starts at the stream's beginning instead. The origin keeps a durable
 * consumer's start, so a start time that no user writes marks it for every later connection.
 */
import { JETSTREAM_NATS_VERSION } from "../../../protocol/nats_version.ts";
import type { Sequence } from "../../../protocol/units.ts";

export const EARLY_START_TIME = "1970-01-01T00:00:00.000000001Z";

/** What an origin has told before the copy creates its consumer. */
export interface OriginEnd {
  readonly last: Sequence;
  /** `_nats.ver` in the metadata of the reply. */
  readonly version: unknown;
  /** Absent if the origin withholds its stream info. */
  readonly retention?: unknown;
}

/** This server does not keep the mark. nats-server reports no version before 2.11, and has no durable copies then. */
export function mustStartEarly({ last, version, retention = "interest" }: OriginEnd, position: Sequence): boolean {
  const isNatsServer = version !== undefined && version !== JETSTREAM_NATS_VERSION;
  return isNatsServer && retention === "interest" && last < position;
}
