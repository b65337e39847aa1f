/** The conformance suite of {@link StreamContents}: every implementation behaves like a plain list. */
import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { rounds } from "../../../tests/support/series.ts";
import { ChannelContents } from "./channel_contents.ts";
import { DeletedSequences } from "./deleted_sequences.ts";
import { limit, take } from "../streams/retention.ts";
import type { StreamLimits } from "../core/state.ts";
import type { StreamContents } from "./stream_contents.ts";
import { SubjectIndex } from "./subject_index.ts";
import { SubjectPatterns } from "./subject_patterns.ts";

const SUBJECT = { bytes: new TextEncoder().encode("a.x"), start: 0, end: 3 };
const UNLIMITED: StreamLimits = { max_msgs: -1, max_bytes: -1, max_msgs_per_subject: -1, discard: "old" };

const IMPLEMENTATIONS: Record<string, () => StreamContents> = {
  "channel-backed": () => new ChannelContents("a.x", new DeletedSequences(), 0, 0),
  indexed: () => new SubjectIndex(),
};

function sequencesOf(contents: StreamContents, from = 0): number[] {
  const sequences: number[] = [];
  contents.visitSequences(from, (sequence) => sequences.push(sequence) > 0);
  return sequences;
}

function filled<T extends StreamContents>(contents: T, count: number): T {
  for (let sequence = 1; sequence <= count; sequence++) contents.add(sequence, SUBJECT, 50);
  return contents;
}

function assertHolds(contents: StreamContents, sizes: ReadonlyMap<number, number>, probe: number): void {
  const sequences = [...sizes.keys()];
  const [first = 0, last = 0] = [sequences[0], sequences.at(-1)];
  const next = sequences.find((each) => each >= probe) ?? 0;
  assert.deepEqual(sequencesOf(contents, probe), sequences.filter((each) => each >= probe));
  assert.deepEqual(
    [contents.size, contents.bytes, contents.first, contents.subjectCount],
    [sizes.size, sizes.values().reduce((sum, size) => sum + size, 0), first, Math.min(1, sizes.size)],
  );
  assert.deepEqual([contents.has(probe), contents.sizeAt(probe)], [sizes.has(probe), sizes.get(probe) ?? 0]);
  assert.equal(contents.countReadable({ first: 1, count: Infinity }), sizes.size);
  if (probe >= first && probe <= last && first > 0) assert.equal(contents.retains(probe), sizes.has(probe));
  assert.deepEqual([contents.lastOf("a.*"), contents.firstOf("a.x", probe)], [last, next]);
  assert.deepEqual([contents.lastOf("b"), contents.firstOf("b.>", 0), [...contents.subjects("b")]], [0, 0, []]);
  const [matching, other] = [new SubjectPatterns(["b", "a.*"]), new SubjectPatterns(["b"])];
  const visited: number[] = [];
  for (const patterns of [matching, other]) {
    contents.visitMatching(patterns, probe, probe + 9, (each) => visited.push(each) > 0);
  }
  assert.deepEqual(visited, sequences.filter((each) => each >= probe && each <= probe + 9));
  assert.deepEqual(
    [contents.countMatching(matching, probe), contents.countMatching(other, probe)],
    [sequences.filter((each) => each >= probe).length, 0],
  );
  assert.equal(contents.prepareCount(matching, probe), 0);
  assert.equal(contents.subjectAt(probe)?.name, sizes.has(probe) ? "a.x" : undefined);
  assert.ok(contents.needsRecord(probe) || !sizes.has(probe));
  assert.deepEqual([[...contents.subjectsOf(["a.x", ">"])].length, [...contents.subjectsOf(["b"])]], [
    contents.subjectCount,
    [],
  ]);
  const gaps = Array.from({ length: last - first }, (_, i) => first + i).filter((each) => !sizes.has(each));
  if (first > 0) assert.deepEqual(contents.gaps(first, last, 3), gaps.slice(0, 3));
  const described = Array.from(contents.subjects("*.x"), (subject) => {
    return [
      subject.name,
      subject.count,
      subject.first,
      subject.last,
      subject.firstFrom(probe),
      subject.lastUpTo(probe),
    ];
  });
  const previous = sequences.findLast((each) => each <= probe) ?? 0;
  assert.deepEqual(described, sizes.size === 0 ? [] : [["a.x", sizes.size, first, last, next, previous]]);
  assert.equal(contents.subject(SUBJECT)?.count, sizes.size || undefined);
}

for (const [kind, create] of Object.entries(IMPLEMENTATIONS)) {
  Deno.test(`${kind} contents follow random additions, removals and limits`, () => {
    for (let seed = 1; seed <= rounds(10, 500); seed++) {
      const random = new SeededRandom(seed);
      const contents = create();
      const sizes = new Map<number, number>();
      let last = 0;
      for (let step = 0; step < 60; step++) {
        const sequence = random.below(last + 3);
        const action = random.below(6);
        if (action === 0) {
          contents.removeBefore(sequence);
          for (const each of sizes.keys()) if (each < sequence) sizes.delete(each);
        } else if (action === 1) {
          const [most, mostBytes] = [random.pick([-1, 5, 700]), random.pick([-1, 1_000, 500_000])];
          limit(contents, {
            ...UNLIMITED,
            [random.pick(["max_msgs", "max_msgs_per_subject"])]: most,
            max_bytes: mostBytes,
          });
          let bytes = sizes.values().reduce((sum, size) => sum + size, 0);
          for (const [each, size] of sizes) {
            if ((most < 0 || sizes.size <= most) && (mostBytes < 0 || bytes <= mostBytes)) break;
            sizes.delete(each);
            bytes -= size;
          }
        } else if (action <= 3) {
          const removed = random.chance(0.5) ? sequence : last - random.below(3);
          assert.equal(contents.remove(removed)?.size, sizes.get(removed));
          sizes.delete(removed);
        } else {
          const spread = random.pick([1, 200, 5_000, 100_000]);
          for (let left = random.pick([1, 3, 600]); left > 0; left--) {
            sizes.set(++last, 40 + random.below(spread));
            contents.add(last, SUBJECT, sizes.get(last)!);
          }
        }
        assertHolds(contents, sizes, random.chance(0.5) ? sequence : Math.max(0, last - random.below(4)));
      }
    }
  });

  Deno.test(`${kind} contents keep 232 messages of 43 bytes in 10,000 bytes, and a rollup replaces them`, () => {
    const contents = create();
    const limits = { ...UNLIMITED, max_bytes: 10_000 };
    for (let sequence = 1; sequence <= 300; sequence++) {
      take(contents, limits, sequence, { subject: SUBJECT, size: 43 });
    }
    assert.deepEqual([contents.size, contents.first], [232, 69]);
    take(contents, limits, 301, { subject: SUBJECT, size: 43, rollup: "sub" });
    assert.deepEqual(sequencesOf(contents), [301]);
  });

  Deno.test(`${kind} contents take messages again after a large purge`, () => {
    const contents = create();
    for (let sequence = 1; sequence <= 5_000; sequence++) contents.add(sequence, SUBJECT, 50);
    contents.removeBefore(Infinity);
    assertHolds(contents, new Map(), 7);
    contents.add(5_001, SUBJECT, 60);
    assertHolds(contents, new Map([[5_001, 60]]), 7);
  });

  Deno.test(`${kind} contents stop retaining a removed message, and let compaction keep every live one`, () => {
    const contents = filled(create(), 5);
    contents.remove(2);
    const live = contents.liveRecords();
    contents.remove(4);
    assert.deepEqual([1, 2, 3, 4, 5].filter((each) => contents.retains(each)), [1, 3, 5]);
    assert.ok([1, 3, 4, 5].every((each) => live.has(each)));
    assert.equal(live.has(2), contents.fixedSubject !== undefined, "only a store that STAN clients read has no gaps");
  });

  Deno.test(`${kind} contents reach the same state whether a large removal is done in steps or at once`, () => {
    const contents = filled(create(), 100);
    for (const sequence of [2, 3, 50]) contents.remove(sequence);
    for (let end = 0; end < 90;) {
      const next = contents.endOfRemovalStep(90, 10);
      assert.ok(next > end && next <= 90, `a step from ${end} to ${next}`);
      contents.removeBefore(end = next);
    }
    assert.deepEqual([contents.first, contents.size], [90, 11]);
  });

  Deno.test(`${kind} contents start complete, without TTLs, and with no removals for a checkpoint`, () => {
    const contents = filled(create(), 3);
    assert.deepEqual([contents.isComplete, contents.knowsSequences, contents.nextExpiry], [true, true, Infinity]);
    assert.ok([undefined, contents.subject(SUBJECT)!.name].includes(contents.fixedSubject));
    contents.removals = [];
    contents.remove(1);
    assert.deepEqual(contents.removals, [], "the first sequence shows this removal");
  });
}

Deno.test("channel-backed contents follow the node's store, and know their sequences before their sizes", () => {
  const contents: StreamContents = new ChannelContents("a.x", new DeletedSequences(), 1, 10);
  assert.deepEqual([contents.knowsSequences, contents.isComplete], [true, false]);
  contents.followStore(4);
  contents.remove(6);
  assert.deepEqual([contents.first, contents.size, contents.countReadable({ first: 4, count: 5 })], [4, 6, 4]);
});

Deno.test("indexed contents ignore the node's store, bound a removal step, and list removals for a checkpoint", () => {
  const index = filled(new SubjectIndex(), 10);
  const contents: StreamContents = index;
  contents.removals = [];
  contents.followStore(4);
  contents.remove(2);
  assert.deepEqual([contents.first, contents.countReadable({ first: 4, count: 5 }), contents.removals], [1, 9, [2]]);
  assert.equal(contents.endOfRemovalStep(10, 3), 5);
  index.ending.add(3, 7_000, index);
  index.isComplete = false;
  assert.deepEqual([contents.nextExpiry, contents.knowsSequences], [7_000, false]);
});

Deno.test("an estimate of a channel's older messages has their exact total", () => {
  const deleted = new DeletedSequences();
  for (const sequence of [12, 900]) deleted.add(sequence);
  const contents = new ChannelContents("a.x", deleted, 10, 2_000);
  contents.estimate(1_999, 100_003);
  contents.measure(2_000, 77);
  assert.deepEqual([contents.size, contents.bytes], [1_989, 100_080]);
  contents.removeBefore(2_000);
  assert.equal(contents.bytes, 77);
});

for (const [name, create] of Object.entries(IMPLEMENTATIONS)) {
  Deno.test(`${name}: a byte limit keeps the newest messages that fit, across pages`, () => {
    const contents = filled(create(), 3_000);
    for (const count of [2_999, 2_489, 2_488, 953, 952, 1]) {
      limit(contents, { ...UNLIMITED, max_bytes: 50 * count + 49 * (count % 2) });
      assert.deepEqual([contents.size, contents.first, contents.bytes], [count, 3_001 - count, 50 * count]);
    }
  });
}
