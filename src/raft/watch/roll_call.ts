/** Finds the members that do not reply now. A member's last contact proves nothing about the time since. */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";
import type { NodeId, PeerStatus } from "../core/mod.ts";

/** How long a member may take to reply to a heartbeat. */
const REPLY_TIMEOUT: Millis = 2_000;
const POLL_INTERVAL: Millis = 20;

/** Returns the peers that acknowledge no round that begins after this call. `peers` is empty unless this node leads. */
export async function unresponsivePeers(
  peers: () => readonly PeerStatus[],
  clock: Clock,
  heartbeatInterval: Millis,
): Promise<NodeId[]> {
  const waiting = new Map(peers().map(({ id, sentRound }) => [id, sentRound]));
  const end = clock.now() + heartbeatInterval + REPLY_TIMEOUT;
  while (waiting.size > 0 && clock.now() < end) {
    await sleep(clock, POLL_INTERVAL);
    for (const { id, round } of peers()) if (round > (waiting.get(id) ?? Infinity)) waiting.delete(id);
  }
  return [...waiting.keys()];
}
