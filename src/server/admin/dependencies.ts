/** The dependencies of the admin commands. */
import type { ClusterClock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { ChannelServer } from "../../protocol/administration.ts";
import type { Nuid } from "../../protocol/nuid.ts";
import type { Machine } from "../../streaming/mod.ts";
import type { MessageReader, Outbound, Recorder } from "../replica/mod.ts";
import type { Deliverer } from "../stan/mod.ts";
import type { Publisher } from "../publish/mod.ts";

export interface AdminDependencies {
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly reader: MessageReader;
  readonly journal: Journal;
  readonly publisher: Publisher;
  readonly deliverer: Deliverer;
  readonly outbound: Outbound;
  readonly clock: ClusterClock;
  readonly nuid: Nuid;
  /** Set with partitioning: this server's channels, and the servers that own the others. */
  readonly partitions: { owns(channel: string): boolean; readonly servers: readonly ChannelServer[] } | undefined;
}

/** Returns a generator of inboxes without a subscriber, for subscription records that require one. */
export function newInbox({ nuid }: Pick<AdminDependencies, "nuid">): () => string {
  return () => `_INBOX.${nuid.next()}`;
}
