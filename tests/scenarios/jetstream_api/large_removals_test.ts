/** Requests that remove more messages than one operation may. The result must be that of a single operation. */
import assert from "node:assert/strict";
import { fill, MANY, range, sequencesIn, withPending } from "./large_streams.ts";
import { sequencesOf, TestConsumer } from "./test_consumer.ts";
import { standalone, threeNodes, virtualTest } from "./virtual_jetstream.ts";

const STREAM = { name: "S", subjects: ["s.*"] };
/** Half of the messages are on `s.h`, and the others on five subjects in turn. Each counts 34 bytes. */
const subjectOf = (i: number) => i % 2 === 0 ? "s.h" : `s.${i % 10}`;
const LAST_OF_EACH = [MANY - 8, MANY - 6, MANY - 4, MANY - 2, MANY - 1, MANY];

const LOWERED = [
  { limits: { max_msgs: 3 }, left: range(MANY - 2, MANY) },
  { limits: { max_bytes: 34 * 3 + 33 }, left: range(MANY - 2, MANY) },
  { limits: { max_msgs_per_subject: 1 }, left: LAST_OF_EACH },
  { limits: { max_msgs_per_subject: 1, max_msgs: 4 }, left: LAST_OF_EACH.slice(2) },
  { limits: { max_msgs: 3, discard: "new" }, left: range(1, MANY) },
];

for (const { limits, left } of LOWERED) {
  virtualTest(`an update to ${JSON.stringify(limits)} removes the excess durably`, standalone, async (servers) => {
    await servers.client.createStream(STREAM);
    await fill(servers, MANY, subjectOf);
    const { state } = await servers.client.api("STREAM.UPDATE.S", { ...STREAM, ...limits });
    assert.equal(state.messages, left.length);
    await servers.restart();
    assert.deepEqual(await sequencesIn(servers), left);
  });
}

virtualTest("a refused update removes nothing", standalone, async (servers) => {
  const { client } = servers;
  await client.createStream(STREAM);
  await client.createStream({ name: "T", subjects: ["t"] });
  await fill(servers, MANY, subjectOf);
  for (const refused of [{ subjects: ["s.*", "t"] }, { storage: "memory" }]) {
    assert.notEqual((await client.api("STREAM.UPDATE.S", { ...STREAM, ...refused, max_msgs: 1 })).error, undefined);
    assert.equal(await client.countIn("S"), MANY);
  }
});

virtualTest("a leader change during an update leaves what the new limit keeps", threeNodes, async (servers) => {
  const { client, clock, harness } = servers;
  await client.createStream(STREAM);
  await fill(servers, MANY, subjectOf);
  const update = { ...STREAM, max_msgs_per_subject: 1 };
  const replies = client.send("$JS.API.STREAM.UPDATE.S", update);
  const { machine } = (await harness.leader()).server!;
  await clock.until(() => machine.state.streams.get("S")!.stream!.contents.size < MANY, 5_000, "the update");
  assert.equal(replies.length, 0);
  await harness.failOver();
  assert.deepEqual(await sequencesIn(servers), LAST_OF_EACH);
  assert.equal((await client.api("STREAM.UPDATE.S", update)).error, undefined);
  assert.deepEqual(await sequencesIn(servers), LAST_OF_EACH);
});

virtualTest("a large purge keeps the newest matching messages", standalone, async (servers) => {
  await servers.client.createStream(STREAM);
  await fill(servers, 2 * MANY, subjectOf);
  const purge = async (request: object) => (await servers.client.api("STREAM.PURGE.S", request)).purged;
  assert.equal(await purge({ filter: "s.h", keep: MANY }), 0);
  assert.equal(await purge({ filter: "s.h", keep: 2 }), MANY - 2);
  const left = range(1, 2 * MANY).filter((each) => each % 2 === 0 || each >= 2 * MANY - 3);
  assert.deepEqual(await sequencesIn(servers), left);
  assert.equal(await purge({ keep: 3 }), left.length - 3);
  assert.deepEqual(await sequencesIn(servers), left.slice(-3));
});

for (const [kind, subjects] of [["an indexed", ["s.*"]], ["a channel-backed", ["s.a"]]] as const) {
  virtualTest(`a purge of ${kind} stream releases many pending messages`, standalone, async (servers) => {
    await servers.client.createStream({ name: "S", subjects });
    await fill(servers, MANY + 10, () => "s.a");
    const { consumer } = await withPending(servers, "c", MANY);
    assert.equal((await servers.client.api("STREAM.PURGE.S", { keep: 2 })).purged, MANY + 8);
    assert.equal((await consumer.api("INFO")).num_ack_pending, 0);
    await servers.restart();
    assert.deepEqual(sequencesOf(await consumer.fetch()), [MANY + 9, MANY + 10]);
  });
}

virtualTest("a deleted consumer's messages are gone before another can take them", threeNodes, async (servers) => {
  const { client, clock } = servers;
  await client.createStream({ ...STREAM, retention: "interest" });
  await TestConsumer.create(servers, "S", "all");
  await TestConsumer.create(servers, "S", "some", { filter_subject: "s.1" });
  await fill(servers, MANY, subjectOf);
  const { contents } = (await servers.harness.leader()).server!.machine.state.streams.get("S")!.stream!;
  const replies = client.send("$JS.API.CONSUMER.DELETE.S.all");
  await clock.until(() => contents.size < MANY, 5_000, "the first step");
  assert.equal(replies.length, 0);
  assert.equal((await new TestConsumer(servers, "S", "late").configure({})).num_pending, MANY / 10);
  assert.equal(JSON.parse(replies[0]!.text).success, true);
});

virtualTest("the next leader completes the removal for a deleted consumer", threeNodes, async (servers) => {
  const { client, clock, harness } = servers;
  await client.createStream({ ...STREAM, retention: "interest" });
  await TestConsumer.create(servers, "S", "all");
  const some = await TestConsumer.create(servers, "S", "some", { filter_subject: "s.1" });
  await fill(servers, 2 * MANY, subjectOf);
  const { contents } = (await harness.leader()).server!.machine.state.streams.get("S")!.stream!;
  client.send("$JS.API.CONSUMER.DELETE.S.all");
  await clock.until(() => contents.size < 2 * MANY, 5_000, "the first step");
  await harness.failOver();
  await clock.advance(1_000);
  const left = range(1, 2 * MANY).filter((each) => each % 10 === 2);
  assert.deepEqual(await sequencesIn(servers), left);
  assert.deepEqual(sequencesOf(await some.fetch(2)), [2, 12]);
});

for (const [where, start] of [["standalone", standalone], ["in a cluster", threeNodes]] as const) {
  virtualTest(`an ack of many messages is confirmed when all are durable, ${where}`, start, async (servers) => {
    await servers.client.createStream({ ...STREAM, retention: "interest" });
    await TestConsumer.create(servers, "S", "c", { ack_policy: "all", max_ack_pending: -1 });
    await fill(servers, MANY, subjectOf);
    const { consumer, deliveries } = await withPending(servers, "c", MANY, { ack_policy: "all" });
    servers.client.publish(deliveries[MANY - 100]!.reply);
    await consumer.ack(deliveries[MANY - 3]);
    await servers.restart();
    const { ack_floor: floor } = await consumer.api("INFO");
    assert.deepEqual([floor.stream_seq, floor.consumer_seq], [MANY - 2, MANY - 2]);
    await servers.clock.advance(1_000);
    assert.deepEqual(await sequencesIn(servers), [MANY - 1, MANY]);
  });
}

virtualTest("a rollup has released many pending messages when it is acknowledged", threeNodes, async (servers) => {
  await servers.client.createStream({ ...STREAM, allow_rollup_hdrs: true });
  await fill(servers, MANY, subjectOf);
  const { consumer } = await withPending(servers, "c", MANY);
  await servers.client.json("s.h", "state", ["Nats-Rollup: all"]);
  assert.equal((await consumer.api("INFO")).num_ack_pending, 0);
  assert.deepEqual(sequencesOf(await consumer.fetch()), [MANY + 1]);
});
