/** A server that has lost its disk starts with the same configuration file, and `restore` brings its data back. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { adminClientOf } from "../../support/admin_client.ts";
import { eventually } from "../../support/deadline.ts";
import { connectDevice } from "../../support/mqtt/mqtt_clients.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { freePorts } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";

async function started(fixture: Scenario, config: string, store: string) {
  const { server } = await serverInProcess(fixture, config, store);
  const connection = await connect({ servers: server.url });
  fixture.finally(() => connection.close());
  const manager = await jetstreamManager(connection, { checkAPI: false });
  return {
    manager,
    js: jetstream(connection),
    admin: adminClientOf(server.url),
    run: (command: string) => adminClientOf(server.url)(command, `${fixture.folder}/copy`),
    device: (clientId: string) => connectDevice(fixture, server.mqttUrl!, { clientId, ...PERSISTENT }),
    count: async (stream: string) => (await manager.streams.info(stream)).state.messages,
  };
}

const declared = (consumers: string) =>
  `jetstream { buckets { settings {} }, streams {
    OUTBOX { subjects: ["orders.>"], retention: workqueue, first_seq: 100 }
    LOG { subjects: ["log"], consumers { ${consumers} } }
  } }`;

scenario("restore fills the declared streams that have never had a message", async (fixture) => {
  const old = await started(fixture, declared("reader {}"), "old");
  for (const subject of ["orders.a", "orders.b", "log", "$KV.settings.key"]) await old.js.publish(subject, "x");
  await old.run("backup");
  const fresh = await started(fixture, declared("reader {}, later {}"), "fresh");
  await fresh.run("restore");
  assert.deepEqual(await Promise.all(["OUTBOX", "LOG", "KV_settings"].map(fresh.count)), [2, 1, 1]);
  for (const subject of ["other", "key", "key", "last"]) await fresh.js.publish(`$KV.settings.${subject}`, "x");
  const { output } = await fresh.admin("channel", "messages", "$JS.KV_settings", "--from", "2", "--count", "2");
  assert.deepEqual(output.match(/(?<=^ *)\d+/gm), ["2", "4"], "removed messages are not listed");
  await eventually(() => fresh.manager.consumers.info("LOG", "later").catch(() => undefined), "the newer consumer");

  const used = await started(fixture, declared("reader {}"), "used");
  await used.js.publish("orders.c", "x");
  await used.manager.streams.purge("OUTBOX");
  await assert.rejects(used.run("restore"), /there already: .*OUTBOX; a stream is replaced only if it has never had/);
  assert.equal(await used.count("LOG"), 0);
});

/** Returns one node of a new cluster of three. */
async function startedCluster(fixture: Scenario, config: string, store: string) {
  const addresses = freePorts(3).map((port) => `127.0.0.1:${port}`);
  const routes = addresses.map((address) => `"nats://${address}"`);
  const [first, ...others] = addresses.map((listen, i) =>
    `${config}\nserver_name: n${i}\ncluster { name: c, listen: "${listen}", routes: [${routes}] }`
  );
  const [node] = await Promise.all([
    started(fixture, first!, store),
    ...others.map((text, i) => serverInProcess(fixture, text, `${store}${i}`)),
  ]);
  await node.admin("doctor", "--wait", "60s");
  return node;
}

for (const [place, start] of [["a server", started], ["a cluster", startedCluster]] as const) {
  scenario(
    `restore merges a backup's MQTT state with that of devices that have reconnected to ${place}`,
    (fixture) => mergeMqtt(fixture, start),
  );
}

async function mergeMqtt(fixture: Scenario, start: typeof started): Promise<void> {
  const config = "mqtt { host: 127.0.0.1, port: -1 }";
  const old = await started(fixture, config, "old");
  for (const name of ["absent", "early"]) {
    const { client } = await old.device(name);
    await client.subscribeAsync("commands/#", { qos: 2 });
    await client.endAsync();
  }
  const sender = (await old.device("sender")).client;
  for (const qos of [1, 2] as const) await sender.publishAsync("commands/old", `${qos}`, { qos });
  for (const topic of ["state/a", "state/b"]) await sender.publishAsync(topic, "old", { qos: 1, retain: true });
  await old.run("backup");
  await assert.rejects(old.run("restore"), /already in use/);

  const fresh = await start(fixture, config, "fresh");
  const [early, newcomer] = [await fresh.device("early"), await fresh.device("newcomer")];
  await newcomer.client.subscribeAsync("news", { qos: 1 });
  await newcomer.client.endAsync();
  await early.client.publishAsync("news", "new", { qos: 1 });
  await early.client.publishAsync("state/a", "new", { qos: 1, retain: true });
  await fresh.run("restore");
  await fresh.run("restore");
  assert.deepEqual(await fresh.manager.streams.names().next(), ["$MQTT_broker"]);

  assert.deepEqual(await early.take(2), ["commands/old 1", "commands/old 2"]);
  await early.client.publishAsync("commands/new", "3", { qos: 2 });
  const absent = await fresh.device("absent");
  assert.ok(absent.sessionPresent);
  assert.deepEqual(await absent.take(3), ["commands/old 1", "commands/old 2", "commands/new 3"]);
  assert.deepEqual(await (await fresh.device("newcomer")).take(1), ["news new"]);
  await early.client.subscribeAsync("state/#", { qos: 1 });
  assert.deepEqual(await early.take(2), ["state/a new", "state/b old"]);
}

scenario("a newer backup adds the messages that an older one lacked", async (fixture) => {
  const config = "mqtt { host: 127.0.0.1, port: -1 }";
  const [old, fresh] = [await started(fixture, config, "old"), await started(fixture, config, "fresh")];
  const { client } = await old.device("absent");
  await client.subscribeAsync("commands", { qos: 1 });
  await client.endAsync();
  const sender = (await old.device("sender")).client;
  await fresh.device("early");
  for (const payload of ["1", "2"]) {
    await sender.publishAsync("commands", payload, { qos: 1 });
    await old.admin("backup", `${fixture.folder}/${payload}`);
    await fresh.admin("restore", `${fixture.folder}/${payload}`);
  }
  await (await fresh.device("sender")).client.publishAsync("commands", "3", { qos: 1 });
  assert.deepEqual(await (await fresh.device("absent")).take(3), ["commands 1", "commands 2", "commands 3"]);
});

scenario("a merge whose stream is deleted continues at the next restore", async (fixture) => {
  const [config, total] = ["mqtt { host: 127.0.0.1, port: -1, max_queued_messages: 10000 }", 3_000];
  const old = await started(fixture, config, "old");
  const { client } = await old.device("absent");
  await client.subscribeAsync("commands", { qos: 1 });
  await client.endAsync();
  const sender = (await old.device("sender")).client;
  for (let from = 0; from < total; from += 10) {
    await Promise.all(Array.from({ length: 10 }, (_, i) => sender.publishAsync("commands", `${from + i}`, { qos: 1 })));
  }
  await old.run("backup");
  const fresh = await started(fixture, config, "fresh");
  await fresh.device("early");
  const first = fresh.run("restore");
  while (await fresh.count("$MQTT_broker") < 20);
  // A restore does this after a leader change. On a fast machine the merge may have ended.
  await fresh.admin("channel", "rm", "$JS.$MQTT_broker.restored", "--yes").catch(() => {});
  await first;
  await fresh.run("restore");
  const expected = Array.from({ length: total }, (_, i) => `commands ${i}`);
  assert.deepEqual(await (await fresh.device("absent")).take(total), expected);
});
