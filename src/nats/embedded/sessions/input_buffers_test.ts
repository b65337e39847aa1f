import assert from "node:assert/strict";
import { InputBuffers } from "./input_buffers.ts";

const MB = 1024 * 1024;

Deno.test("above the limit the holder that has been silent longest is evicted", () => {
  const buffers = new InputBuffers({
    bytes: () => 3 * MB,
    why: String,
    usual: 0,
    reclaim: undefined,
    reclaimAfter: MB,
  });
  const evicted: string[] = [];
  const [a, b, c, d] = [..."abcd"].map((name) => ({ evict: () => evicted.push(name) }));
  for (const holder of [a!, b!, c!, a!]) buffers.renew(holder, MB);
  assert.deepEqual(evicted, []);
  buffers.renew(d!, MB);
  assert.deepEqual(evicted, ["b"]);
});
