/** Chooses the channel that stores a new stream. Its name is also a folder's name, which has stricter rules than NATS. */
import { channelOf, type StreamConfig } from "../../../protocol/jetstream/mod.ts";
import { foldCase } from "../../../protocol/subjects/subjects.ts";
import { streamChannelPrefix, STREAMING_ACCOUNT } from "../../../protocol/jetstream/account_channels.ts";
import type { State } from "../../../streaming/mod.ts";

const FOLDER_NAME_MAX = 255;
/** The files beside the channels' folders in a file store. */
const STORE_FILE = /^(server|clients)\.dat/i;
/** A derived name begins with this many characters of the stream's name. */
const READABLE_PART = 48;

/**
 * Returns the stream's subject where STAN clients can share it as a channel, otherwise the account's prefix and the
 * stream's name, otherwise a name derived from that. A stream's name has no dot, so a derived name is never another stream's
 * plain one. `state` is the view of the stream's account.
 */
export function channelNameFor(state: State, config: StreamConfig): string {
  const prefix = streamChannelPrefix(state.account);
  const plain = prefix + config.name;
  // Only the streaming account has STAN channels to take over.
  if (state.account === STREAMING_ACCOUNT) {
    for (const name of [channelOf(config), plain]) if (isUsable(state, name)) return name;
  } else if (!state.channels.has(plain) && isUsable(state, plain)) return plain;
  const readable = config.name.replace(/[^\w-]/g, "_").slice(0, READABLE_PART);
  for (let number = 1;; number++) {
    const name = `${prefix}${readable}.${number}`;
    if (!state.channelsByFold.has(foldCase(name))) return name;
  }
}

function isUsable({ channels, channelsByFold }: State, name: string): boolean {
  const present = channels.get(name);
  if (present !== undefined) return present.stream === undefined;
  return !channelsByFold.has(foldCase(name)) && new TextEncoder().encode(name).length <= FOLDER_NAME_MAX &&
    !/[/\0]/.test(name) && !STORE_FILE.test(name);
}
