/** What is read of the streaming servers. */
import type { ChannelView } from "../protocol/administration.ts";
import type { Sequence } from "../protocol/units.ts";
import type { Row } from "./channel_message.ts";

/** All of it rejects with CopyFailed. */
export interface Source {
  readonly clusterId: string;
  channels(): Promise<readonly ChannelView[]>;
  /** The channel as it is now. */
  look(channel: ChannelView): Promise<ChannelView>;
  /** The first messages from `from` on, up to the last one that `channel` names, and not of another that took its name since. */
  read(channel: ChannelView, from: Sequence): Promise<Row>;
}
