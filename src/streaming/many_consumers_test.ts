import assert from "node:assert/strict";
import { MachineDriver } from "../../tests/support/machine/machine_driver.ts";
import { consumerIndexOf } from "./core/mod.ts";

/** Returns a follower whose stream "foo" has 400 consumers. */
function follower(config: object): MachineDriver {
  const driver = new MachineDriver({}, false);
  driver.stream(config);
  for (let i = 0; i < 400; i++) driver.consumer(`c${i}`);
  return driver;
}

/** The number of consumers whose selections the next publish to an interest stream would have to create. */
function unselected(driver: MachineDriver): number {
  return driver.channel().consumers.size - (consumerIndexOf(driver.channel())?.size ?? 0);
}

Deno.test("a follower indexes many consumers as they are created or changed, and when it restores them", () => {
  const driver = follower({ subjects: ["foo", "bar"] });
  assert.equal(unselected(driver), 100);
  for (let i = 200; i < 400; i++) driver.consumer(`c${i}`, { filter_subject: "bar" });
  assert.equal(unselected(driver), 100);
  const snapshot = driver.machine.snapshot();
  driver.replaceMachine().restore(snapshot);
  assert.equal(unselected(driver), 100);
});

Deno.test("a follower indexes the consumers of a stream that gets an index in steps", () => {
  const driver = follower({});
  driver.stream({ subjects: ["foo", "bar"] });
  assert.ok(driver.machine.doDeferredStep());
  while (driver.machine.doDeferredStep());
  assert.equal(unselected(driver), 0);
});

Deno.test("a purge moves the cursors in steps, and all of them before the next operation", () => {
  const [inSteps, atOnce] = [1, 2].map(() => {
    const driver = follower({});
    driver.publish(5);
    const { incarnation } = driver.channel();
    driver.commit({ kind: "expire", channel: "foo", incarnation, first: 4, byOperator: true });
    return driver;
  }) as [MachineDriver, MachineDriver];
  const cursors = (driver: MachineDriver) =>
    [...driver.channel().consumers.values()].map(({ group }) => group.lastSent);
  assert.deepEqual(new Set(cursors(inSteps)), new Set([3, 0]));
  while (inSteps.machine.doDeferredStep());
  for (const driver of [inSteps, atOnce]) driver.consumer("late");
  assert.deepEqual(cursors(atOnce), [...Array(400).fill(3), 0]);
  assert.deepEqual(inSteps.machine.snapshot(), atOnce.machine.snapshot());
});
