/** Derived stream names are valid, unique and stable. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { Nuid } from "../nuid.ts";
import { generatedConsumerName, Names } from "./unique_names.ts";

Deno.test("all texts get unique, valid JetStream names that later additions do not change", () => {
  const texts = fc.uniqueArray(
    fc.oneof(fc.string({ unit: "binary", minLength: 1 }), fc.stringMatching(/^[a.b_]{1,4}$/)),
  );
  fc.assert(
    fc.property(texts, texts, (first, later) => {
      const names = new Names();
      names.add(first);
      const given = first.map((text) => names.of(text));
      names.add([...first, ...later]);
      assert.deepEqual(first.map((text) => names.of(text)), given);
      const all = [...new Set([...first, ...later])].map((text) => names.of(text));
      assert.equal(new Set(all).size, all.length);
      for (const name of all) assert.match(name, /^[\w-]{1,255}$/);
    }),
    { seed: 1 },
  );
});

Deno.test("a valid name is kept, and long texts get different names", () => {
  const names = new Names();
  names.add(["a.b", "a_b"]);
  assert.equal(names.of("a_b"), "a_b");
  assert.match(names.of("a.b"), /^a_b_[0-9a-f]{8}$/);
  const long = "x".repeat(300);
  assert.notEqual(names.of(`${long}1`), names.of(`${long}2`));
});

Deno.test("a generated consumer name has 8 characters, and is neither repeated nor taken", () => {
  const generator = () => {
    const nuid = new Nuid({ below: (bound) => bound - 1 });
    return () => nuid.next();
  };
  const next = generator();
  const names = new Set(Array.from({ length: 1_000 }, () => generatedConsumerName(next, () => false)));
  names.add(generatedConsumerName(generator(), (name) => names.has(name)));
  assert.equal(names.size, 1_001);
  for (const name of names) assert.match(name, /^[0-9A-Za-z]{8}$/);
});
