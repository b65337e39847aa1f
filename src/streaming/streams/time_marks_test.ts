import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { Ages, MARK_KEY_PREFIX } from "../../protocol/elapsed_time.ts";
import { MARKS_MAX, needsMark, recoverTimeMarks, timeMarkRecords } from "./time_marks.ts";

function marking() {
  const driver = new MachineDriver();
  driver.connect();
  driver.create();
  driver.publish();
  const mark = (offset: bigint, at: bigint, closes = false) =>
    driver.commit({ kind: "mark time", channel: "foo", offset, at, closes });
  return { driver, mark, firsts: () => driver.channel().timeMarks.map(({ first }) => first) };
}

Deno.test("a repeated mark is added once, unless it closes the messages before it", () => {
  const { driver, mark, firsts } = marking();
  mark(0n, 1n);
  assert.deepEqual(firsts(), []);
  for (const closes of [false, false, true]) mark(5n, 2n, closes), driver.publish();
  assert.deepEqual(firsts(), [2, 4]);
  mark(6n, 3n), mark(7n, 3n);
  assert.deepEqual(driver.channel().timeMarks.at(-1), { first: 5, offset: 7n, at: 3n });
  assert.deepEqual(firsts(), [2, 4, 5]);
});

Deno.test("the marks of expired messages are dropped", () => {
  const { driver, mark, firsts } = marking();
  for (const offset of [1n, 2n, 3n]) mark(offset, offset), driver.publish();
  driver.commit({ kind: "expire", channel: "foo", incarnation: driver.channel().incarnation, first: 3 });
  mark(4n, 4n);
  assert.deepEqual(firsts(), [3, 4, 5]);
});

Deno.test("the marks are limited, and merging them raises no age", () => {
  const { driver, mark } = marking();
  const offsetOf = (i: number) => BigInt(i % 3 * 1_000 + 1), count = MARKS_MAX + 50;
  for (let i = 2; i < count; i++) mark(offsetOf(i), BigInt(i)), driver.publish();
  const ages = new Ages(driver.channel().timeMarks, undefined, BigInt(count));
  assert.equal(ages.marks.length, MARKS_MAX);
  for (let i = 2; i < count; i++) {
    const lost = count - i - Number(ages.of(i, BigInt(i) + offsetOf(i)));
    assert.ok(lost >= 0 && lost <= 2, `message ${i} is ${lost} too young`);
  }
});

Deno.test("the record and the marks are in snapshots, and the marks in a standalone server's records", () => {
  const { driver, mark } = marking();
  driver.commit({ kind: "set time", record: "90 5 0 8   a 1-2" });
  driver.commit({ kind: "set time", record: "80 5 0 7   b 1-2" });
  mark(5n, 90n);
  const other = new MachineDriver();
  other.machine.restore(driver.machine.snapshot());
  const { elapsed, since, highest, steps } = other.machine.state.time!;
  assert.deepEqual([elapsed, since, highest, String(steps)], [90n, 90n, 8n, "1-2"]);
  assert.deepEqual(other.channel().timeMarks, [{ first: 2, offset: 5n, at: 90n }]);
  other.channel().timeMarks = [];
  recoverTimeMarks(other.channel(), timeMarkRecords(driver.channel()));
  assert.deepEqual(other.channel().timeMarks, driver.channel().timeMarks);
  assert.equal(driver.commit({ kind: "set time", record: "?" }).kind, "refused");
});

Deno.test("an indexed stream drops a mark without messages once it is outside the duplicate window", () => {
  for (const [now, expected] of [[103n, [2, 3, 5]], [102n, [2, 3, 4, 5]]] as const) {
    const driver = new StreamDriver({ duplicate_window: 100_000_000 });
    const mark = (offset: bigint, millis: bigint) =>
      driver.change({ kind: "mark time", offset, at: millis * 1_000_000n, closes: false });
    driver.add("a.x");
    for (const offset of [1n, 2n, 3n]) mark(offset, offset), driver.add("a.x");
    driver.change({ kind: "remove messages", removed: [2, 2], exhausted: [] });
    mark(4n, 3n);
    driver.change({ kind: "remove messages", removed: [4, 4], exhausted: [] });
    mark(5n, now);
    assert.deepEqual(driver.own.timeMarks.map(({ first }) => first), expected);
    assert.deepEqual([...driver.records].filter(([key]) => key.startsWith(MARK_KEY_PREFIX)).length, expected.length);
  }
});

Deno.test("the first mark of an unused channel covers all sequences", () => {
  const driver = new StreamDriver();
  driver.change({ kind: "mark time", offset: 1n, at: 1n, closes: false });
  assert.deepEqual(driver.own.timeMarks, [{ first: 0, offset: 1n, at: 1n }]);
  const needs = (first: number, since: bigint) =>
    needsMark({ timeMarks: [{ first, offset: 0n, at: 5n }], last: 3 }, 0n, since);
  assert.deepEqual([needs(4, 5n), needs(5, 5n), needs(4, 6n)], [false, true, true]);
});
