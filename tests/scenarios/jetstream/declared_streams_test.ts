/** Streams, consumers, buckets and object stores that the configuration file declares. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";

async function clientOf(fixture: Scenario, url: string) {
  const connection = await connect({ servers: url, reconnect: false });
  fixture.finally(() => connection.close());
  const { streams, consumers } = await jetstreamManager(connection, { checkAPI: false });
  return { connection, streams, consumers, js: jetstream(connection) };
}

const file = (stream: string, consumer: string, bucket: string) =>
  `jetstream {
  streams { JOBS { subjects: ["jobs.*"], retention: workqueue, ${stream}, consumers { worker { ${consumer} } } } }
  buckets { config { ${bucket} } }
  object_stores { files { max_bytes: 1MB } }
}`;

scenario("declarations exist at once, follow reloads, and never remove anything", async (fixture) => {
  const original = file("max_msgs: 100", 'ack_wait: "10s"', "history: 3");
  const { server, reload, problems, log } = await serverInProcess(fixture, original);
  const { connection, streams, consumers, js } = await clientOf(fixture, server.url);
  for (let i = 0; i < 5; i++) await js.publish("jobs.a");
  const bucket = await new Kvm(connection).open("config");
  for (const value of ["1", "2", "3", "4"]) await bucket.put("key", value);
  const files = await new Objm(connection).open("files");
  await files.putBlob({ name: "f" }, new Uint8Array(10));
  const state = async () => [
    (await streams.info("JOBS")).config.max_msgs,
    (await streams.info("JOBS")).state.messages,
    (await consumers.info("JOBS", "worker")).config.ack_wait,
    (await streams.info("KV_config")).state.messages,
  ];
  assert.deepEqual(await state(), [100, 5, 10e9, 3]);

  await reload(file("max_msgs: 4", 'ack_wait: "20s"', "history: 2"));
  assert.deepEqual(await state(), [100, 5, 20e9, 3]);
  assert.match(await problems(), /JOBS.*its max_msgs would remove.*config.*its max_msgs_per_subject would remove/);

  const final = file("max_msgs: 5", 'ack_wait: "20s"', "history: 3");
  await reload(final);
  assert.deepEqual([await state(), await problems()], [[5, 5, 20e9, 3], "[]"]);
  await reload("jetstream {}");
  assert.deepEqual(await state(), [5, 5, 20e9, 3]);
  assert.deepEqual([log.count(/JetStream: created/), log.count(/JetStream: updated/)], [4, 2]);

  await server.stop();
  const again = await serverInProcess(fixture, final);
  assert.deepEqual([again.log.count(/JetStream: (created|updated)/), await again.problems()], [0, "[]"]);
});

scenario("a declared stream takes over a channel without trimming it", async (fixture) => {
  const { server, reload, problems } = await serverInProcess(fixture, "jetstream {}");
  const stan = await fixture.client(server.url, "publisher");
  for (const text of ["1", "2", "3"]) await stan.publish("orders", text);
  await reload('jetstream { streams { orders { max_msgs: 2 }, fresh { max_age: "1m" } } }');
  const { streams } = await clientOf(fixture, server.url);
  assert.equal((await streams.info("orders")).state.messages, 3);
  assert.equal((await streams.info("fresh")).config.max_age, 60e9);
  assert.match(await problems(), /its max_msgs would remove/);
});

scenario("a new filter that would release an interest stream's messages is refused", async (fixture) => {
  const withFilter = (filter: string) =>
    `jetstream { streams { S { subjects: ["s.*"], retention: interest, consumers { c { filter_subject: "${filter}" } } } } }`;
  const { server, reload, problems } = await serverInProcess(fixture, withFilter("s.a"));
  const { js, consumers } = await clientOf(fixture, server.url);
  await js.publish("s.a");
  await reload(withFilter("s.b"));
  assert.match(await problems(), /its new filter could remove messages/);
  await reload(withFilter("s.*"));
  const { config, num_pending } = await consumers.info("S", "c");
  assert.deepEqual([config.filter_subject, num_pending, await problems()], ["s.*", 1, "[]"]);
});

scenario("nodes with one file create a stream once, when enough of them have joined", async (fixture) => {
  const textOf = (id: string, routes: string, limit: number) => `
    cluster { name: c, listen: "127.0.0.1:-1", routes: [${routes}] }
    streaming { store: file, dir: "${fixture.folder}/${id}", cluster { node_id: ${id}, ${
    id === "a" ? "bootstrap: true" : ""
  } } }
    jetstream { streams { S { subjects: ["s.*"], num_replicas: 2, max_msgs: ${limit}, consumers { c {} } } } }`;
  const a = await serverInProcess(fixture, textOf("a", "", 10), "a");
  const route = `"${a.server.routeUrl}"`;
  const b = await serverInProcess(fixture, textOf("b", route, 10), "b");
  const { streams, consumers } = await clientOf(fixture, b.server.url);
  await eventually(() => consumers.info("S", "c").catch(() => undefined), "the declared consumer");
  // This ends the retries of the other node, which would restore its own limit.
  await a.reload(textOf("a", "", 10));
  await b.reload(textOf("b", route, 20));
  assert.equal((await streams.info("S")).config.max_msgs, 20);
  assert.deepEqual([await a.problems(), await b.problems()], ["[]", "[]"]);
});
