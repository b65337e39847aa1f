/** The removal of a node is orderly: a DISCONNECT that the node has read cancels the will. */
import assert from "node:assert/strict";
import { generate } from "mqtt-packet";
import { cluster } from "../../../src/commands/operator/cluster.ts";
import { EdgeSimulation } from "./edge_simulation.ts";

/** A DISCONNECT may cross the close of its connection. Both packets arrive together, so a PINGRESP shows that it has not. */
const FAREWELL = Uint8Array.from([...generate({ cmd: "pingreq" }), ...generate({ cmd: "disconnect" })]);

for (const [role, isDisturbed] of [["follower", false], ["leader", false], ["leader", true]] as const) {
  const name = `no will follows a DISCONNECT at a removed ${role}${isDisturbed ? " whose successor is late" : ""}`;
  Deno.test(name, async () => {
    const sim = new EdgeSimulation(1, false);
    await sim.run(async () => {
      const removed = role === "leader" ? sim.leader! : sim.followers[0]!;
      const other = sim.nodes.find((node) => node !== removed)!;
      const watcher = await other.connect("watcher");
      await watcher.subscribe("will");
      const devices = [];
      for (let i = 0; i < 60; i++) {
        devices.push(await removed.connect(`d${i}`, { will: { topic: "will", payload: `d${i}`, qos: 1 } }));
      }
      sim.net.delay = (from, to) => from === "client" || to === "client" ? 0.1 : 10;
      const removal = sim.client.command(cluster, ["remove", removed.name, "--yes"], other);
      sim.spawn(async () => {
        while (isDisturbed && removed.leads) await sim.sleep(1);
        if (isDisturbed) sim.isolate(other);
        await sim.sleep(1_500);
        sim.cut.clear();
      });
      for (const device of devices) {
        if (!device.isEnded) device.sendBytes(FAREWELL);
        await sim.sleep(10);
      }
      await removal;
      await sim.sleep(13_000);
      const tooLate = devices.flatMap(({ inbox }, i) =>
        inbox.some(({ cmd }) => cmd === "pingresp") ? [] : `will d${i}`
      );
      assert.ok(!removed.isUp && tooLate.length > 0 && tooLate.length < devices.length, `${tooLate.length} too late`);
      assert.deepEqual((await watcher.drain()).sort(), tooLate.sort());
    });
  });
}
