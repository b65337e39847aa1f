/** A bridge on real sockets: each transport, and real remotes with an outage and a kill. */
import assert from "node:assert/strict";
import { createServer } from "node:tls";
import { certificatePath } from "../support/certificates.ts";
import { eventually } from "../support/deadline.ts";
import { connectDevice, mqttUrlOf } from "../support/mqtt/mqtt_clients.ts";
import { freePort, freePorts } from "../support/ports.ts";
import { HttpProxy } from "../support/processes/http_proxy.ts";
import { findProgram } from "../support/processes/programs.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import { serverInProcess } from "../support/server_in_process.ts";

const mosquitto = findProgram("mosquitto", { remedy: "install Debian's package mosquitto" });
// QoS 2 needs nats-server 2.10, and a distribution can have an older one.
const natsServer = Deno.env.get("NATS_ORACLE") ?? findProgram("nats-server", { variable: "NATS_SERVER" });
const COUNT = 300;
const FILTERS = 'client_id: gw, prefix: "gw/", out: "sensors/#", in: "commands/#"';
const ANY_PORT = 'listen: "127.0.0.1:-1"';

interface Remote {
  readonly command: string | undefined;
  /** What the bridge logs, and the settings that it needs for QoS 2. */
  readonly terms: RegExp;
  readonly settings?: string;
  /** A kill of the edge host can repeat the readings in flight: see the limits in docs/bridges.md. */
  readonly mayRepeat?: boolean;
  config(port: number): string;
}

const ofNats = (port: number) =>
  `server_name: hub, listen: "127.0.0.1:-1", jetstream { store_dir: hub }, mqtt { listen: "127.0.0.1:${port}" }`;

const REMOTES: Readonly<Record<string, Remote>> = {
  "this server": { command: "", terms: /MQTT 5 and QoS 2/, config: ofNats },
  "Mosquitto": {
    command: mosquitto,
    terms: /MQTT 5 and QoS 2/,
    // Started as root, Mosquitto would change to a user who cannot write the folder.
    config: (port) =>
      `listener ${port} 127.0.0.1\nallow_anonymous true\npersistence true\nuser root\nset_tcp_nodelay true\n`,
  },
  "nats-server": {
    command: natsServer,
    terms: /MQTT 3.1.1 and QoS 2/,
    settings: "qos: 2",
    mayRepeat: true,
    config: ofNats,
  },
};

const numbered = (topic: string) => Array.from({ length: COUNT }, (_, i) => `${topic} ${i}`);

async function publishAll(fixture: Scenario, url: string, texts: readonly string[]): Promise<void> {
  const { client } = await connectDevice(fixture, url, { protocolVersion: 4 });
  for (const text of texts) await client.publishAsync(...text.split(" ") as [string, string], { qos: 2 });
  await client.endAsync();
}

for (const [name, { command, terms, settings = "", mayRepeat, config }] of Object.entries(REMOTES)) {
  scenario(
    `a bridge to ${name} carries each message ${mayRepeat ? "in order" : "once"}, through an outage and a kill`,
    async (fixture) => {
      const port = freePort(), remoteUrl = `mqtt://127.0.0.1:${port}`;
      await using line = new HttpProxy();
      const bridge = `url: "${remoteUrl}", proxy { url: "${line.url}" }, ${FILTERS}\n${settings}`;
      Deno.writeTextFileSync(`${fixture.folder}/hub.conf`, config(port));
      Deno.writeTextFileSync(
        `${fixture.folder}/edge.conf`,
        `${ANY_PORT}, jetstream { store_dir: edge }, mqtt { ${ANY_PORT}, bridges { hub { ${bridge} } } }`,
      );
      const session = { protocolVersion: 4, clean: false } as const;
      const connectReader = () =>
        eventually(
          () => connectDevice(fixture, remoteUrl, { ...session, clientId: "reader" }).catch(() => undefined),
          name,
        );
      const startRemote = () => fixture.launch(["-c", "hub.conf"], command ? { command: [command] } : {});
      const startEdge = () => fixture.launch(["-c", "edge.conf"]).ready();
      const remote = startRemote();
      const first = await connectReader();
      await first.client.subscribeAsync("gw/sensors/#", { qos: 2 });
      let edge = await startEdge();
      await edge.line(terms);
      const door = await connectDevice(fixture, await mqttUrlOf(edge), { ...session, clientId: "door" });
      await door.client.subscribeAsync("commands/door", { qos: 2 });
      // A command that crosses shows that the bridge has subscribed.
      await door.client.subscribeAsync("commands/probe", { qos: 0 });
      await eventually(() => (first.client.publish("gw/commands/probe", ""), door.inbox[0]), "the subscription");
      await Promise.all([door.client.endAsync(), first.client.endAsync()]);

      line.refuses = true;
      line.cut();
      await publishAll(fixture, await mqttUrlOf(edge), numbered("sensors/pump"));
      await publishAll(fixture, remoteUrl, numbered("gw/commands/door"));
      await edge.kill();
      await remote.terminate();
      startRemote();
      const reader = await connectReader();
      line.refuses = false;
      edge = await startEdge();
      const early = await reader.take(COUNT / 10);
      await edge.kill();
      edge = await startEdge();
      const readings = [...early];
      const takeUpTo = async (count: number) => {
        while (readings.length < count) {
          readings.push(...(await reader.take(1)).filter((each) => !mayRepeat || !readings.includes(each)));
        }
        return readings;
      };
      assert.deepEqual(await takeUpTo(COUNT), numbered("gw/sensors/pump"));
      const back = await connectDevice(fixture, await mqttUrlOf(edge), { ...session, clientId: "door" });
      assert.deepEqual(await back.take(COUNT), numbered("commands/door"));
      await publishAll(fixture, await mqttUrlOf(edge), ["sensors/pump last"]);
      assert.equal((await takeUpTo(COUNT + 1)).at(-1), "gw/sensors/pump last");
    },
    { ignore: command === undefined },
  );
}

const files = (name: string) =>
  `cert_file: "${certificatePath(`${name}.pem`)}", key_file: "${certificatePath(`${name}.key`)}"`;
const AUTHORITY = `ca_file: "${certificatePath("authority.pem")}"`;

scenario("a bridge uses TLS with a certificate, WebSocket, a proxy and its next URL", async (fixture) => {
  const [secure, web, closed] = freePorts(3);
  const tls = `tls { ${files("server")}, ${AUTHORITY}, verify: true }`;
  const { server: hub } = await serverInProcess(
    fixture,
    `mqtt { ${ANY_PORT}, tls_listen: "127.0.0.1:${secure}", ${tls} }, websocket { listen: "127.0.0.1:${web}", ${tls} }`,
    "hub",
  );
  await using proxy = new HttpProxy("site:secret");
  const own = `tls { ${files("client")}, ${AUTHORITY} }`;
  const bridges = Object.entries({
    tls: `url: ["mqtts://localhost:${closed}", "mqtts://localhost:${secure}"], ${own}`,
    web: `url: "wss://localhost:${web}", ${own}, proxy { url: "${proxy.url}", username: site, password: secret }`,
    untrusting: `url: "mqtts://localhost:${secure}", tls { ${files("client")} }`,
  }).map(([name, settings]) => `${name} { ${settings}, client_id: ${name}, prefix: "${name}/", out: "#" }`);
  const reader = await connectDevice(fixture, hub.mqttUrl);
  await reader.client.subscribeAsync("#", { qos: 1 });
  const { server, log } = await serverInProcess(fixture, `mqtt { ${ANY_PORT}, bridges { ${bridges} } }`);
  const large = "x".repeat(200_000);
  await publishAll(fixture, server.mqttUrl, [`a ${large}`]);
  assert.deepEqual((await reader.take(2)).sort(), [`tls/a ${large}`, `web/a ${large}`]);
  assert.deepEqual(proxy.targets, [`localhost:${web}`]);
  await eventually(() => log.lines.find((line) => /"untrusting": cannot connect.*certificate/.test(line)), "a refusal");
});

scenario("a bridge offers its ALPN protocol", async (fixture) => {
  const [cert, key] = ["server.pem", "server.key"].map((name) => Deno.readTextFileSync(certificatePath(name)));
  const chosen = Promise.withResolvers<unknown>(), port = freePort();
  const remote = createServer({ cert, key, ALPNProtocols: ["x-mqtt"] }, (socket) => {
    chosen.resolve(socket.alpnProtocol);
    socket.destroy();
  }).listen(port, "127.0.0.1");
  fixture.finally(() => remote.close());
  const bridge = `url: "mqtts://localhost:${port}", tls { ${AUTHORITY}, alpn: "x-mqtt" }, ${FILTERS}`;
  await serverInProcess(fixture, `mqtt { bridges { hub { ${bridge} } } }`);
  assert.equal(await chosen.promise, "x-mqtt");
});
