import fc from "fast-check";
import assert from "node:assert/strict";
import { KeyCounts } from "./key_counts.ts";

Deno.test("KeyCounts behaves like a map, also where keys collide and the table grows or shrinks", () => {
  const key = fc.tuple(fc.nat(300), fc.nat(2)).map(([low, high]) => high * 2 ** 32 + 4 * low);
  const steps = fc.array(fc.tuple(key, fc.integer({ min: -2, max: 2 })), { maxLength: 600, size: "max" });
  fc.assert(
    fc.property(steps, (steps) => {
      const counts = new KeyCounts();
      const model = new Map<number, number>();
      const compare = () => {
        assert.equal(counts.size, [...model.values()].filter((count) => count !== 0).length);
        for (const [key, count] of model) assert.equal(counts.count(key), count);
      };
      for (const [key, count] of steps) {
        counts.set(key, count, 0);
        model.set(key, count);
      }
      compare();
      counts.removeWhere((_, count) => count !== 2);
      for (const [key, count] of model) if (count !== 2) model.set(key, 0);
      compare();
    }),
    { seed: 1, numRuns: 50 },
  );
});

Deno.test("removeExpired removes exactly the entries whose deadline has passed", () => {
  const steps = fc.array(fc.tuple(fc.nat(40), fc.nat(30), fc.nat(3)), { maxLength: 200, size: "max" });
  fc.assert(
    fc.property(steps, (steps) => {
      const counts = new KeyCounts();
      const deadlines = new Map<number, number>();
      let now = 0;
      for (const [key, lifetime, elapsed] of steps) {
        counts.set(key, 1, now + lifetime);
        deadlines.set(key, now + lifetime);
        counts.removeExpired(now += elapsed);
        for (const [key, deadline] of deadlines) assert.equal(counts.count(key), deadline > now ? 1 : 0);
      }
    }),
    { seed: 1, numRuns: 50 },
  );
});
