/**
 * Sends each extreme shape to a new server with 128 MB of memory, and prints how long another client had to wait.
 *
 *     deno run -A tests/bench/shapes_bench.ts [PATTERN [FIRST_SEED [SEEDS]]]
 */
import { SeededRandom } from "../support/seeded_random.ts";
import { SHAPES, Target } from "../support/shapes/mod.ts";

const [pattern = "", first = "1", seeds = "1"] = Deno.args;

for (let seed = Number(first); seed < Number(first) + Number(seeds); seed++) {
  for (const [name, shape] of SHAPES.filter(([name]) => new RegExp(pattern).test(name))) {
    await using target = new Target(seed % 2 === 1 ? 4_096 : 32_768);
    await target.ready();
    const begun = performance.now();
    const result = await target.withstand(shape, new SeededRandom(seed))
      .then((longest) => `waited ${Math.round(longest)} ms`, (error) => `FAILED: ${error.message.slice(0, 300)}`);
    console.log(`${seed} ${name} (${Math.round(performance.now() - begun)} ms): ${result}`);
  }
}
