import { assertSound } from "../simulation.ts";
import { hostSimulation, runHostSimulation } from "./host_simulation.ts";
import type { FaultName } from "./host_faults.ts";

/** Regression seeds for each kind of fault, and some seeds with all faults. */
const RUNS: readonly {
  readonly what: string;
  readonly troubles?: readonly FaultName[];
  readonly seeds: number[];
}[] = [
  { what: "clocks that jump, one right and one wrong at the same moment", troubles: ["clocks"], seeds: [3, 10, 14] },
  { what: "loss from the leader to a client's host, and a leader cut off", troubles: ["oneWay"], seeds: [1, 4] },
  { what: "disks that hang for seconds", troubles: ["disks"], seeds: [1, 12] },
  { what: "processes that stand still, and publishers beside them", troubles: ["pauses"], seeds: [3, 17, 18] },
  { what: "links that are cut, and come and go", troubles: ["isolate", "flap"], seeds: [1, 2] },
  { what: "all of these", seeds: [1, 4, 8] },
];

for (const { what, troubles, seeds } of RUNS) {
  Deno.test(`three hosts survive ${what}`, async () => {
    for (const seed of seeds) {
      assertSound(hostSimulation, await runHostSimulation({ seed, ...(troubles === undefined ? {} : { troubles }) }));
    }
  });
}
