import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { MessageRows } from "./message_rows.ts";
import { PAGE_ROWS } from "./row_page.ts";

function rowsOf(count: number): MessageRows {
  const rows = new MessageRows();
  for (let sequence = 1; sequence <= count; sequence++) rows.push(sequence, 1 + sequence % 3, sequence);
  return rows;
}

function remove(rows: MessageRows, from: number, to = from): void {
  for (let sequence = from; sequence <= to; sequence++) if (rows.find(sequence)) rows.removeFound();
}

function sequencesOf(rows: MessageRows): number[] {
  const found: number[] = [];
  rows.visit(0, (sequence) => found.push(sequence) > 0);
  return found;
}

Deno.test("a page above the smallest size is compacted when less than half is left, and dropped when it is empty", () => {
  const ends = [16, 17, 18].map((count) => {
    const rows = rowsOf(count);
    remove(rows, count - 8, count);
    return rows.last;
  });
  assert.deepEqual(ends, [16, 8, 18]);
  const rows = rowsOf(3 * PAGE_ROWS);
  const whole = rows.memory;
  remove(rows, 2, 3 * PAGE_ROWS);
  assert.ok(rows.memory < whole / 100);
  remove(rows, 1);
  assert.deepEqual([rows.memory, rows.first, rows.last], [0, 0, 0]);
});

Deno.test("removed rows are put back in order, also after their pages are gone", () => {
  const random = new SeededRandom(1);
  const rows = rowsOf(3 * PAGE_ROWS);
  const all = sequencesOf(rows);
  const edges = [1, PAGE_ROWS, PAGE_ROWS + 1, 2 * PAGE_ROWS];
  remove(rows, 1, 2 * PAGE_ROWS);
  const some = [...new Set([...edges, ...Array.from({ length: 40 }, () => 1 + random.below(2 * PAGE_ROWS))])];
  for (const sequence of some) {
    rows.putBack(sequence, 7, sequence);
    assert.deepEqual([rows.subject, rows.size], [7, sequence]);
  }
  assert.deepEqual(sequencesOf(rows), [...some.sort((a, b) => a - b), ...all.slice(2 * PAGE_ROWS)]);
});

Deno.test("sequences and links may lie more than 32 bits apart", () => {
  for (const far of [2 ** 32 - 1, 2 ** 32, 2 ** 32 + 1, 2 ** 40]) {
    const rows = rowsOf(1);
    rows.push(far, 2, 0);
    rows.find(1);
    rows.next = far;
    assert.deepEqual([rows.next, sequencesOf(rows)], [far, [1, far]]);
    for (const sequence of [1, far]) {
      remove(rows, sequence);
      rows.putBack(sequence, 2, 0);
      assert.deepEqual([rows.next, sequencesOf(rows)], [0, [1, far]]);
    }
  }
});

Deno.test("a search backwards reads no more rows than it may", () => {
  const rows = rowsOf(PAGE_ROWS + 1);
  const wanted = 1 + (PAGE_ROWS - 1) % 3;
  assert.deepEqual([2, 3].map((most) => rows.findLast(most, (subject) => subject === wanted)), [0, PAGE_ROWS - 1]);
  assert.equal(rowsOf(2).findLast(9, (subject) => subject === 2), 1);
  assert.deepEqual([rows.goBack(9, 9, 2), rows.size, rows.goBack(3, 2, 9), rows.goBack(3, 9, 9)], [7, 7, 1, 0]);
});
