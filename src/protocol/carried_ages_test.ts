import assert from "node:assert/strict";
import { encodeAges, stampClocksIn } from "./carried_ages.ts";
import { ClockSteps } from "./clock_steps.ts";
import { Ages, ANY_TIME } from "./elapsed_time.ts";

const NOW = 1_000n;
const MARKS = [{ first: 3, offset: 60n, at: 300n }, { first: 6, offset: -500n, at: 600n }, {
  first: 9,
  offset: 0n,
  at: 900n,
}];
const AGES = new Ages(MARKS, { since: 900n, steps: new ClockSteps("110-150", ANY_TIME), delays: [] }, NOW);
/** By sequence. */
const TIMESTAMPS = [0n, 100n, 200n, 360n, 460n, 560n, 100n, 200n, 300n, 900n, 950n];

Deno.test("the receiver of any range gives each message the sender's age, and knows none outside it", () => {
  for (let first = 1; first < TIMESTAMPS.length; first++) {
    for (let last = first; last < TIMESTAMPS.length; last++) {
      const clocks = stampClocksIn(encodeAges(AGES, first, last), 0)!;
      for (let sequence = first; sequence <= last; sequence++) {
        const timestamp = TIMESTAMPS[sequence]!;
        assert.equal(clocks(sequence, timestamp)! - timestamp, AGES.of(sequence, timestamp));
      }
      assert.deepEqual([clocks(first - 1, 0n), clocks(last + 1, 0n)], [undefined, undefined]);
    }
  }
});

Deno.test("a limit on the marks shortens the range", () => {
  const clocks = stampClocksIn(encodeAges(AGES, 4, 10, 2), 0)!;
  assert.deepEqual([clocks(8, 300n), clocks(9, 900n)], [NOW - 500n, undefined]);
});

Deno.test("any other text tells no ages", () => {
  for (
    const text of [
      "",
      "1 2",
      `${"9".repeat(20)} 1 1  `,
      "1 1 1 x ",
      `1 1 1  ${"1 1 0,".repeat(20_000)}`,
      `1 1 1 ${"1-1".repeat(9_000)}x`,
    ]
  ) {
    assert.equal(stampClocksIn(text, 0), undefined);
  }
});
