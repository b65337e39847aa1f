import assert from "node:assert/strict";
import { bufferSizes } from "./buffer_sizes.ts";

const MB = 1024 * 1024;

Deno.test("buffers have their full size with 1 GB of memory, and if the memory is unknown", () => {
  const usual = bufferSizes(0);
  assert.deepEqual(bufferSizes(1024 * MB), usual);
  assert.deepEqual(bufferSizes(64 * 1024 * MB), usual);
  assert.equal(usual.publishes.waiting, 64 * MB);
});

Deno.test("buffers shrink with less memory, down to a usable minimum", () => {
  assert.equal(bufferSizes(256 * MB).publishes.waiting, 16 * MB);
  const { publishes, keptPublishes, log, readCaches, unconfirmed } = bufferSizes(16 * MB);
  const least = [publishes.waiting, keptPublishes, log.windowBytes, log.cacheBytes, readCaches, unconfirmed];
  assert.deepEqual(least.map((bytes) => bytes / MB), [4, 4, 1, 1, 4, 2]);
});
