import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine_driver.ts";
import { messagesOf } from "../../../tests/support/stream_messages.ts";
import type { Publish } from "../../protocol/operations.ts";
import { findRemovable } from "./interest_retention.ts";

const CHANNEL = "$JS.s";

function keeping(retention: "interest" | "workqueue"): MachineDriver {
  const driver = new MachineDriver();
  assert.equal(driver.stream({ name: "s", subjects: ["a.*"], retention }, CHANNEL).kind, "done");
  return driver;
}

function publish(driver: MachineDriver, ...subjects: string[]): void {
  const messages = messagesOf(subjects.map((subject) => ({ subject })));
  const operation: Publish = { kind: "publish", channel: CHANNEL, time: driver.wall, messages };
  driver.machine.stage(operation, driver.channel(CHANNEL).last);
  driver.commit(operation);
}

function left(driver: MachineDriver): number[] {
  return driver.channel(CHANNEL).stream!.index!.sequences();
}

Deno.test("a work queue keeps a message until one consumer has acknowledged it", () => {
  const driver = keeping("workqueue");
  publish(driver, "a.x", "a.y", "a.x");
  const consumer = driver.consumer("c", { filter_subject: "a.x" }, undefined, CHANNEL);
  assert.throws(() => driver.consumer("d", { filter_subject: "a.*" }, undefined, CHANNEL), /not unique on workqueue/);
  driver.pull(consumer, 5);
  driver.ack(consumer.sub, 1);
  assert.deepEqual(findRemovable(driver.channel(CHANNEL)), [1]);
});

Deno.test("interest retention keeps a message only while a matching consumer has not acked it", () => {
  const driver = keeping("interest");
  publish(driver, "a.x");
  const consumers = ["c", "d"].map((name) => driver.consumer(name, { filter_subject: "a.x" }, undefined, CHANNEL));
  publish(driver, "a.x", "a.y");
  assert.deepEqual(left(driver), [2]);
  for (const consumer of consumers) driver.pull(consumer, 5);
  driver.ack(consumers[0]!.sub, 2);
  assert.deepEqual(findRemovable(driver.channel(CHANNEL), [2]), []);
  driver.ack(consumers[1]!.sub, 2);
  assert.deepEqual(findRemovable(driver.channel(CHANNEL), [2]), [2]);
});

Deno.test("a message that reached max_deliver stays, and acknowledged ones go", () => {
  const driver = keeping("workqueue");
  const { incarnation } = driver.channel(CHANNEL);
  publish(driver, "a.x", "a.x", "a.x", "a.x");
  const consumer = driver.consumer("c", {}, undefined, CHANNEL);
  driver.pull(consumer, 4);
  driver.ack(consumer.sub, 1, 3, 4);
  const settle = (removed: number[], exhausted: number[]) =>
    driver.commit({ kind: "remove messages", channel: CHANNEL, incarnation, removed, exhausted });
  settle([], [4, 4]);
  assert.deepEqual(findRemovable(driver.channel(CHANNEL)), [1, 3]);
  settle([1, 1, 3, 3], []);
  assert.deepEqual(left(driver), [2, 4]);
});
