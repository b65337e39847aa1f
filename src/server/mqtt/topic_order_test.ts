import assert from "node:assert/strict";
import { TopicOrder, WaitingMessages } from "./topic_order.ts";

Deno.test("a stalled queue leaves space for the others, and returns its own", () => {
  const order = new TopicOrder(0, 1_600);
  const queues = [new WaitingMessages(order), new WaitingMessages(order)];
  const fill = (queue: WaitingMessages) =>
    Array.from({ length: 20 }).filter(() => queue.add({ after: 5, size: 100, send() {} })).length;
  assert.deepEqual(queues.map(fill), [8, 4]);
  queues[0]!.drop();
  assert.deepEqual([queues[1]!.sendBefore(5), order.waitingBytes], [true, 400]);
  assert.deepEqual([queues[1]!.sendBefore(6), order.waitingBytes], [false, 0]);
});
