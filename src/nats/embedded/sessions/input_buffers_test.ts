import assert from "node:assert/strict";
import { InputBuffers } from "./input_buffers.ts";

const MB = 1024 * 1024;

Deno.test("above the limit a holder that has stalled is evicted, and one that sends only above the most", () => {
  const buffers = new InputBuffers({
    bytes: 2 * MB,
    most: () => 4 * MB,
    why: String,
    usual: 0,
    reclaim: undefined,
    reclaimAfter: MB,
  });
  const evicted: string[] = [];
  const holders = [..."abcdef"].map((name) => ({ evict: () => evicted.push(name) }));
  const send = (from: number, to: number, rounds: number) => {
    for (let i = 0; i < rounds; i++) for (const holder of holders.slice(from, to)) buffers.renew(holder, MB);
  };
  send(0, 1, 1);
  send(1, 2, 9);
  assert.deepEqual(evicted, []);
  send(1, 5, 9);
  assert.deepEqual(evicted, ["a"]);
  send(5, 6, 1);
  assert.deepEqual(evicted, ["a", "b"]);
});
