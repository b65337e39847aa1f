/** All simulations that `deno task sim` can run. */
import { bridgeSimulation } from "./bridges/bridge_simulation.ts";
import { edgeSimulation } from "./edge/edge_simulation.ts";
import { hostSimulation } from "./hosts/host_simulation.ts";
import { jetStreamSimulation } from "./servers/jetstream_simulation.ts";
import { originSimulation } from "./origins/origin_simulation.ts";
import { raftSimulation } from "./raft_simulation.ts";
import { readSimulation } from "./read_simulation.ts";
import { serverSimulation } from "./servers/server_simulation.ts";
import type { Simulation } from "./simulation.ts";
import { streamSimulation } from "./streams/stream_simulation.ts";
import { storageSimulation } from "./streams/storage_simulation.ts";
import { mqttSimulation } from "./mqtt/mqtt_simulation.ts";

export const SIMULATIONS: readonly Simulation[] = [
  raftSimulation,
  serverSimulation,
  hostSimulation,
  jetStreamSimulation,
  streamSimulation,
  storageSimulation,
  mqttSimulation,
  bridgeSimulation,
  edgeSimulation,
  readSimulation,
  originSimulation,
];
