/** The commands `session` and `retained`. */
import assert from "node:assert/strict";
import { connect as connectNats } from "@nats-io/transport-node";
import { systemNetwork } from "../../../src/system/mod.ts";
import { adminClientOf } from "../../support/admin_client.ts";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { MqttWire, PERSISTENT, textOf } from "../../support/mqtt/mqtt_wire.ts";
import { scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";

const CONFIG = `mqtt { listen: "127.0.0.1:-1" }
system_account: SYS
streaming { username: own, password: own }
accounts {
  OWN { jetstream: enabled, users: [{ user: own, password: own }] }
  A { jetstream: enabled, users: [{ user: a, password: a }] }
  SYS { users: [{ user: sys, password: sys }] }
}`;

scenario("an operator lists, inspects and removes sessions and retained messages", async (fixture) => {
  const { server: { url, mqttUrl } } = await serverInProcess(fixture, CONFIG, "store");
  const connect = async (id: string, fields: object = {}) => {
    const address = { host: "127.0.0.1", port: Number(new URL(mqttUrl).port) };
    const client = new MqttWire(await systemNetwork().dial(address, { timeout: 30_000 }));
    fixture.finally(() => client.connection.close());
    client.sendConnect(id, { username: "a", password: "a", ...fields });
    client.connack = await client.next("connack");
    return client;
  };
  const admin = (...args: string[]) => adminClientOf(url)(...args, "--account", "A", "-user", "sys", "-pass", "sys");
  const own = (...args: string[]) => adminClientOf(url)(...args, "-user", "own", "-pass", "own");
  const [device, watcher] = [
    await connect("device", { ...PERSISTENT, will: { topic: "gone", payload: "device" } }),
    await connect("watcher"),
  ];
  await device.subscribe("home/#", 2);
  await watcher.subscribe("gone");
  for (const topic of ["home/b", "home/a 1", "$other"]) await watcher.publish(topic, "21", 1, { retain: true });

  assert.match((await admin("session", "ls")).output, /^device +1 +2 +connected\nwatcher /m);
  const { json: details } = await admin("session", "info", "device", "--json");
  assert.deepEqual([details.subscriptions, details.will_topic], [[{ filter: "home/#", qos: 2 }], "gone"]);
  assert.equal((await own("session", "ls")).output, "there are no sessions\n");
  await assert.rejects(own("session", "ls", "--account", "A"), /log in to the system account/);
  await admin("session", "rm", "device", "--yes");
  assert.deepEqual([await device.closeReason(), textOf(await watcher.receive())], [0x98, "gone device"]);
  await assert.rejects(admin("session", "info", "device"), /has no session/);
  assert.equal((await connect("device", PERSISTENT)).connack.sessionPresent, false);

  const topics = async (...filter: string[]) =>
    (await admin("retained", "ls", ...filter, "--json")).json.map(({ topic }: { topic: string }) => topic);
  assert.deepEqual([await topics(), await topics("+/b")], [["$other", "home/a 1", "home/b"], ["home/b"]]);
  assert.match((await admin("retained", "info", "home/a 1")).output, /^payload +21$/m);
  await assert.rejects(admin("retained", "rm", "a/#/b", "--yes"), /is not a topic filter/);
  assert.equal((await admin("retained", "rm", "home/#", "--yes", "--json")).json.removed, 2);
  await watcher.subscribe("home/#");
  assert.deepEqual([await topics(), await watcher.drain()], [["$other"], []]);
});

siteTest("the status page lists sessions, and no retained topic without a sign-in", {}, async (site) => {
  const absent = await site.connect("absent", PERSISTENT);
  await absent.subscribe("secret");
  await absent.disconnect();
  await (await site.connect("present")).publish("secret", "1", 1, { retain: true });
  const { rows, tabs } = await site.leader!.page("/streaming/statusz", "list=sessions&search=ABS");
  assert.deepEqual([tabs.sessions, tabs.retained, rows.length], [2, 1, 1]);
  assert.deepEqual([rows[0].client_id, rows[0].connected, rows[0].queued], ["absent", false, 1]);
  assert.deepEqual((await site.leader!.page("/streaming/statusz", "list=retained")).rows, [{ account: "$G", msgs: 1 }]);
});

scenario("a list of more retained messages than a page has each topic once, in order", async (fixture) => {
  const { server: { url, mqttUrl } } = await serverInProcess(fixture, CONFIG, "store");
  const address = { host: "127.0.0.1", port: Number(new URL(mqttUrl).port) };
  const device = new MqttWire(await systemNetwork().dial(address, { timeout: 30_000 }));
  fixture.finally(() => device.connection.close());
  device.sendConnect("device", { username: "own", password: "own" });
  await device.next("connack");
  const topics = Array.from({ length: 5_002 }, (_, i) => `meter/${i}`);
  for (const [i, topic] of topics.entries()) await device.publish(topic, "1", i % 500 === 1 ? 1 : 0, { retain: true });
  const { json } = await adminClientOf(url)("retained", "ls", "--json", "-user", "own", "-pass", "own");
  assert.deepEqual(json.map(({ topic }: { topic: string }) => topic), topics.sort());
  const nats = await connectNats({ servers: url, user: "own", pass: "own" });
  fixture.finally(() => nats.close());
  const ask = async (command: string, request: object) =>
    (await nats.request(`_STAN.admin.test-cluster.retained.${command}`, JSON.stringify(request), { timeout: 30_000 }))
      .json<Record<string, number>>();
  const { total, before } = await ask("ls", { limit: 0 });
  await device.publish("meter/later", "1", 1, { retain: true });
  assert.deepEqual([total, (await ask("rm", { filter: "meter/#", before })).removed], [5_002, 5_002]);
});
