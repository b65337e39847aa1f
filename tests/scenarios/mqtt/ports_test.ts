/** MQTT on real sockets and disks, with the `mqtt` client. */
import assert from "node:assert/strict";
import { adminClientOf } from "../../support/admin_client.ts";
import * as callout from "../../support/nats/callout_service.ts";
import { authority, certificatePath, clientIdentity } from "../../support/certificates.ts";
import { connectDevice, mqttUrlOf } from "../../support/mqtt/mqtt_clients.ts";
import { checkHandover } from "../../support/mqtt/mqtt_handover.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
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
  await checkHandover(fixture, origin.server.mqttUrl, async () => {
    await adminClientOf(origin.server.url)("backup", `${fixture.folder}/copy`);
    await adminClientOf(target.server.url)("restore", `${fixture.folder}/copy`);
    return target.server.mqttUrl;
  });
});

scenario("the standby of a fault tolerance group continues the sessions", async (fixture) => {
  const args = ["-js", "-store", "file", "-dir", "store", "-ft_group", "ft", "-p", "-1", "-mqtt", "-1"];
  const active = await fixture.launch(args).ready();
  const standby = fixture.launch(args);
  await standby.line(/Starting in standby mode$/);
  await checkHandover(fixture, await mqttUrlOf(active), async () => {
    await active.kill();
    return await mqttUrlOf(await standby.ready());
  });
});

scenario("an auth callout admits an MQTT client with permissions, and refuses another", async (fixture) => {
  const { server } = await serverInProcess(
    fixture,
    `${PLAIN}\n${callout.config("", "APP { jetstream: enabled }", 30)}`,
  );
  const service = await callout.serve(
    server.url,
    (request) =>
      callout.responseTo(
        request,
        callout.userOf(request) === "ann" ? { rights: { pub: { deny: ["b"] } } } : { error: "no" },
      ),
  );
  fixture.finally(() => service.close());
  const { client } = await connectDevice(fixture, server.mqttUrl, { username: "ann", password: "p" });
  await client.publishAsync("a", "1", { qos: 1 });
  await assert.rejects(client.publishAsync("b", "1", { qos: 1 }), /Not authorized/);
  await assert.rejects(connectDevice(fixture, server.mqttUrl, { username: "bob", password: "p" }), /Not authorized/);
});

scenario("a subscriber that never reads stalls nobody, and keeps its queue", async (fixture) => {
  const { server } = await serverInProcess(fixture, `${PLAIN}\nmax_payload: 200KB, max_pending: 1MB`);
  const session = { clientId: "stuck", ...PERSISTENT };
  const [stuck, reader] = [
    await connectDevice(fixture, server.mqttUrl, session),
    await connectDevice(fixture, server.mqttUrl),
  ];
  for (const { client } of [stuck, reader]) await client.subscribeAsync("a", { qos: 1 });
  stuck.client.stream.unpipe().pause();
  for (let i = 0; i < 100; i++) await reader.client.publishAsync("a", `${i}`.padEnd(150_000), { qos: 1 });
  const expected = Array.from({ length: 100 }, (_, i) => `a ${i}`);
  for (const { take } of [reader, await connectDevice(fixture, server.mqttUrl, session)]) {
    assert.deepEqual((await take(100)).map((text) => text.trim()), expected);
  }
});

scenario("options without an mqtt block, as an older program builds them, still start a server", async (fixture) => {
  const { server } = await serverInProcess(fixture, "", "data", (options) => delete options.nats.mqtt);
  assert.equal(server.mqttUrl, "");
});
