import assert from "node:assert/strict";
import { MachineDriver } from "../../tests/support/machine/machine_driver.ts";
import { SECOND } from "../protocol/jetstream/mod.ts";
import { REASSIGNED } from "./delivery/mod.ts";

Deno.test("a statement comes in parts, and each subscription is whole in one of them", () => {
  const driver = new MachineDriver();
  driver.connect();
  driver.create();
  const large = driver.sub({ inFlight: 5_000 });
  driver.publish(3_000);
  for (let i = 0; i < 600; i++) driver.sub({ channel: "foo" });
  const parts = [...driver.machine.statement()];
  assert.ok(parts.length >= 3, `${parts.length} parts`);
  const facts = parts.flat();
  assert.deepEqual(facts.map(({ subscriptionId }) => subscriptionId), [...driver.channel().subscriptions.keys()]);
  assert.deepEqual(facts[0]!.sent, [...large.pending.keys()]);
  assert.equal(facts[0]!.sent.length, 3_000);
});

Deno.test("a statement replaces a follower's pending messages, and those that stay keep their deadlines", () => {
  const driver = new MachineDriver();
  driver.stream();
  driver.publish(5);
  const { sub } = driver.consumer("c", { ack_wait: 10 * SECOND });
  driver.follow();
  const about = { channel: "foo", incarnation: driver.channel().incarnation, subscriptionId: sub.id, acknowledged: [] };
  const restate = (sent: number[], now: number) => {
    driver.machine.learn([{ ...about, sent, complete: { lastSent: 5 } }], now);
    return [...sub.pending];
  };
  driver.machine.learn([{ ...about, sent: [3, 1] }], 1_000);
  assert.deepEqual(restate([1, 3], 2_000), [[1, 11_000], [3, 11_000]]);
  assert.deepEqual(restate([1, 3], 3_000), [[1, 11_000], [3, 11_000]]);
  assert.deepEqual(restate([1, 4], 4_000), [[1, 11_000], [4, 14_000]]);
  sub.pending.set(4, REASSIGNED);
  assert.deepEqual(restate([1, 4], 5_000), [[1, 11_000], [4, 15_000]]);
  assert.deepEqual(restate([], 6_000), []);
});
