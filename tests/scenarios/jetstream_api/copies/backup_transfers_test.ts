/** `STREAM.SNAPSHOT` and `STREAM.RESTORE` with clients that are slow, vanish or send something else. */
import assert from "node:assert/strict";
import { ArchiveWriter, readArchive, uncompressed } from "../../../../src/interop/nats_backup/mod.ts";
import type { LoadedMessage } from "../../../../src/protocol/jetstream/mod.ts";
import { SeededRandom } from "../../../support/seeded_random.ts";
import { Download, END, upload } from "./backup_clients.ts";
import { standalone, threeNodes, virtualTest } from "../virtual_jetstream.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Incompressible messages of 100 kB, in chunks of 64 KiB. */
function archiveOf(name: string, count: number): Uint8Array[] {
  const random = new SeededRandom(1);
  const payload = Uint8Array.from({ length: 100_000 }, () => random.below(256));
  const writer = new ArchiveWriter(name);
  const pieces = [...writer.begin({ name }, "2024-01-01T00:00:00Z")];
  for (let sequence = 1; sequence <= count; sequence++) {
    const subject = encoder.encode(`${name}.${sequence}`);
    pieces.push(...writer.add({ sequence, timestamp: BigInt(sequence), subject, headers: END, payload }));
    if (sequence % 12 === 0) pieces.push(...writer.cut());
  }
  const bytes = uncompressed([...pieces, ...writer.endMessages(), ...writer.end()], true);
  return Array.from({ length: Math.ceil(bytes.length / 65_536) }, (_, i) => bytes.slice(i * 65_536, (i + 1) * 65_536));
}

const BIG = { name: "big", subjects: ["big.*"] };

for (const [where, start] of [["standalone", standalone], ["cluster", threeNodes]] as const) {
  virtualTest(`${where}: a backup restores consumers, exhausted messages and sources`, start, async (servers) => {
    const { client, clock } = servers;
    const jobs = { name: "jobs", subjects: ["jobs.*"], retention: "workqueue" };
    const copy = { name: "copy", sources: [{ name: "log", filter_subject: "log.a" }] };
    for (const config of [jobs, { name: "log", subjects: ["log.*"] }, copy]) await client.createStream(config);
    for (const subject of ["jobs.a", "jobs.a", "jobs.a", "jobs.a", "log.a", "log.b", "log.a"]) {
      await client.json(subject, "x");
    }
    const config = { durable_name: "w", ack_policy: "explicit", max_deliver: 2, ack_wait: 600e9 };
    await client.api("CONSUMER.CREATE.jobs.w", { stream_name: "jobs", config });
    const next = async () => (await client.request("$JS.API.CONSUMER.MSG.NEXT.jobs.w", "1"))!.reply;
    // Message 1 reaches max_deliver, 2 is acknowledged, 3 stays pending after a redelivery, and 4 is undelivered.
    for (const kind of ["-NAK", "-NAK", "+ACK", "-NAK"]) await client.request(await next(), kind);
    await next();
    await clock.advance(500);
    for (const each of [jobs, copy]) {
      const { chunks, status } = await (await new Download(servers).begin(each.name)).finish();
      assert.equal(status, "204");
      await client.api(`STREAM.DELETE.${each.name}`);
      assert.equal((await upload(servers, each, [...chunks, END])).error, undefined);
    }
    await servers.restart();
    await client.json("log.a", "x");
    await clock.advance(8_000);
    const { state } = await client.api("STREAM.INFO.jobs", { deleted_details: true });
    assert.deepEqual([state.messages, state.first_seq, state.deleted], [3, 1, [2]]);
    const { delivered, num_ack_pending, num_redelivered, num_pending } = await client.api("CONSUMER.INFO.jobs.w");
    assert.deepEqual([delivered.consumer_seq, num_ack_pending, num_redelivered, num_pending], [5, 1, 2, 1]);
    assert.match(await next(), /\.jobs\.w\.1\.4\.6\./);
    assert.equal(await client.countIn("copy"), 3);
  });

  virtualTest(`${where}: a backup of a busy work queue has every job that is not done`, start, async (servers) => {
    const { client, clock } = servers;
    const jobs = { ...BIG, retention: "workqueue" };
    await upload(servers, jobs, [...archiveOf("big", 30), END]);
    const config = { durable_name: "w", ack_policy: "explicit", ack_wait: 60e9 };
    await client.api("CONSUMER.CREATE.big.w", { stream_name: "big", config });
    const next = async () => (await client.request("$JS.API.CONSUMER.MSG.NEXT.big.w", { no_wait: true }))?.reply ?? "";
    const sequenceOf = (reply: string) => Number(reply.split(".").at(-4));
    const done = new Set<number>();
    const work = async (count: number) => {
      for (let i = 0; i < count; i++) {
        const reply = await next();
        if (i % 3 !== 0 && await client.request(reply, "+ACK")) done.add(sequenceOf(reply));
      }
    };
    await work(6);
    const doneBefore = [...done];
    const download = await new Download(servers).begin("big", { window_size: 1 });
    for (let i = 0; i < 5; i++) await client.json("big.new", "x");
    await work(27);
    const { chunks } = await download.finish();
    await client.api("STREAM.DELETE.big");
    const { last_seq: last } = (await upload(servers, jobs, [...chunks, END])).state;
    await clock.advance(61_000);
    const delivered: number[] = [];
    for (let reply = await next(); reply !== ""; reply = await next()) {
      delivered.push(sequenceOf(reply));
      await client.request(reply, "+ACK");
    }
    const all = Array.from({ length: Math.max(30, last) }, (_, i) => i + 1);
    assert.deepEqual(all.filter((job) => !done.has(job) && !delivered.includes(job)), []);
    assert.deepEqual([doneBefore.filter((job) => delivered.includes(job)), await client.countIn("big")], [[], 0]);
  });

  virtualTest(`${where}: a restore that is interrupted leaves nothing`, start, async (servers) => {
    const { client, clock } = servers;
    const chunks = archiveOf("big", 30);
    const half = chunks.slice(0, -5);
    const usage = async () => [(await client.api("INFO")).storage, (await client.api("STREAM.NAMES")).total];
    assert.match((await upload(servers, BIG, [...half, END])).error.description, /incomplete/);
    assert.deepEqual(await usage(), [0, 0]);
    await upload(servers, BIG, half);
    assert.equal((await upload(servers, BIG, [])).error.err_code, 10130);
    await clock.advance(16_000);
    assert.deepEqual(await usage(), [0, 0]);
    await upload(servers, BIG, half);
    await servers.restart();
    assert.equal((await client.api("STREAM.INFO.big")).error.err_code, 10059);
    await clock.advance(1_500);
    assert.deepEqual(await usage(), [0, 0]);
    assert.equal((await upload(servers, BIG, [...chunks, END])).state.messages, 30);
  });
}

virtualTest(
  "a backup waits for a slow client, and ends when the client or the stream has gone",
  standalone,
  async (servers) => {
    const { client, clock } = servers;
    await upload(servers, BIG, [...archiveOf("big", 60), END]);
    const options = { chunk_size: 1_024, window_size: 4_096 };
    const silent = await new Download(servers).begin("big", options);
    await clock.advance(14_000);
    assert.deepEqual([silent.chunks.length, silent.status], [4, undefined]);
    await clock.advance(2_000);
    assert.match(silent.status!, /^408 /);
    const orphaned = await new Download(servers).begin("big", { window_size: 1 });
    await client.api("STREAM.DELETE.big");
    assert.equal((await orphaned.finish()).status, "500 the stream was deleted");
    await client.createStream(BIG);
    for (const subject of ["", "a.*", "$JS.API.STREAM.DELETE.big", "_STAN.admin.x"]) {
      assert.equal((await client.api("STREAM.SNAPSHOT.big", { deliver_subject: subject })).error.err_code, 10015);
    }
  },
);

virtualTest("a key that is overwritten during a backup is in the backup", standalone, async (servers) => {
  const { client } = servers;
  await upload(servers, { ...BIG, max_msgs_per_subject: 1 }, [...archiveOf("big", 60), END]);
  const download = await new Download(servers).begin("big", { window_size: 1 });
  for (let key = 1; key <= 55; key++) await client.json(`big.${key}`, "new");
  const { chunks } = await download.finish();
  const keys = new Set<string>();
  const add = ({ subject }: LoadedMessage) => void keys.add(decoder.decode(subject));
  await readArchive(() => Promise.resolve(chunks.shift()), "big", { created: 0n, add });
  assert.equal(keys.size, 60);
});

virtualTest("a leader change ends backups and restores with an error", threeNodes, async (servers) => {
  const { client, clock } = servers;
  await upload(servers, BIG, [...archiveOf("big", 3), END]);
  const download = await new Download(servers).begin("big", { window_size: 1 });
  const other = { name: "other", subjects: ["other.*"] };
  const { deliver_subject: subject } = await client.api("STREAM.RESTORE.other", { config: other });
  await client.api("STREAM.LEADER.STEPDOWN.big");
  await clock.advance(2_000);
  assert.equal(download.status, "500 the server has stopped leading");
  assert.equal(servers.net.connect("late").isHeard(encoder.encode(subject)), false);
  assert.equal((await upload(servers, other, [...archiveOf("other", 1), END])).state.messages, 1);
});

for (const subject of ["aged", "aged.*"]) {
  virtualTest(`a backup after a step of the clock keeps the ages on ${subject}`, standalone, async (servers) => {
    const { client, clock } = servers;
    const config = { name: "aged", subjects: [subject], max_age: 20e9 };
    await client.createStream(config);
    await client.json(subject.replace("*", "a"), "x");
    await clock.advance(5_000);
    clock.shiftWall(86_400_000_000_000n);
    const { chunks } = await (await new Download(servers).begin("aged")).finish();
    const target = await standalone();
    target.clock.shiftWall(clock.wall() - target.clock.wall());
    // The target has no step of its own that would protect the message.
    await target.restart();
    assert.equal((await upload(target, config, [...chunks, END])).error, undefined);
    await target.clock.advance(10_000);
    assert.equal(await target.client.countIn("aged"), 1);
    await target.clock.advance(25_000);
    assert.equal(await target.client.countIn("aged"), 0);
    target.stop();
  });
}
