/** A start on the directory of a nats-server that had MQTT clients. */
import assert from "node:assert/strict";
import { versions } from "../support/processes/go_mesh.ts";
import { connectDevice, mqttUrlOf } from "../support/mqtt/mqtt_clients.ts";
import { startNatsServer } from "../support/processes/nats_server.ts";
import { freePort } from "../support/ports.ts";
import { scenario } from "../support/scenario.ts";

for (const [version, path] of Object.entries(versions)) {
  scenario(`the retained messages of nats-server ${version} are taken over once`, async (fixture) => {
    const port = freePort();
    const config =
      `server_name: old\njetstream { store_dir: "${fixture.folder}" }\nmqtt { listen: "127.0.0.1:${port}" }`;
    const old = await startNatsServer({ path, config });
    fixture.finally(() => old.stop());
    const { client, take } = await connectDevice(fixture, `mqtt://127.0.0.1:${port}`, {
      protocolVersion: 4,
      clientId: "a",
      clean: false,
    });
    await client.subscribeAsync("done", { qos: 1 });
    const messages = [["a/b", "old"], ["a/b", "1"], ["/v1//", "2"], ["gone", "3"], ["gone", ""], [
      "done",
      "4",
    ]] as const;
    for (const [topic, payload] of messages) await client.publishAsync(topic, payload, { qos: 1, retain: true });
    await take(1);
    await old.stop("SIGINT");

    Deno.writeTextFileSync(`${fixture.folder}/x.conf`, config);
    for (const expected of [["a/b 1", "/v1// 2", "done 4"], ["/v1// 2", "done 4"]]) {
      const { server } = await fixture.server(["-c", "x.conf"]);
      const device = await connectDevice(fixture, await mqttUrlOf(server));
      await device.client.subscribeAsync("#", { qos: 1 });
      assert.deepEqual(await device.take(expected.length), expected);
      await device.client.publishAsync("a/b", "", { qos: 1, retain: true });
      if (expected.length === 3) await server.line(/has 1 MQTT sessions, which this server's broker does not resume/);
      await server.kill();
    }
  });
}
