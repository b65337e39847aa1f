/**
 * Repairs a store with missing or corrupt data from the log or from other nodes. Only a single node refuses to start.
 */
import type { Replica } from "../../ports/journal.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { foundersMembership } from "../core/mod.ts";
import { type RaftDirectory, summarize } from "../disk/mod.ts";

/**
 * Quarantines corrupt files and chooses the snapshot to start from. Throws StartFailed with the store's text if this
 * node is the only member.
 */
export function repairStore(directory: RaftDirectory, replica: Replica): void {
  const { report } = directory;
  const isSoleMember = isSoleVoter(directory);
  for (const { text, refusal, harmless, setAside } of replica.damages) {
    const isLost = isSoleMember && !harmless && refusal === undefined;
    if (isLost) report.lost(text);
    else report.disagreed(text);
    if (!isSoleMember || harmless) report.done(setAside());
    else if (refusal === undefined) report.done("that is left as it is: no other node holds more");
    else throw new StartFailed(refusal.message, 1, { cause: refusal });
  }
  directory.chooseSnapshot((state) => replica.lacks(state), isSoleMember);
}

/** Throws StartFailed with the store's text if it is corrupt. Called when no other node can supply the data. */
export function refuseCorruptStore({ damages = [] }: Replica): void {
  for (const { refusal, harmless, setAside } of damages) {
    if (harmless) setAside();
    else if (refusal !== undefined) throw new StartFailed(refusal.message, 1, { cause: refusal });
  }
}

/** Whether this node is the only member, as far as it knows. A node that is about to join is not. */
export function isSoleVoter({ member, wal, snapshot }: RaftDirectory): boolean {
  const newest = summarize(wal, snapshot).memberships.at(-1) ?? snapshot?.mark.membership;
  const { members } = newest?.membership ?? foundersMembership(member.founders);
  return members.length > 0 && members.every(({ id }) => id === member.nodeId);
}
