import { utf8 } from "../../wire/frames.ts";
import assert from "node:assert/strict";
import fc from "fast-check";
import { Interest } from "./interest.ts";
import { SubjectCache } from "./subject_cache.ts";
import { SubjectTree, validSubject } from "./subject_tree.ts";

class Local extends Interest {
  constructor(subject: string) {
    super(utf8(subject), undefined, false);
  }
}

function setUp() {
  const tree = new SubjectTree<Local, string>();
  const cache = new SubjectCache(tree);
  const find = (subject: string) =>
    cache.find(new TextEncoder().encode(` ${subject}.`), 1, utf8(subject).length + 1).locals.map(({ subject }) =>
      subject
    );
  return { tree, find };
}

Deno.test("SubjectCache matches ack subjects by their prefix, until a pattern looks further", () => {
  const { tree, find } = setUp();
  tree.insert(new Local("$JS.ACK.>"));
  for (let i = 0; i < 100; i++) assert.deepEqual(find(`$JS.ACK.s.c.1.${i}.${i}.0`), ["$JS.ACK.>"]);
  assert.equal(tree.matchCount, 1);
  for (const other of ["$JS.ACK", "$JS.ACK.", "$JS.ACK..c", "$JS.ACK.s..1", "$JS.ACK.s.", "$JS.ACKS.s.c"]) {
    assert.deepEqual(find(other), [], other);
    assert.deepEqual(find("$JS.ACK.s.c.1.1.1.0"), ["$JS.ACK.>"]);
  }
  tree.insert(new Local("$JS.ACK.*.c.>"));
  assert.deepEqual(find("$JS.ACK.s.c.1.2.3.4"), ["$JS.ACK.>", "$JS.ACK.*.c.>"]);
  assert.deepEqual(find("$JS.ACK.s.d.1.2.3.4"), ["$JS.ACK.>"]);
});

Deno.test("SubjectCache agrees with the tree on long subjects with shared prefixes", () => {
  const joined = (tokens: fc.Arbitrary<string>, maxLength: number) =>
    fc.array(tokens, { minLength: 1, maxLength }).map((each) => each.join("."));
  const pattern = joined(fc.constantFrom("a", "a", "東", "*", ">"), 3).filter(validSubject);
  const subjects = fc.array(joined(fc.constantFrom("a", "a", "a", "a", "東", "東", ""), 6), { minLength: 20 });
  fc.assert(
    fc.property(fc.array(fc.tuple(pattern, subjects), { maxLength: 5 }), (rounds) => {
      const { tree, find } = setUp();
      for (const [added, published] of rounds) {
        tree.insert(new Local(added));
        for (const each of published) {
          assert.deepEqual(
            find(each),
            tree.match(utf8(each)).locals.map(({ subject }) => subject),
          );
        }
      }
    }),
    { seed: 1, numRuns: 200 },
  );
});
