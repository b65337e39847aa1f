import assert from "node:assert/strict";
import { accountMemory, bufferSizes, fittingPending } from "./buffer_sizes.ts";

const MB = 1024 * 1024;

Deno.test("buffers have their full size with 1 GB of memory, and if the memory is unknown", () => {
  const usual = bufferSizes(0);
  assert.deepEqual(bufferSizes(1024 * MB), usual);
  assert.deepEqual(bufferSizes(64 * 1024 * MB), usual);
});

Deno.test("buffers shrink with less memory, down to a usable minimum", () => {
  const { log, readCaches, unconfirmed } = bufferSizes(16 * MB);
  assert.deepEqual([log.windowBytes, log.cacheBytes, readCaches, unconfirmed].map((bytes) => bytes / MB), [1, 1, 1, 2]);
  assert.deepEqual([64, 128, 512].map((memory) => bufferSizes(memory * MB).readCaches / MB), [1, 4, 64]);
});

Deno.test("an account's memory follows the smaller of the process's and the heap's limit", () => {
  const limits = [{ memoryLimit: 64 * MB }, { memoryLimit: 256 * MB }, { memoryLimit: 8192 * MB, heapLimit: 160 * MB }];
  assert.deepEqual(limits.map((each) => accountMemory(each) / MB), [8, 64, 32]);
});

Deno.test("only the default of max_pending shrinks with the memory", () => {
  const pending = (given: number, memory: number) => fittingPending(given * MB, MB, { memoryLimit: memory * MB }) / MB;
  assert.deepEqual([pending(64, 128), pending(64, 256), pending(100, 128), pending(10, 128)], [40, 64, 100, 10]);
});
