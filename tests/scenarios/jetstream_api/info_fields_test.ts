/** Fields of stream info and consumer info that must agree with each other, and with nats-server's. */
import assert from "node:assert/strict";
import { MachineDriver } from "../../support/machine/machine_driver.ts";
import type { MessageLog } from "../../../src/ports/store.ts";
import { MessagePacker } from "../../../src/protocol/operations/message_packer.ts";
import type { Publish } from "../../../src/protocol/operations/operations.ts";
import { contentsOf } from "../../../src/server/jetstream/read/contents.ts";
import { TestConsumer } from "./test_consumer.ts";
import { standalone, threeNodes, virtualTest } from "./virtual_jetstream.ts";
import { asStream } from "../../../src/streaming/mod.ts";

Deno.test("a stream's counters leave out the publishes that are staged and not stored", () => {
  const driver = new MachineDriver();
  driver.stream({ name: "S", subjects: ["s.*"], max_msgs: 2 }, "$JS.S");
  const channel = driver.channel("$JS.S");
  const stage = (subject: string, last: number): Publish => {
    const packer = new MessagePacker();
    packer.addPlain(new TextEncoder().encode(subject), new Uint8Array(0), 0, 0, 0, 0, 0);
    const publish: Publish = { kind: "publish", channel: channel.name, time: 1n, messages: packer.packed() };
    driver.machine.stage(publish, last);
    return publish;
  };
  const shown = () => contentsOf(asStream(channel), {} as MessageLog);
  driver.machine.apply(stage("s.a", 0), 1, driver.now);
  const staged = [stage("s.b", 1), stage("s.c", 2)];
  assert.deepEqual(shown(), { first: 1, count: 1, bytes: 33, gone: 0, subjects: 1 });
  for (const publish of staged) driver.machine.apply(publish, 2, driver.now);
  assert.deepEqual(shown(), { first: 2, count: 2, bytes: 66, gone: 0, subjects: 2 });
});

virtualTest("cluster info names the Raft group and when its leader began", threeNodes, async ({ client, harness }) => {
  await client.createStream({ name: "S" });
  const before = (await client.api("STREAM.INFO.S")).cluster;
  await harness.pass(1_000);
  assert.deepEqual([before.raft_group, (await client.api("STREAM.INFO.S")).cluster.leader_since], [
    "_meta_",
    before.leader_since,
  ]);
  await harness.failOver();
  const { leader_since: since } = (await client.api("STREAM.INFO.S")).cluster;
  assert.ok(Date.parse(since) >= Date.parse(before.leader_since) + 1_000);
});

virtualTest("only a source's durable consumer is counted and listed", standalone, async ({ client, clock }) => {
  for (const name of ["limits", "workqueue"]) await client.createStream({ name, retention: name });
  await client.createStream({ name: "C", sources: [{ name: "limits" }, { name: "workqueue" }] });
  await client.json("limits", "x");
  await clock.advance(100);
  assert.equal(await client.countIn("C"), 1);
  for (const [name, count] of [["limits", 0], ["workqueue", 1]] as const) {
    assert.equal((await client.api(`STREAM.INFO.${name}`)).state.consumer_count, count);
    for (const list of ["NAMES", "LIST"]) assert.equal((await client.api(`CONSUMER.${list}.${name}`)).total, count);
  }
});

virtualTest("the purge of a message that has reached max_deliver is no ack", standalone, async (servers) => {
  const { client } = servers;
  await client.createStream({ name: "S", subjects: ["s.*"] });
  const consumer = await TestConsumer.create(servers, "S", "c", { max_deliver: 1 });
  await client.json("s.a", "x");
  for (const message of await consumer.fetch()) await consumer.ack(message, "-NAK");
  await client.api("STREAM.PURGE.S");
  assert.deepEqual((await client.api("CONSUMER.INFO.S.c")).ack_floor, { consumer_seq: 1, stream_seq: 1 });
});

virtualTest("a pull in the short form needs no priority group", standalone, async (servers) => {
  const { client } = servers;
  await client.createStream({ name: "S" });
  await TestConsumer.create(servers, "S", "c", { priority_groups: ["A"], priority_policy: "pinned_client" });
  await client.json("S", "job");
  const pull = (body: string) => client.request("$JS.API.CONSUMER.MSG.NEXT.S.c", body);
  assert.match((await pull('{"batch":1}'))?.status ?? "", /Priority Group missing/);
  assert.equal((await pull("1"))?.text, "job");
});
