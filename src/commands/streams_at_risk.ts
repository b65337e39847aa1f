/** Finds the streams that would lose messages as plain channels, which is all that they are to the Go server. */
import type { InheritedChannel } from "../ports/predecessor.ts";
import { type ChannelLimits, limitsOf, type ResolvedLimits } from "../protocol/limits.ts";

/** Returns one line for each stream whose messages a channel limit would delete although the stream keeps them. */
export function streamsAtRisk(channels: readonly InheritedChannel[], limits: ResolvedLimits): string[] {
  return channels.flatMap(({ name, stream }) => {
    const limit = stream && stream.messages > 0 ? tighterLimit(stream, limitsOf(name, limits)) : undefined;
    return limit === undefined ? [] : [`stream ${JSON.stringify(stream!.config.name)} (channel ${name}): ${limit}`];
  });
}

/** An indexed stream stops growing, because STAN clients do not publish to it. A channel-backed one may go on. */
function tighterLimit(
  { config, indexed, messages, bytes }: NonNullable<InheritedChannel["stream"]>,
  { maxMessages, maxBytes, maxAge, maxInactivity }: ChannelLimits,
): string | undefined {
  const reach = (held: number, own: number) => indexed ? held : own > 0 ? Math.max(held, own) : Infinity;
  if (maxMessages > 0 && reach(messages, config.max_msgs) > maxMessages) return "max_msgs";
  if (maxBytes > 0 && reach(bytes, config.max_bytes) > maxBytes) return "max_bytes";
  const keepsLonger = config.max_age === 0 || config.allow_msg_ttl === true || BigInt(config.max_age) > maxAge;
  if (maxAge > 0n && keepsLonger) return "max_age";
  return maxInactivity > 0n ? "max_inactivity" : undefined;
}
