/**
 * Fuzzes the server's ports: `deno task fuzz [--minutes N] [--from SEED]`. `STREAMING_SERVER` names another command, such
 * as the binary. A seed fixes the bytes, but not their timing.
 */
import { parseArgs } from "node:util";
import { Scenario } from "../support/scenario.ts";
import { startFuzzer } from "./fuzzer.ts";

const { values } = parseArgs({
  args: Deno.args,
  options: {
    minutes: { type: "string", default: "1" },
    from: { type: "string", default: "1" },
    "no-client-certificates": { type: "boolean", default: false },
  },
});
const end = performance.now() + Number(values.minutes) * 60_000;
const fixtures = [new Scenario(), new Scenario()] as const;
let seed = Number(values.from);
try {
  const fuzzers = [
    await startFuzzer(fixtures[0], false),
    await startFuzzer(fixtures[1], true, !values["no-client-certificates"]),
  ];
  for (; performance.now() < end; seed++) await fuzzers[seed % 2]!.run(seed);
  for (const [i, { counts }] of fuzzers.entries()) console.log(i === 0 ? "without TLS" : "with TLS", counts);
  console.log(`fuzz: ${seed - Number(values.from)} passed, 0 failed`);
} catch (error) {
  console.error(error);
  console.log(`fuzz: ${seed - Number(values.from)} passed, 1 failed`);
  Deno.exitCode = 1;
}
for (const fixture of fixtures) await fixture.end(false);
Deno.exit();
