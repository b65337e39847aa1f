/** Large messages for more clients than the memory has copies for. */
import assert from "node:assert/strict";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { BUCKET, client, create, headers, SMALL } from "./support.ts";

const TIGHT = { memory: 2 ** 26, config: "max_payload: 100KB, max_pending: 400KB" };
const PAYLOAD = Array.from({ length: 10_000 }, (_, i) => i).join();

siteTest("one publish reaches every NATS and MQTT subscriber", TIGHT, async (site) => {
  const node = site.leader!;
  const clients = await Promise.all(
    Array.from({ length: 20 }, (_, i) => node.nats({ headers: i % 2 === 0, no_responders: false })),
  );
  const devices = await Promise.all(Array.from({ length: 20 }, (_, i) => site.connect(`d${i}`, {}, i % 2 ? 4 : 5)));
  for (const each of [...clients, ...devices]) await each.subscribe("file");
  await (await node.nats()).publish("file", PAYLOAD, { reply: "done", headers: headers("A: b") });
  for (const [i, client] of clients.entries()) {
    const expected = { subject: "file", reply: "done", headers: i % 2 === 0 ? headers("A: b") : "", payload: PAYLOAD };
    assert.deepEqual(await client.next(), expected);
  }
  assert.equal(await (await site.connect("publisher")).publish("file", PAYLOAD), 0);
  for (const device of devices) assert.deepEqual(await device.drain(), [`file ${PAYLOAD}`, `file ${PAYLOAD}`]);
});

siteTest("devices that subscribe at once all get a large retained message", TIGHT, async (site) => {
  await (await site.connect("publisher")).publish("file", PAYLOAD, 1, { retain: true });
  const devices = await Promise.all(Array.from({ length: 30 }, (_, i) => site.connect(`d${i}`)));
  await Promise.all(devices.map((device, i) => device.subscribe("file", i % 2 ? 0 : 1)));
  for (const device of devices) assert.equal((await device.receive()).payload.toString(), PAYLOAD);
});

siteTest("a burst for many absent sessions is committed in batches of bounded length", {}, async (site) => {
  for (let i = 0; i < 100; i++) {
    const device = await site.connect(`d${i}`, PERSISTENT);
    await device.subscribe("all");
    await device.disconnect();
  }
  const publisher = await site.connect("publisher");
  await site.sleep(5_000);
  let syncs = 0;
  site.leader!.files.onCall = ({ kind }) => void (kind === "sync" && syncs++);
  for (let id = 1; id <= 60; id++) {
    publisher.send({ cmd: "publish", topic: "all", payload: "x", qos: 1, messageId: id });
  }
  for (let id = 1; id <= 60; id++) await publisher.next("puback");
  // A message has 101 records, so 21 fill a batch. A commit of that size fsyncs two files.
  assert.equal(syncs, 3 * 2);
  assert.equal((await (await site.connect("d99", PERSISTENT)).drain()).length, 60);
});

siteTest("a small server slows a client's requests down, and refuses none", SMALL, async (site) => {
  const nats = await client(site.leader!);
  await create(nats, "K", BUCKET);
  await nats.subscribe("got");
  const received = async () => (await site.leader!.page("/connz", "sort=cid")).connections.at(-1).in_msgs;
  const resume = site.stallDisks();
  await nats.publish("K.a", "1");
  const gets = `PUB $JS.API.STREAM.MSG.GET.K got 9\r\n{"seq":1}\r\n`.repeat(2_500);
  const written = nats.connection.write(new TextEncoder().encode(gets));
  await site.sleep(100);
  const read = await received();
  assert.ok(read > 400 && read < 600, `${read} requests are read`);
  resume();
  const resumed = site.clock.now();
  for (let i = 0; i < 2_500; i++) assert.equal(JSON.parse((await nats.next("got")).payload).message.seq, 1);
  assert.ok(site.clock.now() - resumed < 1_000);
  await written;
});

siteTest("long lists of subjects are built one after the other", SMALL, async (site) => {
  const nats = await client(site.leader!);
  await create(nats, "K", BUCKET);
  for (let i = 0; i < 6_000; i++) await nats.publish(`K.${i}`, "1");
  await nats.subscribe("list");
  for (let i = 0; i < 10; i++) {
    await nats.publish("$JS.API.STREAM.INFO.K", `{"subjects_filter":">"}`, { reply: "list" });
  }
  const times = new Set();
  for (let i = 0; i < 10; i++) {
    assert.equal(JSON.parse((await nats.next("list")).payload).total, 6_000);
    times.add(site.clock.now());
  }
  assert.ok(times.size > 5, `the lists arrive at ${times.size} times`);
});
