import assert from "node:assert/strict";
import { MemoryBudget } from "../../../protocol/memory_budget.ts";
import { RequestsInFlight } from "./requests_in_flight.ts";

const MB = 2 ** 20;

function filled(budget: MemoryBudget): RequestsInFlight {
  const requests = new RequestsInFlight(budget);
  while (!requests.isFull) requests.begin();
  return requests;
}

Deno.test("requests that cannot be held back are limited by the memory, or else by their number", () => {
  const [small, large] = [filled(new MemoryBudget(64 * MB)), filled(new MemoryBudget(4096 * MB))];
  assert.ok(small.count > 1_000 && small.count < 2_500 && small.backpressure() !== undefined, `${small.count}`);
  assert.deepEqual([large.count, large.backpressure()], [10_000, undefined]);
});

Deno.test("the accounts share one limit, and each can send a few requests", () => {
  const budget = new MemoryBudget(128 * MB), { requests } = budget.buffers;
  const counts = Array.from({ length: 20 }, () => filled(budget).count);
  assert.ok(Math.min(...counts) >= 16 && requests.bytes < 1.05 * requests.limit, `${counts}`);
});

Deno.test("each burst waits until half of its requests have ended", async () => {
  const requests = new RequestsInFlight(new MemoryBudget(64 * MB));
  for (let burst = 0; burst < 2; burst++) {
    while (requests.backpressure() === undefined) requests.begin();
    const half = requests.count / 2, resumedAt = requests.backpressure()?.then(() => requests.count);
    while (requests.count > 0) await requests.end();
    assert.ok(Math.abs((await resumedAt ?? 0) - half) <= 1);
  }
});
