/** Derives the limits of a stream's channel from the stream's configuration. */
import { type ChannelLimits, deliveryLimits } from "../../limits.ts";
import { isChannel, messageLimit, type StreamConfig } from "./stream_config.ts";
import { MARK_KEY_PREFIX } from "../../elapsed_time.ts";
import { Feature, supports } from "../../features.ts";

/** The key of the channel metadata record that holds the stream. */
export const STREAM_KEY = "stream";

/** `isIndexed`: it is an indexed stream, which is no channel to STAN clients. */
export function streamLimits(limits: ChannelLimits, config: StreamConfig, isIndexed: boolean): ChannelLimits {
  const { max_bytes: maxBytes, max_age: maxAge, allow_msg_ttl: hasOwnTimes = false } = config;
  return {
    maxSubscriptions: limits.maxSubscriptions,
    maxMessages: isIndexed ? 0 : messageLimit(config),
    maxBytes: isIndexed ? 0 : Math.max(0, maxBytes),
    // With per-message TTLs, messages do not expire in sequence order.
    maxAge: hasOwnTimes || config.sealed ? 0n : BigInt(maxAge),
    maxInactivity: 0n,
    ...deliveryLimits({ maxDeliver: 0, backoff: [], deadLetter: "", ...limits }),
  };
}

/** Returns the limits with which a store opens a channel that has these metadata records. */
export function recordedLimits(limits: ChannelLimits, metadata: ReadonlyMap<string, string>): ChannelLimits {
  const own = ownLimits(limits, metadata);
  // A store takes timestamps for ages, which is wrong where there are marks.
  return metadata.keys().some((key) => key.startsWith(MARK_KEY_PREFIX)) ? { ...own, maxAge: 0n } : own;
}

function ownLimits(limits: ChannelLimits, metadata: ReadonlyMap<string, string>): ChannelLimits {
  const text = metadata.get(STREAM_KEY);
  if (text === undefined) return limits;
  const { config, apart: indexed = !isChannel(config), version = Feature.jetStream } = JSON.parse(text) as {
    config: StreamConfig;
    apart?: boolean;
    version?: number;
  };
  const own = streamLimits(limits, config, indexed);
  // An earlier release left eviction to the store and did not record it, so the store must repeat it once.
  if (!supports({ version }, Feature.replicatedLimits)) return own;
  // An index expires its messages after its recovery, which needs them for a source's position and a consumer's losses.
  return { ...own, maxMessages: 0, maxBytes: 0, ...indexed && { maxAge: 0n } };
}
