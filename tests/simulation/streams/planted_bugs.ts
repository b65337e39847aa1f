/** Proves that a simulation detects bugs: each test breaks one method of the server. Runs in the long series. */
import assert from "node:assert/strict";
import { rounds } from "../../support/series.ts";
import { failureText, type InvariantName, type SimulationResult, Violation } from "../simulation.ts";

/** The search ends at the first seed that finds a bug. */
const SEEDS = 40 * rounds(0, 1);

export interface PlantedBug {
  readonly bug: string;
  /** The first seed to try. The others have the same last digit, which selects the workload. */
  readonly seed: number;
  readonly caughtBy: readonly InvariantName[];
  /** Returns a function that removes the bug. */
  plant(): () => void;
}

export function replace<T, K extends keyof T>(prototype: T, method: K, broken: (original: T[K]) => T[K]): () => void {
  const original = prototype[method];
  assert.equal(typeof original, "function");
  prototype[method] = broken(original);
  return () => void (prototype[method] = original);
}

export function testCatching(bugs: readonly PlantedBug[], simulate: (seed: number) => Promise<SimulationResult>): void {
  for (const { bug, seed: first, caughtBy, plant } of bugs) {
    Deno.test(`a server that ${bug} is caught`, { ignore: SEEDS === 0 }, async () => {
      for (let seed = first; seed < 10 * SEEDS; seed += 10) {
        const remove = plant();
        const { failure } = await simulate(seed).finally(remove);
        // A seed that also fails without the bug proves nothing.
        if (failure === undefined || (await simulate(seed)).failure !== undefined) continue;
        assert.ok(failure instanceof Violation && caughtBy.includes(failure.invariant), failureText(failure));
        return;
      }
      assert.fail(`${SEEDS} seeds found nothing`);
    });
  }
}
