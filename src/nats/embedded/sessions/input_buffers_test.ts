import assert from "node:assert/strict";
import { InputBuffers } from "./input_buffers.ts";

const MB = 1024 * 1024;

Deno.test("above the limit the oldest holder is evicted", () => {
  const buffers = new InputBuffers(3 * MB, undefined);
  const evicted: string[] = [];
  const [a, b, c, d] = [..."abcd"].map((name) => ({ evict: () => evicted.push(name) }));
  for (const holder of [a!, b!, c!, a!]) buffers.hold(holder, MB);
  assert.deepEqual(evicted, []);
  buffers.hold(d!, MB);
  assert.deepEqual(evicted, ["a"]);
});
