/** How many messages this server has removed since it started, by reason. */
import type { Evictions } from "../../streaming/mod.ts";

export interface Removals {
  /** Older than max_age. */
  max_age: number;
  /** Evicted by the count limit or the byte limit. */
  max_msgs: number;
  max_bytes: number;
  /** Deleted with a channel that was idle for its max_inactivity. */
  max_inactivity: number;
  /** Deleted by an admin command, individually or with their channel. */
  operator: number;
}

export function noRemovals(): Removals {
  return { max_age: 0, max_msgs: 0, max_bytes: 0, max_inactivity: 0, operator: 0 };
}

/** Adds the machine's counts to those of the store. */
export function withEvictions(removals: Removals, evictions: Evictions): Removals & Evictions {
  const total = { ...removals, ...evictions };
  for (const limit of ["max_age", "max_msgs", "max_bytes"] as const) total[limit] += removals[limit];
  return total;
}
