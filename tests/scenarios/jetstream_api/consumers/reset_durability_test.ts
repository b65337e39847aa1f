/** A consumer reset across backups and crashes. A work queue must keep the messages that the reset has skipped. */
import assert from "node:assert/strict";
import type { MemoryFiles } from "../../../support/virtual/memory_files.ts";
import { StandaloneStreams } from "../../../support/virtual/standalone_streams.ts";
import { publishTo, sequencesOf, TestConsumer } from "../test_consumer.ts";
import { standalone, type VirtualJetStream, virtualTest } from "../virtual_jetstream.ts";

const QUEUE = { name: "S", subjects: ["s.*"], retention: "workqueue" };

/** Backs the stream up, deletes it and restores it. */
async function restoreFromBackup({ client, net, clock }: VirtualJetStream): Promise<void> {
  const bus = net.connect("backup");
  const chunks: Uint8Array[] = [];
  bus.subscribe("chunks", ({ buffer, payloadStart, payloadEnd, replyStart, replyEnd }) => {
    chunks.push(buffer.slice(payloadStart, payloadEnd));
    if (replyEnd > replyStart) bus.publish(buffer.slice(replyStart, replyEnd), new Uint8Array(0));
  });
  const { config } = await client.api("STREAM.SNAPSHOT.S", { deliver_subject: "chunks" });
  await clock.until(() => chunks.at(-1)?.length === 0, 10_000, "the end of the backup");
  await client.api("STREAM.DELETE.S");
  const { deliver_subject: subject } = await client.api("STREAM.RESTORE.S", { config });
  for (const chunk of chunks) {
    void bus.request(subject, chunk, 5_000);
    await clock.advance(200);
  }
}

for (const fetched of [0, 1]) {
  virtualTest(`a restore keeps the skipped messages, after ${fetched} deliveries`, standalone, async (servers) => {
    await servers.client.createStream(QUEUE);
    const consumer = await TestConsumer.create(servers, "S", "c");
    await publishTo(servers, "s.a", "s.b", "s.c", "s.d");
    assert.equal((await consumer.api("RESET", { seq: 3 })).reset_seq, 3);
    if (fetched > 0) await consumer.ack((await consumer.fetch(1))[0]);
    await restoreFromBackup(servers);
    await servers.restart();
    assert.equal(await servers.client.countIn("S"), 4 - fetched);
    assert.deepEqual(sequencesOf(await consumer.fetch()), [3, 4].slice(fetched));
    assert.equal((await consumer.api("INFO")).config.reset_seq, undefined);
  });
}

virtualTest("a restore keeps the position of a consumer that was just reset", standalone, async (servers) => {
  await servers.client.createStream({ name: "S", subjects: ["s.*"] });
  await publishTo(servers, "s.a");
  const config = { filter_subject: "s.*", deliver_policy: "last_per_subject" };
  const consumer = await TestConsumer.create(servers, "S", "c", config);
  await consumer.ack((await consumer.fetch())[0]);
  await publishTo(servers, "s.a", "s.a", "s.a");
  assert.equal((await consumer.api("RESET")).num_pending, 3);
  await restoreFromBackup(servers);
  assert.deepEqual(sequencesOf(await consumer.fetch()), [2, 3, 4]);
});

Deno.test("a crash at any point of a reset keeps the skipped messages", async () => {
  const server = await new StandaloneStreams().start();
  await server.set("CREATE", QUEUE);
  await server.api("CONSUMER.CREATE.S.c", { stream_name: "S", config: { durable_name: "c", ack_policy: "explicit" } });
  for (let i = 0; i < 4; i++) await server.request("s.a", "job");
  const disks: MemoryFiles[] = [];
  server.disk.onCall = ({ kind }) => void (kind === "write" && disks.push(server.disk.afterKill()));
  for (const seq of [3, 4, 2]) assert.equal((await server.api("CONSUMER.RESET.S.c", { seq })).reset_seq, seq);
  server.disk.onCall = undefined;
  await server.stop();
  assert.ok(disks.length > 3);
  const counts: number[] = [];
  for (const disk of disks) {
    const restarted = await new StandaloneStreams(disk).start();
    counts.push((await restarted.state("S")).messages);
    await restarted.stop();
  }
  assert.deepEqual(counts, disks.map(() => 4));
});
