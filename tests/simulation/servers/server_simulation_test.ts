import { assertSound } from "../simulation.ts";
import { serverSimulation } from "./server_simulation.ts";

/** A quick sample; `deno task sim` runs thousands. */
const SEEDS = 50;

Deno.test(`${SEEDS} runs of servers keep every invariant under faults, and recover`, async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    assertSound(serverSimulation, await serverSimulation.run(seed, { trace: false }));
  }
});
