/** The log entry that carries a Go cluster's state to all nodes. */
import { bytes, type Message, message, packed, repeated, string, uint64 } from "../../protocol/bytes/schema.ts";

export const InheritedEntry = message({
  /** The node whose log was imported. */
  from: string(1),
  /** The state in snapshot format. */
  state: bytes(2),
  /** Identifies the channels that the stores' directories must belong to. */
  channels: repeated(3, message({ name: string(1), id: uint64(2), since: uint64(3) })),
  /** The newest messages, which few stores may hold. */
  messages: repeated(4, message({ channel: string(1), first: uint64(2), lengths: packed(3), bytes: bytes(4) })),
});
export type InheritedEntry = Message<typeof InheritedEntry>;
