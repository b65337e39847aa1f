import assert from "node:assert/strict";
import { SeededRandom } from "../support/seeded_random.ts";
import { rounds } from "../support/series.ts";
import { SHAPES, Target } from "../support/shapes/mod.ts";

/** These cover every parser. The others run only in the long series. */
const CHIEF =
  /NATS: (deep|one|many he)|frames|compressed|aliases|stalled|leaf nodes: deep|routes: |MQTT: (deep|many [ph])|with deep/;
const isLong = rounds(1, 2) === 2;

// `deno task bench shapes` runs further seeds, and reports how long the other client has waited.
for (const [name, shape] of SHAPES.filter(([name]) => isLong || CHIEF.test(name))) {
  Deno.test(`a server with 128 MB serves others within 1 s during ${name}`, async () => {
    await using target = new Target(4_096);
    const longest = await (await target.ready()).withstand(shape, new SeededRandom(1));
    // Elsewhere the figure is wall time, which other load changes.
    if (Deno.build.os === "linux") {
      assert.ok(longest < 1_000, `another client has waited for ${longest} ms of CPU time`);
    }
  });
}
