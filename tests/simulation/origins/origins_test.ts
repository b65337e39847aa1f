import { assertSound } from "../simulation.ts";
import { originSimulation } from "./origin_simulation.ts";

Deno.test("a copy neither acknowledges nor skips what it lacks, whatever becomes of its origin", async () => {
  for (const seed of [1, 3, 8]) assertSound(originSimulation, await originSimulation.run(seed, { trace: false }));
});
