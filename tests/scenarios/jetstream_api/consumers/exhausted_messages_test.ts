/** What retention and consumer info do with messages that reach `max_deliver`. */
import assert from "node:assert/strict";
import { publishTo, TestConsumer } from "../test_consumer.ts";
import { standalone, threeNodes, type VirtualJetStream, virtualTest } from "../virtual_jetstream.ts";

/** Creates an interest stream with one message, which each of the consumers has received once. */
async function delivered(servers: VirtualJetStream, names: readonly string[], config: object = {}) {
  await servers.client.createStream({ name: "S", subjects: ["s.*"], retention: "interest" });
  const consumers = [];
  for (const name of names) {
    consumers.push(await TestConsumer.create(servers, "S", name, { max_deliver: 1, ...config }));
  }
  await publishTo(servers, "s.x");
  const replies = [];
  for (const consumer of consumers) {
    const [message] = await consumer.fetch();
    replies.push((body?: string) => consumer.ack(message, body));
  }
  return replies;
}

for (const restarts of [false, true]) {
  const name = `an interest stream keeps an exhausted message until each consumer has acknowledged it`;
  virtualTest(restarts ? `${name}, across a restart` : name, standalone, async (servers) => {
    const [a, b, c] = await delivered(servers, ["a", "b", "c"]);
    await a!("-NAK");
    await b!("-NAK");
    if (restarts) await servers.restart();
    for (const ack of [a, a, c, c]) await ack!();
    assert.equal(await servers.client.countIn("S"), 1);
    await b!();
    assert.equal(await servers.client.countIn("S"), 0);
  });
}

virtualTest("a late ack does not remove a message that another consumer has pending", standalone, async (servers) => {
  const [a, b] = await delivered(servers, ["a", "b"]);
  await a!("-NAK");
  await a!();
  assert.equal(await servers.client.countIn("S"), 1);
  await b!();
  assert.equal(await servers.client.countIn("S"), 0);
});

virtualTest("with ack policy all, the ack of a later message covers an exhausted one", standalone, async (servers) => {
  const [a] = await delivered(servers, ["a"], { ack_policy: "all" });
  await a!("-NAK");
  await publishTo(servers, "s.x");
  const consumer = new TestConsumer(servers, "S", "a");
  await consumer.ack((await consumer.fetch())[0]);
  assert.equal(await servers.client.countIn("S"), 0);
});

virtualTest("num_redelivered is 0 after an update of max_deliver to 1", standalone, async (servers) => {
  const [a] = await delivered(servers, ["a"], { max_deliver: 3 });
  const consumer = new TestConsumer(servers, "S", "a");
  await a!("-NAK");
  await consumer.fetch();
  assert.equal((await consumer.api("INFO")).num_redelivered, 1);
  assert.equal((await consumer.configure({ max_deliver: 1 })).num_redelivered, 0);
});

virtualTest(
  "an exhausted message outlives its consumer, a restart and another consumer's ack",
  standalone,
  async (servers) => {
    const [a, b] = await delivered(servers, ["a", "b"]);
    await a!("-NAK");
    await servers.client.api("CONSUMER.DELETE.S.a");
    await servers.restart();
    await b!();
    assert.equal(await servers.client.countIn("S"), 1);
    await servers.client.api("CONSUMER.DELETE.S.b");
    await servers.restart();
    assert.equal(await servers.client.countIn("S"), 1);
  },
);

for (const subjects of [["s.*"], ["s.x"]]) {
  for (const start of [standalone, threeNodes]) {
    virtualTest(
      `num_redelivered counts an exhausted message on ${subjects} until it is gone: ${start.name}`,
      start,
      async (servers) => {
        const { client } = servers;
        await client.createStream({ name: "S", subjects, max_msgs: 4 });
        const consumer = await TestConsumer.create(servers, "S", "a", { max_deliver: 2 });
        await publishTo(servers, "s.x", "s.x", "s.x", "s.x");
        for (const each of await consumer.fetch()) await consumer.ack(each, "-NAK");
        const last = await consumer.fetch();
        for (const each of last) await consumer.ack(each, "-NAK");
        const read = async () => {
          const { num_redelivered, num_ack_pending } = await consumer.api("INFO");
          return [num_redelivered, num_ack_pending];
        };
        const counts = async () => {
          const before = await read();
          if (start === threeNodes) await client.api("STREAM.LEADER.STEPDOWN.S");
          await servers.clock.advance(2_000);
          assert.deepEqual(await read(), before, "after a leader change");
          await servers.restart();
          assert.deepEqual(await read(), before, "after a restart");
          return before;
        };
        assert.deepEqual(await counts(), [4, 0]);
        await publishTo(servers, "s.x");
        assert.deepEqual(await counts(), [3, 0], "evicted");
        await client.api("STREAM.MSG.DELETE.S", { seq: 3 });
        assert.deepEqual(await counts(), [2, 0], "deleted");
        await consumer.ack(last[3]);
        assert.deepEqual(await counts(), [1, 0], "acknowledged late");
        await client.api("STREAM.PURGE.S");
        assert.deepEqual(await counts(), [0, 0], "purged");
      },
    );
  }
}

virtualTest("a new consumer does not inherit the exhausted messages of its namesake", standalone, async (servers) => {
  await servers.client.createStream({ name: "S", subjects: ["s.*"] });
  await publishTo(servers, "s.x");
  const first = await TestConsumer.create(servers, "S", "a", { max_deliver: 2 });
  for (let i = 0; i < 2; i++) await first.ack((await first.fetch())[0], "-NAK");
  assert.equal((await first.api("INFO")).num_redelivered, 1);
  await first.api("DELETE");
  const second = await TestConsumer.create(servers, "S", "a", { max_deliver: 2, ack_policy: "none" });
  await second.fetch();
  await servers.restart();
  assert.equal((await second.api("INFO")).num_redelivered, 0);
});
