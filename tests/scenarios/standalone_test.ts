/** A standalone server with each store type, used by the official client. */
import assert from "node:assert/strict";
import { eventually } from "../support/deadline.ts";
import { isOwnServer } from "../support/processes/server_process.ts";
import { scenario, sharedServer } from "../support/scenario.ts";

const stores: readonly [name: string, args: readonly string[]][] = [
  ["MEMORY", []],
  ["FILE", ["-store", "file", "-dir", "data"]],
];

for (const [store, args] of stores) {
  const server = sharedServer(args);

  scenario(`${store}: what is published is delivered, in order, with sequences from 1`, async (fixture) => {
    const url = await server();
    const client = await fixture.client(url, "order");
    const live = await client.subscribe("order");
    await client.publishMany("order", 20);
    const late = await client.subscribe("order", { start: "first" });
    for (const subscription of [live, late]) {
      const messages = await subscription.take(20);
      assert.deepEqual(messages.map(({ sequence }) => sequence), Array.from({ length: 20 }, (_, i) => i + 1));
      assert.deepEqual(messages.map(({ text }) => text), Array.from({ length: 20 }, (_, i) => String(i + 1)));
      assert.ok(messages.every(({ redelivered, subject }) => !redelivered && subject === "order"));
    }
    await client.close();
  });

  scenario(`${store}: each start position begins where it says`, async (fixture) => {
    const url = await server();
    const client = await fixture.client(url, "positions");
    await client.publishMany("positions", 3);
    const middle = new Date(
      (await (await client.subscribe("positions", { start: "last" })).next()).timestamp.getTime() + 10,
    );
    await eventually(() => Date.now() > middle.getTime() + 400 || undefined, "a pause between the messages");
    await client.publishMany("positions", 3, 4);
    const firstOf = async (start: "first" | "last" | { sequence: number } | { agoMillis: number }) =>
      (await (await client.subscribe("positions", { start })).next()).sequence;
    assert.equal(await firstOf("first"), 1);
    assert.equal(await firstOf("last"), 6);
    assert.equal(await firstOf({ sequence: 2 }), 2);
    assert.equal(await firstOf({ agoMillis: 3_600_000 }), 1);
    const beyond = await client.subscribe("positions", { start: { sequence: 99 } });
    const live = await client.subscribe("positions");
    await client.publish("positions", "7");
    assert.deepEqual([(await beyond.next()).sequence, (await live.next()).sequence], [7, 7]);
    // The client converts the time to an age, which the server counts from the request's arrival. A late request starts
    // after the last message, so each attempt publishes one.
    await eventually(async () => {
      const subscription = await client.subscribe("positions", { start: { time: middle } });
      await client.publish("positions", "later");
      return (await subscription.next()).sequence === 4 || undefined;
    }, "the first message after a time");
  });

  scenario(`${store}: unacknowledged messages are redelivered, and max in flight is respected`, async (fixture) => {
    const url = await server();
    const client = await fixture.client(url, "redelivery");
    await client.publishMany("redelivery", 5);
    const subscription = await client.subscribe("redelivery", {
      start: "first",
      manualAcks: true,
      ackWaitMillis: 1000,
      maxInFlight: 2,
    });
    const first = await subscription.take(2);
    assert.deepEqual(first.map(({ sequence, redelivered }) => [sequence, redelivered]), [[1, false], [2, false]]);
    const again = await subscription.take(2);
    assert.deepEqual(again.map(({ sequence, redelivered }) => [sequence, redelivered]), [[1, true], [2, true]]);
    assert.ok(subscription.received.every(({ sequence }) => sequence <= 2));
    for (const message of again) message.ack();
    // Where that took longer than the ack wait, more redeliveries come in between.
    const nextNew = async () => {
      for (;;) {
        const message = await subscription.next();
        if (!message.redelivered) return message;
      }
    };
    const next = [await nextNew(), await nextNew()];
    assert.deepEqual(next.map(({ sequence }) => sequence), [3, 4]);
    next[0]!.ack();
    assert.equal((await nextNew()).sequence, 5);
  });

  scenario(`${store}: a durable resumes where it was closed, and is deleted when unsubscribed`, async (fixture) => {
    const url = await server();
    const options = { durable: "d", start: "first", manualAcks: true } as const;
    const client = await fixture.client(url, "durable");
    await client.publishMany("durable", 4);
    const subscription = await client.subscribe("durable", options);
    const messages = await subscription.take(4);
    messages[0]!.ack();
    messages[1]!.ack();
    await assert.rejects(client.subscribe("durable", options), { message: "stan: duplicate durable registration" });
    await client.close();

    const next = await fixture.client(url, "durable");
    await next.publish("durable", "5");
    const resumed = await next.subscribe("durable", options);
    const rest = await resumed.take(3);
    assert.deepEqual(rest.map(({ sequence, redelivered }) => [sequence, redelivered]), [[3, true], [4, true], [
      5,
      false,
    ]]);
    for (const message of rest) message.ack();
    await resumed.unsubscribe();
    const recreated = await next.subscribe("durable", options);
    assert.equal((await recreated.next()).sequence, 1);
  });

  scenario(`${store}: each message goes to one member of a queue group`, async (fixture) => {
    const url = await server();
    const client = await fixture.client(url, "group");
    const members = await Promise.all([1, 2, 3].map(() => client.subscribe("group", { queue: "workers" })));
    await client.publishMany("group", 30);
    const seen = await eventually(() => {
      const sequences = members.flatMap(({ received }) => received.map(({ sequence }) => sequence));
      return sequences.length >= 30 ? sequences : undefined;
    }, "the delivery of 30 messages");
    assert.deepEqual(seen.sort((a, b) => a - b), Array.from({ length: 30 }, (_, i) => i + 1));
  });

  scenario(
    `${store}: a client id in use is refused while its holder answers, and free after it closed`,
    async (fixture) => {
      const url = await server();
      const holder = await fixture.client(url, "holder");
      await assert.rejects(fixture.client(url, "holder"), { message: "stan: clientID already registered" });
      await holder.close();
      await (await fixture.client(url, "holder")).close();
    },
  );
}

scenario("invalid requests get the Go server's error texts", async (fixture) => {
  const { url } = await fixture.server();
  await assert.rejects(fixture.client(url, "not.valid"), /invalid clientID/);
  const client = await fixture.client(url, "me");
  await assert.rejects(client.publish("foo.>", "x"), { message: "stan: invalid publish request" });
  await assert.rejects(client.subscribe("foo.*"), { message: "stan: invalid subject" });
  await client.publish("foo", "still served");
});

scenario("a client of another cluster gets no reply", async (fixture) => {
  const { url } = await fixture.server();
  await assert.rejects(fixture.client(url, "me", { clusterId: "other", connectTimeout: 300 }), /timeout|timed out/);
}, { ignore: !isOwnServer });
