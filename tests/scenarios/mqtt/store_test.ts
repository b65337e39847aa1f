/** The broker's stream on a store that compacts and encrypts. */
import assert from "node:assert/strict";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";

const MB = 1024 * 1024;

for (const [kind, config] of [["plain", ""], ["encrypted", "streaming { encryption_key: k }"]] as const) {
  siteTest(`compaction of the ${kind} store keeps what is queued and retained`, { config }, async (site) => {
    const node = site.nodes[0]!;
    const absent = await site.connect("absent", PERSISTENT);
    await absent.subscribe("rare", 2);
    await absent.disconnect();
    const client = await site.connect("a", PERSISTENT);
    await client.subscribe("busy");
    const large = Uint8Array.from({ length: 900_000 }, () => site.random.below(256));
    const expected = [];
    for (let i = 0; i < 100; i++) {
      await client.publish("busy", large);
      await client.receive();
      if (i % 10 > 0) continue;
      await client.publish("rare", `${i}`, 2, { retain: true });
      expected.push(`rare ${i}`);
    }
    await site.until(() => node.files.used < 30 * MB);
    await node.restart();
    const back = await site.connect("absent", PERSISTENT);
    assert.deepEqual(await back.drain(), expected);
    await back.subscribe("rare");
    assert.deepEqual(await back.drain(), ["rare 90"]);
  });
}

const withKeys = (keys: string) => `jetstream { store_dir: "/data", ${keys} }`;

siteTest("a cluster changes its key one node at a time", { nodes: 3, config: withKeys("key: old") }, async (site) => {
  const absent = await site.connect("absent", PERSISTENT);
  await absent.subscribe("a", 2);
  await absent.disconnect();
  site.options = { ...site.options, config: withKeys("key: new, prev_key: old") };
  for (const node of [...site.nodes, ...site.nodes]) {
    assert.equal(await (await site.leader!.connect("pub")).publish("a", node.name, 2), 0);
    await node.restart();
    await site.sleep(2_000);
  }
  assert.deepEqual(await (await site.connect("absent", PERSISTENT)).drain(), [..."abcabc"].map((name) => `a ${name}`));
  assert.deepEqual(site.nodes.map(({ fatal }) => fatal), [undefined, undefined, undefined]);
});
