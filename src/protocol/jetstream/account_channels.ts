/**
 * A stream's channel name says which account owns it, so stores, log entries, snapshots and backups need no other
 * record of that. The streams of the streaming account have no mark. Any other account's are `$JS.@<account>.<stream>`.
 */
import { STREAM_CHANNEL_PREFIX } from "./streams/stream_config.ts";

/** Stands for the account that has the STAN channels, whatever its name is. */
export const STREAMING_ACCOUNT = "";

const MARK = `${STREAM_CHANNEL_PREFIX}@`;
/** The characters that are escaped in an account's token. Stored names depend on this. */
const UNSAFE = /[^\w$-]/g;
const ESCAPED = /%([0-9a-f]{4})/g;

/** Returns the prefix of the channels that store an account's indexed streams. */
export function streamChannelPrefix(account: string): string {
  if (account === STREAMING_ACCOUNT) return STREAM_CHANNEL_PREFIX;
  return `${MARK}${account.replace(UNSAFE, (char) => `%${char.charCodeAt(0).toString(16).padStart(4, "0")}`)}.`;
}

/** Returns the account that owns a channel. A stream's name has no dot, so `$JS.@x` is the streaming account's `@x`. */
export function accountOfChannel(channel: string): string {
  const end = channel.startsWith(MARK) ? channel.indexOf(".", MARK.length) : -1;
  if (end < 0) return STREAMING_ACCOUNT;
  return channel.slice(MARK.length, end).replace(ESCAPED, (_, code) => String.fromCharCode(parseInt(code, 16)));
}

/** Whether a channel belongs to an account other than the streaming account. STAN clients cannot name such a channel. */
export function isAccountChannel(channel: string): boolean {
  return accountOfChannel(channel) !== STREAMING_ACCOUNT;
}

/** Returns a stream's name among the streams of all accounts. A stream's own name has no slash. */
export function qualifiedName(account: string, stream: string): string {
  return account === STREAMING_ACCOUNT ? stream : `${account}/${stream}`;
}
