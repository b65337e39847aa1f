import assert from "node:assert/strict";
import { MachineDriver } from "../../tests/support/machine/machine_driver.ts";
import { StreamDriver } from "../../tests/support/machine/stream_driver.ts";
import { countMemory, MEMORY_OF, memoryOfDefinition } from "./memory_use.ts";

Deno.test("a snapshot replaces the members' budgets", () => {
  const [driver, other] = [new MachineDriver(), new MachineDriver()];
  for (const [node, capacity] of [["a", 1], ["b", 2], ["a", 2 ** 40], ["b", 0]] as const) {
    driver.commit({ kind: "set budget", node, capacity });
  }
  other.commit({ kind: "set budget", node: "c", capacity: 3 });
  other.machine.restore(driver.machine.snapshot());
  assert.deepEqual([...other.machine.state.budgets], [["a", 2 ** 40]]);
});

Deno.test("each part of the state counts in its own sum", () => {
  const driver = new StreamDriver({ allow_msg_schedules: true });
  const { stream } = driver.own, consumer = driver.named("c");
  driver.connect();
  driver.sub();
  driver.add({ subject: "a.a", lines: ["Nats-Msg-Id: 1"] });
  driver.pull(consumer, 1);
  stream.schedules!.set(1, { state: "new", due: 1 });
  const sums = {
    messages: 0,
    sessions: 0,
    streams: 0,
    consumers: 0,
    pending_messages: 0,
    indexes: 0,
    message_ids: 0,
    schedules: 0,
  };
  countMemory(driver.machine.state, sums);
  const ofConfig = ({ config }: { config: object }) => memoryOfDefinition(JSON.stringify(config));
  assert.deepEqual(sums, {
    messages: 0,
    sessions: MEMORY_OF.stanClient,
    streams: 2 * MEMORY_OF.channel + MEMORY_OF.stream + ofConfig(stream),
    consumers: 2 * MEMORY_OF.subscription + MEMORY_OF.consumer + ofConfig(consumer),
    pending_messages: MEMORY_OF.pendingMessage,
    indexes: stream.index!.memory,
    message_ids: stream.ids.memory,
    schedules: MEMORY_OF.schedule,
  });
});

Deno.test("a limit on pending messages leaves four, and raising it resumes the deliveries", () => {
  const driver = new StreamDriver();
  const consumer = driver.named("c");
  driver.connect();
  const { inbox } = driver.sub();
  driver.machine.limitPending(0);
  driver.publish(30);
  driver.add(...new Array<string>(30).fill("a.a"));
  assert.deepEqual([driver.pull(consumer, 99).length, driver.received(inbox).length], [4, 4]);
  assert.deepEqual(driver.effectsOf(() => driver.machine.limitPending(0)), []);
  for (const [more, expected] of [[4, 4], [Infinity, 48]] as const) {
    driver.machine.limitPending(more);
    driver.settle();
    assert.equal(driver.received().length, expected);
  }
});

Deno.test("only the busy subscriptions share a change of the limit, also a negative one", () => {
  const driver = new StreamDriver();
  const consumers = ["a", "b", "idle"].map((name) => driver.named(name));
  driver.add(...new Array<string>(30).fill("a.a"));
  for (const consumer of consumers.slice(0, 2)) driver.pull(consumer, 30);
  for (const [more, expected] of [[40, [50, 50, 20]], [-10, [25, 25, 4]], [-100, [4, 4, 4]]] as const) {
    driver.machine.limitPending(more);
    assert.deepEqual([...driver.own.subscriptions.values()].map(({ pendingMax }) => pendingMax), expected);
  }
  assert.equal(driver.pull(driver.named("new"), 30).length, 4);
});

Deno.test("the subscriptions of a round share the allowance, and go on in short rounds without it", () => {
  const driver = new StreamDriver();
  driver.connect();
  for (const group of ["", "", "group"]) driver.sub({ group });
  driver.machine.allowDeliveries(30);
  const sent = driver.effectsOf(() => driver.publish(15)).filter((effect) => effect.kind === "sent");
  assert.deepEqual(sent.map(({ sequences }) => sequences.length), [10, 10, 10, 4, 4, 4, 1, 1, 1]);
});
