/** All simulations that `deno task sim` can run. */
import { hostSimulation } from "./hosts/host_world.ts";
import { jetStreamSimulation } from "./servers/jetstream_world.ts";
import { raftSimulation } from "./raft_world.ts";
import { serverSimulation } from "./servers/server_world.ts";
import type { Simulation } from "./simulation.ts";
import { streamSimulation } from "./streams/stream_simulation.ts";

export const SIMULATIONS: readonly Simulation[] = [
  raftSimulation,
  serverSimulation,
  hostSimulation,
  jetStreamSimulation,
  streamSimulation,
];
