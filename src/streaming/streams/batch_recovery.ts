/** What a standalone server's metadata records prove about the end of a stream. */
import { STREAM_KEY, type StreamConfig } from "../../protocol/jetstream/core.ts";
import type { Sequence } from "../../protocol/units.ts";
import { latestCheckpoint } from "../core/mod.ts";
import { restoredUpTo } from "./mirror_positions.ts";

/**
 * Whether message `last` may have been written as part of an atomic batch and never applied. A message with batch headers
 * may also have been copied before the stream allowed batches; the update that allowed them has written a checkpoint.
 */
export function mayEndInTornBatch(metadata: ReadonlyMap<string, string>, last: Sequence): boolean {
  const { config } = JSON.parse(metadata.get(STREAM_KEY) ?? "{}") as { readonly config?: StreamConfig };
  if (config?.allow_atomic !== true) return false;
  return latestCheckpoint(metadata)?.last !== last && restoredUpTo(metadata) < last;
}
