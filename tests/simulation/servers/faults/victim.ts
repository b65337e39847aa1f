/** Chooses the target of a fault. */
import type { Host } from "../host.ts";
import type { ServerSimulation } from "../server_simulation.ts";

/** Injects a fault. Returns `false` if it cannot happen now. */
export type ServerFault = (sim: ServerSimulation) => boolean | void;

/** Picks a running host, with a bias towards the leader. */
export function victim(sim: ServerSimulation): Host | undefined {
  const { random } = sim;
  const leader = random.chance(0.4) ? sim.leader() : undefined;
  const running = [...sim.hosts.values()].filter((host) => host.running);
  return leader ?? (running.length === 0 ? undefined : random.pick(running));
}
