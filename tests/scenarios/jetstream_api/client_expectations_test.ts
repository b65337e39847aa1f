/** Replies of nats-server that the official clients' own tests rely on. */
import assert from "node:assert/strict";
import { standalone, threeNodes, virtualTest } from "./virtual_jetstream.ts";

virtualTest("deleting a missing message has the code of the stream's storage", standalone, async ({ client }) => {
  for (const [storage, code] of [["memory", 10043], ["file", 10057]] as const) {
    await client.createStream({ name: storage, storage });
    assert.equal((await client.api(`STREAM.MSG.DELETE.${storage}`, { seq: 2 })).error.err_code, code);
  }
});

virtualTest("changed consumer limits must hold for the present consumers", standalone, async ({ client }) => {
  await client.createStream({ name: "S" });
  await client.api("CONSUMER.CREATE.S.c", {
    stream_name: "S",
    config: { durable_name: "c", max_ack_pending: 10, ack_policy: "explicit" },
  });
  const limit = (most: number) =>
    client.api("STREAM.UPDATE.S", { name: "S", consumer_limits: { max_ack_pending: most } });
  assert.deepEqual((await limit(9)).error, {
    code: 500,
    err_code: 10069,
    description: "change to limits violates consumers: c",
  });
  assert.equal((await limit(10)).error, undefined);
});

virtualTest("cluster info names the account of the replication traffic", threeNodes, async ({ client }) => {
  await client.createStream({ name: "S" });
  const { cluster } = await client.api("STREAM.INFO.S");
  assert.deepEqual([cluster.system_account, cluster.traffic_account], [true, "$SYS"]);
});
