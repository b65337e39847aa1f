import { assertSound } from "../simulation.ts";
import { hostSimulation, runHostSimulation } from "./host_simulation.ts";
import type { FaultName } from "./host_faults.ts";

/** Regression seeds for each kind of fault, and some seeds with all faults. */
const RUNS: readonly {
  readonly what: string;
  readonly faults?: readonly FaultName[];
  readonly seeds: number[];
}[] = [
  { what: "clocks that jump, one right and one wrong at the same moment", faults: ["clocks"], seeds: [3, 10, 14] },
  { what: "loss from the leader to a client's host, and a leader cut off", faults: ["oneWay"], seeds: [1, 4] },
  { what: "disks that hang for seconds", faults: ["disks"], seeds: [1, 12] },
  { what: "processes that stand still, and publishers beside them", faults: ["pauses"], seeds: [3, 17, 18] },
  { what: "links that are cut, and come and go", faults: ["isolate", "flap"], seeds: [1, 2] },
  { what: "all of these", seeds: [1, 4, 8] },
];

for (const { what, faults, seeds } of RUNS) {
  Deno.test(`three hosts survive ${what}`, async () => {
    for (const seed of seeds) {
      assertSound(hostSimulation, await runHostSimulation({ seed, ...(faults === undefined ? {} : { faults }) }));
    }
  });
}
