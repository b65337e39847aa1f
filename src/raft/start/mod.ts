/**
 * How a node begins: with others or alone, with a store to repair, without its former log, with a forced membership.
 * Knows the Raft directory and who answers on the network.
 * Must not know: what happens once the node runs.
 */
export { openForcedMembership } from "./forced_membership.ts";
export { openStoppedNode, type StoppedNode } from "./stopped_node.ts";
export { rejoin } from "./rejoin.ts";
export { meet } from "./peer_discovery.ts";
export { decideStart } from "./start_decision.ts";
export { refuseStandaloneStore } from "./standalone_store.ts";
export { repairStore } from "./store_repair.ts";
