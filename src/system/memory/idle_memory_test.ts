import assert from "node:assert/strict";
import { eventually } from "../../../tests/support/deadline.ts";
import { testInOwnProcess } from "../../../tests/support/own_process.ts";
import { idleCollectionOf, returnMemory, ReturnPlan } from "./idle_memory.ts";

/** Returns the memory that the kernel cannot reclaim from this process, in MB. */
function privateMemory(): number {
  const text = Deno.readTextFileSync("/proc/self/smaps_rollup");
  return [...text.matchAll(/^Private_\w+:\s+(\d+)/gm)].reduce((sum, [, size]) => sum + Number(size), 0) / 1024;
}

testInOwnProcess(import.meta.url, "memory goes back to the system", async () => {
  const held = Array.from({ length: 800 }, () => new Uint8Array(256 * 1024).fill(1));
  const before = privateMemory();
  held.length = 0;
  await returnMemory();
  assert.ok(privateMemory() < before - 150, `${before} MB before, ${privateMemory()} MB after`);
}, { ignore: Deno.build.os !== "linux" });

testInOwnProcess(import.meta.url, "an incremental collection frees old objects without a forced one", async () => {
  const freed: string[] = [];
  const registry = new FinalizationRegistry((name: string) => freed.push(name));
  const held = [{}];
  registry.register(held[0]!, "old");
  await returnMemory();
  held.length = 0;
  await returnMemory("incremental");
  // Marking advances with allocation.
  await eventually(() => freed.length > 0 || void Array.from({ length: 1_000 }, () => ({})), "the collection");
  assert.deepEqual(freed, ["old"]);
  // A registry that is itself collected calls nothing.
  registry.unregister(held);
});

Deno.test("memory is returned when the server is idle and has grown, and periodically under load", () => {
  const plan = new ReturnPlan();
  const signs = { nothing: "-", young: "y", freed: "f", everything: "x" };
  let held = 60;
  /** `left` is the size after each collection. */
  const run = (used: number, intervals: number, ...left: number[]) =>
    Array.from({ length: intervals }, () => {
      const due = plan.due(used, held * 1024 * 1024);
      if (due !== "everything") return signs[due];
      const before = held;
      held = left.shift() ?? held;
      plan.returned(before * 1024 * 1024, held * 1024 * 1024);
      return signs[due];
    }).join("");
  assert.equal(run(20, 10, 50), "yyyxyyyyyy", "after the start");
  held = 90;
  assert.equal(run(9_000, 2) + run(20, 10, 80, 50), "--yyyxyyxyyy", "after much work");
  held = 55;
  assert.equal(run(20, 6, 50), "yyyxyy", "after little work");
  held = 90;
  assert.equal(run(20, 30), "yyyxyyyyyxyyyyyyyyyyyxyyyyyyyy", "what is needed is looked through ever more rarely");
  assert.equal(run(9_000, 65), `${"-".repeat(29)}f${"-".repeat(29)}f-----`, "in work that does not end");
  assert.equal(run(20, 3) + run(9_000, 1) + run(20, 3), "yyy-yyy", "between bursts of work");
});

Deno.test("an idle cluster node with at most one core avoids the longest pause", () => {
  assert.equal(idleCollectionOf(true, 1), "regular");
  assert.equal(idleCollectionOf(true, 2), "last-resort");
  assert.equal(idleCollectionOf(false, 1), "last-resort");
});
