import { assertSound } from "../simulation.ts";
import { bridgeSimulation } from "./bridge_simulation.ts";

Deno.test("a bridge carries every acknowledged message once and in order, through faults on both sides", async () => {
  for (const seed of [1, 2]) assertSound(bridgeSimulation, await bridgeSimulation.run(seed, { trace: false }));
});
