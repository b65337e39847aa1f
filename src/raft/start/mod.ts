/**
 * The ways in which a node starts: with peers or alone, with a store to repair, without its former log, or with a
 * forced membership. This folder uses the Raft directory and discovery, and does not depend on the running node.
 */
export { openForcedMembership } from "./forced_membership.ts";
export { openStoppedNode, type StoppedNode } from "./stopped_node.ts";
export { rejoin } from "./rejoin.ts";
export { meet } from "./peer_discovery.ts";
export { decideStart } from "./start_decision.ts";
export { refuseStandaloneStore } from "./standalone_store.ts";
export { repairStore } from "./store_repair.ts";
