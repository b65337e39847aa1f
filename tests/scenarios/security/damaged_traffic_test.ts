/** A few seeds of the fuzzer in `tests/fuzz`. */
import assert from "node:assert/strict";
import { startFuzzer } from "../../fuzz/fuzzer.ts";
import { scenario } from "../../support/scenario.ts";

for (const usesTls of [false, true]) {
  scenario(`damaged traffic ends only its own connection, ${usesTls ? "with" : "without"} TLS`, async (fixture) => {
    const fuzzer = await startFuzzer(fixture, usesTls);
    for (let seed = 1; seed <= 6; seed++) await fuzzer.run(seed);
    assert.ok(fuzzer.counts.size >= 9, `only these were reached: ${[...fuzzer.counts.keys()]}`);
  });
}
