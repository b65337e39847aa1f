import assert from "node:assert/strict";
import { rounds } from "../support/series.ts";
import { jetStreamSimulation } from "./servers/jetstream_simulation.ts";
import { serverSimulation } from "./servers/server_simulation.ts";
import { assertSound } from "./simulation.ts";
import { withSlowPromotions } from "./slow_promotions.ts";

Deno.test("in simulation, STAN clients lose nothing if promotions are slow and some are abandoned", async () => {
  let abandoned = 0;
  // Which seed abandons a promotion changes with the server's code.
  for (let seed = 1; seed <= (abandoned === 0 ? 60 : rounds(6, 20)); seed++) {
    abandoned += (await withSlowPromotions(10, async () => {
      assertSound(serverSimulation, await serverSimulation.run(seed, { trace: false }));
    })).abandoned;
  }
  assert.ok(abandoned > 0);
});

Deno.test("in simulation, a shared consumer loses nothing if promotions are slow", async () => {
  const { steps } = await withSlowPromotions(2, async () => {
    for (let seed = 1; seed <= rounds(1, 3); seed++) {
      assertSound(jetStreamSimulation, await jetStreamSimulation.run(seed, { trace: false }));
    }
  });
  assert.ok(steps > 0);
});
