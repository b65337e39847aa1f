/**
 * What a cluster needs at a leader change, so that no client request is lost or executed twice. This folder uses the
 * request handlers and the replica, and does not depend on how a leader is elected.
 */
export { ArrivalTime } from "./arrival_time.ts";
export { ClusterLimits } from "./cluster_limits.ts";
export type { Failover } from "./failover.ts";
export type { TakeLate } from "./publish_replay.ts";
export { repropose } from "./reproposal.ts";
export { metaRequest } from "./meta_requests.ts";
export { type StepDown, stepDown, type StepDownDependencies } from "./step_down.ts";
export { RequestBuffer } from "./request_buffer.ts";

export type FailoverModule = typeof import("./failover.ts");

/** Only a cluster's node needs the buffers and the record of decisions. */
export function loadFailover(): Promise<FailoverModule> {
  return import("./failover.ts");
}
