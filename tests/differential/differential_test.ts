/** Tests the parts of the differential test that need no server. */
import assert from "node:assert/strict";
import { generateHistory } from "./generator.ts";
import type { History, Step } from "./history.ts";
import { differences, normalize } from "./observation.ts";
import { shrink } from "./shrink.ts";

Deno.test("a seed determines its history", () => {
  assert.deepEqual(generateHistory(7, 50), generateHistory(7, 50));
  assert.notDeepEqual(generateHistory(7, 50), generateHistory(8, 50));
});

Deno.test("missing fields, extra messages and reordered messages are differences; field order is not", () => {
  assert.deepEqual(differences({ a: 1, b: [{ c: 2 }] }, { b: [{ c: 2 }], a: 1 }), []);
  assert.deepEqual(differences({ a: 0, b: [1, 2] }, { b: [2, 1, 3] }), [
    { path: "a", expected: 0, actual: undefined },
    { path: "b.0", expected: 1, actual: 2 },
    { path: "b.1", expected: 2, actual: 1 },
    { path: "b.2", expected: undefined, actual: 3 },
  ]);
  assert.equal(differences({ a: [] }, { a: {} }).length, 1);
});

Deno.test("normalization hides times and the stream's name, but not whether a time is set", () => {
  const value = { name: "S0000012", first_ts: "2030-01-02T03:04:05.678Z", last_ts: "0001-01-01T00:00:00Z" };
  assert.deepEqual(normalize(value, "S0000012"), { name: "S", first_ts: "<time>", last_ts: value.last_ts });
});

Deno.test("shrinking keeps only the steps, messages and fields that the failure needs", async () => {
  const rollsUp = (step: Step) =>
    step.kind === "publish" && step.messages.some(({ fields }) => "Nats-Rollup" in fields);
  const failingPrefix = async (history: History) => {
    const rollup = history.findIndex(rollsUp);
    const purge = history.findIndex(({ kind }, i) => kind === "purge" && i > rollup);
    return rollup < 0 || purge < 0 ? undefined : history.slice(0, purge + 1);
  };
  let shrunk = 0;
  for (let seed = 1; seed <= 40; seed++) {
    const failing = await failingPrefix(generateHistory(seed, 80));
    if (failing === undefined) continue;
    const smallest = await shrink(failing, failingPrefix);
    const shape = smallest.map((step) =>
      "messages" in step
        ? step.messages.map(({ fields }) => Object.keys(fields))
        : "fields" in step && Object.keys(step.fields)
    );
    assert.deepEqual(shape, [["subjects"], [["Nats-Rollup"]], []], `seed ${seed}`);
    shrunk++;
  }
  assert.ok(shrunk > 0);
});
