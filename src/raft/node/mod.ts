/**
 * One running node: the loop around the core, the application of committed entries, and snapshots. It treats entries as
 * bytes and uses the replica through its port. It does not depend on how a node starts, joins or is monitored.
 */
export { EntryApplier, fullStoreText } from "./entry_applier.ts";
export { leadershipLost, PendingCommit, Proposals } from "./proposals.ts";
export { encodeReplies } from "./reply_records.ts";
export { RaftNode } from "./raft_node.ts";
export { ReadIndex } from "./read_index.ts";
export { Snapshotter } from "./snapshotter.ts";
export { NO_MARKS, StateDigests } from "./state_digests.ts";
export { HEARTBEATS_PER_TIMEOUT } from "./raft_node.ts";
