/** The state of a channel's message log, as its readers see it. It may change across every `await`. */
import type { MessageLog } from "../../ports/store.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { RecentMessages } from "./recent_messages.ts";
import type { StoredSizes } from "./stored_sizes.ts";

export interface LogView extends Pick<MessageLog, "first" | "last" | "count" | "lastTimestamp"> {
  /** The channel's id in the database. */
  readonly id: number;
  /** All messages up to this sequence are in the database. */
  readonly written: Sequence;
  readonly sizes: StoredSizes;
  readonly recent: RecentMessages;
}
