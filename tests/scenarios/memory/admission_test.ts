/** Near the memory limit, whatever adds state is refused, and everything else goes on. */
import assert from "node:assert/strict";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { type MqttWire, PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import {
  addConsumer,
  BUCKET,
  client,
  create,
  fillKeys,
  headers,
  keyOf,
  LARGE,
  MB,
  put,
  SMALL,
  untilRefused,
  used,
} from "./support.ts";

siteTest(
  "a full bucket refuses new keys, and reads, overwrites, other streams and deletions go on",
  SMALL,
  async (site) => {
    const [node, nats] = [site.leader!, await client(site.leader!)];
    await create(nats, "K", BUCKET);
    await create(nats, "Q", { retention: "workqueue" });
    await put(nats, "Q.jobs");
    assert.ok(Number.isNaN(await node.metric('nss_problem{about="server",code="memory_low"')));
    const count = await fillKeys(nats, /no room for stream "K" to grow/);
    assert.ok(count > 250 && count < 290, `${count} keys`);
    assert.ok(await untilRefused((i) => create(nats, `S${i}`), /the number of streams/) > 20);
    assert.equal((await put(nats, `S${0}.new`)).error, undefined);
    assert.equal((await put(nats, keyOf(0))).error, undefined);
    assert.equal((await put(nats, "Q.jobs")).error, undefined);
    assert.equal(await addConsumer(nats, "Q", "worker"), undefined);
    assert.equal((await nats.api("STREAM.MSG.GET.K", { last_by_subj: keyOf(1) })).message.seq, 2);
    assert.equal(
      (await nats.api("STREAM.UPDATE.K", { name: "K", subjects: ["K.>"], ...BUCKET, max_age: 1e15 })).error,
      undefined,
    );

    assert.ok(await used(node, "indexes") > 9 * MB);
    assert.equal(await node.metric('nss_problem{about="server",code="memory_low"'), 1);
    assert.equal(await node.metric("nss_memory_refused_total"), 2);
    assert.equal(node.log.count(/memory budget is almost used up, .*: indexes .*; stream "K" takes the most/), 1);

    await untilRefused((i) => addConsumer(nats, "K", `c${i}`), /the consumers of stream "K"/);
    assert.equal((await put(nats, keyOf(0))).error, undefined);
    assert.equal((await put(nats, keyOf(1), headers("KV-Operation: PURGE", "Nats-Rollup: sub"), "")).error, undefined);
    assert.equal(await addConsumer(nats, "K", "c0"), undefined);
    assert.equal((await nats.api("STREAM.PURGE.K", { keep: 100 })).purged, count - 100);
    assert.equal((await put(nats, keyOf(count))).error, undefined);
  },
);

siteTest("what a server has accepted, it starts with", SMALL, async (site) => {
  await create(await client(site.leader!), "K", BUCKET);
  const count = await fillKeys(await client(site.leader!));
  await site.leader!.restart();
  const nats = await client(site.leader!);
  assert.equal((await nats.api("STREAM.INFO.K")).state.messages, count);
  assert.ok(await untilRefused(async (i) => (await put(nats, keyOf(count + i))).error) < 3);
});

siteTest("a burst of requests cannot take the same room twice", SMALL, async (site) => {
  const nats = await client(site.leader!);
  await create(nats, "K");
  const resume = site.stallDisks();
  const clients = await Promise.all(Array.from({ length: 20 }, () => client(site.leader!)));
  const metadata = { text: "x".repeat(50_000) };
  const replies = clients.flatMap((each, i) =>
    Array.from({ length: 20 }, (_, j) => {
      const config = { durable_name: `c${i}-${j}`, metadata };
      const reply = `ack.${nats.connection.local.port}`;
      void each.publish(`$JS.API.CONSUMER.CREATE.K.c${i}-${j}`, JSON.stringify({ stream_name: "K", config }), { reply })
        .catch(() => {});
    })
  );
  await site.sleep(1_500);
  resume();
  await site.until(() => nats.messages.length === replies.length);
  const bytes = await used(site.leader!, "consumers");
  assert.ok(bytes > 8 * MB && bytes < 10.3 * MB, `${bytes} bytes`);
});

for (const nodes of [1, 3] as const) {
  siteTest(`expired message ids make room without a publish, ${nodes} nodes`, { ...SMALL, nodes }, async (site) => {
    const nats = await client(site.leader!);
    await create(nats, "K", { ...BUCKET, duplicate_window: 20e9 });
    const withId = (i: number) => put(nats, "K.a", headers(`Nats-Msg-Id: ${keyOf(i).slice(0, 16_000)}`));
    const count = await untilRefused(async (i) => (await withId(i)).error);
    assert.equal((await withId(0)).duplicate, true);
    await site.sleep(25_000);
    for (const node of site.nodes) assert.equal(await used(node, "message_ids"), 0);
    assert.equal((await nats.api("STREAM.INFO.K")).state.last_seq, count);
    assert.deepEqual(await withId(0), { stream: "K", seq: count + 1 });
    await site.leader!.restart();
    assert.equal((await (await client(site.leader!)).api("STREAM.INFO.K")).state.last_seq, count + 1);
  });
}

siteTest("pending messages stop growing, and each ack makes room for a delivery", SMALL, async (site) => {
  const nats = await client(site.leader!);
  await create(nats, "K", BUCKET);
  await create(nats, "Q");
  await nats.connection.write(new TextEncoder().encode("PUB Q.a 0\r\n\r\n".repeat(2_999)));
  await put(nats, "Q.a");
  await fillKeys(nats);
  for (let i = 0; i < 8; i++) {
    await nats.subscribe(`to.${i}`);
    const unlimited = { deliver_subject: `to.${i}`, max_ack_pending: -1, ack_wait: 3_600e9 };
    if (await addConsumer(nats, "Q", `c${i}`, unlimited) !== undefined) break;
    await site.sleep(100);
  }
  await site.sleep(3_000);
  const held = nats.messages.length;
  assert.ok(held > 1_000 && held < 4_000, `${held} are pending`);
  assert.equal(await addConsumer(nats, "Q", "late"), undefined);
  const last = nats.messages.at(-1)!;
  await nats.publish(last.reply, "");
  await site.sleep(100);
  assert.equal(nats.messages.length, held + 1);
  await nats.api("STREAM.PURGE.K");
  await site.sleep(3_000);
  // Half of the room that readers have.
  assert.equal(Math.round(nats.messages.length / 1_000), 18);
});

siteTest("the member with the smallest budget decides, also while it is down", { ...LARGE, nodes: 3 }, async (site) => {
  for (const node of site.nodes) {
    node.onDisk = (files) => Object.assign(files, { capacity: 2 ** 32, reportsSpace: true });
    await node.restart();
  }
  const [small] = site.followers;
  site.options = { ...site.options, ...SMALL };
  await small!.restart();
  site.options = { ...site.options, ...LARGE };
  await site.sleep(6_000);
  small!.kill();
  const nats = await client(site.leader!);
  await create(nats, "K", BUCKET);
  const count = await fillKeys(nats, new RegExp(`node "${small!.name}"`));
  assert.ok(count > 120 && count < 145, `${count} keys`);
  await untilRefused((i) => addConsumer(nats, "K", `c${i}`, { description: "x".repeat(4_000) }), /node/);
});

siteTest("clients and state leave each other a share", SMALL, async (site) => {
  const nats = await client(site.leader!);
  await create(nats, "K", BUCKET);
  const devices: MqttWire[] = [];
  while (devices.length < 2_000) {
    const device = await site.connect(`d${devices.length}`).catch(() => undefined);
    if (device === undefined) break;
    devices.push(device);
  }
  await site.leader!.connectInVain("surplus");
  assert.ok(devices.length > 600 && devices.length < 1_100, `${devices.length} connections`);
  await assert.rejects(site.leader!.nats());
  assert.ok(site.leader!.log.count(/insufficient memory for another connection/) > 0);
  assert.equal((await put(nats, keyOf(0))).error, undefined);
  await nats.subscribe("another");
  await nats.publish("another", "1");
  assert.equal((await nats.next("another")).payload, "1");
  const idle = await used(site.leader!, "connections");
  for (const device of devices.slice(0, 20)) await device.publish("nobody", "x".repeat(20_000));
  assert.ok(await used(site.leader!, "connections") < idle + 50_000);
  for (const device of devices) device.drop();
  assert.ok(await used(site.leader!, "connections") < 100_000);

  await fillKeys(nats);
  await untilRefused((i) => addConsumer(nats, "K", `c${i}`));
  await site.leader!.nats();
});

siteTest("a stream at its own limit replaces its messages above its threshold", SMALL, async (site) => {
  const nats = await client(site.leader!);
  await create(nats, "K");
  const count = await fillKeys(nats);
  await nats.api("STREAM.UPDATE.K", { name: "K", subjects: ["K.>"], max_msgs: count });
  await untilRefused((i) => create(nats, `S${i}`));
  for (let i = 0; i < 10; i++) assert.equal((await put(nats, keyOf(i, "K.n").slice(0, -2))).error, undefined);
});

siteTest("a stream has its minimum when the others have used up the budget", SMALL, async (site) => {
  const nats = await client(site.leader!), names = [..."ABCDEFGHIJKLMNOP"];
  for (const name of [...names, "Q"]) await create(nats, name);
  for (const name of names) {
    for (const length of [30_000, 1_000, 30]) {
      await untilRefused(async (i) => (await put(nats, keyOf(i, name).slice(0, length))).error);
    }
  }
  for (let i = 0; i < 50; i++) assert.equal((await put(nats, `Q.${i % 10}`)).error, undefined);
});

siteTest("MQTT's largest holder is refused, and the known sessions are served", SMALL, async (site) => {
  const [device, publisher] = [await site.connect("known", PERSISTENT), await site.connect("publisher")];
  await device.subscribe("a");
  await device.disconnect();
  assert.equal(await publisher.publish("a", "1", 1, { retain: true }), 0);
  const nats = await client(site.leader!);
  await create(nats, "K", BUCKET);
  await fillKeys(nats);
  let topics = 0;
  while (await publisher.publish(`${topics}`.padEnd(30_000, "b"), "1", 1, { retain: true }) === 0) topics++;
  assert.ok(topics > 10 && topics < 40, `${topics} topics`);
  let sessions = 0;
  for (; sessions < 100; sessions++) {
    const added = await site.leader!.tryConnect(`${sessions}`.padEnd(10_000, "s"), PERSISTENT);
    if (added.connack.reasonCode === 0x97) break;
    await added.disconnect();
  }
  assert.ok(sessions > 0 && sessions < 100, `${sessions} sessions`);
  assert.equal(await publisher.publish("a", "2", 1, { retain: true }), 0);
  assert.deepEqual(await (await site.connect("known", PERSISTENT)).drain(), ["a 1", "a 2"]);
});

siteTest("the queues of absent sessions count as full, and stop no publisher or subscriber", SMALL, async (site) => {
  const nats = await client(site.leader!);
  for (const name of ["K", "L"]) await create(nats, name, BUCKET);
  for (let i = 0; i < 10; i++) {
    const absent = await site.connect(`absent${i}`, PERSISTENT);
    await absent.subscribe("a");
    await absent.disconnect();
  }
  const [publisher, present] = [await site.connect("publisher"), await site.connect("present")];
  await present.subscribe("a");
  for (const name of ["K", "L"]) await untilRefused(async (i) => (await put(nats, keyOf(i, name))).error);
  for (let i = 0; i < 2_000; i++) {
    assert.equal(await publisher.publish("a", `${i}`), 0);
    assert.equal((await present.receive()).payload.toString(), `${i}`);
  }
  assert.ok(site.leader!.log.count(/the queue of client "absent\d" .* raise the memory limit/) > 0);
  assert.equal(await site.leader!.metric('nss_mqtt_queue_full{account=".G",client_id="absent0"'), 1);
  const kept = await (await site.connect("absent0", PERSISTENT)).drain();
  assert.ok(kept.length > 200 && kept.length < 2_000 && kept[0] === "a 0", `${kept.length} are kept`);
});
