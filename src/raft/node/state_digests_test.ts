import assert from "node:assert/strict";
import { ROUND_ENTRIES, StateDigests } from "./state_digests.ts";

const none = { roundIndex: 0, roundDigest: 0, index: 0, digest: 0, scheme: 3 };

Deno.test("states are compared as of the last round that both know, or of the last entry when that is the same", () => {
  const digests = new StateDigests(3);
  digests.record(ROUND_ENTRIES, 7);
  digests.record(2 * ROUND_ENTRIES, 8);
  digests.record(2 * ROUND_ENTRIES + 5, 9);
  assert.deepEqual(digests.marks, {
    roundIndex: 2 * ROUND_ENTRIES,
    roundDigest: 8,
    index: 2 * ROUND_ENTRIES + 5,
    digest: 9,
    scheme: 3,
  });
  assert.deepEqual(digests.compare({ ...none, roundIndex: ROUND_ENTRIES, roundDigest: 7 }), {
    result: "equal",
    index: ROUND_ENTRIES,
  });
  assert.equal(digests.compare({ ...none, roundIndex: ROUND_ENTRIES, roundDigest: 6 }).result, "different");
  assert.equal(digests.compare({ ...none, index: 2 * ROUND_ENTRIES + 5, digest: 9 }).result, "equal");
  assert.equal(digests.compare({ ...none, index: 2 * ROUND_ENTRIES + 5, digest: 1 }).result, "different");
});

Deno.test("a digest that only one node knows is not compared", () => {
  const digests = new StateDigests(3);
  digests.record(ROUND_ENTRIES, 7);
  for (
    const theirs of [none, { ...none, index: ROUND_ENTRIES, digest: 6, scheme: 2 }, { ...none, index: 3, digest: 1 }, {
      ...none,
      index: ROUND_ENTRIES,
      digest: 0,
    }]
  ) {
    assert.equal(digests.compare(theirs).result, "unknown");
  }
  digests.clear();
  assert.equal(digests.compare({ ...none, roundIndex: ROUND_ENTRIES, roundDigest: 6 }).result, "unknown");
  digests.record(2 * ROUND_ENTRIES, 0);
  assert.deepEqual(digests.marks, { ...none, index: 2 * ROUND_ENTRIES });
});

Deno.test("only the newest rounds are remembered", () => {
  const digests = new StateDigests(3);
  for (let round = 1; round <= 1000; round++) digests.record(round * ROUND_ENTRIES, round);
  assert.equal(digests.compare({ ...none, roundIndex: ROUND_ENTRIES, roundDigest: 1 }).result, "unknown");
  assert.equal(digests.compare({ ...none, roundIndex: 900 * ROUND_ENTRIES, roundDigest: 900 }).result, "equal");
});
