import assert from "node:assert/strict";
import { rounds } from "../../support/series.ts";
import { assertSound } from "../simulation.ts";
import { simulateStreams, streamSimulation } from "./stream_simulation.ts";

/** In the order of the seed's last digit; adding 5 selects a cluster. The short series runs one topology of each. */
const WORKLOADS = [
  { name: "consumers deliver in order, whatever their clients do", quick: 0 },
  { name: "removed messages are not pending", quick: 6 },
  { name: "mirrors and sources are complete", quick: 2 },
  { name: "a restart changes nothing that a client can see", quick: 3 },
  { name: "every reply is final", quick: 9 },
];

for (const { name, quick } of WORKLOADS) {
  Deno.test(`in simulation, ${name}`, async () => {
    for (let i = 0; i < rounds(1, 5); i++) assertSound(streamSimulation, await simulateStreams(quick + 5 * i));
  });
}

Deno.test("in simulation, each key keeps its order, and dead letters are stored once", async () => {
  for (const seed of [80, 85, 81, 86].slice(0, rounds(1, 4))) {
    assertSound(streamSimulation, await simulateStreams(seed));
  }
});

Deno.test("in simulation, a reader that resets its consumer after each gap misses nothing", async () => {
  for (const seed of [60, 65].slice(0, rounds(1, 2))) assertSound(streamSimulation, await simulateStreams(seed));
});

Deno.test("a seed of the streams simulation repeats its events", async () => {
  assert.equal((await simulateStreams(13)).digest, (await simulateStreams(13)).digest);
});
