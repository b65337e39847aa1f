/** Once a leader serves again, an MQTT client that has waited makes progress within 2 s, also on a slow line. */
import assert from "node:assert/strict";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { MqttWire, PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";

const DEVICE = { ...PERSISTENT, will: { topic: "will", payload: "gone", qos: 1 } };

for (const delay of [1, 150]) {
  for (const outage of [3_000, 25_000]) {
    siteTest(
      `clients resume after ${outage} ms without a quorum, at ${delay} ms between nodes`,
      { nodes: 3 },
      async (site) => {
        site.net.delay = (from, to) => from === "client" || to === "client" ? 0.1 : delay;
        let wires = await Promise.all(site.nodes.map((node) => node.connect(node.name, DEVICE)));
        await Promise.all(wires.map((wire, i) => wire.subscribe(`t/${i}`)));
        for (const node of site.nodes) site.isolate(node);
        await site.sleep(outage);
        assert.equal(site.leader, undefined);
        // The nodes have closed their connections after 9 s.
        const reconnects = outage > 9_000;
        if (reconnects) {
          wires = await Promise.all(site.nodes.map(async (node) => new MqttWire(await node.dial(1883), 5)));
          wires.forEach((wire, i) => wire.sendConnect(site.nodes[i]!.name, DEVICE));
        }
        const ackTimes = Promise.all(wires.map(async (wire, i) => {
          if (reconnects) assert.equal((await wire.next("connack")).sessionPresent, true);
          assert.equal(await wire.publish(`t/${i}`, "x"), 0);
          return site.clock.now();
        }));
        site.cut.clear();
        await site.until(() => site.leader !== undefined);
        const elected = site.clock.now();
        const longest = Math.max(...await ackTimes) - elected;
        assert(longest <= 2_000, `${longest} ms`);
        for (const [i, wire] of wires.entries()) assert.deepEqual(await wire.drain(), [`t/${i} x`]);
      },
    );
  }
}

siteTest("a CONNECT that has waited almost too long is served by a new leader", { nodes: 3 }, async (site) => {
  site.net.delay = (from, to) => from === "client" || to === "client" ? 0.1 : 150;
  await Promise.all(site.nodes.map((node) => node.connect(node.name, DEVICE)));
  for (const node of site.nodes) site.isolate(node);
  // One CONNECT per node in each 100 ms, so that some time out at each step of the new leader.
  const attempts: Promise<{ readonly isServed: boolean; readonly at: number }>[] = [];
  for (let i = 0; i <= 140 || site.leader === undefined; i++) {
    if (i === 140) site.cut.clear();
    for (const node of i < 30 ? [] : site.nodes) {
      const served = node.connect(`${node.name}${i}`, PERSISTENT).then(() => true, () => false);
      attempts.push(served.then((isServed) => ({ isServed, at: site.clock.now() })));
    }
    await site.sleep(100);
  }
  const elected = site.clock.now();
  const outcomes = await Promise.all(attempts);
  assert.ok(outcomes.some(({ isServed }) => !isServed));
  // A node learns of the leader half a round trip later.
  assert.deepEqual(outcomes.filter(({ isServed, at }) => at > elected + (isServed ? 2_000 : 150)), []);
});

siteTest("a new leader sets no deadline for an idle connection", { nodes: 3 }, async (site) => {
  const wires = await Promise.all(site.followers.map((node) => node.connect(node.name, DEVICE)));
  site.leader?.kill();
  await site.sleep(30_000);
  for (const wire of wires) assert.equal(await wire.publish("t", "x"), 0);
});
