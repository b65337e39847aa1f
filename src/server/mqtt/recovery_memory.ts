/** Stops the recovery of more sessions than the memory holds, which a higher limit may have admitted. */
import { USUAL_SHARE } from "./account_memory.ts";
import type { AccountParts } from "./account_parts.ts";
import { StreamUnusable } from "./broker_stream.ts";
import { SESSION_MEMORY } from "./session_admission.ts";

/** The room is checked whenever this share of the budget has been read, so a smaller account is always recovered. */
const CHECKED_SHARE = 1 / 32;
/** A recovery is repeated once the stream has shrunk, or this multiple of what did not fit is free. */
const RETRY_FACTOR = 1.5;

const NO_ROOM = "its sessions do not fit into the memory: restart with more memory, or delete the stream";

/** The last failure, by the stream's index. */
const failures = new WeakMap<object, { readonly records: number; readonly bytes: number }>();

/** Returns the check to call with the number of sessions that were read. Both throw StreamUnusable. */
export function recoveryCheck({ memory, subscriptions, log: { index } }: AccountParts): (sessions: number) => void {
  const { budget } = memory;
  const failure = failures.get(index);
  if (failure !== undefined && index.size >= failure.records) {
    memory.count();
    if (!budget.admitsStored(failure.bytes, RETRY_FACTOR * failure.bytes)) {
      throw new StreamUnusable("unreadable", NO_ROOM);
    }
  }
  failures.delete(index);
  let checked = 0;
  return (sessions) => {
    // The budget counts a session only once it is served.
    const uncounted = USUAL_SHARE * SESSION_MEMORY * sessions;
    const bytes = uncounted + USUAL_SHARE * subscriptions.bytes;
    if (bytes < checked + CHECKED_SHARE * budget.capacity) return;
    checked = bytes;
    budget.reclaim();
    memory.count(0);
    if (budget.admitsStored(uncounted, 0)) return;
    failures.set(index, { records: index.size, bytes });
    throw new StreamUnusable("unreadable", NO_ROOM);
  };
}
