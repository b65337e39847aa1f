/** Faults of processes, whole machines and their clocks. */
import { MemoryFiles } from "../../../support/virtual/memory_files.ts";
import { ProcessClock } from "../../../support/virtual/virtual_clock.ts";
import type { Host } from "../host.ts";
import type { ServerSimulation } from "../server_simulation.ts";
import { SimulatedNode } from "../simulated_node.ts";
import { type ServerFault, victim } from "./victim.ts";

const DOWN = [1, 20, 150, 700] as const;

function losePowerOf(sim: ServerSimulation, host: Host): void {
  if (sim.synced) host.losePower();
  else if (sim.operator.mayForget(host)) sim.operator.forget(host);
  else host.kill();
  sim.operator.startLater(host, sim.random.pick(DOWN));
}

const kill: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined) return false;
  host.kill();
  sim.operator.startLater(host, sim.random.pick(DOWN));
};

/** Any part of the unsynced state is lost: whole writes, partial writes and directory entries. */
const losePower: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined) return false;
  losePowerOf(sim, host);
};

const restartAll: ServerFault = (sim) => {
  for (const host of sim.hosts.values()) if (host.up) losePowerOf(sim, host);
};

/** Like {@link restartAll}, but with `sync` off, so every node may lose any part of its writes. */
const losePowerEverywhere: ServerFault = (sim) => {
  // Only the log determines the fate of a channel that is constantly created and deleted.
  if (sim.synced || sim.idleAfter > 0 || !sim.operator.mayForgetAll) return false;
  sim.losePowerEverywhere();
  for (const host of sim.hosts.values()) sim.operator.startLater(host, sim.random.pick(DOWN));
};

/** The machine crashes during the server's next disk operations. */
const crashInStep: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined) return false;
  let steps = sim.random.between(1, 40);
  const { node, files } = host;
  files.onCall = () => {
    if (host.node !== node || !node!.alive || --steps > 0) return undefined;
    losePowerOf(sim, host);
    return { code: "other" };
  };
};

const pause: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined) return false;
  freezeFor(sim, host, sim.random.pick([30, 150, 400, 1_500]));
};

/** Too short to lose leadership, long enough to lose the lease. */
const stall: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined) return false;
  freezeFor(sim, host, sim.random.between(60, 260));
};

function freezeFor(sim: ServerSimulation, host: Host, time: number): void {
  const node = host.node!;
  node.freeze();
  sim.later(time, () => {
    if (node.alive && node.frozen) node.thaw();
  });
}

/** Starts a second server with the name of a running one and an empty disk. It must detect the conflict and exit. */
const duplicate: ServerFault = (sim) => {
  const host = victim(sim);
  // Unless the two hear each other, neither can tell which is the duplicate.
  if (host === undefined || !sim.operator.isSettled || !sim.network.isCalm) return false;
  // A server that is shutting down yields to the duplicate.
  if (host.node!.journal!.status().role === "Shutdown") return false;
  // If both start at nearly the same time, either may exit.
  if (sim.clock.now() - host.startedAt < 400) return false;
  const clock = new ProcessClock(sim.clock);
  const { settings, raft, peers, code } = sim.startOptions(host);
  const twin = new SimulatedNode(sim, host.name, new MemoryFiles(), peers, settings, clock, {
    label: `twin`,
    raft,
    ...(code === undefined ? {} : { code }),
  });
  sim.operator.alsoStop(() => {
    if (twin.alive) twin.kill();
  });
};

const jumpClock: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined) return false;
  const seconds = sim.random.pick([-7_200, -60, -1, 1, 60, 7_200]);
  host.node!.clock.shiftWall(BigInt(seconds) * 1_000_000_000n);
};

const stopClock: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined) return false;
  const { clock } = host.node!;
  clock.stopWall(true);
  sim.later(sim.random.between(50, 800), () => clock.stopWall(false));
};

export const PROCESS_FAULTS = {
  kill,
  losePower,
  restartAll,
  losePowerEverywhere,
  crashInStep,
  pause,
  stall,
  duplicate,
  jumpClock,
  stopClock,
};
