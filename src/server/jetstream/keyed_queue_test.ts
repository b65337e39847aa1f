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
