import assert from "node:assert/strict";
import { failureText, Violation } from "../simulation.ts";
import { mutateServers, SERVER_MUTANTS, type ServerMutant } from "./server_mutants.ts";
import { runServerSimulation } from "./server_simulation.ts";

/** A planted bug must be caught within this many seeds. */
const SEEDS = 80;

/** Returns the first failure, starting at the mutant's seed. */
async function firstFailure(mutant: ServerMutant): Promise<Error> {
  const { code, remove } = await mutateServers(mutant);
  try {
    for (let seed = mutant.seed; seed < mutant.seed + SEEDS; seed++) {
      const { failure } = await runServerSimulation({
        seed,
        code,
        linked: false,
        spoiled: false,
        favourites: mutant.favourites,
        ...mutant.sim,
      });
      if (failure !== undefined) return failure;
    }
  } finally {
    await remove();
  }
  throw new Error(`nothing was found in ${SEEDS} runs`);
}

for (const mutant of SERVER_MUTANTS) {
  Deno.test(`a server that ${mutant.bug} is caught`, async () => {
    const failure = await firstFailure(mutant);
    assert(failure instanceof Violation && mutant.caughtBy.includes(failure.invariant), failureText(failure));
  });
}
