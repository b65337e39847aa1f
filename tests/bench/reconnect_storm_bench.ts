/**
 * Persistent MQTT sessions with wills return to a restarted server with a quarter of a core: first 100 at a time, and then
 * all at once. Prints the server's CPU time for both, and fails after a refusal or above twice the time. Needs Linux and root.
 *
 *     deno run -A tests/bench/reconnect_storm_bench.ts [sessions] [plain|tls|bcrypt]
 */
import bcrypt from "bcryptjs";
import { generate } from "mqtt-packet";
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { cpSync } from "node:fs";
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import tls from "node:tls";
import { fileURLToPath } from "node:url";
import { freePort } from "../support/ports.ts";
import { smallHost } from "../support/processes/cpu_limit.ts";
import { serverCommand } from "../support/processes/server_process.ts";
import { Scenario } from "../support/scenario.ts";

/** The defaults of MQTT.js, in milliseconds. */
const CONNECT_TIMEOUT = 30_000, RECONNECT_PERIOD = 1_000;
const TICKS_PER_SECOND = 100;

const [sessions, login] = [Number(Deno.args[0] ?? 10_000), Deno.args[1] ?? "plain"];
const certificates = fileURLToPath(new URL("../support/certificates", import.meta.url));
const settings = new Map([
  ["plain", ""],
  ["tls", `tls { cert_file: "${certificates}/server.pem", key_file: "${certificates}/server.key" }`],
  ["bcrypt", `authorization { user: device, password: "${bcrypt.hashSync("secret", 8)}" }`],
]).get(login);
assert.ok(sessions > 0 && settings !== undefined, "usage: [sessions] [plain|tls|bcrypt]");
const address = { host: "127.0.0.1", port: freePort() };
const secureContext = tls.createSecureContext({ ca: Deno.readTextFileSync(`${certificates}/authority.pem`) });

/** Returns the CONNACK, or `undefined` if the connection closes first. An accepted connection ends with the server. */
function attempt(clientId: string): Promise<Buffer | undefined> {
  const socket = login === "tls"
    ? tls.connect({ ...address, secureContext, servername: "localhost" })
    : net.connect(address);
  const will = { topic: `status/${clientId}`, payload: Buffer.from("offline"), qos: 1, retain: true } as const;
  const user = login === "bcrypt" ? { username: "device", password: Buffer.from("secret") } : {};
  socket.write(generate({ cmd: "connect", clientId, clean: false, keepalive: 0, will, ...user }));
  const timer = setTimeout(() => socket.destroy(), CONNECT_TIMEOUT);
  return new Promise<Buffer | undefined>((resolve) => {
    socket.on("data", resolve).on("error", () => {}).on("close", () => resolve(undefined));
  }).finally(() => clearTimeout(timer));
}

function cpuSecondsOf(pid: number): number {
  const fields = Deno.readTextFileSync(`/proc/${pid}/stat`).replace(/^.*\) /, "").split(" ");
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

/** Starts the server, connects all sessions, kills it, and returns the CPU time since it was ready. */
async function round(fixture: Scenario, atOnce: number, isReturn: boolean): Promise<number> {
  const command = [...isReturn ? smallHost(fixture, 0.25) : [], ...serverCommand()];
  const store = isReturn ? `copy-${atOnce}` : "first";
  if (isReturn) cpSync(`${fixture.folder}/first`, `${fixture.folder}/${store}`, { recursive: true });
  const { server } = await fixture.server(["-c", "server.conf", "-js", "-sd", store], { command });
  const [began, before] = [performance.now(), cpuSecondsOf(server.pid)];
  let [next, retries] = [0, 0];
  await Promise.all(Array.from({ length: atOnce }, async () => {
    while (next < sessions) {
      const clientId = `device-${next++}`;
      let connack;
      while ((connack = await attempt(clientId)) === undefined) {
        assert.ok(server.running && ++retries < 20 * sessions, "the storm does not end");
        await sleep(RECONNECT_PERIOD);
      }
      assert.deepEqual([...connack], [0x20, 2, Number(isReturn), 0], `the CONNACK of ${clientId}`);
    }
  }));
  const [cpu, seconds] = [cpuSecondsOf(server.pid) - before, (performance.now() - began) / 1_000];
  if (isReturn) {
    console.log(`${atOnce} at a time: ${cpu.toFixed(1)} s of CPU in ${seconds.toFixed(0)} s, ${retries} retries`);
  }
  await server.kill();
  return cpu;
}

const fixture = new Scenario();
let ratio = Infinity;
try {
  const config = `mqtt { listen: "${address.host}:${address.port}"\n${settings} }`;
  Deno.writeTextFileSync(`${fixture.folder}/server.conf`, config);
  await round(fixture, 100, false);
  const paced = await round(fixture, 100, true);
  ratio = await round(fixture, sessions, true) / paced;
  console.log(`${sessions} sessions, ${login}: the storm takes ${ratio.toFixed(2)} times the CPU time`);
} finally {
  await fixture.end(ratio > 2);
}
Deno.exit(ratio > 2 ? 1 : 0);
