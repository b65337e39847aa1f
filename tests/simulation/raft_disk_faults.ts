/** Disk faults that lose data: on one node at a time, and only if the cluster can survive it. */
import { memberOf } from "../../src/raft/core/mod.ts";
import { rot as rotDisk } from "./raft_disk_files.ts";
import { anyNode, startLater, victim } from "./raft_faults.ts";
import type { RaftNode } from "./raft_node.ts";
import type { RaftSimulation } from "./raft_simulation.ts";

/** Wipes a voter's disk: one at a time, and only if a quorum of voters remains. No cluster survives more. */
export function wipe(sim: RaftSimulation): void {
  const node = sim.random.pick([...sim.nodes.values()]);
  if (mayLose(sim, node)) loseDisk(sim, node);
}

function loseDisk(sim: RaftSimulation, node: RaftNode): void {
  sim.joining = sim.joining.filter((each) => each.id !== node.id);
  sim.wipe(node);
}

/** A machine that does not fsync loses power. Only one log at a time is distrusted, or entries could really be lost. */
export function loseEnd(sim: RaftSimulation): void {
  const node = victim(sim);
  if (node === undefined || someoneIsWeak(sim) || !hasRoom(sim)) return;
  sim.lostEnds.add(node.id);
  node.loseEnd(sim.random.below(20));
  startLater(sim, node);
}

/** Flips a bit on a disk. The next start either tolerates it, or detects it and the node starts from scratch. */
export function rot(sim: RaftSimulation): void {
  const node = anyNode(sim);
  if (node === undefined || !mayLose(sim, node) || node.disk.incarnation === "") return;
  node.crash();
  const sound = rotDisk(node.disk, sim.random, sim.openFiles);
  sim.note(() => `${node.id}  has a rotten disk, and ${sound ? "can go on with it" : "notices"}`);
  if (!sound) return loseDisk(sim, node);
  node.disk.recover();
  startLater(sim, node);
}

/**
 * Restores a follower's disk from an earlier backup. No other fault may happen until this is detected: the node has
 * forgotten votes and acknowledged entries, and only the leader compensates for that.
 */
export function restoreBackup(sim: RaftSimulation): void {
  const node = anyNode(sim);
  if (node === undefined || node.disk.identity === "" || !hasRoom(sim)) return;
  const backup = node.disk.copy();
  let tries = 20;
  const tryIt = () => {
    if (sim.nodes.get(node.id) !== node || node.disk.epoch !== backup.epoch) return;
    if (!isRestorable(sim, node)) {
      if (--tries > 0) sim.queue.after(20, tryIt);
      return;
    }
    sim.note(() => `FAULT a backup of ${node.id} comes back: entries up to ${backup.log.lastIndex}`);
    sim.network.heal();
    sim.restored = node;
    sim.lostEnds.add(node.id);
    node.restore(backup);
    sim.queue.after(sim.random.below(30), () => node.start());
  };
  sim.queue.after(sim.random.between(20, 600), tryIt);
}

/**
 * Starts a second process with the name of a running node and an empty disk. The cluster may even admit it as a
 * replacement, as if the first had lost its disk; the first then keeps running for a while.
 */
export function duplicate(sim: RaftSimulation): void {
  const node = victim(sim);
  // Two duplicates with the initial member list could form their own cluster, like founders that all lost their disks.
  if (node === undefined || !hasRoom(sim) || sim.twins.length > 0) return;
  const replaces = sim.random.chance(0.3) && mayLose(sim, node);
  if (replaces) sim.joining = sim.joining.filter((each) => each.id !== node.id);
  sim.startTwin(node, replaces);
}

/** Returns whether the disk of `node` may lose data now. */
function mayLose(sim: RaftSimulation, node: RaftNode): boolean {
  const leader = sim.leader();
  if (leader === undefined || someoneIsWeak(sim) || !hasRoom(sim)) return false;
  const { membership } = leader.machine.membership;
  const voters = membership.members.filter((member) => member.voter);
  const member = memberOf(membership, node.id);
  return voters.length >= 3 && member !== undefined && member.incarnation === node.disk.incarnation;
}

function someoneIsWeak(sim: RaftSimulation): boolean {
  return sim.wiped !== undefined || [...sim.nodes.values()].some((each) => each.disk.distrusted);
}

/** Returns whether every membership in effect on any node has at least three voters, all with known incarnations. */
export function hasRoom(sim: RaftSimulation): boolean {
  for (const node of sim.nodes.values()) {
    const known = sim.membershipBefore(node, node.disk.written.lastIndex + 1)?.membership.members ?? [];
    const voters = known.filter((member) => member.voter);
    if (known.length > 0 && (voters.length < 3 || voters.some((voter) => voter.incarnation === ""))) return false;
  }
  return true;
}

/** Returns whether `node` follows a leader that all members hear, and no node is about to campaign. */
function isRestorable(sim: RaftSimulation, node: RaftNode): boolean {
  const leader = sim.leader();
  if (!sim.injectsFaults || sim.restored !== undefined || leader === undefined || leader === node) return false;
  if (!leader.serves || someoneIsWeak(sim) || !hasRoom(sim) || sim.queue.now < sim.hintedUntil) return false;
  if (sim.network.inFlight("vote") + sim.network.inFlight("timeout now") > 0) return false;
  const { peers, membership, commit } = leader.raft!.status();
  if (membership.index > commit || peers.some((peer) => !peer.voter || peer.silentTicks > 5)) return false;
  if (!peers.some((peer) => peer.id === node.id)) return false;
  return [...sim.nodes.values()].every((each) =>
    each === leader || (each.up && !each.paused && !each.leaving && each.raft!.role === "follower" &&
      each.raft!.leader === leader.id && each.raft!.term === leader.raft!.term)
  );
}
