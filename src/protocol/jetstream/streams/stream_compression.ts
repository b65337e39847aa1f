/** Which streams store their messages compressed. */
import type { StreamConfig } from "./stream_config.ts";
import { appliesTo, Feature } from "../../features.ts";

/** A cluster compresses only when all members are upgraded, because until then a node may return to its earlier release. */
export function wantsCompression(
  stream: { readonly config: StreamConfig; readonly version?: number } | undefined,
  isClustered: boolean,
): boolean {
  return stream?.config.compression === "s2" && appliesTo({ isClustered }, stream, Feature.compression);
}
