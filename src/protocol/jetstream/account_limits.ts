/** The JetStream limits of an account, in the terms of the account info response. */

/** A storage limit of 0 allows nothing and a negative one everything. Any other limit applies only if it is positive. */
export interface TierLimits {
  readonly max_memory: number;
  readonly max_storage: number;
  readonly max_streams: number;
  /** Per stream. */
  readonly max_consumers: number;
  /** Per consumer. */
  readonly max_ack_pending: number;
  /** The largest `max_bytes` of one stream. */
  readonly memory_max_stream_bytes: number;
  readonly storage_max_stream_bytes: number;
  readonly max_bytes_required: boolean;
}

/** Either the one entry {@link ALL_TIERS}, or an entry per replica count: `R1`, `R3` and so on. */
export type AccountLimits = ReadonlyMap<string, TierLimits>;

export const ALL_TIERS = "";

export const UNLIMITED_TIER: TierLimits = {
  max_memory: -1,
  max_storage: -1,
  max_streams: -1,
  max_consumers: -1,
  max_ack_pending: -1,
  memory_max_stream_bytes: -1,
  storage_max_stream_bytes: -1,
  max_bytes_required: false,
};

export const UNLIMITED_ACCOUNT: AccountLimits = new Map([[ALL_TIERS, UNLIMITED_TIER]]);

/** Returns the name of the tier that a stream with this many replicas belongs to. The account may lack that tier. */
export function tierName(limits: AccountLimits, replicas: number): string {
  return limits.has(ALL_TIERS) ? ALL_TIERS : `R${Math.max(1, replicas)}`;
}
