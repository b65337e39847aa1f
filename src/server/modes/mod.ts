/**
 * Multi-server modes without Raft: fault tolerance, partitioning, and the detection of a duplicate server.
 * Knows the ports and the protocol.
 * Must not know the other rooms: it is done before there is a server, or beside it.
 */
export { refuseDuplicateServer, watchForDuplicateServer } from "./duplicate_server.ts";
export { FaultTolerance } from "./fault_tolerance.ts";
export { Partitions } from "./partitions.ts";
