import assert from "node:assert/strict";
import { rounds } from "../../support/series.ts";
import { assertSound } from "../simulation.ts";
import { simulateStreams, streamSimulation } from "./stream_simulation.ts";

/** The last digit of a seed selects the workload and the topology. */
const DIGITS: ReadonlyMap<string, readonly number[]> = new Map([
  ["consumers deliver in order, whatever their clients do", [5]],
  ["removed messages are not pending", [1]],
  ["mirrors and sources are complete", [2]],
]);

for (const [name, digits] of DIGITS) {
  Deno.test(`in simulation, ${name}`, async () => {
    for (let tens = 0; tens < rounds(1, 10); tens++) {
      for (const digit of digits) assertSound(streamSimulation, await simulateStreams(10 * tens + digit));
    }
  });
}

Deno.test("a seed of the streams simulation repeats its events", async () => {
  assert.equal((await simulateStreams(11)).digest, (await simulateStreams(11)).digest);
});
