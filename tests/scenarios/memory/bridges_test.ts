/** The queue of a bridge whose line is down is a holder like any other, and acts as it does at `max_bytes`. */
import assert from "node:assert/strict";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { bridgeTo } from "../../support/mqtt/scripted_remote.ts";
import { BUCKET, client, create, keyOf, put, SMALL, untilRefused } from "./support.ts";

const COUNT = 1_500;

for (const discard of ["new", "old"]) {
  const options = { ...SMALL, mqtt: bridgeTo(`out: "s/#", discard: ${discard}`, "mqtt://10.1.0.2") };
  siteTest(`a bridge's queue with \`discard: ${discard}\` stops growing at its threshold`, options, async (site) => {
    const [node, nats, device] = [site.leader!, await client(site.leader!), await site.connect("device")];
    const names = [..."ABCDE"];
    for (const name of names) await create(nats, name, BUCKET);
    for (const name of names) await untilRefused(async (i) => (await put(nats, keyOf(i, name))).error);
    let accepted = 0;
    for (let i = 0; i < COUNT; i++) if (await device.publish("s/a", `${i}`) === 0) accepted++;
    await site.sleep(1_100);
    const [queued, dropped] = [
      await node.metric("nss_bridge_backlog_messages"),
      await node.metric("nss_bridge_dropped_total"),
    ];
    assert.ok(queued >= 16 && queued < COUNT, `${queued} are queued`);
    assert.deepEqual([accepted, dropped], discard === "new" ? [queued, 0] : [COUNT, COUNT - queued]);
    assert.equal(await device.publish("other", "1"), 0);
  });
}
