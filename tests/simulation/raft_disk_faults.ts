/** Disk faults that lose data: on one node at a time, and only if the cluster can survive it. */
import { memberOf } from "../../src/raft/core/mod.ts";
import { rot as rotDisk } from "./raft_disk_files.ts";
import { anyNode, startLater, victim } from "./raft_faults.ts";
import type { RaftNode } from "./raft_node.ts";
import type { RaftWorld } from "./raft_world.ts";

/** Wipes a voter's disk: one at a time, and only if a quorum of voters remains. No cluster survives more. */
export function wipe(world: RaftWorld): void {
  const node = world.random.pick([...world.nodes.values()]);
  if (mayLose(world, node)) loseDisk(world, node);
}

function loseDisk(world: RaftWorld, node: RaftNode): void {
  world.joining = world.joining.filter((each) => each.id !== node.id);
  world.wipe(node);
}

/** A machine that does not fsync loses power. Only one log at a time is distrusted, or entries could really be lost. */
export function loseEnd(world: RaftWorld): void {
  const node = victim(world);
  if (node === undefined || someoneIsWeak(world) || !hasRoom(world)) return;
  world.lostEnds.add(node.id);
  node.loseEnd(world.random.below(20));
  startLater(world, node);
}

/** Flips a bit on a disk. The next start either tolerates it, or detects it and the node starts from scratch. */
export function rot(world: RaftWorld): void {
  const node = anyNode(world);
  if (node === undefined || !mayLose(world, node) || node.disk.incarnation === "") return;
  node.crash();
  const sound = rotDisk(node.disk, world.random, world.openFiles);
  world.note(() => `${node.id}  has a rotten disk, and ${sound ? "can go on with it" : "notices"}`);
  if (!sound) return loseDisk(world, node);
  node.disk.recover();
  startLater(world, node);
}

/**
 * Restores a follower's disk from an earlier backup. No other fault may happen until this is detected: the node has
 * forgotten votes and acknowledged entries, and only the leader compensates for that.
 */
export function restoreBackup(world: RaftWorld): void {
  const node = anyNode(world);
  if (node === undefined || node.disk.identity === "" || !hasRoom(world)) return;
  const backup = node.disk.copy();
  let tries = 20;
  const tryIt = () => {
    if (world.nodes.get(node.id) !== node || node.disk.epoch !== backup.epoch) return;
    if (!isRestorable(world, node)) {
      if (--tries > 0) world.queue.after(20, tryIt);
      return;
    }
    world.note(() => `FAULT a backup of ${node.id} comes back: entries up to ${backup.log.lastIndex}`);
    world.network.heal();
    world.restored = node;
    world.lostEnds.add(node.id);
    node.restore(backup);
    world.queue.after(world.random.below(30), () => node.start());
  };
  world.queue.after(world.random.between(20, 600), tryIt);
}

/**
 * Starts a second process with the name of a running node and an empty disk. The cluster may even admit it as a
 * replacement, as if the first had lost its disk; the first then keeps running for a while.
 */
export function duplicate(world: RaftWorld): void {
  const node = victim(world);
  // Two duplicates with the initial member list could form their own cluster, like founders that all lost their disks.
  if (node === undefined || !hasRoom(world) || world.twins.length > 0) return;
  const replaces = world.random.chance(0.3) && mayLose(world, node);
  if (replaces) world.joining = world.joining.filter((each) => each.id !== node.id);
  world.startTwin(node, replaces);
}

/** Returns whether the disk of `node` may lose data now. */
function mayLose(world: RaftWorld, node: RaftNode): boolean {
  const leader = world.leader();
  if (leader === undefined || someoneIsWeak(world) || !hasRoom(world)) return false;
  const { membership } = leader.machine.membership;
  const voters = membership.members.filter((member) => member.voter);
  const member = memberOf(membership, node.id);
  return voters.length >= 3 && member !== undefined && member.incarnation === node.disk.incarnation;
}

function someoneIsWeak(world: RaftWorld): boolean {
  return world.wiped !== undefined || [...world.nodes.values()].some((each) => each.disk.distrusted);
}

/** Returns whether every membership in effect on any node has at least three voters, all with known incarnations. */
export function hasRoom(world: RaftWorld): boolean {
  for (const node of world.nodes.values()) {
    const known = world.membershipBefore(node, node.disk.written.lastIndex + 1)?.membership.members ?? [];
    const voters = known.filter((member) => member.voter);
    if (known.length > 0 && (voters.length < 3 || voters.some((voter) => voter.incarnation === ""))) return false;
  }
  return true;
}

/** Returns whether `node` follows a leader that all members hear, and no node is about to campaign. */
function isRestorable(world: RaftWorld, node: RaftNode): boolean {
  const leader = world.leader();
  if (!world.troubled || world.restored !== undefined || leader === undefined || leader === node) return false;
  if (!leader.serves || someoneIsWeak(world) || !hasRoom(world) || world.queue.now < world.hintedUntil) return false;
  if (world.network.inFlight("vote") + world.network.inFlight("timeout now") > 0) return false;
  const { peers, membership, commit } = leader.raft!.status();
  if (membership.index > commit || peers.some((peer) => !peer.voter || peer.silentTicks > 5)) return false;
  if (!peers.some((peer) => peer.id === node.id)) return false;
  return [...world.nodes.values()].every((each) =>
    each === leader || (each.up && !each.paused && !each.leaving && each.raft!.role === "follower" &&
      each.raft!.leader === leader.id && each.raft!.term === leader.raft!.term)
  );
}
