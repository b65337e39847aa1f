import { rounds } from "../../support/series.ts";
import { assertSound } from "../simulation.ts";
import { simulateStorage, storageSimulation } from "./storage_simulation.ts";

Deno.test("in simulation, full and failing disks lose no message and make no reply false", async () => {
  for (const seed of [1, 5, 7, 10, 8].slice(0, rounds(3, 5))) {
    assertSound(storageSimulation, await simulateStorage(seed));
  }
});
