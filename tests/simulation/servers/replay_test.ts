import assert from "node:assert/strict";
import { serverSimulation } from "./server_simulation.ts";

Deno.test("a seed of the servers simulation repeats its events, traced or not", async () => {
  for (const seed of [77]) {
    const first = await serverSimulation.run(seed, { trace: true });
    const second = await serverSimulation.run(seed, { trace: true });
    assert.deepEqual(first.trace, second.trace);
    const untraced = await serverSimulation.run(seed, { trace: false });
    assert.deepEqual([untraced.digest, untraced.events], [first.digest, first.events]);
    assert.ok(first.trace.length > 40);
  }
});
