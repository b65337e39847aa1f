/** Consumers that order by key. The `streams` simulation covers crashes and partitions. */
import assert from "node:assert/strict";
import { publishTo, SECOND, sequencesOf, TestConsumer } from "./test_consumer.ts";
import { standalone, threeNodes, type VirtualJetStream, virtualTest } from "./virtual_jetstream.ts";

const BY_SUBJECT = { metadata: { "nss.order_by": "subject" } };

async function ordered(servers: VirtualJetStream, config: object = {}, stream: object = {}): Promise<TestConsumer> {
  await servers.client.createStream({ name: "S", subjects: ["s.>"], ...stream });
  return await TestConsumer.create(servers, "S", "c", { ...BY_SUBJECT, ...config });
}

virtualTest(
  "a restart repeats no consumer sequence after the cursor passed a held message",
  standalone,
  async (servers) => {
    const consumer = await ordered(servers);
    await publishTo(servers, "s.a", "s.a");
    const [first] = await consumer.fetch();
    await consumer.ack(first);
    await publishTo(servers, "s.a");
    assert.equal((await consumer.fetch())[0]?.number, 2);
    await servers.clock.advance(1_000);
    await servers.restart();
    assert.equal((await consumer.api("INFO")).delivered.consumer_seq, 2);
  },
);

virtualTest(
  "each key has one message in flight, and a NAK does not let the next one pass",
  standalone,
  async (servers) => {
    const consumer = await ordered(servers);
    await publishTo(servers, "s.a", "s.a", "s.b", "s.a", "s.b");
    const [a, b, ...more] = await consumer.fetch();
    assert.deepEqual([a!.sequence, b!.sequence, more, a!.pending, b!.pending], [1, 3, [], 4, 3]);
    await consumer.ack(a, "-NAK");
    await consumer.ack(b);
    const info = await consumer.api("INFO");
    assert.deepEqual([info.num_ack_pending, info.num_pending, info.ack_floor.stream_seq], [1, 3, 0]);
    assert.ok(!("order_by" in info.config));
    const next = await consumer.fetch();
    assert.deepEqual(next.map(({ sequence, deliveries, number }) => [sequence, deliveries, number]), [[1, 2, 3], [
      5,
      1,
      4,
    ]]);
    await consumer.ack(next[0], "+TERM");
    assert.deepEqual(sequencesOf(await consumer.fetch()), [2]);
  },
);

virtualTest("a key can be some of the subject's tokens, within the consumer's filter", standalone, async (servers) => {
  const consumer = await ordered(servers, { metadata: { "nss.order_by": "2" }, filter_subject: "s.*.*" });
  await publishTo(servers, "s.a.new", "s.a", "s.b.new", "s.a.paid");
  const first = await consumer.fetch();
  assert.deepEqual(sequencesOf(first), [1, 3]);
  await consumer.ack(first[0]);
  assert.deepEqual(sequencesOf(await consumer.fetch()), [4]);
});

virtualTest("the backlog of a stuck key does not count against max_ack_pending", standalone, async (servers) => {
  const consumer = await ordered(servers, { max_ack_pending: 2 });
  for (let i = 0; i < 20_000; i++) servers.client.publish("s.stuck", "x");
  await servers.clock.advance(100);
  await publishTo(servers, "s.a", "s.b");
  assert.deepEqual(sequencesOf(await consumer.fetch()), [1, 20_001]);
  assert.equal((await consumer.api("INFO")).num_pending, 20_000);
});

for (const start of [standalone, threeNodes]) {
  virtualTest(`a restart loses no waiting message of a work queue: ${start.name}`, start, async (servers) => {
    const consumer = await ordered(servers, { max_deliver: 1, ack_wait: 10 * SECOND }, { retention: "workqueue" });
    await publishTo(servers, "s.a", "s.a", "s.a", "s.b");
    for (const message of await consumer.fetch()) await consumer.ack(message);
    await servers.restart();
    await servers.clock.advance(15_000);
    assert.equal(await servers.client.countIn("S"), 2);
    // Message 2 was pending without having been sent, which must not use up its only delivery.
    for (const sequence of [2, 3]) {
      const messages = await consumer.fetch();
      assert.deepEqual(messages.map((each) => [each.sequence, each.deliveries]), [[sequence, 1]]);
      await consumer.ack(messages[0]);
    }
    assert.equal(await servers.client.countIn("S"), 0);
  });
}

virtualTest("a key goes on when its message reaches max_deliver or leaves the stream", standalone, async (servers) => {
  const consumer = await ordered(servers, { max_deliver: 1 });
  await publishTo(servers, ...new Array(6).fill("s.a"));
  await consumer.ack((await consumer.fetch())[0], "-NAK");
  assert.deepEqual(sequencesOf(await consumer.fetch()), [2]);
  for (const seq of [3, 2]) await servers.client.api("STREAM.MSG.DELETE.S", { seq });
  assert.deepEqual(sequencesOf(await consumer.fetch()), [4]);
  await servers.client.api("STREAM.PURGE.S", { keep: 1 });
  assert.deepEqual(sequencesOf(await consumer.fetch()), [6]);
  assert.equal((await consumer.api("INFO")).num_pending, 0);
});

virtualTest("a key goes on if its leader fails before it reports the successor", threeNodes, async (servers) => {
  const { client, harness } = servers;
  const config = {
    max_deliver: 1,
    ack_wait: 20 * SECOND,
    metadata: { ...BY_SUBJECT.metadata, "nss.dead_letter": "d" },
  };
  const consumer = await ordered(servers, config);
  await publishTo(servers, "s.dead", "s.dead", "s.deleted", "s.deleted");
  await consumer.ack((await consumer.fetch())[0], "-NAK");
  // Followers apply the dead letter and the deletion, but learn nothing of what the leader does after them.
  (await harness.leader()).journal!.report = () => {};
  await client.createStream({ name: "d" });
  await servers.clock.advance(6_000);
  await client.api("STREAM.MSG.DELETE.S", { seq: 3 });
  await harness.failOver();
  await servers.clock.advance(20_000);
  assert.deepEqual(sequencesOf(await consumer.fetch()).sort(), [2, 4]);
  assert.equal(await client.countIn("d"), 1);
});

virtualTest("after a reset, the ack of an earlier delivery skips no message", standalone, async (servers) => {
  const consumer = await ordered(servers);
  await publishTo(servers, "s.a", "s.a", "s.b");
  await consumer.ack((await consumer.fetch())[0]);
  const [second] = await consumer.fetch();
  await consumer.api("RESET", { seq: 1 });
  const [first] = await consumer.fetch();
  assert.equal(await servers.client.request(second!.reply, "+ACK"), undefined);
  await consumer.ack(first);
  assert.equal(await servers.client.request(second!.reply, "+ACK"), undefined);
  assert.deepEqual(sequencesOf(await consumer.fetch()), [2]);
});

virtualTest("settings that ordering by key cannot honour are refused by name", standalone, async (servers) => {
  const existing = await ordered(servers);
  await servers.client.createStream({ name: "one" });
  const fresh = new TestConsumer(servers, "S", "d");
  const cases: [TestConsumer, object, RegExp][] = [
    [fresh, { metadata: { "nss.order_by": "0" } }, /is "0": use "subject"/],
    [fresh, { ack_policy: "all" }, /needs ack policy explicit/],
    [fresh, { deliver_policy: "last_per_subject", filter_subject: "s.*" }, /last per subject/],
    [new TestConsumer(servers, "one", "d"), {}, /max_ack_pending to 1/],
    [existing, { metadata: {} }, /" can not be updated/],
    [existing, { filter_subject: "s.a" }, /filter subjects can not be updated/],
  ];
  for (const [consumer, config, reason] of cases) {
    const { description } = (await consumer.configure({ ...BY_SUBJECT, ...config })).error;
    assert.match(description, /^consumer metadata "nss.order_by" /);
    assert.match(description, reason);
  }
  assert.equal((await existing.configure({ ...BY_SUBJECT, max_ack_pending: 5 })).error, undefined);
});

virtualTest("the new consumer features wait until every node is upgraded", threeNodes, async (servers) => {
  const existing = await ordered(servers);
  const { journal } = await servers.harness.leader();
  Object.defineProperty(journal, "operationsVersion", { value: 2 });
  const fresh = new TestConsumer(servers, "S", "d");
  const replies = [
    await existing.api("RESET"),
    await fresh.configure(BY_SUBJECT),
    await fresh.configure({ max_deliver: 1, metadata: { "nss.dead_letter": "dead" } }),
    await fresh.configure({ ack_policy: "flow_control", ack_wait: 0, deliver_subject: "out" }),
  ];
  for (const { error } of replies) assert.match(error.description, /needs every node of the cluster to be upgraded/);
});
