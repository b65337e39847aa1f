/**
 * The journal of a cluster: Raft over NATS and this node's disk. The pure algorithm is in `core/`. This folder does not
 * depend on the meaning of operations, on clients or stores, or on how the bus and the disk are implemented.
 *
 * Its layers, from the top: the journal and the cluster here · `start/` and `watch/` · `node/` and `inheritance/` ·
 * `disk/` · `members/` and `snapshots/` · `log/` · `links/` · `wire/` · `core/`. No layer imports a higher one, and all
 * may import `raft_options.ts`.
 */
export { openForcedMembership, openStoppedNode, type StoppedNode } from "./start/mod.ts";
export { openRaftJournal, RaftJournal } from "./journal.ts";
export { checkOptions, type RaftOptions } from "./raft_options.ts";
export { nodeSubject, nodeToken } from "./wire/mod.ts";
