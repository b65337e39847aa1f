/**
 * Reads the node directories of a Go NATS Streaming cluster, and writes directories that it can start from.
 * Knows the bytes of its log and snapshots, and what its commands do.
 * Must not know this server's own log, or how nodes agree which state counts.
 */
export { GoFileCorrupt } from "./corruption.ts";
export { type NodePast, readNodePast, SealedWithAnotherKey } from "./node_past.ts";
export { writeGoNode } from "./go_node_writer.ts";
export { goPredecessors } from "./go_node.ts";
export { type Channel, groupLastSent, type State, subscriptionsOf } from "./state.ts";
