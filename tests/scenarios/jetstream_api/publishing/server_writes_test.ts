/** The messages that the server writes itself pass the same rules as a client's: limits, ids, TTLs and republishing. */
import assert from "node:assert/strict";
import { StandaloneStreams } from "../../../support/virtual/standalone_streams.ts";
import { TestConsumer } from "../test_consumer.ts";
import { holdUpgrade, standalone, threeNodes, type VirtualJetStream, virtualTest } from "../virtual_jetstream.ts";

const SECOND = 1e9;

async function publishWithId({ client, clock }: VirtualJetStream, subject: string, id: string): Promise<void> {
  await client.json(subject, "x", [`Nats-Msg-Id: ${id}`]);
  await clock.advance(1_000);
}

async function createMerged({ client }: VirtualJetStream, streams: Readonly<Record<string, object>>): Promise<void> {
  for (const name of ["north", "south"]) await client.createStream({ name, retention: "limits" });
  for (const [name, config] of Object.entries(streams)) {
    await client.createStream({ name, sources: [{ name: "north" }, { name: "south" }], ...config });
  }
}

for (const start of [standalone, threeNodes]) {
  virtualTest(`sources skip an id in a window that was asked for: ${start.name}`, start, async (servers) => {
    const { client, clock } = servers;
    const streams = { asked: { duplicate_window: 60 * SECOND }, none: {}, unasked: { subjects: ["unasked"] } };
    await createMerged(servers, streams);
    await publishWithId(servers, "north", "1");
    await publishWithId(servers, "south", "1");
    await publishWithId(servers, "south", "2");
    await publishWithId(servers, "south", "3");
    await servers.restart();
    await clock.advance(5_000);
    await publishWithId(servers, "north", "2");
    const counts = async () => {
      const found: number[] = [];
      for (const name of Object.keys(streams)) found.push(await client.countIn(name));
      return found;
    };
    assert.deepEqual(await counts(), [3, 5, 5]);
    await clock.advance(60_000);
    await publishWithId(servers, "north", "3");
    assert.deepEqual(await counts(), [4, 6, 6]);
  });
}

virtualTest("ids and max_age apply as before until every node is upgraded", threeNodes, async (servers) => {
  const { client, clock } = servers;
  const upgrade = await holdUpgrade(servers);
  await createMerged(servers, { all: { duplicate_window: 60 * SECOND } });
  await client.createStream({ name: "aged", subjects: ["aged.*"], allow_msg_ttl: true, max_age: SECOND });
  for (const ttl of ["1h", "never"]) await client.json(`aged.${ttl}`, "x", [`Nats-TTL: ${ttl}`]);
  for (const subject of ["north", "south"]) await publishWithId(servers, subject, "1");
  assert.deepEqual([await client.countIn("all"), await client.countIn("aged")], [2, 2]);
  upgrade();
  for (const subject of ["north", "south"]) await publishWithId(servers, subject, "2");
  await servers.restart();
  await clock.advance(1_000);
  assert.equal(await client.countIn("all"), 3);
  const { state } = await client.api("STREAM.INFO.aged", { subjects_filter: ">" });
  assert.deepEqual(state.subjects, { "aged.never": 1 });
});

virtualTest("a delete marker is republished", standalone, async ({ client, clock }) => {
  const heard = client.collect("r.>");
  await client.createStream({
    ...{ name: "S", subjects: ["s.*"], allow_rollup_hdrs: true, allow_msg_ttl: true },
    ...{ subject_delete_marker_ttl: 60 * SECOND, republish: { src: "s.>", dest: "r.>" } },
  });
  await client.json("s.a", "x", ["Nats-TTL: 1s"]);
  await clock.advance(2_000);
  assert.deepEqual(heard.map(({ text }) => text), ["x", ""]);
  const { message } = await client.api("STREAM.MSG.GET.S", { seq: 2 });
  assert.match(
    heard[1]?.headers ?? "",
    RegExp(`Reason: MaxAge.*Nats-Sequence: 2\r\nNats-Time-Stamp: ${message.time}\r\nNats-Last-Sequence: 1`, "s"),
  );
});

virtualTest("a dead letter is republished, and so is its return", standalone, async (servers) => {
  const { client, clock } = servers;
  const [jobs, letters] = [client.collect("r.s.>"), client.collect("r.dead.>")];
  for (const name of ["s", "dead"]) {
    await client.createStream({ name, subjects: [`${name}.*`], republish: { src: `${name}.>`, dest: `r.${name}.>` } });
  }
  const consumer = await TestConsumer.create(servers, "s", "c", {
    max_deliver: 1,
    metadata: { "nss.dead_letter": "dead.jobs" },
  });
  await client.json("s.a", "job");
  for (const message of await consumer.fetch()) await consumer.ack(message, "-NAK");
  await clock.advance(200);
  await client.json("_STAN.admin.test-cluster.channel.requeue", { channel: "$JS.dead", up_to: 100 });
  await clock.advance(200);
  assert.deepEqual([letters.map(({ text }) => text), jobs.map(({ text }) => text)], [["job"], ["job", "job"]]);
});

Deno.test("sources and clients that write at the same time stay within max_file_store", async () => {
  const server = await new StandaloneStreams(undefined, "jetstream { max_file_store: 10000 }").start();
  const names = ["O", "A", "B", "C", "D"];
  await server.set("CREATE", { name: "O", subjects: ["o.*"] });
  for (const name of names.slice(1)) await server.set("CREATE", { name, sources: [{ name: "O" }] });
  await server.servers.clock.advance(100);
  await server.wait(Array.from({ length: 8 }, () => server.send("o.a", "x".repeat(3_000))));
  await server.api("STREAM.PURGE.O", { keep: 1 });
  await server.servers.clock.advance(5_000);
  let bytes = 0;
  for (const name of names) bytes += (await server.state(name)).bytes;
  assert.ok(bytes > 9_000 && bytes <= 10_000, `${bytes} bytes`);
  await server.stop();
});
