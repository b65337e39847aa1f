/** Applies this node's whole log offline. All entries count, because no other node can say what was committed. */
import type { Clock } from "../../ports/clock.ts";
import type { MessageSource, Replica } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { Predecessor } from "../../ports/predecessor.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { MembershipAt } from "../core/mod.ts";
import type { RaftDirectory } from "../disk/mod.ts";
import { InheritedEntry, inheritedMessages } from "../inheritance/mod.ts";
import { EntryApplier, fullStoreText, Proposals } from "../node/mod.ts";
import { entryFrom } from "../wire/mod.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

/** The size of one read from the log. */
const READ_BYTES = 4 * 1024 * 1024;

/** Returns the membership at the end of the log. Rejects with the error of an entry that cannot be applied. */
export async function applyWholeLog(
  { wal, snapshot }: RaftDirectory,
  replica: Replica,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
): Promise<MembershipAt> {
  if (snapshot !== undefined) await replica.restore(snapshot.state, nobody(log));
  const before = snapshot?.mark.membership ?? { index: 0, membership: { members: [] } };
  let failure: unknown;
  const applier = new EntryApplier(replica, new Proposals(), clock, before, {
    applied() {},
    deleting() {},
    async inherit(payload) {
      const entry = InheritedEntry.decode(payload);
      await replica.restore(entry.state, inheritedMessages(entry, undefined, false, nobody(log)));
      return true;
    },
    full: (reason) => reason && log.error(fullStoreText(reason)),
    failed(error) {
      failure = error;
      applier.stop();
    },
  });
  applier.release();
  for (let next = (snapshot?.mark.index ?? 0) + 1; next <= wal.lastIndex && failure === undefined;) {
    const entries = wal.read(next, wal.lastIndex + 1, READ_BYTES)
      .map(({ kind, index, term, payload }) => entryFrom(kind, index, term, payload));
    applier.push(entries);
    next += entries.length;
    await applier.reached(next - 1);
  }
  applier.stop();
  if (failure !== undefined) throw failure;
  return applier.membership;
}

/** Imports this node's Go log into the replica, regardless of other nodes' logs. */
export async function applyPredecessor(predecessor: Predecessor, replica: Replica, log: Log): Promise<void> {
  const channels = predecessor.state.channels.map(({ name, id, since }) => ({ name, id, since }));
  const entry = { from: "", state: replica.snapshotOf(predecessor.state), channels, messages: [] };
  replica.doubt();
  await replica.restore(entry.state, inheritedMessages(entry, predecessor, true, nobody(log)));
}

/** A message source that asks no other node, and logs what the store lacks as lost. */
function nobody(log: Log): MessageSource {
  return {
    fetch(channel: string, _incarnation: number, from: Sequence, to: Sequence): Promise<void> {
      log.warn(`${channelLabel(channel)}: messages ${from} to ${to} are lost`);
      return Promise.resolve();
    },
    agrees: () => Promise.resolve(true),
  };
}
