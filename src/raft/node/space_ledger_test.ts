import assert from "node:assert/strict";
import type { Operation } from "../../protocol/operations/operations.ts";
import { SpaceLedger } from "./space_ledger.ts";

Deno.test("the ledger overestimates the space after an entry by less than 16 KiB", () => {
  const asked: number[][] = [];
  const ledger = new SpaceLedger(10, (from, to) => (asked.push([from, to]), 5));
  for (let index = 11; index <= 20; index++) ledger.add(index, 8192);
  const after = Array.from({ length: 11 }, (_, i) => ledger.after(10 + i) / 8192);
  assert.deepEqual(after, [10, 10, 8, 8, 6, 6, 4, 4, 2, 2, 0]);
  assert.deepEqual([ledger.after(7), ledger.after(7), asked], [81_925, 81_925, [[8, 10]]]);
});

Deno.test("a long ledger stays exact for recent entries, and thins out the old ones", () => {
  const ledger = new SpaceLedger(0, () => 0);
  for (let index = 1; index <= 32_768; index++) ledger.add(index, 16_384);
  const excess = (index: number) => ledger.after(index) / 16_384 - (32_768 - index);
  assert.deepEqual([2, 3, 16_383, 16_385, 32_767].map(excess), [0, 1, 1, 0, 0]);
});

Deno.test("writes to one channel share their files, and only the last 1,024 count", () => {
  const ledger = new SpaceLedger(0, () => 0);
  const add = (index: number, kind: string, channel: string) => ledger.add(index, 1, [{ kind, channel } as Operation]);
  add(1, "publish", "a");
  add(2, "create channel", "a");
  add(3, "publish", "a");
  add(4, "purge", "a");
  assert.deepEqual([0, 2, 3].map((index) => ledger.filesAfter(index)), [11, 3, 0]);
  for (let i = 0; i < 1022; i++) add(5, "publish", `${i}`);
  assert.equal(ledger.filesAfter(0), 8 + 3 * 1023);
  add(6, "publish", "b");
  assert.equal(ledger.filesAfter(0), 3 * 1024);
});
