/**
 * A stream forgets its expired message ids when it is published to, so an idle or a refused one would keep them. While memory
 * is short, the leader therefore commits a publish without messages.
 */
import type { ClusterClock } from "../../ports/clock.ts";
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import { MessagePacker } from "../../protocol/operations/message_packer.ts";
import type { Publish } from "../../protocol/operations/operations.ts";
import { isLoading } from "../../protocol/operations/load_operations.ts";
import { millisFromNanos } from "../../protocol/units.ts";
import type { State } from "../../streaming/mod.ts";

/** Fewer ids are not worth a commit. */
const IDS_MIN = 256;

export async function forgetExpiredIds(journal: Journal, { streams }: State, clock: ClusterClock): Promise<void> {
  const operations: Publish[] = [];
  for (const known of streams.values()) {
    const { name: channel, stream } = known;
    const { ids, config, contents } = stream;
    if (ids.size < IDS_MIN || config.sealed || !contents.knowsSequences || isLoading(stream)) continue;
    const [ages, window] = [clock.agesIn(known), BigInt(config.duplicate_window)];
    if (!ids.hasOlder((sequence) => Math.floor(millisFromNanos(ages.cutoff(sequence, window))))) continue;
    const messages = new MessagePacker().packed();
    operations.push({ kind: "publish", channel, time: clock.wall(), messages, conditional: true });
  }
  try {
    if (operations.length > 0) await journal.commit(operations);
  } catch (error) {
    // The next round tries again.
    if (!(error instanceof NotCommitted)) throw error;
  }
}
