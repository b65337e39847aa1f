import { byteTextOf } from "../bytes/byte_text.ts";
import assert from "node:assert/strict";
import fc from "fast-check";
import { BadTransform, intersection, inverse, numbered, SubjectTransform } from "./subject_transform.ts";
import { matches } from "./subjects.ts";

Deno.test("a subject is transformed according to the destination", () => {
  const cases: [source: string, destination: string, subject: string, result: string][] = [
    ["a", "b", "a", "b"],
    ["a", "b.$1", "a", "b.$1"],
    ["a.*.*", "b.$2.$1", "a.1.2", "b.2.1"],
    ["a.*", "b.{{wildcard(1)}}", "a.x", "b.x"],
    ["a.*", "b.{{ Wildcard ( 1 ) }}", "a.x", "b.x"],
    ["a.>", "b.c.>", "a.x.y", "b.c.x.y"],
    ["*.a.>", "b.$1.>", "x.a.y.z", "b.x.y.z"],
    [">", "b.>", "x.y", "b.x.y"],
    ["a.*.*", "b.{{partition(10,1,2)}}.$1.$2", "a.foo.bar", "b.0.foo.bar"],
    ["a.*", "b.{{splitfromleft(1,3)}}", "a.12345", "b.123.45"],
    ["a.*", "b.{{SplitFromRight(1,3)}}", "a.12345", "b.12.345"],
    ["a.*", "b.{{splitfromright(1,9)}}", "a.12345", "b.12345"],
    ["a.*", "b.{{slicefromleft(1,3)}}", "a.1234567890", "b.123.456.789.0"],
    ["a.*", "b.{{slicefromright(1,3)}}", "a.1234567890", "b.1.234.567.890"],
    ["a.*", "b.{{split(1,-)}}", "a.-abc-def--ghi-", "b.abc.def.ghi"],
  ];
  for (const [source, destination, subject, result] of cases) {
    assert.equal(new SubjectTransform(source, destination).apply(subject), result, `${source} ${destination}`);
  }
});

Deno.test("an invalid destination is refused with the reason", () => {
  const cases: [source: string, destination: string, why: RegExp][] = [
    ["a.*", "b", /not using all of the token wildcard/],
    ["a.*", "b.$2", /wildcard index out of range in \$2: \[2\]/],
    ["a.*", "b.*", /invalid subject/],
    ["a.>", "b", /invalid subject/],
    ["a.*", "b.{{unknown(1)}}", /unknown function in \{\{unknown\(1\)\}\}/],
    ["a.*", "b.{{wildcard()}}", /unknown function/],
    ["a.*", "b.{{partition(3)}}", /not enough arguments/],
    ["a.*", "b.{{partition(x,1)}}", /invalid or in the wrong format/],
    ["a.*", "b.{{partition(-1,1)}}", /invalid or in the wrong format/],
    ["a.*", "b.{{split(1)}}", /not enough arguments/],
    ["a.*", "b.{{split(1,2,3)}}", /too many arguments/],
  ];
  for (const [source, destination, why] of cases) {
    assert.throws(() => new SubjectTransform(source, destination), (error: unknown) => {
      return error instanceof BadTransform && why.test(error.message);
    }, `${source} ${destination}`);
  }
});

const token = fc.constantFrom("a", "東", "*");
const pattern = fc.tuple(fc.array(token, { minLength: 1, maxLength: 3 }), fc.boolean())
  .map(([tokens, rest]) => (rest ? [...tokens, ">"] : tokens).join("."));
const subject = fc.array(fc.constantFrom("a", "東", "c"), { minLength: 1, maxLength: 5 }).map((tokens) =>
  tokens.join(".")
);

Deno.test("a subject matches the intersection exactly if it matches both patterns", () => {
  fc.assert(
    fc.property(pattern, pattern, subject, (one, other, text) => {
      const both = intersection(one, other);
      assert.equal(both !== undefined && matches(both, text), matches(one, text) && matches(other, text));
    }),
    { seed: 1 },
  );
});

Deno.test("the inverse transform restores the subject", () => {
  const reordered = pattern.chain((source) => {
    const tokens = numbered(source).split(".");
    const last = tokens.at(-1) === ">" ? tokens.splice(-1) : [];
    return fc.shuffledSubarray(tokens, { minLength: tokens.length }).map((
      mixed,
    ) => [source, [...mixed, ...last].join(".")]);
  });
  fc.assert(
    fc.property(reordered, subject, ([source, destination], text) => {
      fc.pre(matches(source!, text));
      const [from, to, bytes] = [byteTextOf(source!), byteTextOf(destination!), byteTextOf(text)];
      assert.equal(inverse(from, to).apply(new SubjectTransform(from, to).apply(bytes)), bytes);
    }),
    { seed: 1 },
  );
});
