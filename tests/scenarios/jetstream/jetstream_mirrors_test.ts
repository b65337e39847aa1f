/** Mirrors and sources on a real server. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { takeAll } from "../../support/jetstream/jetstream_restart.ts";
import { scenario } from "../../support/scenario.ts";

scenario(
  "a mirror keeps the sequences of its origin, and a stream with sources has the messages of several",
  async (fixture) => {
    const args = ["-js", "-sd", "store"];
    const { url, server } = await fixture.server(args);
    let nc = await connect({ servers: url });
    fixture.finally(() => nc.close());
    let manager = await jetstreamManager(nc);
    await manager.streams.add({ name: "a", subjects: ["a.*"] });
    await manager.streams.add({ name: "b" });
    const js = jetstream(nc);
    for (let i = 1; i <= 5; i++) await js.publish(`a.${i}`, `a${i}`);
    await manager.streams.deleteMessage("a", 3);
    await manager.streams.add({ name: "mirror", mirror: { name: "a" } });
    await manager.streams.add({ name: "all", subjects: ["own"], sources: [{ name: "a" }, { name: "b" }] });
    await js.publish("b", "b1");
    await js.publish("own", "own");
    const isAt = (stream: string, count: number) =>
      eventually(
        async () => (await manager.streams.info(stream)).state.messages === count || undefined,
        `${count} in ${stream}`,
      );
    await isAt("mirror", 4);
    await isAt("all", 6);
    const read = async (stream: string, count: number) => {
      const consumer = await jetstream(nc).consumers.get(stream);
      return await takeAll(await consumer.fetch({ max_messages: count, expires: 5_000 }));
    };
    assert.deepEqual((await read("mirror", 4)).map(({ seq, subject }) => [seq, subject]), [
      [1, "a.1"],
      [2, "a.2"],
      [4, "a.4"],
      [5, "a.5"],
    ]);
    const sourced = (await read("all", 6)).map((message) => message.string());
    assert.deepEqual(sourced.toSorted(), ["a1", "a2", "a4", "a5", "b1", "own"]);
    await assert.rejects(
      manager.streams.add({ name: "x", subjects: ["x"], mirror: { name: "a" } }),
      /can not contain subjects/,
    );

    await assert.rejects(manager.streams.update("a", { sources: [{ name: "all" }] }), /detected cycle/);

    await manager.streams.purge("all");
    await nc.close();
    await server.kill();
    const again = await fixture.server(args);
    nc = await connect({ servers: again.url });
    manager = await jetstreamManager(nc);
    await jetstream(nc).publish("a.6", "a6");
    await isAt("mirror", 5);
    await isAt("all", 1);
    assert.deepEqual((await read("all", 1)).map((message) => message.string()), ["a6"]);
  },
);

scenario("a promoted mirror continues the sequences of its interest stream and releases it", async (fixture) => {
  const args = ["-js", "-sd", "store"];
  const { url, server } = await fixture.server(args);
  let nc = await connect({ servers: url });
  fixture.finally(() => nc.close());
  const { streams } = await jetstreamManager(nc);
  const until = (stream: string, field: "messages" | "consumer_count", count: number) =>
    eventually(async () => (await streams.info(stream)).state[field] === count || undefined, `${field} of ${stream}`);
  await streams.add({ name: "old", subjects: ["old.*"], retention: "interest", first_seq: 10 });
  const { config } = await streams.add({ name: "new", mirror: { name: "old" } });
  await until("old", "consumer_count", 1);
  for (const text of ["one", "two"]) await jetstream(nc).publish("old.a", text);
  await until("new", "messages", 2);
  const promoted = JSON.stringify({ ...config, mirror: undefined, subjects: ["new.*"] });
  const reply = await nc.request("$JS.API.STREAM.UPDATE.new", promoted, { timeout: TEST_TIMEOUT });
  assert.equal(reply.json<{ error?: object }>().error, undefined);
  await until("old", "consumer_count", 0);
  assert.equal((await jetstream(nc).publish("new.a", "three")).seq, 12);

  await nc.close();
  await server.kill();
  nc = await connect({ servers: (await fixture.server(args)).url });
  const consumer = await jetstream(nc).consumers.get("new");
  const messages = await takeAll(await consumer.fetch({ max_messages: 3, expires: 5_000 }));
  assert.deepEqual(messages.map((message) => [message.seq, message.string()]), [[10, "one"], [11, "two"], [
    12,
    "three",
  ]]);
});
