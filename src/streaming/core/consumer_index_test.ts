import fc from "fast-check";
import assert from "node:assert/strict";
import { rounds } from "../../../tests/support/series.ts";
import { matches } from "../../protocol/subjects/subjects.ts";
import { SubjectIndex } from "../contents/mod.ts";
import { ConsumerIndex } from "./consumer_index.ts";
import { Selection } from "./selection.ts";
import type { Consumer } from "./state.ts";

const SUBJECTS = ["a.x", "a.y", "東.x", "東.y"];
/** With 60 consumers, every filter but `b.y` is shared by enough of them for batches. */
const FILTERS = [[], ["a.*"], ["a.*", "東.x"], ["a.*", "*.x"], ["東.x", "*.y"]];

/** The parts of a consumer that the index uses, and what it should select. */
function addConsumer(index: SubjectIndex, filters: readonly string[], upTo: number) {
  const pending = new Map<number, number>();
  const consumer = { sub: { pending }, dispatch: { undeliverable: new Set() } } as unknown as Consumer;
  const selection = new Selection(index, filters, upTo);
  ConsumerIndex.of(index).add(consumer, selection, filters);
  const isWanted = (subject: string) => filters.length === 0 || filters.some((each) => matches(each, subject));
  const selected = () =>
    index.sequences().filter((sequence) => {
      const next = index.nextTo(sequence);
      return isWanted(index.subjectAt(sequence)!.name) && (next === 0 || next > upTo);
    });
  return { consumer, selection, pending, isWanted, selected, position: 0 };
}

Deno.test("consumers learn of each change once, whether it is part of a batch or not", () => {
  const change = fc.oneof(fc.constantFrom(...SUBJECTS), fc.nat(40));
  const step = fc.record({ changes: fc.array(change, { maxLength: 12 }), isBatch: fc.boolean(), reader: fc.nat(6) });
  const property = fc.property(fc.array(fc.constantFrom(...SUBJECTS)), fc.array(step), (initial, steps) => {
    const index = new SubjectIndex();
    let last = 0;
    for (const subject of initial) index.add(++last, subject, 1);
    const members = Array.from({ length: 60 }, (_, i) => {
      return addConsumer(index, i === 59 ? ["a.*", "東.y"] : FILTERS[i % FILTERS.length]!, i % 2 === 0 ? 0 : last);
    });
    const consumers = ConsumerIndex.of(index);
    for (const { changes, isBatch, reader } of steps) {
      const apply = () =>
        changes.forEach((each) => typeof each === "string" ? index.add(++last, each, 1) : index.remove(each));
      if (isBatch) index.inBatch(apply);
      else apply();
      const arrivals = new Set(consumers.takeArrivals(last));
      for (const [consumer, sequence] of consumers.takeRemovals(Infinity)) {
        if (!index.has(sequence)) consumer.sub.pending.delete(sequence);
      }
      for (const [i, member] of members.entries()) {
        const { consumer, selection, pending, isWanted, position } = member;
        assert.equal(arrivals.has(consumer), changes.some((each) => typeof each === "string" && isWanted(each)));
        assert.ok(pending.keys().every((sequence) => index.has(sequence)));
        const expected = member.selected().filter((sequence) => sequence > position);
        assert.deepEqual([selection.countAfter(position), selection.after(position, 99)], [expected.length, expected]);
        for (const sequence of expected.slice(0, (i + reader) % 7 < 3 ? reader : 0)) {
          pending.set(member.position = sequence, 0);
        }
        selection.countAfter(member.position);
      }
    }
  });
  fc.assert(property, { seed: 44, numRuns: rounds(150, 3_000) });
});

Deno.test("a large batch costs each consumer a bounded number of calls", () => {
  const index = new SubjectIndex();
  const members = [["a.*"], ["a.*", "*.x"]].flatMap((filters) =>
    Array.from({ length: 200 }, () => addConsumer(index, filters, 0))
  );
  let calls = 0;
  for (const { selection } of members) {
    selection.countAfter(0);
    const added = selection.added.bind(selection);
    selection.added = (sequence) => (calls++, added(sequence));
  }
  index.inBatch(() => {
    for (let sequence = 1; sequence <= 3_000; sequence++) index.add(sequence, "a.x", 1);
    index.removeBefore(11);
  });
  assert.ok(calls <= 501_000, `${calls} calls`);
  assert.deepEqual(new Set(members.map(({ selection }) => selection.countAfter(0))), new Set([2_990]));
  assert.equal(ConsumerIndex.of(index).takeArrivals(3_000).length, 400);
});

Deno.test("arrivals are returned in parts, each once per end of the stream, until their message is durable", () => {
  const index = new SubjectIndex();
  const members = Array.from({ length: 25 }, (_, i) => addConsumer(index, [i % 2 === 0 ? "a.*" : "*.x"], 0).consumer);
  const consumers = ConsumerIndex.of(index);
  const takeAll = (last: number) => {
    const taken = new Set<Consumer>();
    for (let rounds = 0; rounds < 4 && consumers.hasArrivals(last); rounds++) {
      for (const consumer of consumers.takeArrivals(last, 10)) taken.add(consumer);
    }
    assert.equal(consumers.hasArrivals(last), false);
    return members.filter((each) => taken.has(each)).length;
  };
  index.add(1, "a.x", 1);
  index.add(2, "a.y", 1);
  assert.deepEqual([takeAll(1), takeAll(1), takeAll(2), takeAll(3)], [25, 0, 13, 0]);
});
