import assert from "node:assert/strict";
import { POOL_MIN } from "../../../protocol/memory_budget.ts";
import { LARGE_SLAB, Slabs } from "./slabs.ts";

Deno.test("a small server keeps fewer spare buffers after a burst", () => {
  for (const [pool, kept] of [[POOL_MIN, 8], [Infinity, 64]] as const) {
    const slabs = new Slabs(pool);
    const burst = () => Array.from({ length: 100 }, () => slabs.take(LARGE_SLAB));
    for (const slab of burst()) slabs.give(slab);
    burst();
    assert.equal(slabs.allocated / LARGE_SLAB, 200 - kept);
  }
});
