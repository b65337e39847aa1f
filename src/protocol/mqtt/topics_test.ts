import assert from "node:assert/strict";
import fc from "fast-check";
import { parseFilter, subjectOfTopic, topicOfSubject } from "./topics.ts";

const topics = fc.string({ unit: fc.constantFrom(..."ab/./*> \t\r\n\x7f$é😀\ufeff20F"), minLength: 1, maxLength: 8 });

Deno.test("topics map to nats-server's subjects, and the others get an escape", () => {
  const expected = {
    "a/b": "a.b",
    "/a/b": "/.a.b",
    "a//b": "a./.b",
    "v1.2": "v1//2",
    "a/": "a./",
    "a b/*": "a/20b./2A",
  };
  for (const [topic, subject] of Object.entries(expected)) assert.equal(subjectOfTopic(topic), subject);
  for (const topic of ["", "a/+", "#", "a\0"]) assert.equal(subjectOfTopic(topic), undefined);
  for (const subject of ["a/b", "a+b", "a/41", "/2f", "*"]) assert.equal(topicOfSubject(subject), undefined);
});

Deno.test("every topic has a literal subject that maps back to it", () => {
  fc.assert(
    fc.property(topics, (topic) => {
      const subject = subjectOfTopic(topic)!;
      assert.doesNotMatch(subject, /[ \t\r\n]|(^|\.)[*>]?(\.|$)/);
      assert.equal(topicOfSubject(subject), topic);
    }),
    { seed: 1, numRuns: 2_000 },
  );
});

Deno.test("wildcards take a whole level, and a shared subscription needs a name and a filter", () => {
  assert.deepEqual(parseFilter("$share/g.1/+/*/#"), { group: "g//1", pattern: "*./2A.>" });
  for (const filter of ["", "a+", "#/a", "a#", "$share/g", "$share//a", "$share/+/a"]) {
    assert.equal(parseFilter(filter), undefined, filter);
  }
});
