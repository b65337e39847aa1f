/**
 * MQTT 3.1.1 with 128 B messages, side by side: QoS 1 to a persistent session beside nats-server with
 * `sync_interval: always`, QoS 0 and TLS beside Mosquitto, and 10,000 persistent sessions. Each figure is the median of the rounds,
 * on a new server. Needs Linux, Go, Mosquitto, and a nats-server in `NATS_SERVER` or on PATH.
 *
 *     deno run -A tests/bench/mqtt_bench.ts [part of a row's name] [rounds]
 */
import { fileURLToPath } from "node:url";
import { authority, certificatePath } from "../support/certificates.ts";
import { eventually } from "../support/deadline.ts";
import { connectDevice, startMosquitto } from "../support/mqtt/mqtt_clients.ts";
import { freePorts } from "../support/ports.ts";
import { findProgram } from "../support/processes/programs.ts";
import { Scenario } from "../support/scenario.ts";
import { medianWithRange } from "./comparison.ts";
import { canLimitMemory, limited, removeGroupOf } from "../support/processes/control_group.ts";
import { serverCommand } from "../support/processes/server_process.ts";

const [part = "", rounds = "3"] = Deno.args;
const go = findProgram("go", { remedy: "install Go to build the client" });
const natsServer = findProgram("nats-server", { variable: "NATS_SERVER" });
const mosquitto = findProgram("mosquitto");
/** The server returns its garbage during the first pause. The second is measured. */
const [SETTLING_SECONDS, IDLE_SECONDS] = [90, 20];
/** For the sessions, where this process may set one. */
const MEMORY_LIMIT = 256 * 1024 * 1024;

type Broker = "ours" | "nats-server" | "Mosquitto";
type Row = readonly [name: string, peer: Broker, nodes: number, args: string];

const ROWS: readonly Row[] = [
  ...[1, 3].flatMap((nodes): Row[] => [
    [`QoS 1, one at a time, ${nodes} nodes`, "nats-server", nodes, ""],
    [`QoS 1, 100 in flight, ${nodes} nodes`, "nats-server", nodes, "-window 100"],
    [`QoS 1, 30 publishers, ${nodes} nodes`, "nats-server", nodes, "-publishers 30"],
  ]),
  ["QoS 0, one subscriber", "Mosquitto", 1, "-qos 0"],
  ["QoS 0, ten subscribers", "Mosquitto", 1, "-qos 0 -subscribers 10"],
  ["TLS, QoS 0, one subscriber", "Mosquitto", 1, "-qos 0"],
  ["TLS, QoS 0, ten subscribers", "Mosquitto", 1, "-qos 0 -subscribers 10"],
  ["TLS, QoS 1, 100 in flight", "Mosquitto", 1, "-window 100"],
  ["TLS, QoS 1, 30 publishers", "Mosquitto", 1, "-publishers 30"],
  ["10,000 sessions", "nats-server", 1, "-sessions 10000"],
];

/** Returns the MQTT ports, once each accepts a client. */
async function start(fixture: Scenario, broker: Broker, [name, , nodes, args]: Row): Promise<number[]> {
  const [isSecure, isLimited] = [name.startsWith("TLS"), args.includes("-sessions")];
  const [certificate, key] = [certificatePath("server.pem"), certificatePath("server.key")];
  if (broker === "Mosquitto") {
    // Started as root, Mosquitto would change to a user who cannot read the key.
    const files = isSecure ? `certfile ${certificate}\nkeyfile ${key}\nuser root\n` : "";
    return [await startMosquitto(fixture, mosquitto!, `${files}max_queued_messages 0\nset_tcp_nodelay ${isSecure}`)];
  }
  const tls = isSecure ? `, tls { cert_file: "${certificate}", key_file: "${key}" }` : "";
  const [ports, routes] = [freePorts(nodes), freePorts(nodes)];
  ports.forEach((port, i) => {
    const isOurs = broker === "ours";
    const peers = ports.map((_, other) => `n${other}`).toSpliced(i, 1);
    const cluster = nodes === 1 ? "" : `
      cluster { name: bench, listen: "127.0.0.1:${routes[i]}", routes: [${
      routes.map((each) => `"nats://127.0.0.1:${each}"`)
    }] }
      ${isOurs ? `streaming { cluster { node_id: n${i}, peers: [${peers}] } }` : ""}`;
    Deno.writeTextFileSync(
      `${fixture.folder}/${i}.conf`,
      `server_name: n${i}, listen: "127.0.0.1:-1", mqtt { listen: "127.0.0.1:${port}"${tls} }
      jetstream { store_dir: "data${i}"${
        isOurs ? "" : ", sync_interval: always, limits { default_max_consumers: -1 }"
      } }${cluster}`,
    );
    const ours = isLimited && canLimitMemory ? limited(serverCommand(), MEMORY_LIMIT) : serverCommand();
    // The binary and the npm command set this variable themselves.
    const options = { command: isOurs ? ours : [natsServer!], env: { DENO_USE_CGROUPS: "1" } };
    const { pid } = fixture.launch(["-c", `${i}.conf`], options);
    fixture.finally(() => removeGroupOf(pid));
  });
  for (const port of ports) {
    const connect = () =>
      connectDevice(fixture, `${isSecure ? "mqtts" : "mqtt"}://127.0.0.1:${port}`, {
        protocolVersion: 4,
        ca: authority,
      }).catch(() => undefined);
    await (await eventually(connect, `${broker} on port ${port}`)).client.endAsync();
  }
  return ports;
}

/** Returns the resident megabytes and the CPU milliseconds of a process. */
function usageOf(pid: number): [memory: number, peak: number, cpu: number] {
  const status = Deno.readTextFileSync(`/proc/${pid}/status`);
  const megabytes = (name: string) => Number(new RegExp(`${name}:\\s+(\\d+)`).exec(status)![1]) / 1_024;
  const [user, system] = Deno.readTextFileSync(`/proc/${pid}/stat`).split(") ")[1]!.split(" ").slice(11, 13);
  return [megabytes("VmRSS"), megabytes("VmHWM"), 10 * (Number(user) + Number(system))];
}

async function measure(client: string, broker: Broker, row: Row): Promise<Record<string, number>> {
  const [name, , , args] = row;
  const trust = name.startsWith("TLS") ? ["-authority", certificatePath("authority.pem")] : [];
  const fixture = new Scenario();
  try {
    const servers = (await start(fixture, broker, row)).map((port) => `127.0.0.1:${port}`)
      .join();
    const load = fixture.launch(["-servers", servers, ...trust, ...args.split(" ").filter(Boolean)], {
      command: [client],
    });
    const [, what, value] = await load.line(/^(messages per second|reconnected in):? (\S+)$/);
    if (what !== "reconnected in") return { "messages/s": Number(value) };
    const idle = (seconds: number) => new Promise((resolve) => setTimeout(resolve, seconds * 1_000));
    const { pid } = fixture.servers[0]!;
    const before = await idle(SETTLING_SECONDS).then(() => usageOf(pid)[2]);
    const [memory, peak, after] = await idle(IDLE_SECONDS).then(() => usageOf(pid));
    const cpu = (after - before) / IDLE_SECONDS;
    return {
      "ms to reconnect": 1_000 * Number(value),
      "MB resident": memory,
      "MB at most": peak,
      "idle CPU ms/s": cpu,
    };
  } finally {
    await fixture.end(false);
  }
}

if (go !== undefined && natsServer !== undefined && mosquitto !== undefined) {
  const client = `${Deno.makeTempDirSync()}/load`;
  const cwd = fileURLToPath(new URL("mqtt", import.meta.url));
  if (!(await new Deno.Command(go, { args: ["build", "-o", client], cwd }).spawn().status).success) Deno.exit(1);
  for (const row of ROWS.filter(([name]) => name.includes(part))) {
    const [name, peer] = row;
    const results: [Record<string, number>, Record<string, number>][] = [];
    while (results.length < Number(rounds)) {
      results.push([await measure(client, "ours", row), await measure(client, peer, row)]);
    }
    for (const unit of Object.keys(results[0]![0])) {
      const pairs = results.map(([ours, theirs]) => [ours[unit] ?? NaN, theirs[unit] ?? NaN] as const);
      const [ours, theirs] = ([0, 1] as const).map((side) => medianWithRange(pairs.map((pair) => pair[side])));
      const ratio = medianWithRange(pairs.map(([ours, theirs]) => ours / theirs));
      console.log(`${name}: ${ours} ${unit}, ${peer} ${theirs}, ratio ${ratio}`);
    }
  }
  Deno.removeSync(client.slice(0, client.lastIndexOf("/")), { recursive: true });
}
