/** Finds the sessions whose queues miss messages, or soon will. */
import type { BrokerLimits, FullQueue } from "../../ports/mqtt.ts";
import { NEAR } from "../../protocol/monitoring/diagnosis.ts";
import type { Session } from "./session.ts";

export function fullQueuesOf(sessions: readonly Session[], limits: BrokerLimits): FullQueue[] {
  const { maxQueuedMessages, maxQueuedBytes } = limits;
  const found: FullQueue[] = [];
  for (
    const { record: { clientId, bridge }, peer, queue: { count, bytes, missed, missedSize, lacksMemory } } of sessions
  ) {
    if (bridge !== undefined) continue;
    const isFull = lacksMemory || count >= maxQueuedMessages || bytes + missedSize > maxQueuedBytes;
    const isLong = count >= NEAR * maxQueuedMessages;
    if (!isFull && !isLong && bytes < NEAR * maxQueuedBytes) continue;
    const limit = lacksMemory ? "the memory limit" : isLong ? "max_queued_messages" : "max_queued_bytes";
    found.push({ clientId, isConnected: peer !== undefined, messages: count, bytes, limit, isFull, missed });
  }
  return found;
}
