/** Which streams store their messages compressed. */
import { EXTENDED_STREAMS_VERSION } from "../operations.ts";
import type { StreamConfig } from "./stream_config.ts";

/** A cluster compresses only when all members are upgraded, because until then a node may return to its earlier release. */
export function wantsCompression(
  stream: { readonly config: StreamConfig; readonly version?: number } | undefined,
  isClustered: boolean,
): boolean {
  return stream?.config.compression === "s2" && (!isClustered || (stream.version ?? 0) >= EXTENDED_STREAMS_VERSION);
}
