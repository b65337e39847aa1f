import { rounds } from "../support/series.ts";
import { readSimulation } from "./read_simulation.ts";
import { assertSound } from "./simulation.ts";

Deno.test("in simulation, reads on every node are fresh while leaders are deposed and members change", async () => {
  for (let seed = 1; seed <= rounds(3, 10); seed++) {
    assertSound(readSimulation, await readSimulation.run(seed, { trace: false }));
  }
});
