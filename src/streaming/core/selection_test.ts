import fc from "fast-check";
import assert from "node:assert/strict";
import { rounds } from "../../../tests/support/series.ts";
import { matches } from "../../protocol/subjects/subjects.ts";
import { Selection } from "./selection.ts";
import { SubjectIndex } from "../contents/subject_index.ts";

const SUBJECTS = ["a", "a.b", "a.ü", "東"];
const FILTERS = [[], [">"], ["a"], ["a", "東"], ["a.*", "東"], ["a", "none"], ["none.>"]];

Deno.test("a selection finds and counts a consumer's messages under random additions and removals", () => {
  const step = fc.record({
    kind: fc.constantFrom("add", "add", "add", "remove", "look", "look", "invalidate", "add unseen"),
    subject: fc.constantFrom(...SUBJECTS),
    place: fc.nat(100),
  });
  const scenario = fc.record({
    filters: fc.constantFrom(...FILTERS),
    begun: fc.array(fc.constantFrom(...SUBJECTS), { maxLength: 10 }),
    later: fc.array(fc.constantFrom(...SUBJECTS), { maxLength: 4 }),
    isLastOnly: fc.boolean(),
    steps: fc.array(step, { maxLength: 40 }),
  });
  fc.assert(
    fc.property(scenario, ({ filters, begun, later, isLastOnly, steps }) => {
      const index = new SubjectIndex();
      let list = begun.map((subject, i) => ({ sequence: i + 1, subject }));
      for (const { sequence, subject } of list) index.add(sequence, subject, 1);
      const upTo = isLastOnly ? begun.length : 0;
      // A consumer's selection may be built after further publishes.
      for (const subject of later) index.add(list.push({ sequence: list.length + 1, subject }), subject, 1);
      const selection = new Selection(index, filters, upTo);
      index.watchers.add({
        added: (sequence, subject) => selection.wants(subject) && selection.added(sequence),
        removing: (sequence, subject) => void (selection.wants(subject.bytes) && selection.removing(sequence, subject)),
        restored: () => selection.invalidate(),
      });
      let last = list.length;
      for (const { kind, subject, place } of steps) {
        if (kind === "invalidate") selection.invalidate();
        if (kind === "add" || kind === "add unseen") {
          index.add(++last, subject, 1);
          list.push({ sequence: last, subject });
        } else if (kind === "remove") {
          index.remove(place % (last + 1));
          list = list.filter(({ sequence }) => sequence !== place % (last + 1));
        }
        if (kind === "invalidate" || kind === "add unseen") continue;
        const from = place % (last + 1);
        const wanted = list.filter(({ sequence, subject }) =>
          sequence > from && (filters.length === 0 || filters.some((filter) => matches(filter, subject))) &&
          !(sequence <= upTo &&
            list.some((other) => other.subject === subject && other.sequence > sequence && other.sequence <= upTo))
        ).map(({ sequence }) => sequence);
        assert.deepEqual(selection.after(from, 3), wanted.slice(0, 3));
        if (kind === "look") assert.equal(selection.countAfter(from), wanted.length);
      }
    }),
    { seed: 30, numRuns: rounds(500, 50_000) },
  );
});

Deno.test("a long backlog is counted in steps, while the stream changes", () => {
  const index = new SubjectIndex();
  for (let sequence = 1; sequence <= 300_000; sequence++) index.add(sequence, SUBJECTS[sequence % 4]!, 1);
  const selection = new Selection(index, ["a.*"], 0);
  const steps = selection.countInSteps(4);
  steps.next();
  index.add(300_001, "a.b", 1);
  assert.ok([...steps].length >= 2);
  index.countMatching = () => assert.fail("the count is known");
  assert.equal(selection.countAfter(4), 149_999);
  assert.deepEqual([...selection.countInSteps(4)], []);
});

Deno.test("a selection follows batches of changes, also one that adds nothing and one that reuses a sequence", () => {
  const index = new SubjectIndex();
  const selection = new Selection(index, ["a.*"], 0);
  const add = (sequence: number, subject: string) => index.add(sequence, subject, 1);
  add(1, "a.b");
  assert.equal(selection.countAfter(1), 0);
  index.remove(1);
  selection.changed([], [1]);
  for (const [i, subject] of ["b", "b", "a.b"].entries()) add(i + 2, subject);
  selection.changed([4], []);
  assert.deepEqual([selection.takesBatches, selection.after(1, 9)], [true, [4]]);
  index.removeAll([4, 3]);
  selection.changed([], [4]);
  add(3, "a.b");
  selection.changed([3], []);
  assert.deepEqual([selection.after(1, 9), selection.between(0, 3), selection.between(3, 3)], [[3], [3], []]);
});

Deno.test("a selection takes no batches while it has last values to deliver", () => {
  const index = new SubjectIndex();
  for (const [i, subject] of ["a", "a", "b"].entries()) index.add(i + 1, subject, 1);
  const selection = new Selection(index, ["a"], 3);
  assert.equal(selection.takesBatches, true);
  assert.deepEqual([1, 2, 3].map((after) => (selection.countAfter(after), selection.takesBatches)), [
    false,
    true,
    true,
  ]);
  assert.deepEqual([1, 2, 3].map((each) => selection.takes(each, index.subjectAt(each)!)), [false, true, false]);
});

Deno.test("the removal of the newest last value selects its predecessor, also in a batch", () => {
  const index = new SubjectIndex();
  for (const sequence of [1, 2]) index.add(sequence, "a", 1);
  const selection = new Selection(index, ["a"], 2);
  assert.deepEqual([selection.after(0, 9), selection.countAfter(2)], [[2], 0]);
  index.remove(2);
  selection.changed([], [2]);
  assert.deepEqual(selection.after(0, 9), [1]);
});
