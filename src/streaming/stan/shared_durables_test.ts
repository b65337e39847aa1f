import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { StartPosition } from "../../protocol/messages/client_messages.ts";
import { durableOf, sharedDurable } from "./shared_durables.ts";

const NAME = sharedDurable({ clientId: "me", durableName: "d" });
const OPTIONS = { durable: "d", position: StartPosition.first } as const;

function streaming(messages = 0): MachineDriver {
  const driver = new MachineDriver();
  driver.connect();
  driver.stream();
  if (messages > 0) driver.publish(messages);
  return driver;
}

Deno.test("the group name identifies the durable and its client, whatever the durable's name", () => {
  for (const durableName of ["d", "a:b", "a/b:", "two\nlines"]) {
    const durable = { clientId: "me", durableName };
    assert.deepEqual(durableOf(sharedDurable(durable)), durable);
  }
  for (const name of ["d:g", "me/d:g", "group", ":c", "c:c"]) assert.equal(durableOf(name), undefined);
});

Deno.test("JetStream clients resume at the position of an offline durable", () => {
  const driver = streaming(4);
  const durable = driver.sub({ ...OPTIONS, inFlight: 3 });
  driver.ack(durable, 2);
  driver.close(durable);
  const consumer = driver.consumer("me_d", {}, NAME);
  assert.deepEqual(driver.pull(consumer, 10), ["1#1", "3#1", "4#1"]);
  driver.ack(consumer.sub, 1, 3);
  const back = driver.sub(OPTIONS);
  driver.advance(31_000);
  assert.deepEqual(driver.received(back.inbox).slice(0, 1), ["4#2"]);
});

Deno.test("the durable's client keeps its subscription, and takes turns with JetStream clients", () => {
  const driver = streaming(2);
  const durable = driver.sub(OPTIONS);
  assert.deepEqual(driver.received(durable.inbox), [1, 2]);
  const consumer = driver.consumer("me_d", {}, NAME);
  driver.ack(durable, 1, 2);
  driver.demand(consumer, 100);
  driver.publish(4);
  assert.equal(driver.received(durable.inbox).length, 2);
  assert.equal(driver.received("consumer me_d").length, 2);
});

Deno.test("one client at a time has the durable, shared or not", () => {
  const driver = streaming(1);
  const durable = driver.sub(OPTIONS);
  driver.consumer("me_d", {}, NAME);
  assert.equal(driver.subscribe(OPTIONS), "stan: duplicate durable registration");
  const second = driver.sub({ ...OPTIONS, replaceDurable: true });
  assert.deepEqual(durable.group!.members.filter(({ consumer }) => consumer === undefined), [second]);
  driver.advance(200);
  assert.deepEqual(driver.received(second.inbox), ["1#1"]);
});

Deno.test("a shared durable stays shared after a restart and in a snapshot", () => {
  const driver = streaming(3);
  const durable = driver.sub(OPTIONS);
  driver.consumer("me_d", {}, NAME);
  driver.ack(durable, 1);
  driver.close(durable);
  driver.restart(1_000);
  const again = new MachineDriver({}, false);
  again.machine.restore(driver.machine.snapshot());
  assert.deepEqual([...again.channel().consumers.keys()], ["me_d"]);
  const back = driver.sub(OPTIONS);
  assert.equal(back.group, driver.channel().consumers.get("me_d")!.group);
  driver.advance(31_000);
  assert.deepEqual(driver.received(back.inbox).slice(0, 2), ["2#1", "3#1"]);
  driver.publish(1);
  assert.deepEqual(driver.received(back.inbox), [4]);
});
