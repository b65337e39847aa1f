/** The dead letters of a consumer that names a subject for them, and their way back. */
import assert from "node:assert/strict";
import { sleep } from "../../../../src/ports/clock.ts";
import { type Delivery, publishTo, TestConsumer } from "../test_consumer.ts";
import { type Json, standalone, threeNodes, type VirtualJetStream, virtualTest } from "../virtual_jetstream.ts";
import { Pauses } from "../../../../src/ports/time_slices.ts";

const DEAD_LETTERS = { max_deliver: 1, metadata: { "nss.dead_letter": "dead.jobs" } };

async function failing(servers: VirtualJetStream, stream: object = {}): Promise<TestConsumer> {
  await servers.client.createStream({ name: "S", subjects: ["s.*"], retention: "workqueue", ...stream });
  return await TestConsumer.create(servers, "S", "c", DEAD_LETTERS);
}

async function failAll(servers: VirtualJetStream, consumer: TestConsumer): Promise<void> {
  for (const message of await consumer.fetch()) await consumer.ack(message, "-NAK");
  await servers.clock.advance(200);
}

function headersOf({ headers }: Delivery): Record<string, string> {
  return Object.fromEntries(headers.split("\r\n").slice(1, -2).map((line) => line.split(": ")));
}

function requeue(servers: VirtualJetStream, channel: string): Promise<Json> {
  const cluster = "harness" in servers ? "sim" : "test-cluster";
  return servers.client.json(`_STAN.admin.${cluster}.channel.requeue`, { channel, up_to: 100 });
}

async function counts({ client }: VirtualJetStream): Promise<number[]> {
  return [await client.countIn("S"), await client.countIn("DEAD")];
}

const CASES = [[standalone, "dead.jobs", "dead.jobs"], [standalone, "dead.>", "$JS.DEAD"], [
  threeNodes,
  "dead.>",
  "$JS.DEAD",
]] as const;

for (const [start, subject, channel] of CASES) {
  virtualTest(`a dead letter moves to ${subject} and back: ${start.name}`, start, async (servers) => {
    const consumer = await failing(servers);
    await servers.client.createStream({ name: "DEAD", subjects: [subject] });
    await servers.client.json("s.a", "job", ["Nats-Msg-Id: 50%41", "Nats-Expected-Last-Sequence: 0", "Colour: red"]);
    await failAll(servers, consumer);
    assert.deepEqual(await counts(servers), [0, 1]);
    const [letter] = await (await TestConsumer.create(servers, "DEAD", "reader")).fetch();
    assert.deepEqual(Object.entries(headersOf(letter!)).slice(-5), [
      ["Dead-Letter-Stream", "S"],
      ["Dead-Letter-Consumer", "c"],
      ["Dead-Letter-Subject", "s.a"],
      ["Dead-Letter-Msg-Id", "50%2541"],
      ["Colour", "red"],
    ]);
    assert.equal((await requeue(servers, channel)).requeued, 1);
    await servers.restart();
    await servers.clock.advance(2_000);
    assert.deepEqual(await counts(servers), [1, 0]);
    assert.equal((await servers.client.api("STREAM.MSG.GET.S", { seq: 2 })).message.subject, "s.a");
    const [again] = await consumer.fetch();
    const { Colour: colour, "Requeued-Msg-Id": id } = headersOf(again!);
    assert.deepEqual([again!.text, colour, id], ["job", "red", "50%2541"]);
    assert.equal((await requeue(servers, channel)).requeued, 0);
  });
}

virtualTest("a message stays pending while its dead-letter stream is missing or full", standalone, async (servers) => {
  const { client, clock } = servers;
  const consumer = await failing(servers);
  await publishTo(servers, "s.a", "s.b");
  await failAll(servers, consumer);
  assert.equal((await consumer.api("INFO")).num_ack_pending, 2);
  await client.createStream({ name: "DEAD", subjects: ["dead.>"], discard: "new", max_msgs: 1 });
  await clock.advance(6_000);
  await servers.restart();
  assert.deepEqual([await counts(servers), (await consumer.api("INFO")).num_ack_pending], [[1, 1], 1]);
  await client.api("STREAM.PURGE.DEAD");
  await clock.advance(6_000);
  assert.deepEqual(await counts(servers), [0, 1]);
});

virtualTest("dead letters and admin commands wait for the rebuild after a restart", standalone, async (servers) => {
  const { client, clock } = servers;
  const consumer = await failing(servers);
  // Streams are rebuilt in the order of their names, so the consumer is served first.
  await client.createStream({ name: "Z", subjects: ["dead.>"], discard: "new", max_msgs: 9 });
  for (let i = 0; i < 8; i++) await client.json("dead.old", "x".repeat(500_000));
  await publishTo(servers, "s.a", "s.b");
  await failAll(servers, consumer);
  await clock.advance(6_000);

  let browsed: readonly { readonly text: string }[] = [];
  const request = { channel: "$JS.Z", view: "subjects" };
  clock.wakeAt(clock.now() + 2_000, () => browsed = client.send("_STAN.admin.test-cluster.channel.messages", request));
  const { pause } = Pauses.prototype;
  Pauses.prototype.pause = () => sleep(clock, 3_000);
  try {
    await servers.restart();
    await clock.advance(30_000);
  } finally {
    Pauses.prototype.pause = pause;
  }
  const { messages, first_seq: first, last_seq: last } = (await client.api("STREAM.INFO.Z")).state;
  assert.deepEqual([messages, first, last, await client.countIn("S")], [9, 1, 9, 1]);
  assert.deepEqual(JSON.parse(browsed[0]!.text.split("\n")[0]!).counts, [1, 8]);
});

virtualTest("a requeue keeps the letters that a full stream refuses", standalone, async (servers) => {
  const consumer = await failing(servers, { discard: "new", max_msgs: 2 });
  await servers.client.createStream({ name: "DEAD", subjects: ["dead.>"] });
  await publishTo(servers, "s.a", "s.b");
  await failAll(servers, consumer);
  await publishTo(servers, "s.c");
  assert.match((await requeue(servers, "$JS.DEAD")).error, /refuses dead letter 2: maximum messages exceeded/);
  assert.deepEqual(await counts(servers), [2, 1]);
});

virtualTest("a requeue refuses a letter with an unusable origin", standalone, async (servers) => {
  const { client } = servers;
  await failing(servers);
  await client.createStream({ name: "DEAD", subjects: ["dead.>"] });
  for (const [channel, subject, reason] of [["$JS.GONE", "s.a", /is gone/], ["$JS.S", "s.*", /subject/]] as const) {
    const fields = [`Channel: ${channel}`, "Sequence: 1", "Stream: S", `Subject: ${subject}`];
    await client.json("dead.jobs", "x", fields.map((field) => `Dead-Letter-${field}`));
    assert.match((await requeue(servers, "$JS.DEAD")).error, reason);
    assert.deepEqual(await counts(servers), [0, 1]);
    await client.api("STREAM.PURGE.DEAD");
  }
});

virtualTest("a dead-letter subject that cannot work is refused by name", standalone, async (servers) => {
  const consumer = await failing(servers);
  const cases = [["dead.*", 1, /without wildcards/], ["s.dead", 1, /own stream/], [
    "dead",
    -1,
    /needs max_deliver/,
  ]] as const;
  for (const [subject, max_deliver, reason] of cases) {
    const { error } = await consumer.configure({ max_deliver, metadata: { "nss.dead_letter": subject } });
    assert.match(error.description, reason);
  }
});
