import assert from "node:assert/strict";
import type { Channel, Stream } from "../core/mod.ts";
import {
  isOriginTimeExact,
  isTimeOfPosition,
  restoreSourcePosition,
  setbackKey,
  setUntimedPosition,
  timeKey,
} from "./mirror_positions.ts";

Deno.test("a position that recovery finds in a message makes the origin time inexact until the next copy", () => {
  const stream = { origins: new Map([["a", 16], [timeKey("a"), 1_000]]) } as Stream;
  restoreSourcePosition(stream, "a 16");
  assert.equal(isOriginTimeExact(stream, "a"), true);
  restoreSourcePosition(stream, "a 35");
  assert.deepEqual([stream.origins.get("a"), isOriginTimeExact(stream, "a")], [35, false]);
  stream.origins.set("a", 36);
  assert.equal(isOriginTimeExact(stream, "a"), true);
});

Deno.test("a position that a backup has only in a message is not compared by its time", () => {
  for (const position of [15, 16, 17]) {
    const stream = { config: {}, origins: new Map([["a", 16], [timeKey("a"), 1_000], [setbackKey("a"), 0]]) } as Stream;
    setUntimedPosition(stream.origins, "a", position);
    assert.equal(isOriginTimeExact(stream, "a"), position === 16);
    assert.equal(isTimeOfPosition({ stream } as Channel, "a"), position === 16);
  }
});
