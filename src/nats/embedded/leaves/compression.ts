/**
 * The negotiation of S2 compression. The accepting side names its mode in its first INFO. If the modes agree, the dialing
 * side replies with an INFO that names its own, and all later bytes are S2, beginning with the accepting side's INFO again.
 *
 * WebSocket connections use WebSocket's own compression instead. nats-server would put S2 around the frames, and the result
 * is not WebSocket, so a proxy that parses frames would break the connection.
 */
import type { Millis } from "../../../protocol/units.ts";
import type { LeafCompression } from "../embedded_nats_options.ts";

export const DEFAULT_COMPRESSION: LeafCompression = { mode: "s2_auto" };
const DEFAULT_RTT_THRESHOLD: Millis = 10;

const REQUESTING_MODES = ["s2_auto", "s2_uncompressed", "s2_fast", "s2_better", "s2_best"];

/** Whether the stream is S2 between two modes: neither is off, and at least one asks for it. */
export function agreesOnS2({ mode }: LeafCompression, peerMode: string): boolean {
  return mode !== "off" && (REQUESTING_MODES.includes(peerMode) || (peerMode === "accept" && mode !== "accept"));
}

/** Whether this side compresses its blocks at the given round-trip time. */
export function compressesAt(
  { mode, rttThreshold = DEFAULT_RTT_THRESHOLD }: LeafCompression,
  roundTrip: Millis,
): boolean {
  return mode !== "s2_auto" || roundTrip > rttThreshold;
}
