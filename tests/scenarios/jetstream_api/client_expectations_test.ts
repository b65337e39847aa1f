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

virtualTest("a sealed stream shows what the seal implies, and takes both forms back", standalone, async (servers) => {
  const { client, clock } = servers;
  const kinds = [{}, { allow_rollup_hdrs: true }, { subject_delete_marker_ttl: 1e9 }, { allow_msg_schedules: true }];
  for (const [i, kind] of kinds.entries()) {
    const own = { name: `S${i}`, max_age: 5e9, ...kind };
    await client.createStream(own);
    await client.json(own.name, "x");
    const update = (config: object) => client.api(`STREAM.UPDATE.${own.name}`, config);
    const { config } = await update({ ...own, sealed: true });
    const implied = { max_age: 0, discard: "new", deny_delete: true, deny_purge: true, allow_rollup_hdrs: false };
    assert.deepEqual(config, { ...config, ...implied });
    for (const form of [config, { ...own, sealed: true }]) assert.deepEqual((await update(form)).config, config);
    await clock.advance(10_000);
    assert.equal(await client.countIn(own.name), 1);
  }
});

virtualTest("a standalone server refuses several replicas only at creation", standalone, async ({ client }) => {
  assert.equal((await client.api("STREAM.CREATE.S", { name: "S", num_replicas: 3 })).error.err_code, 10074);
  await client.createStream({ name: "S" });
  await client.json("S", "x");
  for (const count of [3, 1]) {
    assert.equal((await client.api("STREAM.UPDATE.S", { name: "S", num_replicas: count })).config.num_replicas, count);
  }
  assert.equal(await client.countIn("S"), 1);
});

virtualTest("a replicated stream lists as many nodes as it asked for", threeNodes, async ({ client }) => {
  await client.createStream({ name: "S", num_replicas: 2 });
  assert.equal((await client.api("STREAM.INFO.S")).cluster.replicas.length, 1);
});

virtualTest("the sum of reservations fits a 64-bit integer", standalone, async ({ client }) => {
  for (const name of ["A", "B", "C"]) await client.createStream({ name, max_bytes: 2 ** 63 });
  assert.ok((await client.api("INFO")).reserved_storage < 2 ** 63);
});

virtualTest(
  "a consumer takes Go's zero time and a negative expiry, and ends with its stream",
  standalone,
  async ({ client, clock }) => {
    await client.createStream({ name: "S" });
    const config = { durable_name: "c", pause_until: "0001-01-01T00:00:00Z" };
    const created = await client.api("CONSUMER.CREATE.S.c", { stream_name: "S", config });
    assert.equal(created.config.metadata["_nats.req.level"], "0");
    const reply = await client.request("$JS.API.CONSUMER.MSG.NEXT.S.c", { batch: 1, expires: -1 });
    assert.match(reply?.status ?? "", /408/);
    const deletions = client.collect("$JS.EVENT.ADVISORY.CONSUMER.DELETED.S.c");
    await client.api("STREAM.DELETE.S");
    await clock.advance(100);
    assert.equal(deletions.length, 1);
  },
);

virtualTest("a name may have spaces beyond ASCII between its words", standalone, async (servers) => {
  const { client, clock } = servers;
  const [name, durable] = ["注文\u3000一覧", "a\u00a0b"];
  await client.createStream({ name, subjects: ["a", "b"] });
  await client.createStream({ name: "COPY", sources: [{ name }] });
  await client.api(`CONSUMER.CREATE.${name}.${durable}`, { stream_name: name, config: { durable_name: durable } });
  assert.equal((await client.json("a", "x", [`Nats-Expected-Stream: ${name}`])).seq, 1);
  await clock.advance(1_000);
  await servers.restart();
  await clock.advance(10_000);
  assert.equal(await client.countIn("COPY"), 1);
  assert.equal((await client.request(`$JS.API.CONSUMER.MSG.NEXT.${name}.${durable}`))?.text, "x");
  assert.equal((await client.api("STREAM.CREATE.\u3000a", { name: "\u3000a" })).error.err_code, 10052);
});

virtualTest("a step-down says why the preferred server cannot take over", threeNodes, async ({ client }) => {
  await client.createStream({ name: "S" });
  const { leader } = (await client.api("STREAM.INFO.S")).cluster;
  for (const [preferred, reason] of [[leader, /already leads/], ["nobody", /not a running voter/]]) {
    const { error } = await client.api("STREAM.LEADER.STEPDOWN.S", { placement: { preferred } });
    assert.equal(error.err_code, 10005);
    assert.match(error.description, reason);
  }
});
