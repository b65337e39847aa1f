import fc from "fast-check";
import assert from "node:assert/strict";
import { rounds } from "../../../tests/support/series.ts";
import { decodeText } from "../../protocol/bytes/text.ts";
import { matches } from "../../protocol/subjects/subjects.ts";
import { SubjectIndex } from "./subject_index.ts";
import { SubjectPatterns } from "./subject_patterns.ts";
import { countSubjects, oldestLastValue } from "./subject_search.ts";

const NAMES = ["a", "a.b", "a.c", "b.c", "b.c.d"];
const PATTERNS = [">", "a.>", "*.c", "b.c", "x"];

interface Known {
  readonly sequence: number;
  readonly name: string;
  readonly size: number;
}

function remove(index: SubjectIndex, sequence: number): [string, number] {
  const { name: { bytes, start, end }, size } = index.remove(sequence)!;
  return [decodeText(bytes, start, end), size];
}

/** Every query of the index must return the same as a plain list. */
function compare(index: SubjectIndex, list: readonly Known[]): void {
  assert.deepEqual(index.sequences(), list.map(({ sequence }) => sequence));
  assert.deepEqual([index.size, index.first], [list.length, list[0]?.sequence ?? 0]);
  assert.equal(index.bytes, list.reduce((sum, { size }) => sum + size, 0));
  for (const pattern of PATTERNS) {
    const matching = list.filter(({ name }) => matches(pattern, name));
    assert.equal(index.lastOf(pattern), matching.at(-1)?.sequence ?? 0);
    const lasts = new Map(matching.map(({ name, sequence }) => [name, sequence]));
    const compiled = new SubjectPatterns([pattern]);
    assert.equal(oldestLastValue(index, compiled), lasts.size === 0 ? 0 : Math.min(...lasts.values()));
    assert.equal(countSubjects(index, compiled), lasts.size);
    const from = list[Math.floor(list.length / 2)]?.sequence ?? 0;
    assert.equal(index.firstOf(pattern, from), matching.find(({ sequence }) => sequence >= from)?.sequence ?? 0);
    const counts = Array.from(index.subjects(pattern), ({ name, count }) => `${name} ${count}`).sort();
    for (const subject of index.subjects(pattern)) {
      const own = list.filter(({ name }) => name === subject.name).map(({ sequence }) => sequence);
      assert.deepEqual([subject.first, subject.last, subject.sequences], [own[0], own.at(-1), own]);
      assert.equal(subject.lastUpTo(from), own.findLast((sequence) => sequence <= from) ?? 0);
    }
    const names = [...new Set(matching.map(({ name }) => name))];
    assert.deepEqual(counts, names.map((own) => `${own} ${list.filter(({ name }) => name === own).length}`).sort());
  }
}

Deno.test("an index matches a plain list under random additions, removals and reinsertions", () => {
  const step = fc.record({
    kind: fc.constantFrom("add", "add", "add", "skip", "remove", "remove oldest", "put back"),
    name: fc.constantFrom(...NAMES),
    place: fc.nat(1_000),
    times: fc.constantFrom(1, 1, 40),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const index = new SubjectIndex();
      let list: Known[] = [];
      const removed: Known[] = [];
      let last = 0;
      const drop = (known: Known | undefined) => {
        if (known === undefined) return assert.equal(index.remove(last + 1), undefined);
        assert.deepEqual(remove(index, known.sequence), [known.name, known.size]);
        list = list.filter((each) => each !== known);
        removed.push(known);
      };
      for (const { kind, name, place, times } of steps) {
        for (let i = 0; i < times; i++) {
          if (kind === "add") {
            const known = { sequence: ++last, name, size: place };
            index.add(known.sequence, name, place);
            list.push(known);
          } else if (kind === "skip") last += place * 5_000_000;
          else if (kind === "remove") drop(list[place % (list.length || 1)]);
          else if (kind === "remove oldest") drop(list[0]);
          else {
            const known = removed.pop();
            if (known === undefined) continue;
            index.putBack(known.sequence, known.name, known.size);
            list = [...list, known].sort((a, b) => a.sequence - b.sequence);
          }
        }
        compare(index, list);
      }
    }),
    { seed: 30, numRuns: rounds(100, 10_000) },
  );
});

Deno.test("messages after a reinserted one are found", () => {
  const index = new SubjectIndex();
  for (let sequence = 1; sequence <= 40; sequence++) index.add(sequence, "a", sequence);
  index.remove(2);
  index.putBack(2, "a", 2);
  for (let sequence = 1; sequence <= 40; sequence++) {
    assert.deepEqual(remove(index, sequence), ["a", sequence]);
  }
  assert.equal(index.size, 0);
});

Deno.test("wildcard lookups in many subjects find what a comparison of every name finds", () => {
  const index = new SubjectIndex();
  const names = new Map<number, string>();
  const add = (sequence: number) => {
    const name = ["kv", sequence % 50, "é", sequence, 1, 2, 3, sequence % 3, sequence % 7].slice(0, 4 + sequence % 6)
      .join(".");
    names.set(sequence, name);
    index.add(sequence, name, 1);
  };
  const queries = [["kv.7.>"], ["*.*.é.1207"], ["kv.*.*.*.1.2.3.1.4"], ["kv.7.>", "*.7.*.*", "kv.8.é.8.1.2"], [
    "none.*",
  ], ["*.>"]];
  for (const [from, to] of [[1, 2_000], [2_001, 5_000]] as const) {
    for (let sequence = from; sequence <= to; sequence++) add(sequence);
    for (const patterns of queries) {
      const expected = [...names.values()].filter((name) => patterns.some((pattern) => matches(pattern, name)));
      assert.deepEqual(Array.from(index.subjectsOf(patterns), ({ name }) => name).sort(), expected.sort());
    }
    // New subjects reuse the ids of these.
    for (let sequence = from; sequence <= to; sequence += 3) names.delete(sequence) && index.remove(sequence);
  }
});

Deno.test("a filtered count of many messages is prepared in steps, and stays exact if messages go meanwhile", () => {
  const index = new SubjectIndex();
  const count = 300_000;
  for (let sequence = 1; sequence <= count; sequence++) index.add(sequence, `a.${sequence % 10}.${sequence % 70}`, 1);
  const patterns = new SubjectPatterns(["a.3.*"]);
  let steps = 0;
  for (let at = 100; (at = index.prepareCount(patterns, at)) > 0; steps++) index.remove(1_003 + 10 * steps);
  assert.equal(steps, 2);
  assert.equal(index.countMatching(patterns, 100), (count - 100) / 10 - steps);
  assert.equal(index.prepareCount(patterns, 100), 0);
});

for (
  const [what, name, others] of [["one subject", "a.b", 7], ["the only subject", "a.b", 0], [
    "all",
    undefined,
    7,
  ]] as const
) {
  Deno.test(`a bulk removal of ${what} matches a plain list, and can be undone after further changes`, () => {
    const index = new SubjectIndex();
    // The gap is too wide for a link in a row, and one page holds nothing else.
    const list = Array.from({ length: 9_000 }, (_, i) => ({
      sequence: i + 1 + (i >= 8_990 ? 2 ** 33 : 0),
      name: others > 0 && i % others === 0 && (i < 4_000 || i > 8_500) ? NAMES[i % 2 * 2]! : "a.b",
      size: i % 100,
    }));
    for (const { sequence, name, size } of list) index.add(sequence, name, size);
    index.removals = [];
    const bytes = new TextEncoder().encode(name);
    const undo = index.removeInBulk(name && { bytes, start: 0, end: bytes.length })!;
    const kept = list.filter((each) => name !== undefined && each.name !== name);
    const added = { sequence: 2 ** 34, name: "a.b", size: 1 };
    index.add(added.sequence, added.name, added.size);
    compare(index, [...kept, added]);
    assert.equal(index.removals.length, kept.length === 0 ? 0 : list.length - kept.length);
    index.remove(added.sequence);
    undo();
    compare(index, list);
  });
}

Deno.test("the earliest last message is found among many matching subjects", () => {
  const index = new SubjectIndex();
  let last = 0;
  for (let i = 0; i < 3_000; i++) index.add(++last, `${i % 2}.${i}`, 1);
  for (let i = 0; i < 2_900; i++) index.add(++last, `${i % 2}.${i}`, 1);
  assert.deepEqual(["0.*", "1.*", ">"].map((each) => oldestLastValue(index, new SubjectPatterns([each]))), [
    2_901,
    2_902,
    2_901,
  ]);
});

Deno.test("an index that is rebuilt from its live messages is as small as the original", () => {
  for (const period of [2, 3, 5, 1_500]) {
    const [original, rebuilt] = [new SubjectIndex(), new SubjectIndex()];
    const all = Array.from({ length: 40_960 }, (_, i) => ({ sequence: i + 1, name: NAMES[i % 3]!, size: i }));
    const live = all.filter(({ sequence }) => sequence % period !== 0);
    for (const { sequence, name, size } of all) original.add(sequence, name, size);
    for (let sequence = period; sequence <= all.length; sequence += period) original.remove(sequence);
    for (const { sequence, name, size } of live) {
      rebuilt.add(sequence, name, size);
      if (sequence === 7) rebuilt.remove(1);
    }
    // The last page is still open.
    assert.ok(rebuilt.memory <= Math.min(original.memory, 16 * live.length) + 65_536, `period ${period}`);
    assert.equal(rebuilt.rows.count(0), live.length - 1);
    compare(rebuilt, live.slice(1));
  }
});
