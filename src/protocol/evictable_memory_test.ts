import assert from "node:assert/strict";
import { fixedBuffer } from "./memory_buffers.ts";
import fc from "fast-check";
import { EvictableMemory } from "./evictable_memory.ts";

const sum = (sizes: number[]) => sizes.reduce((a, b) => a + b, 0);

Deno.test("only the largest holder is evicted from, and only until the total is within the limit", () => {
  const step = fc.tuple(fc.nat(3), fc.integer({ min: 1, max: 30 }), fc.nat(200));
  const property = fc.property(fc.array(step, { size: "large" }), (steps) => {
    let limit = 0;
    const buffer = fixedBuffer(limit);
    const memory = new EvictableMemory(buffer);
    const sizes = (): number[] => holders.map(({ parts }) => sum(parts));
    const holders = Array.from({ length: 4 }, () => ({
      parts: [] as number[],
      evictOldest(): void {
        assert.ok(sum(sizes()) > limit);
        assert.equal(sum(this.parts), Math.max(...sizes()));
        this.parts.shift();
        memory.set(this, sum(this.parts));
      },
    }));
    for (const [index, size, newLimit] of steps) {
      const holder = holders[index]!;
      holder.parts.push(size);
      memory.set(holder, sum(holder.parts));
      limit = newLimit;
      Object.assign(buffer, { limit });
      memory.trim();
      assert.equal(memory.total, sum(sizes()));
      assert.ok(memory.total <= limit);
    }
  });
  fc.assert(property, { seed: 1 });
});
