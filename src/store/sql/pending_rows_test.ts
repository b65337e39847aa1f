import assert from "node:assert/strict";
import { type FoundRow, PendingRows } from "./pending_rows.ts";

function row(number: number, more: Partial<FoundRow>): FoundRow {
  return { row: number, sequence: 0, lastSent: 0, pending: [], acks: [], ...more };
}

/** The rows in the database, as changes leave them. */
class Table {
  readonly rows = new Map<number, readonly number[]>();

  take(pending: PendingRows): void {
    const { put, remove } = pending.takeChanges();
    for (const each of remove) this.rows.delete(each);
    for (const { row, sequences } of put) this.rows.set(row, sequences);
  }

  get found(): PendingRows {
    return PendingRows.from([...this.rows].map(([number, pending]) => row(number, { pending })).reverse());
  }
}

Deno.test("the rows always match the pending set, and empty rows are deleted", () => {
  const table = new Table();
  const pending = new PendingRows();
  for (let sequence = 1; sequence <= 5000; sequence++) {
    pending.add(sequence);
    if (sequence > 100) pending.acknowledge(sequence - 100);
    if (sequence % 700 !== 0) continue;
    table.take(pending);
    assert.deepEqual(table.found.sequences, pending.sequences);
    assert.ok(table.rows.size <= 2);
  }
  for (const sequence of pending.sequences) pending.acknowledge(sequence);
  table.take(pending);
  assert.equal(table.rows.size, 0);
  pending.add(1);
  table.take(pending);
  assert.deepEqual(table.found.sequences, [1]);
});

Deno.test("many pending messages are spread over rows, of which only those are written that change", () => {
  const pending = new PendingRows();
  for (let sequence = 1; sequence <= 10_000; sequence++) pending.add(sequence);
  assert.equal(pending.takeChanges().put.length, 10);
  pending.acknowledge(1);
  pending.add(10_001);
  assert.deepEqual(pending.takeChanges().put.map(({ sequences }) => sequences.length), [999, 1]);
  assert.equal(pending.acknowledge(1), false);
  assert.deepEqual(pending.takeChanges(), { put: [], remove: [] });
});

Deno.test("failed changes are retried together with later ones", () => {
  const table = new Table();
  const pending = new PendingRows();
  [1, 2].forEach((each) => pending.add(each));
  const lost = pending.takeChanges();
  pending.acknowledge(1);
  pending.again(lost);
  table.take(pending);
  assert.deepEqual(table.found.sequences, [2]);
});

Deno.test("the Go server's rows: lists of sent and of acknowledged messages, or a row a message, in any order", () => {
  const found = [
    row(7, { pending: [6], acks: [2, 5] }),
    row(3, { pending: [1, 2, 3, 4] }),
    row(4, { sequence: 9 }),
    row(5, { pending: [5], acks: [4] }),
  ];
  const table = new Table();
  for (const { row, pending } of found) table.rows.set(row, pending);
  const pending = PendingRows.from(found);
  assert.deepEqual(pending.sequences, [1, 3, 6, 9]);
  table.take(pending);
  assert.deepEqual(table.found.sequences, [1, 3, 6, 9]);
});

Deno.test("a message that was acknowledged by one and sent again later is pending", () => {
  const found = [row(1, { pending: [5] }), row(2, { pending: [5], acks: [5] })];
  assert.deepEqual(PendingRows.from(found).sequences, [5]);
});
