import assert from "node:assert/strict";
import { MachineDriver } from "../../tests/support/machine_driver.ts";
import { readConsumerConfig, readStreamConfig } from "../protocol/jetstream/mod.ts";
import type { Operation } from "../protocol/operations.ts";

const DISCONNECT: Operation = { kind: "disconnect", clientId: "me" };
const REPLACE: Operation = {
  ...{ kind: "connect", clientId: "me", heartbeatInbox: "hb.new", connId: new Uint8Array(1) },
  ...{ protocol: 1, pingInterval: 5, pingMaxOut: 3, replace: true },
};

/** Prepares and commits the operation. `between` runs after each step. */
function commitInSteps(driver: MachineDriver, operation: Operation, between = () => {}) {
  assert.ok(driver.machine.needsPreparation(operation));
  let steps = 0;
  for (const _ of driver.machine.prepare(operation, driver.now)) {
    steps++;
    driver.settle();
    between();
  }
  return { steps, outcome: driver.commit(operation) };
}

/** The client "me" has 600 subscriptions of every kind with pending messages, and shares the group "g" with "other". */
function withManySubscriptions(): MachineDriver {
  const driver = new MachineDriver();
  driver.connect();
  driver.connect("other");
  for (let i = 0; i < 600; i++) {
    const kind = [{}, { durable: `d${i}` }, { group: "g" }, { group: "own", durable: "d" }, { group: `g${i}` }][i % 5];
    driver.sub({ channel: `c${i % 3}`, ...kind });
  }
  driver.sub({ client: "other", channel: "c0", group: "g", inbox: "other" });
  for (const channel of ["c0", "c1", "c2"]) driver.publish(50, channel);
  return driver;
}

for (const operation of [DISCONNECT, REPLACE]) {
  Deno.test(`a ${operation.kind} that closes subscriptions in steps leaves the same state and records`, () => {
    const [atOnce, inSteps] = [withManySubscriptions(), withManySubscriptions()];
    const { steps, outcome } = commitInSteps(inSteps, operation);
    assert.ok(steps > 2, `${steps} steps`);
    assert.deepEqual(outcome, atOnce.commit(operation));
    assert.deepEqual(inSteps.machine.snapshot(), atOnce.machine.snapshot());
    assert.deepEqual(inSteps.channels, atOnce.channels);
    assert.deepEqual(inSteps.listening, atOnce.listening);
  });
}

Deno.test("a client gets nothing while its subscriptions close, and its group's other member gets everything", () => {
  const driver = withManySubscriptions();
  const received = driver.received("other");
  driver.deliveries.length = 0;
  commitInSteps(driver, DISCONNECT, () => driver.advance(31_000));
  driver.advance(1_000);
  assert.deepEqual(new Set(driver.deliveries.map(({ inbox }) => inbox)), new Set(["other"]));
  assert.equal(new Set([...received, ...driver.deliveries.map(({ sequence }) => sequence)]).size, 50);
});

Deno.test("a snapshot in progress has none of the subscriptions closed", () => {
  const driver = withManySubscriptions();
  const expected = driver.machine.snapshot();
  const writer = driver.machine.beginSnapshot(0);
  commitInSteps(driver, DISCONNECT);
  while (writer.step());
  assert.deepEqual(writer.finish(), expected);
});

Deno.test("a restart between two steps keeps the client with its remaining subscriptions, and every durable", () => {
  const driver = withManySubscriptions();
  driver.machine.prepare(DISCONNECT, 0).next();
  driver.settle();
  const { size } = driver.machine.state.clients.get("me")!.subscriptions;
  assert.ok(size > 0 && size < 600, `${size} subscriptions`);
  assert.deepEqual(driver.restart(), []);
  assert.equal(driver.machine.state.clients.get("me")!.subscriptions.size, size);
  assert.equal(["c0", "c1", "c2"].reduce((sum, name) => sum + driver.channel(name).durables.size, 0), 120);
});

Deno.test("an operation that will be refused closes no subscription", () => {
  const driver = withManySubscriptions();
  for (const operation of [{ ...REPLACE, replace: false }, { ...DISCONNECT, heartbeatInbox: "hb.earlier" }]) {
    assert.deepEqual([...driver.machine.prepare(operation, 0)], []);
    assert.equal(driver.commit(operation).kind, "refused");
  }
  assert.equal(driver.machine.state.clients.get("me")!.subscriptions.size, 600);
});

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
    assert.equal(commitInSteps(driver, { kind: "delete channel", channel: "$JS.S", ...stale }).outcome.kind, "refused");
  }
  assert.deepEqual(registered(), [600, 1_200]);
  assert.ok(commitInSteps(driver, { kind: "delete channel", channel: "$JS.S", incarnation, last: 0 }).steps > 2);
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
