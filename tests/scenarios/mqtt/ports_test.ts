/** MQTT on real sockets and disks, with the `mqtt` client. */
import assert from "node:assert/strict";
import { adminClientOf } from "../../support/admin_client.ts";
import { authority, certificatePath, clientIdentity } from "../../support/certificates.ts";
import { connectDevice } from "../../support/mqtt_clients.ts";
import { PERSISTENT } from "../../support/mqtt_wire.ts";
import { scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";

const PLAIN = 'mqtt { listen: "127.0.0.1:-1" }';

scenario("a certificate logs in over TLS, a password over WebSocket, and each only there", async (fixture) => {
  const files = ["server.pem", "server.key", "authority.pem"].map(certificatePath);
  const { server } = await serverInProcess(
    fixture,
    `mqtt { listen: "127.0.0.1:-1"
      tls { cert_file: "${files[0]}", key_file: "${files[1]}", ca_file: "${
      files[2]
    }", verify_and_map: true, timeout: 30 } }
    websocket { listen: "127.0.0.1:-1", no_tls: true }
    authorization { timeout: 30, users: [
      { user: "client@test.example", allowed_connection_types: [MQTT] }
      { user: web, password: web, allowed_connection_types: [MQTT_WS] }
    ] }`,
  );
  const [secure, web] = [server.mqttUrl.replace("127.0.0.1", "localhost"), `${server.webSocketUrl}/mqtt`];
  const device = await connectDevice(fixture, secure, {
    ca: authority,
    cert: clientIdentity.certificate,
    key: clientIdentity.key,
  });
  const browser = await connectDevice(fixture, web, { username: "web", password: "web", protocolVersion: 4 });
  await browser.client.subscribeAsync("a", { qos: 2 });
  await device.client.publishAsync("a", "large".repeat(100_000), { qos: 2 });
  assert.deepEqual(await browser.take(1), [`a ${"large".repeat(100_000)}`]);
  await assert.rejects(connectDevice(fixture, web, { username: "client@test.example" }), /Not authorized/);
  await assert.rejects(connectDevice(fixture, secure, { ca: authority, username: "web", password: "web" }));
});

scenario("a restored backup has the sessions, their queues and the retained messages", async (fixture) => {
  const [origin, target] = [await serverInProcess(fixture, PLAIN, "one"), await serverInProcess(fixture, PLAIN, "two")];
  const session = { clientId: "reader", ...PERSISTENT };
  const before = await connectDevice(fixture, origin.server.mqttUrl, session);
  await before.client.subscribeAsync("a/#", { qos: 2 });
  await before.client.endAsync();
  const publisher = await connectDevice(fixture, origin.server.mqttUrl);
  await publisher.client.publishAsync("state", "on", { qos: 1, retain: true });
  for (const qos of [1, 2] as const) await publisher.client.publishAsync("a/b", `${qos}`, { qos });
  await adminClientOf(origin.server.url)("backup", `${fixture.folder}/copy`);
  await adminClientOf(target.server.url)("restore", `${fixture.folder}/copy`);

  const after = await connectDevice(fixture, target.server.mqttUrl, session);
  await after.client.subscribeAsync("state", { qos: 1 });
  assert.ok(after.sessionPresent);
  assert.deepEqual((await after.take(3)).sort(), ["a/b 1", "a/b 2", "state on"]);
});

scenario("options without an mqtt block, as an older program builds them, still start a server", async (fixture) => {
  const { server } = await serverInProcess(fixture, "", "data", (options) => delete options.nats.mqtt);
  assert.equal(server.mqttUrl, "");
});
