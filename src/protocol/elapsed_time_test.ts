import assert from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { ClockSteps } from "./clock_steps.ts";
import {
  Ages,
  ANY_TIME,
  decodeTimeMarks,
  decodeTimeRecord,
  encodeTimeMarks,
  encodeTimeRecord,
  expiredAtStart,
  resumed,
  type TimeRecord,
} from "./elapsed_time.ts";

const S = 1_000_000_000n;
const REGULAR: TimeRecord = {
  ...{ elapsed: 100n * S, offset: 0n, since: 0n, highest: 0n, behindSince: undefined, delays: [] },
  ...{ author: "a", steps: new ClockSteps("", 0n) },
};

Deno.test("records and marks are read as they were written, and other texts are no record", () => {
  const steps = new ClockSteps("1-2,5-9", ANY_TIME);
  const odd = { ...REGULAR, offset: -5n, highest: -1n, behindSince: 0n, delays: [{ from: 1n, to: 9n, by: 2n }], steps };
  for (const record of [REGULAR, { ...REGULAR, highest: undefined }, odd]) {
    const read = decodeTimeRecord(encodeTimeRecord(record))!;
    assert.deepEqual([read, String(read.steps)], [record, String(record.steps)]);
  }
  for (const text of ["", "1 2", "x 0 0 0   a "]) assert.equal(decodeTimeRecord(text), undefined);
  const marks = [{ first: 0, offset: -7n, at: 3n }, { first: 9, offset: 7n, at: 4n }];
  assert.deepEqual(decodeTimeMarks(encodeTimeMarks(marks)), marks);
});

Deno.test("downtime counts as far as the clock is beyond every earlier clock", () => {
  assert.equal(resumed(REGULAR, 130n * S).elapsed, 130n * S);
  assert.equal(resumed({ ...REGULAR, highest: 20n * S }, 130n * S).elapsed, 110n * S);
  assert.equal(resumed({ ...REGULAR, highest: undefined }, 130n * S).elapsed, 100n * S);
  assert.deepEqual(resumed(REGULAR, 40n * S), { ...REGULAR, behindSince: 100n * S });
});

Deno.test("downtime does not count for what was stamped after a start whose clock was behind", () => {
  const behind = { ...resumed(REGULAR, 40n * S), elapsed: 110n * S, offset: -60n * S, since: 100n * S };
  const record = resumed(behind, 500n * S);
  const ages = new Ages([{ first: 2, offset: -60n * S, at: 103n * S }], record, record.elapsed);
  assert.deepEqual([ages.of(1, 90n * S), ages.of(2, 43n * S)], [410n * S, 7n * S]);
});

Deno.test("merged delays are no shorter than each of them", () => {
  let record = REGULAR;
  for (let i = 40n; i > 0n; i--) record = resumed(resumed(record, 0n), record.elapsed + i * S);
  assert.equal(record.delays.length, 16);
  assert.deepEqual([record.delays[0]!.from, record.delays[0]!.by], [100n * S, 40n * S]);
});

Deno.test("no message is younger than the next mark, or than a later step", () => {
  const marks = [{ first: 5, offset: 1_000n, at: 20n }];
  assert.equal(new Ages(marks, REGULAR, 50n).of(4, 9_999n), 30n);
  assert.equal(new Ages(marks, REGULAR, 50n).of(5, 9_999n), 0n);
  assert.equal(new Ages(marks, { ...REGULAR, since: 40n }, 50n).of(5, 9_999n), 10n);
});

Deno.test("a cutoff agrees with the ages", () => {
  const random = new SeededRandom(1), any = () => BigInt(random.between(0, 100));
  for (let round = 0; round < 2_000; round++) {
    const marks = [3, 6, 9].filter(() => random.chance(0.7)).map((first) => ({
      first,
      offset: any() - 50n,
      at: any(),
    }));
    const steps = new ClockSteps(random.pick(["", "10-30,40-45"]), ANY_TIME);
    const ages = new Ages(marks, { since: any(), steps, delays: [{ from: 20n, to: 60n, by: any() }] }, 50n + any());
    const [sequence, time, age] = [random.between(1, 12), any(), any() + 1n];
    assert.equal(time <= ages.cutoff(sequence, age), ages.of(sequence, time) >= age, `round ${round}`);
  }
});

Deno.test("a store evicts as it opens only if no clock was wrong, and never on a cluster's node", () => {
  const cutoff = (info: object) => expiredAtStart({ mode: "", ...info }, 50n)(10n);
  assert.deepEqual([{}, { time: encodeTimeRecord(REGULAR) }].map(cutoff), [40n, 40n]);
  const stepped = encodeTimeRecord({ ...REGULAR, since: 5n });
  assert.deepEqual([{ clockSteps: "7-" }, { time: stepped }, { mode: "clustered" }].map(cutoff), [-1n, -1n, -1n]);
});
