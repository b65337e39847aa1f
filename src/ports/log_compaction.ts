/** Compaction of a message log, whichever of the two forms it implements. */
import type { Awaitable } from "../protocol/units.ts";
import type { CompactionRequest, MessageLog } from "./store.ts";

/** Returns `undefined` if the log cannot be compacted. */
export function footprintOf(log: MessageLog): number | undefined {
  return log.footprint ?? (log.squeeze === undefined ? undefined : log.bytes);
}

export function compactLog(log: MessageLog, request: CompactionRequest): Awaitable<boolean> {
  if (log.compact !== undefined) return log.compact(request);
  log.squeeze?.(request.isLive, true);
  return true;
}
