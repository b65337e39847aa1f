import assert from "node:assert/strict";
import { assertSound } from "../simulation.ts";
import { jetStreamSimulation } from "./jetstream_simulation.ts";

/** `deno task sim` runs thousands. */
const SEEDS = 2;

Deno.test("across leader changes no message is lost, and none is redelivered after a confirmed ack", async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    assertSound(jetStreamSimulation, await jetStreamSimulation.run(seed, { trace: false }));
  }
});

Deno.test("a seed of the JetStream simulation repeats its events", async () => {
  const run = async () => (await jetStreamSimulation.run(3, { trace: false })).digest;
  assert.equal(await run(), await run());
});
