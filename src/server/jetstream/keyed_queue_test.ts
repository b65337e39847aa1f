import assert from "node:assert/strict";
import { KeyedQueue } from "./keyed_queue.ts";

Deno.test("tasks of one key wait for each other, also for one that fails, and other keys do not", async () => {
  const queue = new KeyedQueue();
  const started: string[] = [];
  const first = Promise.withResolvers<void>();
  const failing = queue.run("a", () => (started.push("a1"), first.promise));
  const second = queue.run("a", () => started.push("a2"));
  await queue.run("b", () => started.push("b"));
  assert.deepEqual(started, ["a1", "b"]);
  first.reject(new Error("failed"));
  await assert.rejects(failing, /failed/);
  await second;
  assert.deepEqual(started, ["a1", "b", "a2"]);
});

Deno.test("shared tasks run together, and an exclusive task runs after all earlier ones and before all later ones", async () => {
  const queue = new KeyedQueue();
  const events: string[] = [];
  const slow = Promise.withResolvers<void>();
  const task = (name: string, end?: Promise<void>) => async () => {
    events.push(`${name} starts`);
    await end;
    events.push(`${name} ends`);
  };
  const first = queue.runShared("a", task("slow", slow.promise));
  await queue.runShared("a", task("quick"));
  const later = [queue.run("a", task("exclusive")), queue.runShared("a", task("late"))];
  await queue.run("b", () => {});
  slow.resolve();
  await Promise.all([first, ...later]);
  const inTurn = ["exclusive starts", "exclusive ends", "late starts", "late ends"];
  assert.deepEqual(events, ["slow starts", "quick starts", "quick ends", "slow ends", ...inTurn]);
});
