import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";

siteTest("NATS and MQTT clients on different nodes exchange a request and its reply", { nodes: 3 }, async (site) => {
  const [one, two] = site.followers;
  const [device, service] = [await one!.connect("device"), await two!.nats()];
  await service.subscribe("v1//2.>");
  for (const filter of ["reply/+", "reply/#"]) await device.subscribe(filter, 0);
  const properties = { responseTopic: "reply/1", correlationData: Buffer.of(1, 2), userProperties: { unit: "°C" } };
  await device.publish("v1.2/a b/", "21", 1, { properties });
  const request = await service.next();
  assert.deepEqual(request, {
    subject: "v1//2.a/20b./",
    reply: "reply.1",
    headers: "NATS/1.0\r\nMqtt-Correlation-Data: AQI=\r\nunit: °C\r\n\r\n",
    payload: "21",
  });
  await service.publish(request.reply, "ok", { headers: request.headers });
  const reply = await device.receive();
  assert.deepEqual([reply.topic, reply.qos, reply.properties?.correlationData], ["reply/1", 0, Buffer.of(1, 2)]);
  assert.equal(reply.properties?.userProperties?.unit, "°C");
  assert.deepEqual(await device.drain(), []);
});

siteTest("a stream has a message before its ack, and one that it refuses reaches no queue", {}, async (site) => {
  const config = { name: "S", subjects: ["s.>"], max_msgs: 2, discard: "new" };
  await (await site.nodes[0]!.nats()).api("STREAM.CREATE.S", config);
  await (await site.connect("sub", PERSISTENT)).subscribe("s/#", 2);
  const publisher = await site.connect("pub");
  const reasons = [];
  for (const qos of [1, 2, 2, 1] as const) reasons.push(await publisher.publish("s/a", `${reasons.length}`, qos));
  assert.deepEqual(reasons, [0, 0, 0x83, 0x83]);
  await site.nodes[0]!.restart();
  assert.equal((await (await site.nodes[0]!.nats()).api("STREAM.INFO.S")).state.messages, 2);
  assert.deepEqual(await (await site.connect("sub", PERSISTENT)).drain(), ["s/a 0", "s/a 1"]);
});

siteTest("QoS 0 touches no disk, nor does QoS 1 without a queue", {}, async (site) => {
  const client = await site.connect("a", PERSISTENT);
  await client.subscribe("a", 1);
  await client.subscribe("b", 0);
  await site.sleep(30_000);
  const calls: object[] = [];
  site.nodes[0]!.files.onCall = (call) => void calls.push(call);
  await client.publish("a", "0", 0);
  await client.publish("b", "1", 1);
  assert.deepEqual(await client.drain(), ["a 0", "b 1"]);
  assert.deepEqual(calls, []);
});

siteTest("mappings apply to topics", { config: 'mappings { "old.*": "new.$1" }' }, async (site) => {
  const client = await site.connect("a");
  await client.subscribe("#");
  await client.publish("old/x", "1");
  assert.deepEqual(await client.drain(), ["new/x 1"]);
});

siteTest("monitoring shows connections, sessions and queues", {}, async (site) => {
  const node = site.nodes[0]!;
  const client = await site.connect("device", PERSISTENT);
  await client.subscribe("a/+");
  await client.publish("a/b", "1", 1, { retain: true });
  const [connection, ...others] = (await node.page("/connz", "mqtt_client=device&subs=1")).connections;
  assert.deepEqual([connection.type, connection.subscriptions_list, connection.in_msgs, others], [
    "mqtt",
    ["a.*"],
    1,
    [],
  ]);
  assert.equal((await node.page("/varz")).mqtt.port, 1883);
  assert.deepEqual((await node.page("/streaming/statusz")).mqtt, { sessions: 1, connected: 1, queued: 1 });
  const metrics = (await node.server!.page("/metrics", new URLSearchParams()))!.body;
  assert.match(metrics, /^nss_mqtt_queued_messages\{.*account="\$G".*\} 1$/m);
  assert.match(metrics, /^nss_mqtt_connections\b.* 1$/m);
});

siteTest("a deposed leader does not deliver its successor's messages again", { nodes: 3 }, async (site) => {
  const [deposed, [other]] = [site.leader!, site.followers];
  const [reader, publisher] = [await deposed.connect("sub"), await other!.connect("pub")];
  await reader.subscribe("a", 2);
  await (await deposed.nats()).subscribe("a");
  deposed.clock.freeze();
  await publisher.publish("a", "once", 2);
  deposed.clock.thaw();
  await site.sleep(2_000);
  assert.deepEqual(await reader.drain(), ["a once"]);
});

siteTest("the brokers of a cluster and its leaf node get each other's messages once", {
  nodes: 3,
  config: "leafnodes { port: 7422 }",
}, async (site) => {
  const hub = site.followers[0]!;
  const leaf = await site.startOther("leaf", `leafnodes { remotes: [{ url: "nats://${hub.host}:7422" }] }`);
  const clients = [await hub.connect("hub"), await leaf.connect("leaf")];
  for (const client of clients) for (const filter of ["a/#", "a/+"]) await client.subscribe(filter);
  await site.sleep(3_000);
  for (const [i, client] of clients.entries()) await client.publish(`a/${i}`, "x");
  await site.sleep(500);
  for (const client of clients) assert.deepEqual((await client.drain()).sort(), ["a/0 x", "a/1 x"]);
});
