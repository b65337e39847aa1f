import assert from "node:assert/strict";

/** Returns the message of a failed comparison. */
function failure(compare: () => void): string {
  try {
    compare();
  } catch (error) {
    assert.equal((error as Error).name, "AssertionError");
    return (error as Error).message;
  }
  assert.fail("nothing failed");
}

const long = "MSG a 1 1\r\nx\r\n".repeat(40_000);

Deno.test("two long texts: the first difference and a piece around it", () => {
  const other = `${long.slice(0, 300_000)}here${long.slice(300_000)}`;
  const message = failure(() => assert.equal(long, other));
  assert.match(message, /^the value differs from character 300000:\n/);
  assert.match(message, /here/);
  assert.ok(message.length < 2_000);
});

Deno.test("long lists and objects: the path to the first difference", () => {
  const list = (changed: number) => Array.from({ length: 100_000 }, (_, i) => ({ sequence: i === changed ? 0 : i }));
  const message = failure(() => assert.deepEqual({ list: list(70_000) }, { list: list(-1) }));
  assert.equal(message, 'the value["list"][70000]["sequence"] is\n  0\ninstead of\n  70000');
  assert.match(failure(() => assert.deepEqual(list(-1), [])), /^the value\[0\] is too much: /);
  assert.match(failure(() => assert.deepEqual(list(-1), [], "all")), /^all: the value/);
  const bytes = new Uint8Array(100_000);
  assert.match(failure(() => assert.deepEqual(bytes, bytes.with(50_000, 1))), /^the value\[50000\] is/);
});

Deno.test("failed matches and custom messages show only an excerpt of a long text", () => {
  const failures = [
    () => assert.match(long, /nowhere/),
    () => assert.doesNotMatch(long, /MSG/),
    () => assert.ok(false, long),
    () => assert.equal(1, 2, long),
    () => assert.equal(long, ""),
  ];
  for (const compare of failures) assert.ok(failure(compare).length < 2_000);
});

Deno.test("small values are shown as node:assert does, and equal ones pass", () => {
  assert.match(failure(() => assert.deepEqual({ a: [1, 2] }, { a: [1, 3] })), /\+ {5}2\n- {5}3/);
  assert.match(failure(() => assert.equal(1, 2)), /1 !== 2/);
  assert.throws(() => assert.equal(1, 2, new RangeError("own")), RangeError);
  assert.deepEqual(new Map([[1, long]]), new Map([[1, long]]));
  assert(true);
});
