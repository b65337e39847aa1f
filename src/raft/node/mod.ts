/**
 * One running node: the loop around the core, what is agreed on its way to the replica, snapshots taken and installed.
 * Knows entries as bytes, the replica's port, and the digests of its state.
 * Must not know: how a node starts, joins or is watched, or what operations mean.
 */
export { EntryApplier, fullStoreText } from "./entry_applier.ts";
export { leadershipLost, PendingCommit, Proposals } from "./proposals.ts";
export { encodeReplies } from "./reply_records.ts";
export { RaftNode } from "./raft_node.ts";
export { Snapshotter } from "./snapshotter.ts";
export { NO_MARKS, StateDigests } from "./state_digests.ts";
