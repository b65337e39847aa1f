import { SeededRandom } from "../support/seeded_random.ts";
import { rounds } from "../support/series.ts";
import { SHAPES, Target } from "../support/shapes/mod.ts";

/** These cover every parser. The others run only in the long series. */
const CHIEF =
  /NATS: (deep|one|many headers)|frames|compressed|leaf nodes: deep|routes: |MQTT: (deep|many [ph])|with deep/;
/**
 * A flood of large input before the login peaks near 120 MB, because the buffers of closed connections wait for a garbage
 * collection. A busy server with 128 MB does not always survive that; `deno task bench shapes` tries it.
 */
const MEGABYTES = 192;
const isLong = rounds(1, 2) === 2;

// `deno task bench shapes` runs further seeds, and reports how long the other client has waited.
for (const [name, shape] of SHAPES.filter(([name]) => isLong || CHIEF.test(name))) {
  Deno.test(`a server with ${MEGABYTES} MB serves others during ${name}`, async () => {
    await using target = new Target(4_096, MEGABYTES);
    await (await target.ready()).withstand(shape, new SeededRandom(1));
  });
}
