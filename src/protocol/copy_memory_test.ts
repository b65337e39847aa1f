import assert from "node:assert/strict";
import { fixedBuffer } from "./memory_buffers.ts";
import fc from "fast-check";
import { CopyMemory } from "./copy_memory.ts";

const [A, B, C] = [{}, {}, {}];

Deno.test("one copy may take the whole limit, and a message of any size while it holds none", () => {
  const memory = new CopyMemory(fixedBuffer(100));
  assert.ok(memory.admits(A, 1_000));
  memory.set(A, 90);
  assert.deepEqual([memory.admits(A, 10), memory.admits(A, 11)], [true, false]);
});

Deno.test("a copy that holds the whole limit leaves the others their share", () => {
  const memory = new CopyMemory(fixedBuffer(100));
  memory.set(A, 100);
  memory.set(B, 40);
  memory.set(C, 5);
  memory.set(C, 0);
  assert.deepEqual([memory.admits(B, 10), memory.admits(B, 11), memory.admits(C, 70)], [true, false, true]);
  memory.set(A, 0);
  assert.ok(memory.admits(B, 60));
});

Deno.test("any number of copies hold at most twice the limit and one message", () => {
  const step = fc.record({ copy: fc.nat(19), bytes: fc.integer({ min: 0, max: 60 }) });
  fc.assert(
    fc.property(fc.array(step, { minLength: 50 }), (steps) => {
      const memory = new CopyMemory(fixedBuffer(100));
      const copies = Array.from({ length: 20 }, () => ({ held: 0 }));
      for (const { copy: place, bytes } of steps) {
        const copy = copies[place] ?? assert.fail();
        if (bytes < 10) memory.set(copy, copy.held = 0);
        else if (memory.admits(copy, bytes)) memory.set(copy, copy.held += bytes);
        assert.ok(copies.reduce((sum, { held }) => sum + held, 0) <= 260);
      }
    }),
    { seed: 1 },
  );
});
