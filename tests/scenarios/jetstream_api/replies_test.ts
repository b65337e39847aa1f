/** Details of API replies that the official clients depend on. */
import assert from "node:assert/strict";
import { type RawClient, standalone, threeNodes, virtualTest } from "./virtual_jetstream.ts";

function consumer(client: RawClient, name: string, config: object, action = "") {
  return client.api(`CONSUMER.CREATE.s.${name}`, {
    stream_name: "s",
    action,
    config: { durable_name: name, ...config },
  });
}

for (const start of [standalone, threeNodes]) {
  virtualTest(`the reply to a create precedes the first delivery: ${start.name}`, start, async ({ client, clock }) => {
    await client.createStream({ name: "s" });
    await client.json("s", "data");
    const received = client.collect("inbox");
    const config = { deliver_subject: "inbox", ack_policy: "none" };
    client.publish("$JS.API.CONSUMER.CREATE.s", { stream_name: "s", config }, "inbox");
    await clock.advance(200);
    assert.deepEqual(received.map(({ text }) => text.includes("consumer_create_response") || text), [true, "data"]);
  });
}

virtualTest("a consumer's info lists as many nodes as it has asked for", threeNodes, async ({ client }) => {
  await client.createStream({ name: "s", num_replicas: 3 });
  const followers = [];
  for (const num_replicas of [0, 1, 2, 3]) {
    followers.push((await consumer(client, `c${num_replicas}`, { num_replicas })).cluster.replicas.length);
  }
  assert.deepEqual(followers, [2, 0, 1, 2]);
});

virtualTest("a mirror's info has no subjects", standalone, async ({ client, restart }) => {
  await client.createStream({ name: "s" });
  const { config } = await client.api("STREAM.CREATE.m", { name: "m", mirror: { name: "s" } });
  assert.equal("subjects" in config, false);
  await restart();
  assert.deepEqual((await client.api("STREAM.UPDATE.m", config)).config, config);
});

virtualTest(
  "a work queue reports the reasons to refuse a consumer in nats-server's order",
  standalone,
  async ({ client }) => {
    await client.createStream({ name: "s", retention: "workqueue", max_consumers: 1 });
    const codeOf = async (name: string, action = "") =>
      (await consumer(client, name, { ack_policy: "all" }, action)).error.err_code;
    assert.deepEqual([await codeOf("c"), await codeOf("c", "update")], [10098, 10149]);
    await consumer(client, "c", { ack_policy: "explicit" });
    assert.deepEqual([await codeOf("c", "create"), await codeOf("c"), await codeOf("d")], [10148, 10012, 10026]);
  },
);
