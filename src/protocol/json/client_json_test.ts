import assert from "node:assert/strict";
import { JSON_DEPTH_MAX, JSON_PARTS_MAX, JsonLimitExceeded, parseClientJson } from "./client_json.ts";

const nested = (depth: number): string => "[".repeat(depth) + "]".repeat(depth);

Deno.test("JSON is parsed up to the depth limit and refused beyond it", () => {
  assert.equal(JSON.stringify(parseClientJson(nested(JSON_DEPTH_MAX))), nested(JSON_DEPTH_MAX));
  assert.throws(() => parseClientJson(nested(JSON_DEPTH_MAX + 1)), JsonLimitExceeded);
  assert.throws(() => parseClientJson('{"a":'.repeat(9_000)), JsonLimitExceeded);
});

Deno.test("brackets in strings, and siblings, do not count as depth", () => {
  const value = { text: `\\"${"[".repeat(100)}\\`, siblings: Array.from({ length: 100 }, () => [{}]) };
  assert.deepEqual(parseClientJson(JSON.stringify(value)), value);
  assert.throws(() => parseClientJson(`["\\\\", "${"]".repeat(100)}", ${nested(JSON_DEPTH_MAX)}]`), JsonLimitExceeded);
});

Deno.test("JSON above the length limit is refused with both numbers", () => {
  assert.equal(parseClientJson('"abc"', 5), "abc");
  assert.throws(() => parseClientJson('"abcd"', 5), /6 characters, and the maximum is 5/);
});

Deno.test("a request's arrays, objects and members are limited, and those of stored data are not", () => {
  for (const part of ["{}", "[]", '{"a":0}']) {
    const text = `[${Array(JSON_PARTS_MAX).fill(part)}]`;
    assert.throws(() => parseClientJson(text), /65536 arrays, objects and members/);
    assert.ok(parseClientJson(text, text.length));
  }
  assert.ok(parseClientJson(JSON.stringify(["{:[".repeat(JSON_PARTS_MAX)])));
});
