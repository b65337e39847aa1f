import assert from "node:assert/strict";
import fc from "fast-check";
import { parseFilter } from "../../protocol/mqtt/mod.ts";
import { BYTES, DURATION, indented, nats, subjectsOfTopic, topicOfSubject } from "./page/status_syntax.js";

Deno.test("the page maps topics as the broker does", () => {
  const topics = fc.string({ unit: fc.constantFrom(..."a/. *>+#é2"), minLength: 1 });
  fc.assert(
    fc.property(topics, (topic) => {
      const pattern = parseFilter(topic)?.pattern;
      if (pattern === undefined) return assert.throws(() => subjectsOfTopic(topic));
      assert.equal(subjectsOfTopic(topic)[0], pattern);
      if (!/[+#]/.test(topic)) assert.equal(topicOfSubject(pattern), topic);
    }),
    { numRuns: 500, seed: 1 },
  );
});

Deno.test("JSON is indented without a change of its values", () => {
  fc.assert(
    fc.property(fc.json({ maxDepth: 4 }), (text) => indented(text) === JSON.stringify(JSON.parse(text), null, 2)),
    { seed: 1 },
  );
  assert.equal(indented("[ 12345678901234567890,1.0]"), "[\n  12345678901234567890,\n  1.0\n]");
  assert.equal(indented("{a, b"), "{a, b");
});

Deno.test("commands quote what a shell would interpret, and a duration needs its unit", () => {
  assert.equal(nats("pub", "a.>", "it's $HOME", ""), String.raw`nats pub 'a.>' 'it'\''s $HOME' ''`);
  assert.deepEqual([DURATION.format(DURATION.parse("1.5h")), BYTES.parse("2 MiB")], ["90m", 2 ** 21]);
  for (const text of ["30", "-1s", "1x"]) assert.throws(() => DURATION.parse(text), /not valid/);
});
