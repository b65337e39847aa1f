import assert from "node:assert/strict";
import type { Stream } from "../core/mod.ts";
import { isOriginTimeExact, restoreSourcePosition, timeKey } from "./mirror_positions.ts";

Deno.test("a position that recovery finds in a message makes the origin time inexact until the next copy", () => {
  const stream = { origins: new Map([["a", 16], [timeKey("a"), 1_000]]) } as Stream;
  restoreSourcePosition(stream, "a 16");
  assert.equal(isOriginTimeExact(stream, "a"), true);
  restoreSourcePosition(stream, "a 35");
  assert.deepEqual([stream.origins.get("a"), isOriginTimeExact(stream, "a")], [35, false]);
  stream.origins.set("a", 36);
  assert.equal(isOriginTimeExact(stream, "a"), true);
});
