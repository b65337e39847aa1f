/** How much may wait for the link to a node. */
import type { MemoryAdmission } from "../memory/mod.ts";

const PACED_BYTES = 8 * 1024 * 1024;

/** No queued or retained message is read above this backlog. */
export function pacedBacklog(memory: Pick<MemoryAdmission, "budget">): number {
  return Math.min(PACED_BYTES, memory.budget.buffers.peerOutput.limit / 4);
}

/** Messages with QoS 0 are dropped above this backlog, which paced messages alone do not reach. */
export function congestedBacklog(memory: Pick<MemoryAdmission, "budget">): number {
  return 2 * pacedBacklog(memory);
}
