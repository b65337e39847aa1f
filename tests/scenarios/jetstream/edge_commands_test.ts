/** The manual's recipe for commands to devices at an edge host, with the permissions of its leaf user. */
import assert from "node:assert/strict";
import { connect, headers } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { connectDevice, mqttUrlOf } from "../../support/mqtt/mqtt_clients.ts";
import { api, PATIENT } from "../../support/nats/permission_site.ts";
import { freePort } from "../../support/ports.ts";
import { scenario } from "../../support/scenario.ts";

const page = Deno.readTextFileSync(new URL("../../../docs/mqtt.md", import.meta.url));
const [hubSettings, edgeSettings] = page.slice(page.indexOf("### Commands for absent")).split("```")
  .filter((_, i) => i % 2 === 1);

scenario("a forgotten session stops no command, and a replaced edge host repeats none", async (fixture) => {
  const port = freePort();
  const start = (name: string, text: string) => {
    Deno.writeTextFileSync(`${fixture.folder}/${name}.conf`, text.replace("store_dir: data", `store_dir: ${name}`));
    return fixture.server(["-c", `${name}.conf`]);
  };
  const hub = await start(
    "hub",
    `${hubSettings}\nleafnodes { listen: 127.0.0.1:${port} }, streaming { id: hub }`,
  );
  const nc = await connect({ servers: hub.url, user: "admin", pass: "the hub admin's secret" });
  fixture.closeAtEnd(nc);
  const send = (device: string, text: string, seconds = 600) => {
    const options = { ...PATIENT, headers: headers() };
    for (const name of ["Nats-TTL", "Mqtt-Message-Expiry"]) options.headers.set(name, `${seconds}`);
    return eventually(
      () => nc.request(`shop.commands.${device}.set`, text, options).catch(() => undefined),
      "the stream",
    );
  };
  const copied = () =>
    eventually(
      async () => (await api(nc, "STREAM.INFO.SHOP_COMMANDS"))["state"].messages === 0 || undefined,
      "the copy",
    );
  const startEdge = async (name: string) => {
    const { server } = await start(
      name,
      `${edgeSettings}\nmqtt { port: -1, max_queued_messages: 2 }
      leafnodes { remotes: [{ url: "nats-leaf://shop:leaf-secret@127.0.0.1:${port}" }] }`,
    );
    const subscribed = async (clientId: string, filter: string) => {
      const device = await connectDevice(fixture, await mqttUrlOf(server), {
        clientId,
        clean: false,
        protocolVersion: 4,
      });
      await device.client.subscribeAsync(filter, { qos: 1 });
      return device;
    };
    await (await subscribed("laptop", "commands/#")).client.endAsync();
    return { server, door: await subscribed("door", "commands/door/#") };
  };

  const first = await startEdge("first");
  for (const device of ["a", "b", "c", "door"]) await send(device, "unlock");
  assert.deepEqual(await first.door.take(1), ["commands/door/set unlock"]);
  await copied();
  await first.server.kill();
  assert.equal((await send("door", "expired", 1)).json<{ seq: number }>().seq, 5);
  await copied();

  const second = await startEdge("second");
  await send("door", "lock");
  assert.deepEqual(await second.door.take(1), ["commands/door/set lock"]);
  await copied();
  assert.deepEqual(hub.server.lines.filter((line) => line.includes("Violation")), []);
});
