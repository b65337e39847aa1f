/** Options → limits of stores. */
import { type Options, parseDuration } from "../../config/mod.ts";
import { StoreFailed } from "../../ports/store.ts";
import { checkLimits, committedLimits, type StoreLimits } from "../../store/limits.ts";
import type { ChannelLimits, ConfiguredLimits } from "../../protocol/limits.ts";
import { recordedLimits } from "../../protocol/jetstream/core.ts";
import { type MetadataDecryptor, SEALED_METADATA } from "../../protocol/messages/sealed_metadata.ts";
import type { Millis } from "../../protocol/units.ts";
import type { System } from "../registry.ts";

/** The configured limits in the stores' form. */
export function storeLimits(
  { streaming: { limits, cluster } }: Options,
  decryptMetadata: MetadataDecryptor = withoutKey,
): StoreLimits {
  const { channels, ...global } = configuredLimits(limits);
  // The state machine enforces the channel count before a channel's store is created.
  if (!cluster.clustered) {
    return {
      maxChannels: 0,
      global,
      channels,
      recorded: (own, metadata) => recordedLimits(own, decryptMetadata(metadata)),
    };
  }
  // A cluster's limits are committed through Raft, so that no node refuses or evicts what the others keep.
  checkLimits({ maxChannels: 0, global, channels });
  return committedLimits;
}

/** The same for a store that reads each stream's limits from its metadata records during recovery, which may be encrypted. */
export async function durableStoreLimits(options: Options, system: System): Promise<StoreLimits> {
  if (!options.streaming.encrypt) return storeLimits(options);
  const { metadataDecryptorOf } = await import("../plugins/encryption.ts");
  return storeLimits(options, metadataDecryptorOf(options, system));
}

/** Recovery must end before it takes an encrypted stream for a channel and evicts its messages. */
function withoutKey(metadata: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  if (![...metadata.values()].some((text) => text.startsWith(SEALED_METADATA))) return metadata;
  throw new StoreFailed(
    "refused",
    "the store holds encrypted streams: give -encrypt and the key that it was written with",
  );
}

type Configured = Options["streaming"]["limits"];

/** Returns the configured limits in the protocol's types. */
export function configuredLimits({ backoff, channels, ...limits }: Configured): ConfiguredLimits {
  const entries = channels.map(({ name, backoff, ...own }): [string, Partial<ChannelLimits>] => {
    return [name, backoff === undefined ? own : { ...own, backoff: waits(backoff) }];
  });
  return { ...limits, backoff: waits(backoff), channels: new Map(entries) };
}

function waits(backoff: readonly string[]): readonly Millis[] {
  return backoff.map((wait) => Math.max(1, Math.round(Number(parseDuration(wait)) / 1e6)));
}
