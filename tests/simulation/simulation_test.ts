import assert from "node:assert/strict";
import { assertSound, INVARIANTS, type Simulation, Violation } from "./simulation.ts";

Deno.test("the README explains every invariant, and no other", async () => {
  const text = await Deno.readTextFile(new URL("./README.md", import.meta.url));
  const table = text.slice(text.indexOf("## Invariants"), text.indexOf("## The `raft` simulation"));
  assert.deepEqual([...table.matchAll(/^\| `(.+?)` +\|/gm)].map((match) => match[1]), [...INVARIANTS]);
});

Deno.test("a failed seed is reported in a few lines, with the command that replays it", () => {
  const sim: Simulation = {
    name: "raft",
    run: () => ({ seed: 7, events: 1, digest: 0, failure: undefined, trace: [] }),
  };
  const failing = (failure: Error) => () => assertSound(sim, { seed: 7, events: 1, digest: 0, failure, trace: [] });
  assert.throws(failing(new Violation("bounds", "n1 sent too much")), {
    message: "seed 7: bounds: n1 sent too much\nreplay with: deno task sim --world raft --seed 7",
  });
  assert.throws(failing(new Error("x".repeat(600_000))), (error: Error) => error.message.length < 2_000);
});
