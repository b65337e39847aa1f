import assert from "node:assert/strict";
import fc from "fast-check";
import { parseFilter } from "../../protocol/mqtt/mod.ts";
import {
  boundsOf,
  BYTES,
  DURATION,
  indented,
  nats,
  natsApi,
  natsMessage,
  subjectsOfTopic,
  topicOfSubject,
} from "./page/status_syntax.js";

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
  assert.equal(nats("pub", ["a.>", "it's $HOME", "=ls"]), String.raw`nats pub 'a.>' 'it'\''s $HOME' '=ls'`);
  assert.deepEqual([DURATION.format(DURATION.parse("1.5h")), BYTES.parse("2 MiB")], ["90m", 2 ** 21]);
  for (const text of ["30", "-1s", "1x"]) assert.throws(() => DURATION.parse(text), /not valid/);
});

Deno.test("a command has no user text that nats would interpret", () => {
  const pub = (subject: string, data: string, ...headers: string[]) => natsMessage("pub", { subject, data, headers });
  assert.equal(nats("kv update", ["prices", "at", "@f.txt", 16]), "nats kv update -- prices at @f.txt 16");
  assert.equal(nats("stream purge", ["-f"], ["--subject=@a"]), "nats stream purge --subject=@a -- -f");
  assert.equal(pub("@a", "", "@b: c"), "nats pub '--header=@b: c' -- @a ''");
  assert.equal(pub("a.{{ID}}", "b"), "nats pub 'a.{{ID}}' b --no-templates");
  assert.match(natsApi("STREAM.CREATE.A", { description: "{{ID}}" }), / --no-templates$/);
  const unequal = [pub("a", "--"), pub("a", "b", "Id: {{ID}}"), pub("a", "\x1b[201~"), nats("kv del", ["a", ""])];
  assert.deepEqual(unequal, ["", "", "", ""]);
});

Deno.test("an invalid bound of a search or purge is refused", () => {
  assert.deepEqual(boundsOf({ before: "2030-01-02T03:04", to: "5" }), { time: "2030-01-02T03:04:00.000Z", to: 5 });
  assert.deepEqual(boundsOf({}), { time: undefined, to: undefined });
  for (const before of ["garbage", "1", "2030-01-02", "2030-02-30T00:00"]) assert.throws(() => boundsOf({ before }));
  for (const to of ["garbage", "0", "-1", "1.5", " "]) assert.throws(() => boundsOf({ to }));
});
