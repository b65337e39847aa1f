/** Proves that the streams simulation detects bugs: each test breaks one method of the server. Runs in the long series. */
import assert from "node:assert/strict";
import { DecisionTracker } from "../../../src/server/failover/decision_tracker.ts";
import { MirrorWriter } from "../../../src/server/jetstream/mirror_writer.ts";
import { Recorder } from "../../../src/server/replica/recorder.ts";
import { KeyOrder } from "../../../src/streaming/core/key_order.ts";
import { Machine } from "../../../src/streaming/machine.ts";
import { rounds } from "../../support/series.ts";
import { failureText, type InvariantName, Violation } from "../simulation.ts";
import { simulateStreams } from "./stream_simulation.ts";

/** The search ends at the first seed that finds a bug, so CI may try as many as the long series. */
const SEEDS = 40 * rounds(0, 1);

interface PlantedBug {
  readonly bug: string;
  /** The last digit of the seeds, which selects the workload. */
  readonly digit: number;
  readonly caughtBy: readonly InvariantName[];
  /** Returns a function that removes the bug. */
  plant(): () => void;
}

function replace<T, K extends keyof T>(prototype: T, method: K, broken: (original: T[K]) => T[K]): () => void {
  const original = prototype[method];
  assert.equal(typeof original, "function");
  prototype[method] = broken(original);
  return () => void (prototype[method] = original);
}

const BUGS: readonly PlantedBug[] = [
  {
    bug: "passes over the first message of a large batch",
    digit: 0,
    caughtBy: ["ordered dispatch", "only sent messages are pending"],
    plant: () =>
      replace(Machine.prototype, "nextDeliveries", (original) =>
        function (this: Machine, ...parameters) {
          const sequences = original.apply(this, parameters);
          return sequences.length > 10 ? sequences.slice(1) : sequences;
        }),
  },
  {
    bug: "acknowledges sourced messages before it has stored them",
    digit: 2,
    caughtBy: ["copies are complete"],
    plant: () => replace(MirrorWriter.prototype, "whenStored", () => (callback) => callback()),
  },
  {
    bug: "sends a key's next message before the ack of the previous one is committed",
    digit: 81,
    caughtBy: ["order per key"],
    plant: () =>
      replace(KeyOrder.prototype, "takeReady", (original) =>
        function (this: KeyOrder) {
          this.endCommit(Infinity);
          return original.call(this);
        }),
  },
  {
    bug: "does not persist acks",
    digit: 3,
    caughtBy: ["a restart changes nothing"],
    plant: () => replace(Recorder.prototype, "acked", () => () => {}),
  },
  {
    bug: "forgets as a follower which publishes the leader refused",
    digit: 9,
    caughtBy: ["every reply is final"],
    plant: () => replace(DecisionTracker.prototype, "applied", () => () => {}),
  },
];

for (const { bug, digit, caughtBy, plant } of BUGS) {
  Deno.test(`a server that ${bug} is caught`, { ignore: SEEDS === 0 }, async () => {
    for (let seed = digit; seed < 10 * SEEDS; seed += 10) {
      const remove = plant();
      const { failure } = await simulateStreams(seed).finally(remove);
      // A seed that also fails without the bug proves nothing.
      if (failure === undefined || (await simulateStreams(seed)).failure !== undefined) continue;
      assert.ok(failure instanceof Violation && caughtBy.includes(failure.invariant), failureText(failure));
      return;
    }
    assert.fail(`${SEEDS} seeds found nothing`);
  });
}
