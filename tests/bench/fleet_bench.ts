/**
 * A hub of three nodes with simulated edge hosts and three real ones, all with TLS, a password and QoS 2. They connect at
 * once with backlogs, and the leader is killed halfway. Fails unless every reading is stored once. Needs Linux.
 *
 *     deno task bench fleet [simulated hosts] [readings of each]
 */
import assert from "node:assert/strict";
import { pbkdf2Sync } from "node:crypto";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import mqtt from "mqtt";
import { certificatePath } from "../support/certificates.ts";
import { eventually } from "../support/deadline.ts";
import { connectDevice } from "../support/mqtt/mqtt_clients.ts";
import { freePorts } from "../support/ports.ts";
import type { ServerProcess } from "../support/processes/server_process.ts";
import { Scenario } from "../support/scenario.ts";

const [simulated = 5_000, backlog = 20] = Deno.args.map(Number);
const [REAL, REAL_BACKLOG, PASSWORD] = [["real1", "real2", "real3"], 1_000, "secret"];
const names = [...Array.from({ length: simulated }, (_, i) => `gw${i}`), ...REAL];
const total = simulated * backlog + REAL.length * REAL_BACKLOG;
const nodes = ["a", "b", "c"].map((id) => {
  const [nats = 0, route = 0, secure = 0] = freePorts(3);
  return { id, nats, route, secure };
});
const fixture = new Scenario();
const save = (name: string, text: string) => Deno.writeTextFileSync(`${fixture.folder}/${name}`, text);
const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const seconds = (since: number) => `${((performance.now() - since) / 1_000).toFixed(1)} s`;

function startHub(): ServerProcess[] {
  const salt = crypto.getRandomValues(new Uint8Array(12));
  const hash = `$7$101$${salt.toBase64()}$${pbkdf2Sync(PASSWORD, salt, 101, 64, "sha512").toString("base64")}`;
  save("hosts.txt", names.map((name) => `${name}:${hash}\n`).join(""));
  save("access.txt", "pattern readwrite sites/%u/#\n");
  return nodes.map(({ id, nats, route, secure }) => {
    const others = nodes.filter((other) => other.id !== id);
    save(
      `${id}.conf`,
      `listen: "127.0.0.1:${nats}", authorization { users: [{ user: admin, password: ${PASSWORD} }] }
      cluster { name: hub, listen: "127.0.0.1:${route}", routes: [${
        others.map((o) => `"nats://127.0.0.1:${o.route}"`)
      }] }
      streaming { username: admin, password: ${PASSWORD}, cluster { node_id: ${id}, peers: [${
        others.map((o) => o.id)
      }] } }
      jetstream { store_dir: ${id}, streams { READINGS { subjects: ["sites.*.sensors.>"] } } }
      mqtt { tls_listen: "127.0.0.1:${secure}", password_file: "hosts.txt", acl_file: "access.txt"
        tls { cert_file: "${certificatePath("server.pem")}", key_file: "${certificatePath("server.key")}" }
        use_username_as_clientid: true, fleet { status: "sites/+/status" } }`,
    );
    return fixture.launch(["-c", `${id}.conf`]);
  });
}

async function startRealHost(name: string): Promise<void> {
  const [port = 0] = freePorts(1);
  save(
    `${name}.conf`,
    `listen: "127.0.0.1:-1", jetstream { store_dir: ${name} }, mqtt { listen: "127.0.0.1:${port}", bridges { hub {
      url: [${nodes.map(({ secure }) => `"mqtts://localhost:${secure}"`)}], user: ${name}, password: ${PASSWORD}
      tls { ca_file: "${certificatePath("authority.pem")}" }
      prefix: "sites/${name}/", status: "sites/${name}/status", out: "sensors/#" } } }`,
  );
  await fixture.launch(["-c", `${name}.conf`]).ready();
  const { client } = await connectDevice(fixture, `mqtt://127.0.0.1:${port}`);
  await Promise.all(
    Array.from({ length: REAL_BACKLOG }, (_, i) => client.publishAsync("sensors/a", `${i}`, { qos: 2 })),
  );
}

/** It does what a bridge does: a persistent session, a will, a status, a subscription, and then its backlog. */
function simulateHost(name: string, index: number, ca: string): void {
  const status = (online: boolean) => JSON.stringify({ version: 1, online, release: "simulated" });
  const servers = nodes.map((_, i) => ({ host: "localhost", port: nodes[(index + i) % nodes.length]!.secure }));
  const client = mqtt.connect({
    ...{ protocol: "mqtts", servers, ca, protocolVersion: 5, clientId: name, username: name, password: PASSWORD },
    ...{ clean: false, reconnectPeriod: 1_000 + index * 7 % 14_000, reconnectOnConnackError: true, keepalive: 60 },
    properties: { sessionExpiryInterval: 0xffff_ffff },
    will: { topic: `sites/${name}/status`, payload: status(false), qos: 1, retain: true },
  });
  fixture.finally(() => void client.end(true));
  client.on("error", () => {});
  client.on("connect", () => client.publish(`sites/${name}/status`, status(true), { qos: 1, retain: true }));
  client.once("connect", () => {
    client.subscribe(`sites/${name}/commands/#`, { qos: 2 });
    for (let i = 0; i < backlog; i++) client.publish(`sites/${name}/sensors/a`, `${i}`, { qos: 2 });
  });
}

function memoryOf(servers: readonly ServerProcess[]): number {
  const of = ({ pid }: ServerProcess) => /^RssAnon:\s*(\d+)/m.exec(Deno.readTextFileSync(`/proc/${pid}/status`))![1];
  return servers.reduce((sum, server) => sum + Number(of(server)), 0);
}

/** The probe has a process of its own, because the simulated hosts keep this one busy. It prints each round trip. */
function probe(port: number): () => Promise<number> {
  const script = `const c = await Deno.connect({ hostname: "127.0.0.1", port: ${port} }), b = new Uint8Array(4096);
    const ask = async (text) => { await c.write(new TextEncoder().encode(text));
      while (!new TextDecoder().decode(b.subarray(0, await c.read(b))).includes("PONG")); };
    await ask('CONNECT {"user":"admin","pass":"${PASSWORD}","verbose":false}\\r\\nPING\\r\\n');
    for (;;) { const at = performance.now(); await ask("PONG\\r\\nPING\\r\\n"); console.log(String(Math.round(performance.now() - at)));
      await new Promise((resolve) => setTimeout(resolve, 100)); }`;
  const child = new Deno.Command(Deno.execPath(), { args: ["eval", script], stdout: "piped" }).spawn();
  const output = new Response(child.stdout).text();
  return async () => (child.kill(), Math.max(...(await output).split("\n").map(Number)));
}

async function assertStoredOnce(admin: NatsConnection): Promise<void> {
  const next = new Map<string, number>();
  const messages = await (await jetstream(admin).consumers.get("READINGS")).consume();
  for await (const { subject, data, info } of messages) {
    assert.equal(Number(new TextDecoder().decode(data)), next.get(subject) ?? 0, subject);
    next.set(subject, (next.get(subject) ?? 0) + 1);
    if (info.pending === 0) break;
  }
  assert.equal(next.values().reduce((sum, count) => sum + count), total);
}

async function run(): Promise<void> {
  const servers = startHub();
  const leads = ({ lines }: ServerProcess) => lines.some((line) => line.endsWith("finished leader promotion actions"));
  const leader = await eventually(() => servers.find(leads), "a leader");
  const survivors = servers.filter((server) => server !== leader);
  const ports = survivors.map((server) => nodes[servers.indexOf(server)]!.nats);
  await using admin = await connect({ servers: `127.0.0.1:${ports[0]}`, user: "admin", pass: PASSWORD });
  const { streams } = await jetstreamManager(admin, { checkAPI: false, timeout: 10_000 });
  const stored = () => streams.info("READINGS").then(({ state }) => state.messages, () => -1);
  const untilStored = async (count: number) => {
    while (await stored() < count) await pause(200);
  };
  await untilStored(0);
  const [before, probes] = [memoryOf(survivors), ports.map(probe)];
  const began = performance.now();
  const real = Promise.all(REAL.map(startRealHost));
  const ca = Deno.readTextFileSync(certificatePath("authority.pem"));
  names.slice(0, simulated).forEach((name, i) => simulateHost(name, i, ca));
  await untilStored(total / 2);
  await leader.kill();
  console.log(`The leader is killed after ${seconds(began)}`);
  await Promise.all([real, untilStored(total)]);
  console.log(`${total} readings of ${names.length} hosts are stored after ${seconds(began)}`);
  const ask = (command: string) => admin.request(`_STAN.admin.test-cluster.${command}`, "{}", { timeout: 60_000 });

  fixture.launch(leader.args);
  await pause(30_000);
  const asked = performance.now();
  const { findings } = (await ask("doctor.info")).json<{ findings: unknown[] }>();
  console.log(`doctor answers in ${seconds(asked)}: ${JSON.stringify(findings).slice(0, 600)}`);
  console.log(`The slowest ping of another client: ${Math.max(...await Promise.all(probes.map((end) => end())))} ms`);
  console.log(
    `Memory per host, of both surviving nodes: ${((memoryOf(survivors) - before) / names.length).toFixed(0)} kB`,
  );
  await assertStoredOnce(admin);
  console.log("Every reading is stored once, and in order");
}

await run().finally(() => fixture.end(false));
Deno.exit(0);
