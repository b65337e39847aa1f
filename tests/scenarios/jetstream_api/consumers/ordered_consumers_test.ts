/** A client creates its ordered consumer again after a restart, under the same name. */
import assert from "node:assert/strict";
import { type RawClient, standalone, threeNodes, virtualTest } from "../virtual_jetstream.ts";

function create(client: RawClient, options: object) {
  const config = { name: "o", ack_policy: "none", mem_storage: true, inactive_threshold: 300e9, ...options };
  return client.api("CONSUMER.CREATE.events.o", { stream_name: "events", config });
}

const FROM_SECOND = { deliver_subject: "next", deliver_policy: "by_start_sequence", opt_start_seq: 2 };

for (const start of [standalone, threeNodes]) {
  virtualTest(
    `${start.name}: the new consumer replaces that from before the restart`,
    () => start(),
    async (servers) => {
      const { client, clock } = servers;
      await client.createStream({ name: "events" });
      const [first, next] = [client.collect("first"), client.collect("next")];
      await create(client, { deliver_subject: "first" });
      for (const text of ["1", "2"]) await client.json("events", text);
      assert.equal((await create(client, FROM_SECOND)).error.err_code, 10012);
      await servers.restart();
      await clock.advance(5_000);
      assert.equal((await create(client, FROM_SECOND)).error, undefined);
      await client.json("events", "3");
      await create(client, FROM_SECOND);
      await clock.advance(100);
      assert.deepEqual(next.map(({ text, reply }) => [text, reply.split(".")[6]]), [["2", "1"], ["3", "2"]]);
      assert.ok(first.every(({ text }) => text !== "3"));
    },
  );
}

virtualTest("a consumer with acks or a durable name is not replaced", standalone, async (servers) => {
  const { client } = servers;
  await client.createStream({ name: "events" });
  for (const options of [{ ack_policy: "explicit" }, { durable_name: "o" }, { mem_storage: false }]) {
    await create(client, { deliver_subject: "first", ...options });
    await servers.restart();
    assert.equal((await create(client, { ...FROM_SECOND, ...options })).error.err_code, 10012);
    await client.api("CONSUMER.DELETE.events.o");
  }
});
