import assert from "node:assert/strict";
import { TurnClock } from "../../tests/support/virtual/turn_clock.ts";
import { TurnQueue } from "./time_slices.ts";

/** Starts tasks that each take `cost`, and returns the tasks that ran in each turn. */
async function turnsOf(count: number, cost: number, tasksPerTurn?: number): Promise<number[][]> {
  const clock = new TurnClock();
  const queue = new TurnQueue(clock, tasksPerTurn);
  const ran = Array.from({ length: count }, async (_, i) => await queue.run(() => ({ i, turn: clock.spend(cost) })));
  const results = await clock.finish(Promise.all(ran));
  assert.deepEqual(results, results.toSorted((a, b) => a.turn - b.turn));
  return [...Map.groupBy(results, ({ turn }) => turn).values()].map((each) => each.map(({ i }) => i));
}

Deno.test("tasks run in order, and a turn ends by their time or their number", async () => {
  assert.deepEqual(await turnsOf(4, 0), [[0, 1, 2, 3]]);
  assert.deepEqual(await turnsOf(7, 2), [[0, 1, 2], [3, 4, 5], [6]]);
  assert.deepEqual(await turnsOf(3, 100), [[0], [1], [2]]);
  assert.deepEqual(await turnsOf(5, 0, 2), [[0, 1], [2, 3], [4]]);
});

Deno.test("a waiting task may throw, or queue another task", async () => {
  const clock = new TurnClock();
  const queue = new TurnQueue(clock, 1);
  assert.equal(queue.run(() => "at once"), "at once");
  const failing = queue.run(() => assert.fail("failed"));
  const nested = queue.run(() => queue.run(() => "nested"));
  const [first, second] = await clock.finish(Promise.allSettled([failing, nested]));
  assert.equal(first.status, "rejected");
  assert.deepEqual(second, { status: "fulfilled", value: "nested" });
});
