/** What the readers of both archive formats produce. */
import type { LoadedConsumer, LoadedMessage, SourcesState } from "../../protocol/jetstream/mod.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";

export interface ArchiveSink {
  /** Set before the first message, if the archive has the stream's creation time. */
  created: Nanos;
  /** Takes the messages in ascending order, and must copy them. The reader waits for a promise. */
  add(message: LoadedMessage): Promise<void> | undefined;
}

export interface ArchiveEnd {
  readonly last: Sequence;
  readonly lastTimestamp: Nanos;
  readonly consumers: readonly LoadedConsumer[];
  readonly sources?: SourcesState | undefined;
  /** Whether nats-server has written the archive. */
  readonly isForeign: boolean;
  /** A tar holds the records of deleted messages too, and says only at its end which these are. */
  readonly isLive?: (sequence: Sequence) => boolean;
}
