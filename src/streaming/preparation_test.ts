import assert from "node:assert/strict";
import { MachineDriver } from "../../tests/support/machine/machine_driver.ts";
import { readConsumerConfig, readStreamConfig } from "../protocol/jetstream/mod.ts";
import type { Operation } from "../protocol/operations/operations.ts";

/** Prepares and commits the operation. `between` runs after each step. */
function commitInSteps(driver: MachineDriver, operation: Operation, between = () => {}) {
  assert.ok(driver.machine.needsPreparation(operation));
  let steps = 0;
  for (const _ of driver.machine.prepare(operation)) {
    steps++;
    driver.settle();
    between();
  }
  return { steps, outcome: driver.commit(operation) };
}

/** Sets the subjects `s.<from>` to `s.<from + 1199>`, and `more`. */
function setSubjects(from: number, ...more: string[]): Operation {
  const subjects = [...Array.from({ length: 1_200 }, (_, i) => `s.${from + i}`), ...more];
  const config = JSON.stringify(readStreamConfig({ name: "S", subjects }, { replicas: 1 }));
  return { kind: "set stream", channel: "$JS.S", config, created: 1n };
}

Deno.test("the subjects of a stream are registered exactly while it has them, also after a refusal", () => {
  const driver = new MachineDriver();
  const registered = () => [0, 600, 1_200].filter((i) => driver.machine.state.subjects.findCovering(`s.${i}`));
  driver.stream({}, "taken");
  driver.create("$JS.S");
  driver.commit(setSubjects(0));
  assert.equal(commitInSteps(driver, setSubjects(600, "taken")).outcome.kind, "refused");
  assert.deepEqual(registered(), [0, 600]);
  commitInSteps(driver, setSubjects(600), () => assert.ok(registered().includes(600)));
  assert.deepEqual(registered(), [600, 1_200]);
  const { incarnation } = driver.channel("$JS.S");
  for (const stale of [{ incarnation, last: 1 }, { incarnation: incarnation - 1, last: 0 }]) {
    assert.equal(driver.commit({ kind: "delete channel", channel: "$JS.S", ...stale }).kind, "refused");
  }
  assert.deepEqual(registered(), [600, 1_200]);
  driver.commit({ kind: "delete channel", channel: "$JS.S", incarnation, last: 0 });
  assert.equal(driver.machine.state.subjects.findOverlapping("s.>"), undefined);
});

/** Creates the consumer `name` of the stream `S`. */
function setConsumer(driver: MachineDriver, name: string, filters: object): Operation {
  const { config: stream } = driver.channel("$JS.S").stream!;
  const read = readConsumerConfig({ durable_name: name, ack_policy: "explicit", ...filters }, stream);
  return {
    ...{ kind: "set consumer", channel: "$JS.S", consumer: name, group: `${name}:${name}` },
    ...{ start: { kind: "new" }, config: JSON.stringify(read), created: 1n },
  };
}

Deno.test("the filters of a work queue's new consumer are compared in steps, with the same outcome", () => {
  const many = (name: string) => Array.from({ length: 1_200 }, (_, i) => `s.*.${name}${i}`);
  const [atOnce, inSteps] = [new MachineDriver(), new MachineDriver()].map((driver) => {
    driver.stream({ name: "S", subjects: ["s.>"], retention: "workqueue" }, "$JS.S");
    for (let i = 0; i < 5; i++) {
      const operation = setConsumer(driver, `c${i}`, { filter_subject: `s.${i}.a` });
      assert.ok(!driver.machine.needsPreparation(operation));
      driver.commit(operation);
    }
    return driver;
  }) as [MachineDriver, MachineDriver];
  const requests = [
    [{ filter_subjects: [...many("x"), "s.*.a"] }, "refused"],
    [{ filter_subjects: many("x") }, "done"],
    [{ filter_subject: "s.1.x1199" }, "refused"],
    [{ filter_subject: "s.1.x1200" }, "done"],
  ] as const;
  for (const [i, [filters, kind]] of requests.entries()) {
    const { steps, outcome } = commitInSteps(inSteps, setConsumer(inSteps, `new${i}`, filters));
    assert.ok(steps > 2, `${steps} steps`);
    assert.equal(outcome.kind, kind);
    assert.deepEqual(atOnce.commit(setConsumer(atOnce, `new${i}`, filters)), outcome);
  }
  assert.deepEqual(inSteps.machine.snapshot(), atOnce.machine.snapshot());
});
