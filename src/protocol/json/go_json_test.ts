import assert from "node:assert/strict";
import fc from "fast-check";
import { parseGoJson } from "./go_json.ts";

Deno.test("repeated keys are applied in order, as Go applies them to a struct", () => {
  const cases = [
    ['{"seq":1,"SEQ":2,"ſeq":3}', { seq: 3 }],
    ['{"Keep":1,"\\u212aeep":2,"keep":null}', { Keep: 2 }],
    ['{"subjects":["a","b"],"subjects":["c"]}', { subjects: ["c"] }],
    ['{"subjects":["a"],"subjects":null}', { subjects: null }],
    ['{"mirror":{"name":"a"},"Mirror":{"opt_start_seq":2}}', { mirror: { name: "a", opt_start_seq: 2 } }],
    ['{"mirror":{"name":"a"},"mirror":null,"mirror":{"opt_start_seq":2}}', { mirror: { opt_start_seq: 2 } }],
    ['{"config":{"name":"a"},"config":null}', { config: { name: "a" } }],
    ['{"opt_start_time":"2020-01-01T00:00:00Z","opt_start_time":null}', { opt_start_time: null }],
    ['{"metadata":{"a":"1","A":"2","b":"3"},"METADATA":{"b":null}}', { metadata: { a: "1", A: "2", b: null } }],
    ['{"sources":[{"name":"a","name":"b"},null]}', { sources: [{ name: "b" }, null] }],
    ['{"a \\":" : "\\\\", "B\\\\":":"}', { 'a ":': "\\", "B\\": ":" }],
    ['{"description":"\\ud83d \\ud83d\\ude00"}', { description: "\ufffd 😀" }],
  ] as const;
  for (const [text, expected] of cases) assert.deepEqual(parseGoJson(text), expected, text);
});

Deno.test("an object without repeated keys keeps its value", () => {
  const map = fc.dictionary(fc.string(), fc.string(), { noNullPrototype: true });
  fc.assert(
    fc.property(map, fc.array(fc.string()), (metadata, Subjects) => {
      const text = JSON.stringify({ metadata, Subjects }, null, 1);
      assert.deepEqual(parseGoJson(text), JSON.parse(text));
    }),
    { seed: 1 },
  );
});

Deno.test("null clears the pause of a configuration, but not that of a pause request", () => {
  const twice = '{"pause_until":"later","pause_until":null}';
  assert.deepEqual(parseGoJson(twice), { pause_until: "later" });
  assert.deepEqual(parseGoJson(`{"config":${twice}}`), { config: { pause_until: null } });
});
