/** A dead letter of a counter stream holds an old value, and must never become the counter's value again. */
import assert from "node:assert/strict";
import { TestConsumer } from "../test_consumer.ts";
import { standalone, type VirtualJetStream, virtualTest } from "../virtual_jetstream.ts";

async function add({ client }: VirtualJetStream, subject: string, increment: string): Promise<string> {
  return (await client.json(subject, "", [`Nats-Incr: ${increment}`])).val;
}

/** Counts to 5, and lets that message become a dead letter under `subject`. */
async function failFirstMessage(servers: VirtualJetStream, subject: string): Promise<void> {
  await servers.client.createStream({ name: "S", subjects: ["s.*"], allow_msg_counter: true });
  const config = { max_deliver: 1, metadata: { "nss.dead_letter": subject } };
  const consumer = await TestConsumer.create(servers, "S", "c", config);
  await add(servers, "s.a", "+5");
  await consumer.ack((await consumer.fetch())[0], "-NAK");
  await servers.clock.advance(200);
}

virtualTest("a requeued dead letter does not set its counter back", standalone, async (servers) => {
  const { client } = servers;
  await client.createStream({ name: "DEAD", subjects: ["dead.>"] });
  await failFirstMessage(servers, "dead.s");
  await add(servers, "s.a", "+100");
  const reply = await client.json("_STAN.admin.test-cluster.channel.requeue", { channel: "$JS.DEAD", up_to: 100 });
  assert.equal(await add(servers, "s.a", "+1"), "106");
  assert.match(reply.error, /refuses dead letter 1: message counter increment is missing/);
  assert.equal(await client.countIn("DEAD"), 1);
});

virtualTest("a dead letter does not overwrite a counter of another stream", standalone, async (servers) => {
  await servers.client.createStream({ name: "T", subjects: ["t.*"], allow_msg_counter: true });
  await add(servers, "t.a", "+100");
  await failFirstMessage(servers, "t.a");
  assert.equal(await add(servers, "t.a", "+1"), "101");
});
