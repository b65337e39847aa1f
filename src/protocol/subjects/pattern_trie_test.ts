import fc from "fast-check";
import assert from "node:assert/strict";
import { rounds } from "../../../tests/support/series.ts";
import { PatternTrie } from "./pattern_trie.ts";
import { byteFilter } from "./subject_filter.ts";

function runOf(subject: string) {
  const bytes = new TextEncoder().encode(`x${subject}.a`);
  return { bytes, start: 1, end: bytes.length - 2 };
}

Deno.test("a pattern trie matches what one of its patterns matches", () => {
  const tokens = (...choices: string[]) => fc.array(fc.constantFrom(...choices), { minLength: 1, maxLength: 3 });
  const pattern = fc.tuple(tokens("a", "ab", "é", "*", "a*"), fc.boolean())
    .map(([each, isOpen]) => (isOpen ? [...each.slice(1), ">"] : each).join("."));
  const property = fc.property(fc.array(pattern), tokens("a", "ab", "é", "*", ">", "a*"), (patterns, subject) => {
    const run = runOf(subject.join("."));
    assert.equal(new PatternTrie(patterns).matches(run), patterns.some((each) => byteFilter(each)(run)));
  });
  fc.assert(property, { seed: 1, numRuns: rounds(1_000, 100_000) });
});

Deno.test("a pattern trie tells tokens with the same hash apart", () => {
  const [first, second] = ["costarring", "liquid"];
  const matched = (...patterns: string[]) => {
    const trie = new PatternTrie(patterns);
    return [`${first}.1`, `${second}.1`, `${second}.2`].map((subject) => trie.matches(runOf(subject)));
  };
  assert.deepEqual(matched("other", `${first}.1`), [true, false, false]);
  assert.deepEqual(matched(`${first}.1`, `${second}.2`), [true, false, true]);
});

Deno.test("a pattern trie matches at any depth", () => {
  const [literal, wild] = ["a.", "*."].map((level) => level.repeat(100_000));
  const trie = new PatternTrie([`${literal}x`, `${wild}y`]);
  const matched = [..."xyz"].map((last) => {
    const bytes = new TextEncoder().encode(literal + last);
    return trie.matches({ bytes, start: 0, end: bytes.length });
  });
  assert.deepEqual(matched, [true, true, false]);
});
