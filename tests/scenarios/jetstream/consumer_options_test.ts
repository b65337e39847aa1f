/**
 * Consumer options and updates that the differential test does not reach, or reaches only with nats-server installed.
 */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager, RetentionPolicy } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { scenario, sharedServer } from "../../support/scenario.ts";

const server = sharedServer(["-js"]);
const explicit = { ack_policy: AckPolicy.Explicit };

function test(name: string, run: (connection: NatsConnection) => Promise<void>): void {
  scenario(name, async (fixture) => {
    const connection = await connect({ servers: await server() });
    fixture.finally(() => connection.close());
    await run(connection);
  });
}

function collect(connection: NatsConnection, subject: string): Record<string, unknown>[] {
  const events: Record<string, unknown>[] = [];
  connection.subscribe(subject, { callback: (_error, message) => void events.push(message.json()) });
  return events;
}

test("sample_freq reports that share of the acks, and no repeated ack", async (connection) => {
  const manager = await jetstreamManager(connection);
  await manager.streams.add({ name: "sampled", subjects: ["sampled.*"] });
  await manager.consumers.add("sampled", { durable_name: "c", sample_freq: "50%", ...explicit });
  const samples = collect(connection, "$JS.EVENT.METRIC.CONSUMER.ACK.sampled.c");
  const consumer = await jetstream(connection).consumers.get("sampled", "c");
  const begun = performance.now();
  for (let i = 0; i < 4; i++) {
    await jetstream(connection).publish("sampled.x");
    const message = await consumer.next() as unknown as { msg: { reply: string } };
    for (let repeat = 0; repeat < 2; repeat++) await connection.request(message.msg.reply, "+ACK", { timeout: 60_000 });
  }
  assert.deepEqual(samples.map((each) => [each.stream_seq, each.delivered]), [[2, 1], [4, 1]]);
  const elapsed = (performance.now() - begun + 1) * 1e6;
  for (const { ack_time: time } of samples) assert.ok(Number(time) >= 0 && Number(time) <= elapsed, String(time));
});

test("an update must not make the filters of a work queue's consumers overlap", async (connection) => {
  const { streams, consumers } = await jetstreamManager(connection);
  await streams.add({ name: "queue", subjects: ["queue.*"], retention: RetentionPolicy.Workqueue });
  await consumers.add("queue", { durable_name: "a", filter_subject: "queue.a", ...explicit });
  await consumers.add("queue", { durable_name: "b", filter_subject: "queue.b", ...explicit });
  await assert.rejects(consumers.update("queue", "b", { filter_subject: "queue.*" }), { code: 10100 });
  assert.equal((await consumers.update("queue", "b", { filter_subject: "queue.c" })).config.filter_subject, "queue.c");
});

test("a narrower filter removes from an interest stream only what no consumer needs", async (connection) => {
  const { streams, consumers } = await jetstreamManager(connection);
  await streams.add({ name: "news", subjects: ["news.*"], retention: RetentionPolicy.Interest });
  await consumers.add("news", { durable_name: "a", filter_subject: "news.*", ...explicit });
  await consumers.add("news", { durable_name: "b", filter_subject: "news.b", ...explicit });
  for (const name of ["a", "b", "c"]) await jetstream(connection).publish(`news.${name}`);
  await consumers.update("news", "a", { filter_subject: "news.a" });
  assert.deepEqual((await streams.info("news", { subjects_filter: ">" })).state.subjects, { "news.a": 1, "news.b": 1 });
});

test("pausing and resuming each publish one advisory", async (connection) => {
  const { streams, consumers } = await jetstreamManager(connection);
  await streams.add({ name: "paused", subjects: ["paused.*"] });
  await consumers.add("paused", { durable_name: "c", ...explicit });
  const advisories = collect(connection, "$JS.EVENT.ADVISORY.CONSUMER.PAUSE.paused.c");
  await consumers.pause("paused", "c", new Date("2200-01-01T00:00:00Z"));
  await consumers.resume("paused", "c");
  await consumers.resume("paused", "c");
  assert.deepEqual(advisories.map(({ paused }) => paused), [true, false]);
});

test("an ack removes a work queue's message even after max_deliver", async (connection) => {
  const { streams, consumers } = await jetstreamManager(connection);
  await streams.add({ name: "jobs", subjects: ["jobs.*"], retention: RetentionPolicy.Workqueue });
  const next = async (name: string) => (await (await jetstream(connection).consumers.get("jobs", name)).next())!;
  const remaining = async () => (await streams.info("jobs")).state.messages;
  await consumers.add("jobs", { durable_name: "first", max_deliver: 1, ...explicit });
  const ackSubjects: string[] = [];
  for (let i = 0; i < 2; i++) {
    await jetstream(connection).publish("jobs.x");
    ackSubjects.push((await next("first") as unknown as { msg: { reply: string } }).msg.reply);
    await connection.request(ackSubjects[i]!, "-NAK", { timeout: 60_000 });
  }
  assert.equal(await remaining(), 2);
  await connection.request(ackSubjects[0]!, "+ACK", { timeout: 60_000 });
  assert.equal(await remaining(), 1);
  await consumers.delete("jobs", "first");
  await consumers.add("jobs", { durable_name: "second", ...explicit });
  assert.ok(await (await next("second")).ackAck({ timeout: 60_000 }));
  assert.equal(await remaining(), 0);
});
