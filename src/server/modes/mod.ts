/**
 * Multi-server modes without Raft: fault tolerance, partitioning, and the detection of a duplicate server.
 * Knows the ports and the protocol.
 * Must not know the other folders of the server: it runs before there is a server, or beside it.
 */
export { refuseDuplicateServer, watchForDuplicateServer } from "./duplicate_server.ts";
export type { FaultTolerance } from "./fault_tolerance.ts";
export type { Partitions } from "./partitions.ts";

export function loadFaultTolerance(): Promise<typeof import("./fault_tolerance.ts")> {
  return import("./fault_tolerance.ts");
}

export function loadPartitions(): Promise<typeof import("./partitions.ts")> {
  return import("./partitions.ts");
}
