/** The faults of the Raft simulation. Each may happen at any time. */
import { duplicate, loseEnd, restoreBackup, rot, wipe } from "./raft_disk_faults.ts";
import type { RaftNode } from "./raft_node.ts";
import type { RaftSimulation } from "./raft_simulation.ts";

type Fault = (sim: RaftSimulation) => void;

/** Schedules one fault after another until the fault phase ends. Each seed favours different faults. */
export function planFaults(sim: RaftSimulation): void {
  const { random, queue } = sim;
  const named = FAULTS.filter((fault) => sim.favourites.includes(fault.name));
  const favourites = named.length > 0 ? named : Array.from({ length: 4 }, () => random.pick(FAULTS));
  const pause = random.pick([20, 40, 80, 160]);
  const next = () => {
    if (!sim.injectsFaults) return;
    const fault = random.chance(named.length > 0 ? 0.8 : 0.5) ? random.pick(favourites) : random.pick(FAULTS);
    if (sim.restored === undefined) {
      sim.note(() => `FAULT ${fault.name}`);
      fault(sim);
    }
    queue.after(random.between(1, 2 * pause), next);
  };
  queue.after(random.between(1, 4 * pause), next);
}

function upNodes(sim: RaftSimulation): RaftNode[] {
  return [...sim.nodes.values()].filter((node) => node.up);
}

export function anyNode(sim: RaftSimulation): RaftNode | undefined {
  const up = upNodes(sim);
  return up.length === 0 ? undefined : sim.random.pick(up);
}

/** Picks a node, with a bias towards the leader. */
export function victim(sim: RaftSimulation): RaftNode | undefined {
  return sim.random.chance(0.4) ? sim.leader() ?? anyNode(sim) : anyNode(sim);
}

export function startLater(sim: RaftSimulation, node: RaftNode): void {
  const { random, queue } = sim;
  const { boot } = node;
  const delay = random.pick([0, 5, 50, 300, 1_000]);
  queue.after(delay, () => {
    if (!node.up && node.boot === boot && sim.nodes.get(node.id) === node) node.start();
  });
}

function crash(sim: RaftSimulation): void {
  const node = victim(sim);
  if (node === undefined) return;
  node.crash();
  startLater(sim, node);
  hintToSome(sim, node);
}

function crashAll(sim: RaftSimulation): void {
  for (const node of upNodes(sim)) {
    node.crash();
    startLater(sim, node);
  }
}

/** Some followers see that the leader's subject has no responders. */
function hintToSome(sim: RaftSimulation, gone: RaftNode): void {
  sim.hintedUntil = sim.queue.now + 50;
  for (const node of upNodes(sim)) {
    if (sim.random.chance(0.5)) node.later(sim.random.below(10), (raft) => raft.leaderGone(gone.id));
  }
}

function falseHint(sim: RaftSimulation): void {
  const leader = sim.leader();
  if (leader !== undefined) hintToSome(sim, leader);
}

function leave(sim: RaftSimulation): void {
  const node = victim(sim);
  if (node === undefined) return;
  node.leaving = true;
  node.enter((raft) => raft.leave());
  const { boot } = node;
  sim.queue.after(sim.random.below(20), () => {
    if (node.boot !== boot) return;
    node.crash();
    startLater(sim, node);
  });
}

function pause(sim: RaftSimulation): void {
  const node = victim(sim);
  if (node === undefined || node.paused) return;
  node.paused = true;
  const { boot } = node;
  sim.queue.after(sim.random.pick([3, 30, 120, 400]), () => {
    if (node.boot === boot && node.paused) node.resume();
  });
}

function split(sim: RaftSimulation): void {
  const ids = [...sim.nodes.keys()];
  const left = ids.filter(() => sim.random.chance(0.5));
  sim.network.split(left, ids.filter((id) => !left.includes(id)), sim.random.chance(0.3));
}

/** Cuts the link between two nodes, which both still reach all others. */
function cutOneLink(sim: RaftSimulation): void {
  const ids = [...sim.nodes.keys()];
  sim.network.split([sim.random.pick(ids)], [sim.random.pick(ids)], sim.random.chance(0.5));
}

function isolateLeader(sim: RaftSimulation): void {
  const leader = sim.leader();
  if (leader === undefined) return;
  sim.network.split([leader.id], [...sim.nodes.keys()].filter((id) => id !== leader.id), sim.random.chance(0.3));
}

/** The leader becomes unreachable and its peers notice at once, while its own clients still reach it. */
function deposeByHint(sim: RaftSimulation): void {
  const leader = sim.leader();
  if (leader === undefined) return;
  isolateLeader(sim);
  sim.hintedUntil = sim.queue.now + 50;
  for (const node of upNodes(sim)) {
    if (node !== leader) node.later(sim.random.below(20), (raft) => raft.leaderGone(leader.id));
  }
  const { boot } = leader;
  for (let delay = 10; delay < 200; delay += 20) {
    sim.queue.after(delay, () => {
      if (leader.boot === boot && leader.up && !leader.paused) sim.read(leader);
    });
  }
  if (sim.random.chance(0.5)) sim.queue.after(sim.random.between(50, 300), () => sim.network.heal());
}

function healNetwork(sim: RaftSimulation): void {
  sim.network.heal();
}

function badNetwork(sim: RaftSimulation): void {
  const { random } = sim;
  Object.assign(sim.network.faults, {
    drop: random.pick([0, 0.02, 0.2]),
    duplicate: random.pick([0, 0.05, 0.3]),
    late: random.pick([0, 0.02, 0.1]),
    corrupt: random.pick([0, 0, 0.01, 0.05]),
    lateness: random.pick([20, 200, 2_000]),
    delay: random.pick([1, 2, 10]),
  });
}

function changeDisks(sim: RaftSimulation): void {
  sim.slowDisks = !sim.slowDisks;
}

function fillDisk(sim: RaftSimulation): void {
  const node = victim(sim);
  if (node === undefined) return;
  node.enter((raft) => raft.setDisk("full"));
  node.later(sim.random.between(50, 400), (raft) => raft.setDisk("ok"));
}

function takeSnapshot(sim: RaftSimulation): void {
  anyNode(sim)?.snapshot();
}

function transfer(sim: RaftSimulation): void {
  const target = sim.random.chance(0.5) ? sim.random.pick([...sim.nodes.keys()]) : undefined;
  sim.leader()?.enter((raft) => void raft.transfer(target));
}

function readSomewhere(sim: RaftSimulation): void {
  const node = victim(sim);
  if (node !== undefined && !node.paused) sim.read(node);
}

function stall(sim: RaftSimulation): void {
  victim(sim)?.enter((raft) => raft.stall());
}

function toggleElectable(sim: RaftSimulation): void {
  const node = anyNode(sim);
  node?.enter((raft) => raft.setElectable(false));
  node?.later(sim.random.below(300), (raft) => raft.setElectable(true));
}

function join(sim: RaftSimulation): void {
  if (sim.nodes.size >= 7) return;
  const node = sim.addNode(`n${sim.nodes.size + 1}`, []);
  sim.joining.push({ id: node.id, incarnation: node.disk.incarnation });
  node.start();
}

function remove(sim: RaftSimulation): void {
  const { random } = sim;
  const leader = sim.leader();
  if (leader === undefined || leader.paused) return;
  const voters = leader.machine.membership.membership.members.filter((member) => member.voter);
  if (voters.length < 3 || sim.wiped !== undefined) return;
  if ([...sim.nodes.values()].some((each) => each.disk.distrusted)) return;
  const { id } = random.pick(voters);
  sim.joining = sim.joining.filter((each) => each.id !== id);
  // An operator forces a removal only if the other voters are known to stay.
  const force = random.chance(0.2) && voters.every((voter) => voter.incarnation !== "");
  leader.enter((raft) => raft.changeMembership({ kind: "remove", id, force }));
  if (random.chance(0.5)) return;
  const { incarnation } = sim.nodes.get(id)!.disk;
  sim.queue.after(random.below(500), () => {
    if (sim.nodes.get(id)!.disk.incarnation === incarnation) sim.joining.push({ id, incarnation });
  });
}

const FAULTS: readonly Fault[] = [
  crash,
  crash,
  crashAll,
  loseEnd,
  falseHint,
  leave,
  pause,
  split,
  cutOneLink,
  isolateLeader,
  deposeByHint,
  healNetwork,
  healNetwork,
  badNetwork,
  changeDisks,
  fillDisk,
  takeSnapshot,
  takeSnapshot,
  transfer,
  readSomewhere,
  readSomewhere,
  stall,
  toggleElectable,
  join,
  remove,
  wipe,
  rot,
  restoreBackup,
  restoreBackup,
  duplicate,
];
