import { assertSound } from "../simulation.ts";
import { edgeSimulation } from "./edge_simulation.ts";

Deno.test("a site with small disks, wrong clocks and backups needs no help and loses nothing", async () => {
  for (const seed of [3, 4, 10, 11, 12]) {
    assertSound(edgeSimulation, await edgeSimulation.run(seed, { trace: false }));
  }
});
