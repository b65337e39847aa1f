import assert from "node:assert/strict";
import { jsonPage, jsonPieces, LazyList, uptimeText } from "./json_page.ts";

const SECOND = 1_000_000_000n;

Deno.test("a page in pieces equals the whole page, and no piece holds two elements of a list", () => {
  const consumers = [
    { name: "first", config: { filter: "a.>", text: "x\ny" }, none: undefined },
    { name: "second" },
    {},
  ];
  const streams = [{ name: "<s>", consumers, state: { deleted: [1, 2], lost: null } }, { consumers: [] }];
  const page = { id: 1, left: undefined, streams, other: [{ a: [] }] };
  const pieces = [...jsonPieces(page, new Set(["streams", "consumers"]))];
  assert.equal(pieces.join(""), jsonPage(page, null).body);
  assert.ok(!pieces.some((piece) => piece.includes("first") && piece.includes("second")));
});

Deno.test("a list is also split in a field beside another list", () => {
  const sources = [{ name: "first" }, { name: "second" }];
  const page = { streams: [{ config: { name: "$&", sources, none: null }, sources }] };
  const pieces = [...jsonPieces(page, new Set(["streams", "sources"]))];
  assert.equal(pieces.join(""), jsonPage(page, null).body);
  assert.ok(!pieces.some((piece) => piece.includes("first") && piece.includes("second")));
});

Deno.test("the elements of a list may be texts, or be built when they are serialized", () => {
  const page = {
    rows: [
      { toJSON: () => ({ names: ["a<", "b"], none: null }) },
      { names: [{ toJSON: () => 1 }] },
      { names: { toJSON: ["c"], empty: [] } },
      { names: {} },
      { names: undefined },
    ],
  };
  const pieces = [...jsonPieces(page, new Set(["rows", "names"]))];
  assert.equal(pieces.join(""), jsonPage(page, null).body);
  assert.ok(pieces.includes('"b"') && pieces.includes('"c"'));
});

Deno.test("a lazy list builds each element only when its piece is due", () => {
  const built: number[] = [];
  const rows = new LazyList([1, 2, 3], (id) => (built.push(id), { id, rows: new LazyList([], String) }));
  const pieces = jsonPieces({ rows }, new Set(["rows"]));
  let text = "";
  while (!text.includes('"id": 1')) text += pieces.next().value;
  assert.deepEqual(built, [1]);
  assert.equal(text + [...pieces].join(""), jsonPage({ rows: [1, 2, 3].map((id) => ({ id, rows: [] })) }, null).body);
  assert.equal(jsonPage({ rows }, null).body, [...jsonPieces({ rows }, new Set(["rows"]))].join(""));
});

Deno.test("JSON is indented by two spaces, has no final newline, and is escaped as in Go", () => {
  const page = jsonPage({ a: ["<&>\u2028\u2029"], b: {} }, null);
  assert.equal(page.body, '{\n  "a": [\n    "\\u003c\\u0026\\u003e\\u2028\\u2029"\n  ],\n  "b": {}\n}');
  assert.equal(page.headers["Content-Type"], "application/json");
  assert.equal(page.headers["Access-Control-Allow-Origin"], "*");
});

Deno.test("a callback wraps the same JSON, and the response is a script", () => {
  const page = jsonPage({ a: 1 }, "cb");
  assert.equal(page.body, 'cb({\n  "a": 1\n})');
  assert.deepEqual(page.headers, { "Content-Type": "application/javascript" });
  assert.equal(jsonPage(1, "").body, "1");
});

Deno.test("an uptime omits leading zero units", () => {
  const cases: [bigint, string][] = [
    [0n, "0s"],
    [-5n, "0s"],
    [5n, "5s"],
    [120n, "2m0s"],
    [10_801n, "3h0m1s"],
    [86_400n, "1d0h0m0s"],
    [31_536_000n, "1y0d0h0m0s"],
    [2n * 31_536_000n + 86_400n + 3_661n, "2y1d1h1m1s"],
  ];
  for (const [seconds, text] of cases) assert.equal(uptimeText(seconds * SECOND + 999_999_999n), text);
});
