/** What a server writes, counted in writes and bytes. */
import assert from "node:assert/strict";
import { type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { BUCKET, client, create, keyOf, MB, put } from "../memory/support.ts";

const RETAIN = { retain: true };

/** Counts the writes to these paths from now on. */
function writesOf({ files }: SiteNode, paths = /MQTT/): { count: number; bytes: number } {
  const [writes, { onCall }] = [{ count: 0, bytes: 0 }, files];
  files.onCall = (call) => {
    if (call.kind === "write" && paths.test(call.path)) writes.count++, writes.bytes += call.length;
    return onCall?.(call);
  };
  return writes;
}

async function retainedOn(node: SiteNode): Promise<string[]> {
  const reader = await node.connect("reader");
  await reader.subscribe("#", 0);
  return await reader.drain();
}

siteTest("a short clean connection writes nothing, and a longer one is recorded", {}, async (site) => {
  const reader = await site.connect("reader");
  await reader.subscribe("a", 0);
  await site.sleep(2_000);
  const writes = writesOf(site.leader!);
  for (let i = 0; i < 10; i++) {
    const device = await site.connect("device");
    await device.publish("a", "1", i % 2 === 0 ? 0 : 1);
    await device.disconnect();
    await site.sleep(700);
  }
  assert.deepEqual([writes.bytes, (await reader.drain()).length], [0, 10]);
  await site.connect("device");
  await site.sleep(1_100);
  assert.ok(writes.bytes > 0);
  assert.equal(site.leader!.log.count(/recovering account/), 0);
});

siteTest("the beginning and the end of a persistent session are durable at once", {}, async (site) => {
  const persistent = { clean: false, properties: { sessionExpiryInterval: 600 } };
  await site.connect("device", persistent);
  await site.leader!.restart();
  const device = await site.connect("device", persistent);
  assert.equal(device.connack.sessionPresent, true);
  await device.disconnect({ properties: { sessionExpiryInterval: 0 } });
  await site.leader!.restart();
  assert.equal((await site.connect("device", persistent)).connack.sessionPresent, false);
});

for (const nodes of [1, 3] as const) {
  siteTest(`${nodes} nodes write retained QoS 0 messages once a second, or before a reply`, { nodes }, async (site) => {
    const restart = () => Promise.all(site.nodes.map((node) => node.restart()));
    let device = await site.connect("device");
    await device.subscribe("a", 0);
    const writes = writesOf(site.leader!, nodes === 1 ? /MQTT/ : /\.raft/);
    for (let i = 1; i <= 100; i++) {
      await device.publish("a", `${i}`, 0, RETAIN);
      await device.receive();
      await site.sleep(30);
    }
    await site.sleep(1_100);
    assert.ok(writes.count > 0 && writes.count <= 40, `${writes.count} writes`);
    await restart();
    assert.deepEqual(await retainedOn(site.leader!), ["a 100"]);
    device = await site.connect("device");
    await device.publish("a", "last", 0, RETAIN);
    await device.disconnect();
    await restart();
    assert.deepEqual(await retainedOn(site.leader!), ["a last"]);
  });
}

siteTest("only its sender's ack makes a retained QoS 0 message durable early", {}, async (site) => {
  const [sender, other] = [await site.connect("sender"), await site.connect("other")];
  await site.sleep(2_000);
  const writes = writesOf(site.leader!);
  await sender.publish("a", "1", 0, RETAIN);
  await site.sleep(10);
  await other.publish("nobody", "1");
  await other.disconnect();
  await site.sleep(100);
  assert.equal(writes.count, 0);
  await sender.publish("nobody", "1");
  await site.leader!.restart();
  assert.deepEqual(await retainedOn(site.leader!), ["a 1"]);
});

siteTest("snapshots write no more than the log does", { nodes: 3, config: "max_control_line: 64KB" }, async (site) => {
  // A small disk has a low threshold for snapshots.
  const node = site.followers[0]!;
  node.onDisk = (files) => {
    files.space = () => ({ size: 16 * MB, free: 1024 * MB });
  };
  await node.restart();
  const nats = await client(site.leader!);
  await create(nats, "K", BUCKET);
  for (let i = 0; i < 100; i++) await put(nats, keyOf(i));
  const [before, snapshots] = [node.log.count(/took snapshot/), writesOf(node, /\.snapshot/)];
  for (let i = 0; i < 60; i++) await put(nats, "K.a", "", "x".repeat(150_000));
  const count = node.log.count(/took snapshot/) - before;
  // The first one is due to earlier entries too.
  assert.ok(count >= 2 && snapshots.bytes * (count - 1) / count <= 60 * 150_000, `${count}: ${snapshots.bytes} bytes`);
});
