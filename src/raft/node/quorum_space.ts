/** A leader's decisions about the disks of its cluster. They are pure. */
import { type Demand, fits, isLow, recordReserve, type Room, usesHeadroom } from "../../protocol/disk_budget.ts";
import type { DiskState, NodeId } from "../core/mod.ts";

/** A live member, as the leader knows it. */
export interface MemberDisk {
  readonly id: NodeId;
  readonly voter: boolean;
  readonly state: "probe" | "replicate" | "snapshot";
  readonly disk: DiskState;
  /** The last entry that its log is known to have. */
  readonly match: number;
  /** The space of the entries that it had not stored when it reported its room. */
  readonly backlog: number;
  /** What is left once it has stored the leader's whole log. `undefined` if it reports no room, as earlier releases do. */
  readonly room: Room | undefined;
}

/** If no quorum has room for `demand`, returns the voter that lacks the least. The leader itself has room. */
export function voterWithoutRoom(peers: readonly MemberDisk[], quorum: number, demand: Demand): NodeId | undefined {
  // Nobody knows how much a node that installs a snapshot has yet to fetch.
  const able = peers.filter((peer) => peer.voter && peer.state !== "snapshot" && hasRoom(peer, demand));
  if (1 + able.length >= quorum) return undefined;
  const lacking = peers.filter((peer) => peer.voter && !hasRoom(peer, demand)).sort(byRoom);
  return (lacking.findLast(({ state }) => state !== "snapshot") ?? lacking.at(-1))?.id;
}

/** Returns a voter that could commit `demand` without this leader's disk, and would not soon have to hand over again. */
export function betterLeader(peers: readonly MemberDisk[], quorum: number, demand: Demand): NodeId | undefined {
  const able = peers.filter((peer) =>
    peer.voter && peer.state === "replicate" && hasRoom(peer, demand) && !(peer.room !== undefined && isLow(peer.room))
  );
  if (able.length < quorum) return undefined;
  return able.reduce((best, peer) => (peer.room?.bytes ?? 0) > (best.room?.bytes ?? 0) ? peer : best).id;
}

/**
 * Returns the members that get no more entries, because they have no room for them. Such a member keeps its reserve, and
 * catches up from a snapshot that omits what was removed meanwhile. One that the quorum needs at present goes down to the
 * lowest floor. A backlog beyond that goes only to as many as a quorum of `voters` needs: those with the longest logs, on
 * whose room the entries were admitted.
 */
export function membersToSpare(peers: readonly MemberDisk[], quorum: number, voters: number): NodeId[] {
  const isOut = ({ room }: MemberDisk) => room !== undefined && !fits(room, { kind: "addition", bytes: 0 });
  const able = peers.filter((peer) => peer.voter && peer.state !== "snapshot" && peer.disk !== "full" && !isOut(peer));
  if (1 + able.length >= quorum) return peers.filter(isOut).map(({ id }) => id);
  const flooded = peers.filter(({ room, backlog }) =>
    room !== undefined && backlog > recordReserve(room.margin) / 4 && !fits(room, { kind: "copy", bytes: 0 })
  );
  const ranked = flooded.filter(({ voter }) => voter).sort((one, other) =>
    one.match - other.match || byRoom(one, other)
  );
  const needed = ranked.slice(voters - quorum);
  return flooded.filter((peer) => !needed.includes(peer)).map(({ id }) => id);
}

/** Orders members from the least room to the most. */
function byRoom(one: MemberDisk, other: MemberDisk): number {
  return (one.room?.bytes ?? 0) - (other.room?.bytes ?? 0);
}

function hasRoom({ disk, room }: MemberDisk, demand: Demand): boolean {
  if (disk === "full") return false;
  return room === undefined ? disk !== "low" || usesHeadroom(demand) : fits(room, demand);
}
