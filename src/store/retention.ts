/** Which messages a channel's limits evict. */
import type { ChannelLimits } from "../ports/store.ts";
import { formatBytes } from "../protocol/measures.ts";

/** Whether the first message must be evicted. The newest always stays, even if it alone exceeds the byte limit. */
export function exceeds(count: number, bytes: number, limits: ChannelLimits): boolean {
  return count > 1 &&
    ((limits.maxMessages > 0 && count > limits.maxMessages) || (limits.maxBytes > 0 && bytes > limits.maxBytes));
}

/** The line that says, once per channel, that messages are being dropped. */
export function limitsReached(channel: string, count: number, bytes: number, limits: ChannelLimits): string {
  return `Reached limits for store "${channel}" (msgs=${count}/${limits.maxMessages} bytes=${formatBytes(bytes)}/` +
    `${formatBytes(limits.maxBytes)}), dropping old messages to make room for new ones`;
}
