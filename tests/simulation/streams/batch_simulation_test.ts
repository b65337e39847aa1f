import { rounds } from "../../support/series.ts";
import { assertSound } from "../simulation.ts";
import { simulateStreams, streamSimulation } from "./stream_simulation.ts";

Deno.test("in simulation, batches are whole and counters are exact", async () => {
  const seeds = [70, 75, 71, 76].slice(0, rounds(1, 4));
  for (const seed of seeds) assertSound(streamSimulation, await simulateStreams(seed));
});
