/** What a restore makes of resets, schedules and key ordering, and of archives that no server would write. */
import assert from "node:assert/strict";
import { ArchiveWriter, compressed } from "../../../../src/interop/nats_backup/mod.ts";
import { TAR_END, tarFile } from "../../../../src/interop/nats_backup/tar.ts";
import { Download, END, entry, entryArchive, upload } from "./backup_clients.ts";
import { type Json, standalone, threeNodes, type VirtualJetStream, virtualTest } from "../virtual_jetstream.ts";

const ONE = { name: "one", subjects: ["one"] };
const MANY = { name: "many", subjects: ["many.*"] };

/** Backs the stream up, deletes it, restores it and restarts the servers. */
async function roundTrip(servers: VirtualJetStream, config: Json): Promise<void> {
  const { chunks, status } = await (await new Download(servers).begin(config.name)).finish();
  assert.equal(status, "204");
  await servers.client.api(`STREAM.DELETE.${config.name}`);
  assert.equal((await upload(servers, config, [...chunks, END])).error, undefined);
  await servers.restart();
}

async function addConsumer({ client }: VirtualJetStream, stream: string, settings: object = {}): Promise<void> {
  const config = { durable_name: "c", ack_policy: "explicit", ...settings };
  assert.equal((await client.api(`CONSUMER.CREATE.${stream}.c`, { stream_name: stream, config })).error, undefined);
}

function next({ client }: VirtualJetStream, stream: string) {
  return client.request(`$JS.API.CONSUMER.MSG.NEXT.${stream}.c`, { batch: 1, expires: 1e9 });
}

for (const [where, start] of [["standalone", standalone], ["cluster", threeNodes]] as const) {
  virtualTest(`${where}: no other stream can take the subjects of a restored one`, start, async (servers) => {
    assert.equal((await upload(servers, MANY, entryArchive([entry("many.a", 1)]))).error, undefined);
    const { error } = await servers.client.api("STREAM.CREATE.other", { name: "other", subjects: ["many.>"] });
    assert.equal(error?.err_code, 10065);
  });

  virtualTest(`${where}: a restored work queue keeps the messages that a reset skipped`, start, async (servers) => {
    const { client, clock } = servers;
    const config = { ...MANY, retention: "workqueue" };
    await client.createStream(config);
    for (const text of "1234") await client.json("many.a", text);
    await addConsumer(servers, "many");
    assert.equal((await client.api("CONSUMER.RESET.many.c", { seq: 3 })).error, undefined);
    await client.request((await next(servers, "many"))!.reply, "+ACK");
    await roundTrip(servers, config);
    await clock.advance(3_000);
    assert.equal(await client.countIn("many"), 3);
    assert.equal((await next(servers, "many"))!.text, "4");
  });

  virtualTest(`${where}: restored schedules fire what they have not fired`, start, async (servers) => {
    const { client, clock } = servers;
    const config = { ...MANY, allow_msg_schedules: true };
    await client.createStream(config);
    const at = (seconds: number) => `@at ${new Date(Number(clock.wall() / 1_000_000n) + seconds * 1e3).toISOString()}`;
    for (const [name, pattern] of Object.entries({ past: at(1), future: at(50), every: "@every 40s" })) {
      await client.json(`many.${name}`, name, [`Nats-Schedule: ${pattern}`, `Nats-Schedule-Target: many.to_${name}`]);
    }
    await clock.advance(41_000);
    await roundTrip(servers, config);
    await clock.advance(45_000);
    const { state } = await client.api("STREAM.INFO.many", { subjects_filter: ">" });
    assert.deepEqual(state.subjects, { "many.every": 1, "many.to_every": 2, "many.to_future": 1, "many.to_past": 1 });
  });

  virtualTest(`${where}: a compressed stream is restored with its headers and payloads`, start, async (servers) => {
    const { client } = servers;
    const config = { ...MANY, compression: "s2" };
    await client.createStream(config);
    await client.json("many.a", "abc".repeat(10_000), ["Color: red"]);
    const stored = await client.api("STREAM.MSG.GET.many", { seq: 1 });
    await roundTrip(servers, config);
    assert.deepEqual(await client.api("STREAM.MSG.GET.many", { seq: 1 }), stored);
    assert.equal((await client.api("STREAM.INFO.many")).config.compression, "s2");
  });

  virtualTest(`${where}: a restored consumer orders by key, also with one subject`, start, async (servers) => {
    const { client } = servers;
    await client.createStream({ ...ONE, subjects: ["one", "two"] });
    for (const text of "123") await client.json("one", text);
    await addConsumer(servers, "one", { metadata: { "nss.order_by": "subject" } });
    await client.request((await next(servers, "one"))!.reply, "+ACK");
    assert.equal((await client.api("STREAM.UPDATE.one", ONE)).error, undefined);
    await roundTrip(servers, ONE);
    const second = (await next(servers, "one"))!;
    assert.deepEqual([second.text, (await next(servers, "one"))!.text], ["2", ""]);
    await client.request(second.reply, "+ACK");
    assert.equal((await next(servers, "one"))!.text, "3");
  });

  virtualTest(`${where}: the gaps of a restored stream do not count towards its limits`, start, async (servers) => {
    const messages = [1, 5, 9].map((sequence) => entry("one", sequence, "x"));
    const { state } = await upload(servers, { ...ONE, max_msgs: 3 }, entryArchive(messages));
    assert.deepEqual([state.messages, state.first_seq], [3, 1]);
    await servers.restart();
    assert.equal((await servers.client.api("STREAM.MSG.GET.one", { seq: 1 })).message?.seq, 1);
  });

  virtualTest(`${where}: impossible times and positions in an archive stop no server`, start, async (servers) => {
    const { client } = servers;
    const delivery = { Sequence: 2 ** 63, Timestamp: -(2 ** 63) };
    const state = {
      delivered: { consumer_seq: 2 ** 63, stream_seq: 2 ** 63 },
      ack_floor: { consumer_seq: 7, stream_seq: 2 ** 60 },
      pending: { 0: delivery, 2: delivery, "02": {}, 3: delivery, 99: delivery },
      redelivered: { 1: 2 ** 63, 2: 2 ** 63, 98: 1 },
    };
    for (const [config, subject] of [[ONE, "one"], [MANY, "many.a"]] as const) {
      const messages = [-(2n ** 63n), 2n ** 63n - 1n].map((time, i) => entry(subject, i + 2, "x", time));
      const consumer = { config: { durable_name: "c", ack_policy: "explicit" }, state };
      const { error } = await upload(servers, config, entryArchive(messages, consumer));
      if (error !== undefined) await client.createStream(config);
      for (const _ of [1, 2]) {
        assert.equal((await client.json(subject, "x")).error, undefined);
        if (error === undefined) await next(servers, config.name);
        await servers.restart();
      }
      assert.equal((await (await new Download(servers).begin(config.name)).finish()).status, "204");
    }
  });
}

virtualTest("a restored consumer that has delivered nothing skips nothing", standalone, async (servers) => {
  const { client } = servers;
  const consumer = { config: { durable_name: "c", ack_policy: "explicit", deliver_policy: "new" }, state: {} };
  await upload(servers, ONE, entryArchive([entry("one", 1, "first")], consumer));
  assert.equal((await next(servers, "one"))!.text, "first");
  await client.createStream(MANY);
  for (const key of "abc") await client.json(`many.${key}`, key);
  await servers.clock.advance(1_000);
  await addConsumer(servers, "many", { deliver_policy: "last", filter_subject: "many.a" });
  await roundTrip(servers, MANY);
  assert.equal((await next(servers, "many"))!.text, "a");
});

virtualTest("a restore refuses a message that could not be delivered or replicated", standalone, async (servers) => {
  for (const subject of ["many.a 1 0\r\n\r\nPING", "many.a\tb", `many.${"a".repeat(70_000)}`]) {
    const { error } = await upload(servers, MANY, entryArchive([entry(subject, 1)]));
    assert.match(error?.description ?? "restored", /message 1 has an invalid subject/);
  }
  const { error } = await upload(servers, MANY, entryArchive([entry("many.a", 1, new Uint8Array(2 ** 25))]));
  assert.match(error?.description ?? "restored", /message 1 has \d+ bytes/);
});

virtualTest("a small archive cannot fill the memory with consumer state", standalone, async (servers) => {
  const state = new Uint8Array(9_000_000);
  state.set([0x16, 2, 0, 0, 0, 0, 0x80, 0x89, 0x7a]);
  const meta = new ArchiveWriter("many").begin(MANY, "2024-01-01T00:00:00Z");
  const chunks = [...compressed([...meta, ...tarFile("obs/c/o.dat", state), TAR_END], true), END];
  assert.match((await upload(servers, MANY, chunks)).error.description, /more than \d+ values/);
});
