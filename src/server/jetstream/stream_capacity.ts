/**
 * `max_file_store` and `max_memory_store`. The leader checks them before it proposes anything, so all nodes store the same
 * whatever their own settings are. Publishes that are in flight are not counted yet.
 */
import { type ApiError, ApiErrors, type StreamConfig } from "../../protocol/jetstream/mod.ts";
import { reservedBytes, type State, type StorageBytes, type Stream } from "../../streaming/mod.ts";

export interface CapacityDependencies {
  readonly machine: { readonly state: State };
  /** In bytes; negative or absent: no limit. */
  readonly storeLimits?: Readonly<StorageBytes> | undefined;
}

const INSUFFICIENT: Record<StreamConfig["storage"], ApiError> = {
  file: { code: 500, err_code: 10047, description: "insufficient storage resources available" },
  memory: { code: 500, err_code: 10028, description: "insufficient memory resources available" },
};

/** Returns why a stream cannot reserve its `max_bytes`. An update that reserves no more than before is never refused. */
export function refusalToReserve(
  { machine: { state }, storeLimits }: CapacityDependencies,
  config: StreamConfig,
): ApiError | undefined {
  const { name, storage, max_bytes: maxBytes } = config;
  const limit = storeLimits?.[storage] ?? -1;
  const present = state.streams.get(name)?.stream?.config;
  if (limit < 0 || (present !== undefined && maxBytes <= Math.max(0, present.max_bytes))) return undefined;
  // A stream without a limit needs one byte.
  return reservedBytes(state, storage, name) + Math.max(1, maxBytes) > limit ? INSUFFICIENT[storage] : undefined;
}

/** Returns why a stream cannot take a message of `size` bytes. A stream that is at its `max_bytes` does not grow. */
export function refusalToGrow(
  { machine, storeLimits }: CapacityDependencies,
  stream: Stream,
  size: number,
): ApiError | undefined {
  const { storage, max_bytes: maxBytes } = stream.config;
  const limit = storeLimits?.[storage] ?? -1;
  if (limit < 0) return undefined;
  const growth = maxBytes > 0 ? Math.min(size, maxBytes - stream.contents.bytes) : size;
  return machine.state.usage[storage] + growth > limit ? ApiErrors.insufficientResources : undefined;
}
