/**
 * Snapshots of the replicated state: their format, how they are written while the state changes, and how they are restored.
 * Must not know the journal, the store or the machine's effects.
 */
export {
  type ChannelSnapshot,
  decodeSnapshot,
  decodeSnapshotInSteps,
  recentPublishes,
  type StateSnapshot,
} from "./format.ts";
export { SnapshotGuard } from "./guard.ts";
export { attachRestored, replaceState, stateOf } from "./restore.ts";
export { encodeSnapshot, type FirstOf, SnapshotWriter } from "./writer.ts";
export { ChannelChanges } from "./changes.ts";
