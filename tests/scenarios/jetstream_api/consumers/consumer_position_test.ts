/** The positions that a consumer reports in ranges without a message for it. The values are nats-server's. */
import assert from "node:assert/strict";
import { publishTo, sequencesOf, TestConsumer } from "../test_consumer.ts";
import { standalone, virtualTest } from "../virtual_jetstream.ts";

async function positionsOf(consumer: TestConsumer): Promise<number[]> {
  const { delivered, ack_floor } = await consumer.api("INFO");
  return [delivered.stream_seq, ack_floor.stream_seq];
}

virtualTest(
  "a rollup moves the reported positions, and a wider filter loses no message",
  standalone,
  async (servers) => {
    await servers.client.createStream({ name: "S", subjects: ["s.*"], allow_rollup_hdrs: true });
    const all = await TestConsumer.create(servers, "S", "all");
    const one = await TestConsumer.create(servers, "S", "one", { filter_subject: "s.a" });
    await publishTo(servers, "s.a", "s.b", "s.a");
    await servers.client.json("s.a", "", ["Nats-Rollup: sub"]);
    assert.deepEqual([await positionsOf(all), await positionsOf(one)], [[1, 1], [3, 3]]);
    await one.configure({ filter_subject: "s.*" });
    assert.deepEqual(await positionsOf(one), [1, 1]);
    assert.deepEqual(sequencesOf(await one.fetch()), [2, 4]);
  },
);

virtualTest("a purge raises the ack floor to the first message", standalone, async (servers) => {
  await servers.client.createStream({ name: "S", subjects: ["s.*"], max_msgs: 1 });
  const consumer = await TestConsumer.create(servers, "S", "c");
  await publishTo(servers, "s.a", "s.a");
  await consumer.fetch();
  assert.deepEqual(await positionsOf(consumer), [2, 0]);
  await servers.client.api("STREAM.PURGE.S", { keep: 1 });
  assert.deepEqual(await positionsOf(consumer), [2, 1]);
});

virtualTest("a start time moves to the first message that matches the filter", standalone, async (servers) => {
  await servers.client.createStream({ name: "S", subjects: ["s.*"] });
  await publishTo(servers, "s.a", "s.b", "s.a");
  const start = { deliver_policy: "by_start_time", opt_start_time: "1971-01-01T00:00:00Z" };
  const consumer = await TestConsumer.create(servers, "S", "c", { ...start, filter_subject: "s.b" });
  assert.deepEqual(await positionsOf(consumer), [1, 1]);
  assert.deepEqual(sequencesOf(await consumer.fetch()), [2]);
});

virtualTest("deliver policy last starts at the first sequence of an empty stream", standalone, async (servers) => {
  await servers.client.createStream({ name: "S", subjects: ["s"], first_seq: 468 });
  const consumer = await TestConsumer.create(servers, "S", "c", { deliver_policy: "last" });
  assert.deepEqual(await positionsOf(consumer), [467, 467]);
});
