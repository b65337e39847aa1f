/** The bytes that all streams hold, by storage type, for `max_file_store` and `max_memory_store`. */
import type { StreamConfig } from "../../protocol/jetstream/mod.ts";
import type { State, Stream } from "./state.ts";

export type StorageBytes = Record<StreamConfig["storage"], number>;

/** Brings {@link State.usage} up to date after the stream's contents changed. `bytes`: what it holds now. */
export function countUsage({ usage }: State, stream: Stream, bytes = stream.contents.bytes): void {
  usage[stream.config.storage] += bytes - stream.countedBytes;
  stream.countedBytes = bytes;
}

/** Returns the sum of `max_bytes` over the streams of a storage type, except the stream named `except`. */
export function reservedBytes({ streams }: State, storage: StreamConfig["storage"], except = ""): number {
  let reserved = 0;
  for (const { stream } of streams.values()) {
    const { name, max_bytes: maxBytes } = stream!.config;
    if (stream!.config.storage === storage && name !== except) reserved += Math.max(0, maxBytes);
  }
  return reserved;
}
