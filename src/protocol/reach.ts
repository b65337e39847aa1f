/**
 * How far the deliveries of a push consumer, or the republished messages of a stream, are writes.
 *
 * They always reach NATS subscribers. Streams and MQTT devices get them only within the reach, which follows from the
 * permissions of the user who named the destination. Each server that the request passes states in a header what it can
 * grant. The leader intersects those headers, and records the result in the configuration's metadata.
 *
 * For example, a leaf node may subscribe to `down.>`, but not publish there. It creates a consumer on the hub that delivers
 * to `down.jobs`. The hub grants the zone of that leaf node's login. The deliveries then cross its connection as ordinary
 * publishes, and its streams store them. The hub's streams, and those of other leaf nodes, ignore them.
 */
import { sha256 } from "./bytes/sha256.ts";

/** The streams and devices of the sender's own account, in its own cluster. */
export const ACCOUNT = "account";
/** Whatever lies beyond any of that account's leaf connections. */
export const ALL_LINKS = "links";
const LINK = "link:";

export type Zone = string;

/** The zones in which the messages are writes. `undefined` is unlimited, and includes importing accounts. */
export type Reach = readonly Zone[] | undefined;

/** A destination keeps the zones of this many of its last requesters. */
const ZONES_MAX = 16;
const ZONE = /^(account|links|link:[0-9a-f]{16})$/;

/** Returns the zone beyond the leaf connections with this identity. Other users can read it, so it reveals no name. */
export function linkZone(identity: string): Zone {
  const digest = sha256(new TextEncoder().encode(identity)).subarray(0, 8);
  return LINK + Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

export function includes(reach: Reach, zone: Zone): boolean {
  return reach === undefined || reach.includes(zone) || (zone.startsWith(LINK) && reach.includes(ALL_LINKS));
}

export function intersection(a: Reach, b: Reach): Reach {
  return a && b ? [...new Set([...a, ...b])].filter((zone) => includes(a, zone) && includes(b, zone)) : a ?? b;
}

/** Returns `a` itself if it includes `b`. */
export function union(a: Reach, b: Reach): Reach {
  const added = b?.filter((zone) => !includes(a, zone));
  if (a === undefined || added === undefined) return undefined;
  if (added.length === 0) return a;
  const all = [...a, ...added];
  const links = all.filter((zone) => zone.startsWith(LINK));
  return [...all.filter((zone) => !zone.startsWith(LINK)), ...links.slice(-ZONES_MAX)];
}

/** The value of a "clients only" mark. Release 1.7.0 writes `true`, and takes any value for that. */
export function reachText(zones: readonly Zone[]): string {
  return zones.length === 0 ? "true" : `except ${zones.join(" ")}`;
}

export function zonesIn(text: string): Zone[] {
  return text.split(" ", ZONES_MAX + 4).filter((word) => ZONE.test(word));
}
