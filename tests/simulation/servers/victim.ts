/** Chooses the target of a fault. */
import type { Host } from "./host.ts";
import type { ServerWorld } from "./server_world.ts";

/** Injects a fault. Returns `false` if it cannot happen now. */
export type ServerFault = (world: ServerWorld) => boolean | void;

/** Picks a running host, with a bias towards the leader. */
export function victim(world: ServerWorld): Host | undefined {
  const { random } = world;
  const leader = random.chance(0.4) ? world.leader() : undefined;
  const running = [...world.hosts.values()].filter((host) => host.running);
  return leader ?? (running.length === 0 ? undefined : random.pick(running));
}
