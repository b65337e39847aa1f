import assert from "node:assert/strict";
import { parseCommandLine } from "../with_files.ts";

function parse(text: string) {
  const parsed = parseCommandLine(["-t", "-c", "x.conf"], {
    read: () => `jetstream { ${text} }`,
    env: () => undefined,
  });
  return parsed.kind === "run" ? parsed.options.nats.declaredStreams : parsed.kind === "exit" ? parsed.stderr : "";
}

Deno.test("a declaration becomes the API's JSON, with durations in nanoseconds", () => {
  const consumers = 'consumers { w { backoff: ["1s", "1m"], max_deliver: 3 } }';
  assert.deepEqual(
    parse(
      `streams { S { subjects: ["s.>"], max_age: 1h, max_bytes: 1KB, metadata { TTL: x, ttl: y }, ${consumers} } }`,
    ),
    [{
      label: 'stream "S"',
      name: "S",
      config: { name: "S", subjects: ["s.>"], max_age: 3_600e9, max_bytes: 1_024, metadata: { TTL: "x", ttl: "y" } },
      consumers: [{
        name: "w",
        config: { durable_name: "w", ack_policy: "explicit", backoff: [1e9, 60e9], max_deliver: 3 },
      }],
    }],
  );
});

Deno.test("-t refuses a declaration with its position and reason", () => {
  const cases = [
    ["streams { S { max_age: 120m } }", 'stream "S": max_age must be a duration in quotes'],
    ["streams { S { max_mesgs: 5 } }", 'the stream option "max_mesgs"'],
    ["streams { S { retention: forever } }", "retention"],
    ['streams { "a.b" {} }', "stream name is required"],
    ["streams { S { name: T } }", "name differs from its key"],
    ["streams { S {}, S {} }", '"S" is declared twice'],
    ["streams: [S]", "must be a map of names to maps"],
    ['streams { A { subjects: ["a.>"] }, B { subjects: ["a.b"] } }', 'overlap with stream "A"'],
    ["streams { KV_b {} }, buckets { b {} }", 'overlap with stream "KV_b"'],
    ["streams { S { retention: workqueue, consumers { c { ack_policy: none } } } }", 'consumer "c": '],
    ["streams { S { consumers { c { ack_wiat: 5s } } } }", "ack_wiat"],
    ["buckets { b { history: 65 } }", "history must be between 1 and 64"],
    ["buckets { b { max_age: 1h } }", 'bucket "b": unknown field "max_age"'],
    ['object_stores { "a b" {} }', "the name may contain only"],
  ] as const;
  for (const [text, reason] of cases) {
    const refusal = String(parse(text));
    assert.ok(/^x\.conf:1:\d+: /.test(refusal) && refusal.includes(reason), `${text}: ${refusal}`);
  }
});
