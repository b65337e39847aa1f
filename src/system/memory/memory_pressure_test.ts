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
  const collections = [80, 100, 120].map((used) => plan.collectionAt(used * megabytes));
  assert.deepEqual(collections, ["incremental", "regular", "last-resort"]);
});
