/**
 * A node's Raft directory. It opens and cross-checks all of the node's files, quarantines them if they are unusable,
 * and reports the result. It does not depend on other nodes, the running core, or the meaning of entries.
 */
export { summarize } from "./log_summary.ts";
export { RaftDirectory } from "./raft_directory.ts";
