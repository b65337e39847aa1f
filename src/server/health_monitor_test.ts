import assert from "node:assert/strict";
import { MachineDriver } from "../../tests/support/machine/machine_driver.ts";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { StartPosition } from "../protocol/messages/client_messages.ts";
import { RefusedPublishes } from "./publish/refused_publishes.ts";
import { type HealthDependencies, HealthMonitor } from "./health_monitor.ts";

Deno.test("messages that were removed before delivery to a durable are reported for an hour", async () => {
  const clock = new VirtualClock();
  const driver = new MachineDriver();
  driver.connect("me");
  driver.publish(10);
  const all = { durable: "bills", position: StartPosition.first };
  const subscription = driver.sub(all);
  driver.ack(subscription, ...Array.from({ length: 10 }, (_, i) => i + 1));
  driver.close(subscription);
  driver.publish(20);
  const { machine } = driver;
  const recorder = { channels: new Map([["foo", { messages: driver.channels.get("foo") }]]), policy: {} };
  const parts = { machine, recorder, store: {}, refused: new RefusedPublishes(), clock, nodeId: "", places: () => [] };
  const deadLetters = { problem: "" };
  const watch = new HealthMonitor({ ...parts, deadLetters } as unknown as HealthDependencies);
  await watch.look();
  assert.deepEqual(watch.present, { failure: "", warnings: [], details: [] });

  driver.publish(1);
  driver.evict(16);
  await watch.look();
  const text = (count: number) =>
    `${count} messages were removed from channel "foo" before delivery to durable "bills" of client "me"`;
  assert.deepEqual(watch.present.warnings, [text(5)]);
  // The warning stays after the durable has resumed.
  driver.sub(all);
  await clock.advance(3_599_000);
  await watch.look();
  assert.deepEqual(watch.present.warnings, [text(5)]);
  await clock.advance(1_000);
  await watch.look();
  assert.deepEqual(watch.present.warnings, []);
});
