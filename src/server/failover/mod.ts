/**
 * What only a cluster needs when another node begins to lead, so that nothing that clients asked meanwhile is lost.
 * Knows requests and the replica.
 * Must not know how the servers choose a leader.
 */
export { ClusterLimits } from "./cluster_limits.ts";
export { FailoverBuffers } from "./failover_buffers.ts";
export type { TakeLate } from "./publish_buffer.ts";
export { repeatAcks } from "./repeated_acks.ts";
export { repropose } from "./reproposal.ts";
export { metaStepDown, stepDown } from "./step_down.ts";
