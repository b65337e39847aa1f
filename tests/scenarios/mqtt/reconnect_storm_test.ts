/** More clients connect than the broker can serve at once. `tests/bench/reconnect_storm_bench.ts` measures the cost. */
import assert from "node:assert/strict";
import { CONNECTS_AT_ONCE } from "../../../src/nats/embedded/mqtt/connect_queue.ts";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { MqttWire } from "../../support/mqtt/mqtt_wire.ts";

for (const stall of [1_000, 12_000]) {
  siteTest(
    `a CONNECT waits ${stall} ms for its turn, and one that gives up never reaches the broker`,
    { nodes: 3 },
    async (site) => {
      const node = site.followers[0]!;
      const watcher = await site.leader!.connect("watcher");
      await watcher.subscribe("#");
      const arrive = async (clientId: string, more = {}) => {
        const wire = new MqttWire(await node.dial(1883), 5);
        wire.sendConnect(clientId, more);
        return wire;
      };
      const will = (payload: string) => ({ will: { topic: "will", payload, qos: 1 } });
      site.isolate(node);
      for (let i = 0; i < CONNECTS_AT_ONCE; i++) await arrive(`device-${i}`);
      await site.sleep(100);
      const [impatient, patient] = [
        await arrive("watcher", will("impatient")),
        await arrive("patient", will("patient")),
      ];
      await site.sleep(100);
      impatient.connection.close();
      const payload = "x".repeat(100);
      patient.send({ cmd: "publish", topic: "early", payload, qos: 1, messageId: 1 });
      await site.sleep(stall);
      site.cut.clear();
      assert.equal((await patient.next("connack")).reasonCode, 0);
      await patient.next("puback");
      patient.connection.close();
      await site.sleep(1_000);
      assert.deepEqual(await watcher.drain(), [`early ${payload}`, "will patient"]);
    },
  );
}

siteTest("devices that publish a retained state and subscribe share their commits", { nodes: 3 }, async (site) => {
  const devices = await Promise.all(Array.from({ length: 40 }, (_, i) => site.leader!.connect(`device-${i}`)));
  site.net.delay = () => 100;
  const start = site.clock.now();
  await Promise.all(devices.map(async (device, i) => {
    await site.sleep(i);
    for (const payload of ["off", "on"]) device.send({ cmd: "publish", topic: `state/${i}`, payload, retain: true });
    await device.subscribe(`state/${i}`);
  }));
  assert(site.clock.now() - start < 2_000, `${site.clock.now() - start} ms`);
  await site.sleep(1_000);
  for (const [i, device] of devices.entries()) {
    assert.match((await device.drain()).join(), new RegExp(`^state/${i} on[^,]*$`));
  }
});
