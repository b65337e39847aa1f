/** The bytes that all streams hold, by storage type, for the limits of the server and of accounts. */
import type { StreamConfig } from "../../protocol/jetstream/mod.ts";
import type { State, Stream } from "./state.ts";

export type StorageBytes = Record<StreamConfig["storage"], number>;

/** Brings the server's and the account's usage up to date after the stream's contents changed. `bytes`: what it holds now. */
export function countUsage({ usage, accounts }: State, stream: Stream, bytes = stream.contents.bytes): void {
  const { storage, num_replicas: replicas } = stream.config;
  const growth = bytes - stream.countedBytes;
  if (growth === 0) return;
  stream.countedBytes = bytes;
  usage[storage] += growth;
  const tiers = accounts.get(stream.account)!.usage;
  const tier = tiers.get(replicas) ?? { file: 0, memory: 0 };
  tier[storage] += growth;
  if (tier.file === 0 && tier.memory === 0) tiers.delete(replicas);
  else tiers.set(replicas, tier);
}

/** Returns the sum of `max_bytes` over all accounts' streams of a storage type, except for `except`. */
export function reservedBytes({ accounts }: State, storage: StreamConfig["storage"], except?: Stream): number {
  let reserved = 0;
  for (const { streams } of accounts.values()) {
    for (const { stream } of streams.values()) {
      if (stream.config.storage === storage && stream !== except) reserved += Math.max(0, stream.config.max_bytes);
    }
  }
  return reserved;
}
