/** Uses each part that the server loads on demand, because a bundle or a package can lack just that one. */
import assert from "node:assert/strict";
import { hashSync } from "bcryptjs";
import { authority } from "../support/certificates.ts";
import { createDatabase, hasDatabase, startDatabase } from "../support/processes/database_servers.ts";
import { connectDevice, mqttUrlOf } from "../support/mqtt/mqtt_clients.ts";
import { assertServes, OldDirectory } from "../support/jetstream/nats_import.ts";
import { STORE_KEY } from "../support/jetstream/nats_server_stores.ts";
import { freePort } from "../support/ports.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import { consume, copyCertificates, createStream, open, publish } from "./clients.ts";
import { launch } from "./subject.ts";

/** Runs a command that must succeed without a warning of the runtime, and returns its standard output. */
async function succeed(test: Scenario, ...args: string[]): Promise<string> {
  const process = test.launch(args, launch);
  assert.equal(await process.exit(), 0, process.tail());
  assert.doesNotMatch(process.tail(), /warning/i);
  return await process.output;
}

scenario("a client logs in over TLS with a hashed password, and the status page is served", async (test) => {
  copyCertificates(test);
  Deno.writeTextFileSync(
    `${test.folder}/tls.conf`,
    `tls { cert_file: "server.pem", key_file: "server.key", timeout: 30 }
    authorization { timeout: 30, users: [{ user: own, password: own }, { user: shop, password: "${
      hashSync("secret", 4)
    }" }] }
    streaming { username: own, password: own }`,
  );
  const { server, url } = await test.server(["-js", "-c", "tls.conf", "-m", "-1"], launch);
  const login = { user: "shop", tls: { ca: authority } };
  await assert.rejects(open(test, url, { ...login, pass: "wrong" }), /authorization/i);
  const connection = await open(test, url, { ...login, pass: "secret" });
  await createStream(connection, 1);
  await publish(connection, ["one"]);
  assert.deepEqual(await consume(connection, 1), ["one"]);

  const monitor = await server.monitorUrl();
  assert.match(await (await fetch(`${monitor}/`)).text(), /status\.js/);
  const folder = new URL("../../src/server/monitoring/page/", import.meta.url);
  const parts = [...Deno.readDirSync(folder)].filter(({ name }) => /^status.*\.(js|css)$/.test(name));
  assert.ok(parts.length > 0);
  for (const { name } of parts) {
    const response = await fetch(`${monitor}/streaming/${name}`);
    assert.deepEqual([response.status, (await response.text()).length > 0], [200, true], name);
  }
  assert.doesNotMatch(server.tail(Infinity), /\w+Warning/);
});

scenario("an encrypted store is backed up, restored into another one and measured", async (test) => {
  const encrypted = (folder: string) => ["-js", "-store", "file", "-dir", folder, "-encrypt", "-encryption_key", "k"];
  const [first, second] = [await test.server(encrypted("one"), launch), await test.server(encrypted("two"), launch)];
  const connection = await open(test, first.url);
  await createStream(connection, 1);
  await publish(connection, ["confidential"]);
  const stored = Deno.readTextFileSync(`${test.folder}/one/$JS.SMOKE/msgs.1.dat`);
  assert.ok(stored.length > "confidential".length && !stored.includes("confidential"));
  await succeed(test, "backup", "saved", "-nats_server", first.url);
  await succeed(test, "restore", "saved", "--yes", "-nats_server", second.url);
  assert.deepEqual(await consume(await open(test, second.url), 1), ["confidential"]);
  const byName = second.url.replace("127.0.0.1", "localhost");
  assert.match(await succeed(test, "bench", "--messages", "20", "-nats_server", byName), /\b20\b/);
});

scenario("an encrypted store of nats-server is imported", async (test) => {
  const old = new OldDirectory(test, "2.15-chacha");
  Deno.writeTextFileSync(`${test.folder}/import.conf`, `jetstream { store_dir: data0, key: "${STORE_KEY}" }`);
  const { url } = await test.server(["-c", "import.conf"], launch);
  await assertServes(await open(test, url), old.store);
});

const UNREACHABLE = {
  postgres: (port: number) => `host=127.0.0.1 port=${port} user=nobody`,
  mysql: (port: number) => `nobody@tcp(127.0.0.1:${port})/none`,
} as const;

for (const kind of ["postgres", "mysql"] as const) {
  const store = ["-store", "sql", "-sql_driver", kind, "-sql_source"];
  if (hasDatabase(kind)) {
    scenario(`the ${kind} driver stores messages`, async (test) => {
      const database = await startDatabase(kind);
      test.finally(() => database.close());
      const { url } = await test.server([...store, await createDatabase(database, "smoke")], launch);
      await (await test.client(url, "me")).publishMany("foo", 3);
      assert.equal(Number(await database.run("smoke", "select count(*) from Messages")), 3);
    });
  } else {
    scenario(`the ${kind} driver loads, and reports that there is no database`, async (test) => {
      const server = test.launch(["-a", "127.0.0.1", "-p", "-1", ...store, UNREACHABLE[kind](freePort())], launch);
      assert.equal(await server.exit(), 1);
      assert.match(server.tail(), /cannot reach the database at 127\.0\.0\.1:\d+: connection refused/);
    });
  }
}

scenario("a reload adds a bridge, which forwards a STAN channel", async (test) => {
  const { server: hub } = await test.server(["-js", "-sd", "hub", "-mqtt", "-1"], launch);
  const reader = await connectDevice(test, await mqttUrlOf(hub));
  await reader.client.subscribeAsync("#", { qos: 1 });
  const configure = (bridges: string) =>
    Deno.writeTextFileSync(`${test.folder}/edge.conf`, `mqtt { bridges { ${bridges} } }`);
  configure("");
  const { server, url } = await test.server(["-js", "-sd", "edge", "-c", "edge.conf"], launch);
  await (await test.client(url, "till")).publish("orders.new", "1");
  configure(`hub { url: "${await mqttUrlOf(hub)}", client_id: gw, prefix: "gw/", streams: ["orders.new"] }`);
  server.signal("SIGHUP");
  assert.deepEqual(await reader.take(1), ["gw/orders/new 1"]);
}, { ignore: Deno.build.os === "windows" });

scenario("an MQTT session gets its queue over WebSocket after a kill", async (test) => {
  const port = freePort();
  Deno.writeTextFileSync(`${test.folder}/ws.conf`, `websocket { listen: "127.0.0.1:${port}", no_tls: true }`);
  const args = ["-js", "-sd", "data", "-mqtt", "-1", "-c", "ws.conf"];
  const session = { clientId: "device", protocolVersion: 4, clean: false } as const;
  const { server } = await test.server(args, launch);
  const before = await connectDevice(test, await mqttUrlOf(server), session);
  await before.client.subscribeAsync("a", { qos: 1 });
  await before.client.endAsync();
  await (await connectDevice(test, await mqttUrlOf(server))).client.publishAsync("a", "kept", { qos: 1 });
  await server.kill();
  await test.server(args, launch);
  assert.deepEqual(await (await connectDevice(test, `ws://127.0.0.1:${port}/mqtt`, session)).take(1), ["a kept"]);
});
