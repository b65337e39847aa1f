import { runAtOnce } from "../../protocol/steps.ts";
import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { IndexSnapshot, restoreIndex, writeIndex } from "./index_snapshot.ts";
import { concatenated, written } from "./snapshot_pieces.ts";
import { SubjectIndex } from "../contents/subject_index.ts";

const COUNT = 35_000;

function listed(index: SubjectIndex): string[] {
  const found: string[] = [];
  index.visit(0, (sequence, { name }, size) => found.push(`${sequence} ${name} ${size}`) > 0);
  return found;
}

Deno.test("an index snapshot is unaffected by additions, removals and reinsertions between its steps", () => {
  const random = new SeededRandom(7);
  const index = new SubjectIndex();
  let last = 0;
  const add = () => index.add(++last, `a.${random.below(3_000)}`, last % 100);
  while (last < COUNT) add();
  for (let i = 0; i < 5_000; i++) index.remove(1 + random.below(COUNT));
  const before = listed(index);
  const expected = written(writeIndex(index));
  const writing = writeIndex(index);
  let step;
  let steps = 0;
  do {
    steps++;
    for (let i = 0; i < 10_000; i++) {
      const sequence = 1 + random.below(last);
      const removed = index.remove(sequence);
      if (removed !== undefined && random.below(4) === 0) index.putBack(sequence, removed.name, removed.size);
      if (random.below(3) === 0) index.add(++last, `b.${random.below(9_000)}`, 5);
    }
  } while (!(step = writing.next()).done);
  assert.ok(steps > 3);
  assert.deepEqual(concatenated(step.value), expected);
  const restored = new SubjectIndex();
  runAtOnce(restoreIndex(restored, IndexSnapshot.decode(expected)));
  assert.deepEqual(listed(restored), before);
});

Deno.test("joining an index snapshot frees its pieces", () => {
  const index = new SubjectIndex();
  for (let sequence = 1; sequence <= 200_000; sequence++) index.add(sequence, `a.${sequence}`, 100);
  const pieces = runAtOnce(writeIndex(index));
  const { length } = concatenated(pieces);
  const retained = pieces.reduce((sum, piece) => sum + piece.length, 0);
  assert.ok(length > 2_000_000 && retained < 1_000_000, `${retained} of ${length} bytes are retained`);
});
