/** The interface to the source servers. */
import type { ChannelView } from "../../protocol/administration.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Row } from "./channel_message.ts";

/** Every method rejects with CopyFailed. */
export interface Source {
  readonly clusterId: string;
  channels(): Promise<readonly ChannelView[]>;
  /** Returns the channel's current state. */
  look(channel: ChannelView): Promise<ChannelView>;
  /** Reads a batch from `from` on, up to the last sequence of `channel`, and only from that incarnation. */
  read(channel: ChannelView, from: Sequence): Promise<Row>;
}
