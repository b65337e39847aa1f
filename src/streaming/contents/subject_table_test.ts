import fc from "fast-check";
import assert from "node:assert/strict";
import { rounds } from "../../../tests/support/series.ts";
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import { PieceReader } from "../../protocol/bytes/pieces.ts";
import { decodeText } from "../../protocol/bytes/text.ts";
import { SubjectPatterns } from "./subject_patterns.ts";
import { SubjectTable } from "./subject_table.ts";

function runOf(name: string): ByteRun {
  const bytes = new TextEncoder().encode(`- ${name} -`);
  return { bytes, start: 2, end: bytes.length - 2 };
}

Deno.test("a table finds exactly its subjects under random additions and deletions", () => {
  const steps = fc.array(fc.record({ first: fc.nat(300), count: fc.nat(100), isAdded: fc.boolean() }), {
    maxLength: 30,
  });
  fc.assert(
    fc.property(steps, fc.nat(), (steps, seed) => {
      const table = new SubjectTable(seed);
      const known = new Map<string, number>();
      const kept: [ByteRun, string][] = [];
      for (const { first, count, isAdded } of steps) {
        for (let i = first; i < first + count; i++) {
          const name = `orders.${"é".repeat(i % 7)}.${i}`;
          const id = known.get(name) ?? 0;
          assert.equal(table.find(runOf(name)), id);
          if (isAdded) {
            const taken = table.take(runOf(name));
            assert.ok(id === 0 ? ![...known.values()].includes(taken) : taken === id);
            table.setCount(taken, i + 1);
            table.setFirst(taken, 2 ** 40 + i);
            table.setLast(taken, 2 ** 41 + i);
            known.set(name, taken);
          } else if (id > 0) {
            kept.push([table.name(id), name]);
            table.delete(id);
            known.delete(name);
          }
        }
        assert.equal(table.size, known.size);
        const listed = Array.from(table.ids(), (id) => {
          const { bytes, start, end } = table.name(id);
          return [decodeText(bytes, start, end), id];
        });
        assert.deepEqual(new Map(listed as [string, number][]), known);
        for (const [name, id] of known) {
          const i = Number(name.split(".").at(-1));
          assert.deepEqual([table.count(id), table.first(id), table.last(id)], [i + 1, 2 ** 40 + i, 2 ** 41 + i]);
        }
      }
      // A name that was returned earlier stays valid.
      for (const [{ bytes, start, end }, name] of kept) assert.equal(decodeText(bytes, start, end), name);
    }),
    { seed: 30, numRuns: rounds(30, 2_000) },
  );
});

Deno.test("a table of many pages and shards keeps its subjects through deletions, a view and a summary", () => {
  const nameOf = (table: SubjectTable, id: number) => {
    const { bytes, start, end } = table.name(id);
    return decodeText(bytes, start, end);
  };
  const known = new Map<string, number>();
  const add = (table: SubjectTable, prefix: string, count: number) => {
    for (let i = 0; i < count; i++) {
      known.set(`${prefix}.${i}`, table.take(runOf(`${prefix}.${i}`)));
      table.setCount(known.get(`${prefix}.${i}`)!, 1);
    }
  };
  const deleteEvery = (table: SubjectTable, step: number) => {
    for (const [name, id] of known) {
      if (id % step !== 0) continue;
      table.delete(id);
      known.delete(name);
      assert.equal(table.find(runOf(name)), 0);
    }
  };
  const check = (table: SubjectTable) => {
    assert.equal(table.size, known.size);
    assert.ok(known.entries().every(([name, id]) => table.find(runOf(name)) === id && nameOf(table, id) === name));
  };
  const table = new SubjectTable(7);
  add(table, "first", 40_000);
  const view = table.share();
  deleteEvery(table, 2);
  add(table, "a.longer.second.name", 15_000);
  check(table);
  for (let i = 0; i < 40_000; i++) assert.equal(nameOf(view, i + 1), `first.${i}`);
  const restored = SubjectTable.fromPieces(new PieceReader(Array.from(table.pieces(), (piece) => piece.slice())));
  check(restored);
  deleteEvery(restored, 3);
  add(restored, "third", 30_000);
  check(restored);
});

Deno.test("a table returns the memory of deleted subjects, and keeps the ids of the others", () => {
  const restart = (table: SubjectTable) =>
    SubjectTable.fromPieces(new PieceReader(Array.from(table.pieces(), (piece) => piece.slice())));
  const add = (table: SubjectTable, name: string) => {
    const id = table.take(runOf(name));
    table.append(id, 1);
    return id;
  };
  for (const restartsAt of ["no point", "full", "emptied"]) {
    let table = new SubjectTable(7);
    const ids = Array.from({ length: 40_000 }, (_, i) => add(table, `old.${i}`));
    const full = table.memory, kept = ids.splice(30_000, 1)[0];
    if (restartsAt === "full") table = restart(table);
    for (const id of ids) table.delete(id);
    if (restartsAt === "emptied") table = restart(table);
    assert.ok(table.memory < full / 10, `${table.memory} of ${full} bytes`);
    assert.deepEqual([...table.ids()], [kept]);
    const added = Array.from({ length: 40_000 }, (_, i) => add(table, `new.${i}`));
    assert.equal(new Set([...added, kept]).size, 40_001);
    assert.ok(added.every((id, i) => table.find(runOf(`new.${i}`)) === id) && table.memory < 1.01 * full);
    assert.equal(table.nextMatch(new SubjectPatterns(["old.*"]), 0), kept);
    assert.equal(table.nextMatch(new SubjectPatterns(["*.20000"]), 0), added[20_000]);
  }
});
