/** Names the contents of a channel in log lines and errors. An indexed stream is a stream to its users, not a channel. */
import { accountOfChannel, streamChannelPrefix, STREAMING_ACCOUNT } from "./jetstream/account_channels.ts";

/** Returns for example `stream "ORDERS"`, with the account unless that is the streaming account. */
export function streamLabel(account: string, stream: string): string {
  const owner = account === STREAMING_ACCOUNT ? "" : ` of account ${JSON.stringify(account)}`;
  return `stream ${JSON.stringify(stream)}${owner}`;
}

/** Returns `undefined` unless the channel's name is that of an indexed stream. */
export function indexedStreamLabel(channel: string): string | undefined {
  const account = accountOfChannel(channel);
  const prefix = streamChannelPrefix(account);
  if (!channel.startsWith(prefix)) return undefined;
  const name = channel.slice(prefix.length);
  // A stream's name has no dot, so this name is derived from one that the store cannot hold.
  return name.includes(".") ? `stream in ${JSON.stringify(channel)}` : streamLabel(account, name);
}

/** Returns `channel "foo"` or `stream "ORDERS"`. */
export function channelLabel(channel: string): string {
  return indexedStreamLabel(channel) ?? `channel ${JSON.stringify(channel)}`;
}

/** Like {@link channelLabel}, at the start of a line. `shown` is a STAN channel's name as that line has always had it. */
export function channelTitle(channel: string, shown = `"${channel}"`): string {
  return indexedStreamLabel(channel)?.replace(/^s/, "S") ?? `Channel ${shown}`;
}
