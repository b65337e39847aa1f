import assert from "node:assert/strict";
import { PressurePlan } from "./memory_pressure.ts";

Deno.test("memory is returned above three fifths of the limit, and again after it has grown", () => {
  const plan = new PressurePlan(100);
  assert.deepEqual([20, 60, 61].map((used) => plan.isDue(used)), [false, false, true]);
  plan.returned(58);
  assert.deepEqual([62, 64, 65].map((used) => plan.isDue(used)), [false, false, true]);
  plan.returned(80);
  assert.deepEqual([80, 86, 87, 65, 72].map((used) => plan.isDue(used)), [false, false, true, false, true]);
});

Deno.test("close to the limit, a collection comes sooner and releases more", () => {
  const [plan, megabytes] = [new PressurePlan(128 * 2 ** 20), 2 ** 20];
  plan.returned(116 * megabytes);
  assert.deepEqual([119, 121].map((used) => plan.isDue(used * megabytes)), [false, true]);
  const collections = [80, 107, 108].map((used) => plan.collectionAt(used * megabytes));
  assert.deepEqual(collections, ["incremental", "regular", "last-resort"]);
  const smallest = new PressurePlan(64 * megabytes);
  assert.deepEqual([49, 51].map((used) => smallest.collectionAt(used * megabytes)), ["regular", "last-resort"]);
});

Deno.test("checks are frequent only while the memory is short and changes", () => {
  const [plan, megabytes] = [new PressurePlan(128 * 2 ** 20), 2 ** 20];
  assert.deepEqual([40, 108, 127, 118].map((used) => plan.delayAfter(used * megabytes)), [100, 40, 5, 20]);
  const steady = Array.from({ length: 60 }, (_, i) => plan.delayAfter(118 * megabytes + i));
  assert.deepEqual([steady.indexOf(100), steady.at(-1)], [50, 100]);
  assert.equal(plan.delayAfter(117 * megabytes), 22);
});
