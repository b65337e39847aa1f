import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { ChannelContents } from "./channel_contents.ts";
import { DeletedSequences } from "./deleted_sequences.ts";
import { SubjectPatterns } from "./subject_patterns.ts";

Deno.test("every query of a channel's contents agrees with a list of its messages", () => {
  const random = new SeededRandom(1);
  const [own, other] = [new SubjectPatterns(["a.*"]), new SubjectPatterns(["b"])];
  for (let round = 0; round < 20; round++) {
    const contents = new ChannelContents("a.b", new DeletedSequences(), 0, 0);
    const sizes = new Map<number, number>();
    for (let step = 0, last = 0; step < 25; step++) {
      const [choice, at] = [random.below(10), random.below(last + 3)];
      if (choice < 5) contents.add(++last, "a.b", sizes.set(last, 1 + random.below(9)).get(last)!);
      else if (choice < 8) assert.equal(contents.remove(at)?.size, [sizes.get(at), sizes.delete(at)][0]);
      else if (choice < 9) {
        contents.followStore(at);
        for (const each of sizes.keys()) if (each < at) sizes.delete(each);
      } else {
        contents.restartAt((last += 3) + 1);
        sizes.clear();
      }
      const all = [...sizes.keys()],
        bytes = [...sizes.values()].reduce((a, b) => a + b, 0),
        some = Math.min(1, all.length);
      assert.deepEqual([contents.size, contents.bytes, contents.first, contents.lastOf("a.*")], [
        all.length,
        bytes,
        all[0] ?? 0,
        all.at(-1) ?? 0,
      ]);
      const subjects = [
        contents.subjects("b"),
        contents.subjectsOf([]),
        contents.subjectsOf(["b", "a.*"]),
        contents.subjectsOf(["b"]),
      ];
      assert.deepEqual(subjects.map((each) => [...each].length), [0, some, some, 0]);
      assert.deepEqual([contents.subject("a.b") !== undefined, contents.subject("b"), contents.lastOf("b")], [
        some === 1,
        undefined,
        0,
      ]);
      for (let from = 0; from <= last + 1; from++) {
        const later = all.filter((each) => each >= from), visited: number[] = [];
        for (const patterns of [own, other]) {
          contents.visitMatching(patterns, from, from + 2, (each) => visited.push(each) > 0);
        }
        assert.deepEqual(visited, later.filter((each) => each <= from + 2));
        assert.deepEqual(
          [
            contents.firstOf("a.*", from),
            contents.lastUpTo(from),
            contents.countMatching(own, from),
            contents.sizeAt(from),
          ],
          [later[0] ?? 0, all.findLast((each) => each <= from) ?? 0, later.length, sizes.get(from) ?? 0],
        );
        assert.deepEqual([contents.firstOf("b", from), contents.countMatching(other, from)], [0, 0]);
      }
    }
  }
});

Deno.test("stored messages are measured, or share an estimate whose sum is exact", () => {
  assert.deepEqual([3, 4].map((first) => new ChannelContents("a", new DeletedSequences(), first, 3).isComplete), [
    false,
    true,
  ]);
  const contents = new ChannelContents("a", new DeletedSequences(), 1, 7);
  for (const sequence of [2, 4]) contents.remove(sequence);
  for (const sequence of [4, 7]) contents.measure(sequence, 5);
  contents.estimate(0, 99);
  contents.estimate(6, 42);
  assert.deepEqual([[1, 3, 5, 6].map((each) => contents.sizeAt(each)), contents.bytes], [[11, 11, 10, 10], 47]);
  contents.removeBefore(6);
  assert.equal(contents.bytes, 15);
});
