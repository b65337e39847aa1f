import assert from "node:assert/strict";
import { RecordedSet } from "./recorded_set.ts";

Deno.test("each change rewrites the record of its own span, once", () => {
  const set = new RecordedSet();
  for (const sequence of [1, 2, 255, 256]) set.add(sequence);
  assert.deepEqual([set.takeRecords("p"), set.takeRecords("p")], [[["p0", "1 2 255 255"], ["p1", "256 256"]], []]);
  assert.deepEqual([set.delete(3), set.delete(256), set.takeRecords("p")], [false, true, [["p1", undefined]]]);
  set.clear();
  assert.deepEqual(set.takeRecords("p"), [["p0", undefined]]);
  set.restore(1, "300 301", 301);
  assert.deepEqual(set.takeRecords("p"), []);
  set.restore(2, "600 602", 601);
  assert.deepEqual(set.takeRecords("p"), [["p2", "600 601"]]);
});

Deno.test("removed messages are dropped once they exceed twice the stream and 1,024", () => {
  const set = new RecordedSet();
  for (let sequence = 1; sequence <= 1_027; sequence++) {
    set.add(sequence);
    set.prune({ size: 1, has: (each) => each === 5 });
    assert.equal(set.size, sequence <= 1_026 ? sequence : 1);
  }
});
