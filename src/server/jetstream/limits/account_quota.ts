/**
 * An account's limits. The leader checks them before it proposes anything, so they are not part of the replicated state,
 * and lowering a limit removes nothing. As in nats-server, a limit without tiers counts every replica of a stream, and
 * a tier's limit counts the stream once.
 */
import { clampToInt64 } from "../../../protocol/jetstream/json_fields.ts";
import {
  type AccountLimits,
  ALL_TIERS,
  type TierLimits,
  tierName,
  UNLIMITED_ACCOUNT,
} from "../../../protocol/jetstream/account_limits.ts";
import { consumerPendingAboveLimit } from "../../../protocol/jetstream/api_error.ts";
import {
  type ApiError,
  ApiErrors,
  type ConsumerConfig,
  isCopying,
  type StreamConfig,
} from "../../../protocol/jetstream/mod.ts";
import type { ServerLimits } from "../../../protocol/jetstream/server_limits.ts";
import { type State, type StorageBytes, type Stream, type StreamChannel, streamsOf } from "../../../streaming/mod.ts";
import type { Publisher } from "../../publish/mod.ts";
import type { KeyedQueue } from "../keyed_queue.ts";

export interface QuotaDependencies {
  /** The state as the account sees it. */
  readonly machine: { readonly state: State };
  /** Returns the account's current limits. Absent: it has none. */
  readonly accountLimits?: (() => AccountLimits) | undefined;
  readonly serverLimits?: ServerLimits | undefined;
  /** The writes that are admitted but not counted in the state yet. */
  readonly unstored?: Pick<Publisher, "unstoredBytes" | "unstoredByChannel">;
}

type Storage = StreamConfig["storage"];

const refusal = (err_code: number, description: string): ApiError => ({ code: 400, err_code, description });
const RESOURCES_EXCEEDED = refusal(10002, "resource limits exceeded for account");
const MAXIMUM_STREAMS = refusal(10027, "maximum number of streams reached");
const MAX_BYTES_REQUIRED = refusal(10113, "account requires a stream config to have max bytes set");
const NO_TIER = refusal(10120, "no JetStream default or applicable tiered limit present");
const MAX_BYTES_EXCEEDED = refusal(10122, "stream max bytes exceeds account limit max stream bytes");

export const INSUFFICIENT: Readonly<Record<Storage, ApiError>> = {
  file: { code: 500, err_code: 10047, description: "insufficient storage resources available" },
  memory: { code: 500, err_code: 10028, description: "insufficient memory resources available" },
};

/** A message counts for at most this multiple of its size in a batch: the record overhead, for up to five replicas. */
const UNSTORED_FACTOR_MAX = 20;

export function limitsOf({ accountLimits }: QuotaDependencies): AccountLimits {
  return accountLimits?.() ?? UNLIMITED_ACCOUNT;
}

/** Returns why the account cannot have a new or updated stream. An update that needs no more than before is allowed. */
export function refusalOfStream(deps: QuotaDependencies, config: StreamConfig): ApiError | undefined {
  const limits = limitsOf(deps);
  if (limits === UNLIMITED_ACCOUNT) return undefined;
  const { name, storage, max_bytes: maxBytes, num_replicas: replicas } = config;
  const tier = tierName(limits, replicas);
  const own = limits.get(tier);
  if (own === undefined) return NO_TIER;
  const largest = storage === "file" ? own.storage_max_stream_bytes : own.memory_max_stream_bytes;
  if (own.max_bytes_required && maxBytes <= 0) return MAX_BYTES_REQUIRED;
  if (largest > 0 && maxBytes > largest) return MAX_BYTES_EXCEEDED;
  const inTier = configsIn(deps.machine.state, limits, tier);
  const present = inTier.find((each) => each.name === name);
  if (present === undefined && own.max_streams > 0 && inTier.length >= own.max_streams) return MAXIMUM_STREAMS;
  const reservation = (each: StreamConfig) => Math.max(0, each.max_bytes) * weight(tier, each.num_replicas);
  const limit = storageLimit(own, storage);
  if (limit < 0 || (present !== undefined && reservation(config) <= reservation(present))) return undefined;
  const reserved = inTier.filter((each) => each !== present && each.storage === storage)
    .reduce((sum, each) => sum + reservation(each), 0);
  // A stream without a limit needs one byte.
  return reserved + Math.max(1, reservation(config)) > limit ? INSUFFICIENT[storage] : undefined;
}

/** Returns why the account cannot store `growth` more bytes in this stream, after the publishes that are in flight. */
export function refusalOfGrowth(deps: QuotaDependencies, config: StreamConfig, growth: number): ApiError | undefined {
  const limits = limitsOf(deps);
  if (limits === UNLIMITED_ACCOUNT) return undefined;
  const { storage, num_replicas: replicas } = config;
  const tier = tierName(limits, replicas);
  const own = limits.get(tier);
  if (own === undefined) return NO_TIER;
  const limit = storageLimit(own, storage);
  if (limit < 0) return undefined;
  const { state } = deps.machine;
  let used = growth * weight(tier, replicas);
  for (const [each, bytes] of streamsOf(state, state.account).usage) {
    if (tier === ALL_TIERS || each === replicas) used += bytes[storage] * weight(tier, each);
  }
  const weightOf = ({ account, config: other }: Stream) =>
    account === state.account && other.storage === storage && tierName(limits, other.num_replicas) === tier
      ? weight(tier, other.num_replicas)
      : 0;
  return exceedsWithUnstored(deps, limit - used, weightOf) ? RESOURCES_EXCEEDED : undefined;
}

/** Whether the writes in flight need more than `free` bytes, which may be negative. `weightOf`: how often a byte counts. */
export function exceedsWithUnstored(
  { machine: { state }, unstored }: QuotaDependencies,
  free: number,
  weightOf: (stream: Stream) => number,
): boolean {
  if (free < 0) return true;
  if (unstored === undefined || unstored.unstoredBytes * UNSTORED_FACTOR_MAX <= free) return false;
  let needed = 0;
  for (const [channel, bytes] of unstored.unstoredByChannel()) {
    const stream = state.channels.get(channel)?.stream;
    if (stream === undefined) continue;
    const { max_bytes: maxBytes } = stream.config;
    needed += (maxBytes > 0 ? Math.min(bytes, maxBytes - stream.countedBytes) : bytes) * weightOf(stream);
  }
  return needed > free;
}

/**
 * Applies the account's `max_ack_pending`, which lowers the default and refuses a larger value. `isDefault`: the request
 * did not set the value.
 */
export function withinAckLimit(
  deps: QuotaDependencies,
  stream: StreamConfig,
  config: ConsumerConfig,
  isDefault: boolean,
): ConsumerConfig | ApiError {
  const limits = limitsOf(deps);
  const ofAccount = limits.get(tierName(limits, config.num_replicas || stream.num_replicas))?.max_ack_pending;
  if (ofAccount === undefined) return NO_TIER;
  const limit = Math.min(...[ofAccount, deps.serverLimits?.max_ack_pending ?? 0].filter((each) => each > 0));
  if ((config.max_ack_pending ?? 0) <= limit) return config;
  return isDefault && stream.consumer_limits?.max_ack_pending === undefined
    ? { ...config, max_ack_pending: limit }
    : consumerPendingAboveLimit(limit);
}

/**
 * Calls `commit` unless that would exceed the account's consumers per stream. Concurrent requests run one after the
 * other, so that each counts its predecessors. The consumers of mirrors and sources are exempt.
 */
export function withinConsumerLimit(
  deps: QuotaDependencies & { readonly mutations: KeyedQueue },
  { stream, consumers }: StreamChannel,
  config: ConsumerConfig,
  commit: () => Promise<ApiError | undefined>,
): Promise<ApiError | undefined> {
  const limits = limitsOf(deps);
  const own = limits.get(tierName(limits, config.num_replicas || stream.config.num_replicas))?.max_consumers ?? -1;
  const limit = own > 0 || stream.config.max_consumers > 0 ? own : deps.serverLimits?.default_max_consumers ?? -1;
  if (limit <= 0 || consumers.has(config.name!) || !isCounted(config)) return commit();
  return deps.mutations.run(stream.config.name, async () => {
    const count = [...consumers.values()].filter(({ config }) => isCounted(config)).length;
    return count >= limit ? ApiErrors.maximumConsumers : await commit();
  });
}

/** Returns why the account cannot have a restored stream with these consumers. */
export function refusalOfConsumers(
  deps: QuotaDependencies,
  stream: StreamConfig,
  consumers: readonly ConsumerConfig[],
): ApiError | undefined {
  const limits = limitsOf(deps);
  const limit = limits.get(tierName(limits, stream.num_replicas))?.max_consumers ?? -1;
  return limit > 0 && consumers.filter(isCounted).length > limit ? ApiErrors.maximumConsumers : undefined;
}

/** Returns why a client's restore exceeds `max_ack_pending` or the storage limit. Its messages are counted already. */
export function refusalOfRestored(
  deps: QuotaDependencies,
  stream: StreamConfig,
  consumers: readonly ConsumerConfig[],
): ApiError | undefined {
  for (const config of consumers.filter(isCounted)) {
    const limited = withinAckLimit(deps, stream, config, false);
    if ("err_code" in limited) return limited;
  }
  return refusalOfGrowth(deps, stream, 0);
}

function isCounted(config: ConsumerConfig): boolean {
  return !isCopying(config);
}

/** What some streams use, in the terms of the account info response. Bytes count every replica. */
export interface Usage {
  memory: number;
  storage: number;
  reserved_memory: number;
  reserved_storage: number;
  streams: number;
  consumers: number;
}

export function usageOf(channels: Iterable<StreamChannel>): Usage {
  const [used, reserved]: [StorageBytes, StorageBytes] = [{ file: 0, memory: 0 }, { file: 0, memory: 0 }];
  const counts = { streams: 0, consumers: 0 };
  for (const { stream, consumers } of channels) {
    const { storage, max_bytes: maxBytes, num_replicas: replicas } = stream.config;
    used[storage] += stream.countedBytes * replicas;
    reserved[storage] += Math.max(0, maxBytes);
    counts.streams++;
    counts.consumers += consumers.size;
  }
  return {
    memory: used.memory,
    storage: used.file,
    reserved_memory: clampToInt64(reserved.memory),
    reserved_storage: clampToInt64(reserved.file),
    ...counts,
  };
}

function configsIn({ streams }: State, limits: AccountLimits, tier: string): StreamConfig[] {
  return [...streams.values()].map(({ stream }) => stream.config)
    .filter(({ num_replicas: replicas }) => tierName(limits, replicas) === tier);
}

function weight(tier: string, replicas: number): number {
  return tier === ALL_TIERS ? replicas : 1;
}

function storageLimit(limits: TierLimits, storage: Storage): number {
  return storage === "file" ? limits.max_storage : limits.max_memory;
}
