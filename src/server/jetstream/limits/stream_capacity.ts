/**
 * The storage limits of the server, `max_file_store` and `max_memory_store`, and of the account. The leader checks them
 * before it proposes anything, so all nodes store the same whatever their own settings are.
 */
import type { Journal } from "../../../ports/journal.ts";
import { STREAMING_ACCOUNT } from "../../../protocol/jetstream/account_channels.ts";
import { type ApiError, ApiErrors, type StreamConfig } from "../../../protocol/jetstream/mod.ts";
import { reservedBytes, type StorageBytes, type Stream } from "../../../streaming/mod.ts";
import {
  exceedsWithUnstored,
  INSUFFICIENT,
  type QuotaDependencies,
  refusalOfGrowth,
  refusalOfStream,
} from "./account_quota.ts";
import { refusalByVersion } from "../errors.ts";
import { refusalOfReplicatedStream } from "./replicated_assets.ts";
import { Feature } from "../../../protocol/features.ts";

export interface CapacityDependencies extends QuotaDependencies {
  /** In bytes; negative or absent: no limit. */
  readonly storeLimits?: Readonly<StorageBytes> | undefined;
}

/** Returns why the account or the server has no capacity for a new or updated stream. */
export function refusalToReserve(
  deps: CapacityDependencies & { readonly journal: Journal },
  config: StreamConfig,
): ApiError | undefined {
  const { state } = deps.machine;
  const outdated = state.account === STREAMING_ACCOUNT
    ? undefined
    : refusalByVersion(deps.journal, Feature.accounts, "a stream outside the streaming account");
  return outdated ?? refusalOfStream(deps, config) ?? refusalByServer(deps, config) ??
    refusalOfReplicatedStream(deps, config);
}

/** An update that reserves no more than before is never refused. */
function refusalByServer(
  { machine: { state }, storeLimits }: CapacityDependencies,
  { name, storage, max_bytes: maxBytes }: StreamConfig,
): ApiError | undefined {
  const limit = storeLimits?.[storage] ?? -1;
  const present = state.streams.get(name)?.stream;
  if (limit < 0 || (present !== undefined && maxBytes <= Math.max(0, present.config.max_bytes))) return undefined;
  // A stream without a limit needs one byte.
  return reservedBytes(state, storage, present) + Math.max(1, maxBytes) > limit ? INSUFFICIENT[storage] : undefined;
}

/** Returns why a stream cannot take a message of `size` bytes. A stream that is at its `max_bytes` does not grow. */
export function refusalToGrow(deps: CapacityDependencies, stream: Stream, size: number): ApiError | undefined {
  const { storage, max_bytes: maxBytes } = stream.config;
  const limit = deps.storeLimits?.[storage] ?? -1;
  const growth = maxBytes > 0 ? Math.min(size, maxBytes - stream.contents.bytes) : size;
  const free = limit - deps.machine.state.usage[storage] - growth;
  if (limit >= 0 && exceedsWithUnstored(deps, free, ({ config }) => config.storage === storage ? 1 : 0)) {
    return ApiErrors.insufficientResources;
  }
  return refusalOfGrowth(deps, stream.config, growth);
}
