/**
 * An MQTT bridge with TLS and QoS 2, beside Mosquitto's, with this server as the hub and a round trip of 300 ms: the idle
 * traffic, and a backlog of readings of 64 B. Then a backlog on a host with 128 MB, and its restart. Needs Linux and
 * Mosquitto; the memory limit needs root.
 *
 *     deno task bench bridge [readings to drain] [readings to queue, or 0] [idle seconds]
 */
import { certificatePath } from "../support/certificates.ts";
import { eventually } from "../support/deadline.ts";
import { connectDevice, type Device } from "../support/mqtt/mqtt_clients.ts";
import { freePorts } from "../support/ports.ts";
import { canLimitMemory, limited, removeGroupOf } from "../support/processes/control_group.ts";
import { findProgram } from "../support/processes/programs.ts";
import { serverCommand, type ServerProcess } from "../support/processes/server_process.ts";
import { Scenario } from "../support/scenario.ts";
import { writeWhole } from "../support/whole_write.ts";

const [drained = 20_000, queued = 2_000_000, idleSeconds = 125] = Deno.args.map(Number);
const mosquitto = findProgram("mosquitto");
const ONE_WAY_MS = 150;
/** The TCP and IP headers of a segment and of its ack. */
const SEGMENT_BYTES = 2 * 52;
const READING = "r".repeat(64);
const [TOPIC, BATCH] = ["sensors/pump/bar", 500];

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** Delays both directions, and counts what passes. */
class SlowLine {
  isUp = false;
  bytes = 0;
  segments = 0;
  readonly #listener: Deno.TcpListener;

  constructor(port: number, target: number) {
    this.#listener = Deno.listen({ hostname: "127.0.0.1", port });
    this.#accept(target).catch(() => {});
  }

  close(): void {
    this.#listener.close();
  }

  async #accept(port: number): Promise<void> {
    for await (const near of this.#listener) {
      if (!this.isUp) near.close();
      else {
        const far = await Deno.connect({ hostname: "127.0.0.1", port });
        for (const each of [near, far]) each.setNoDelay(true);
        void Promise.allSettled([this.#pass(near, far), this.#pass(far, near)]);
      }
    }
  }

  async #pass(from: Deno.Conn, to: Deno.Conn): Promise<void> {
    let written: Promise<unknown> = Promise.resolve();
    for await (const chunk of from.readable) {
      this.bytes += chunk.length;
      this.segments++;
      written = Promise.all([written, pause(ONE_WAY_MS)]).then(() => writeWhole(to, chunk)).catch(() => {});
    }
    await written;
    to.close();
  }
}

function connect(fixture: Scenario, port: number): Promise<Device> {
  return eventually(() => connectDevice(fixture, `mqtt://127.0.0.1:${port}`).catch(() => undefined), `port ${port}`);
}

/** Returns how many readings were accepted before the first refusal. */
async function fill({ client }: Device, count: number): Promise<number> {
  for (let accepted = 0; accepted < count; accepted += BATCH) {
    const batch = Array.from({ length: BATCH }, () => client.publishAsync(TOPIC, READING, { qos: 1 }));
    const taken = (await Promise.allSettled(batch)).filter(({ status }) => status === "fulfilled").length;
    if (taken < BATCH) return accepted + taken;
  }
  return Math.ceil(count / BATCH) * BATCH;
}

function writtenBy({ pid }: ServerProcess): number {
  return Number(/^write_bytes: (\d+)/m.exec(Deno.readTextFileSync(`/proc/${pid}/io`))![1]);
}

function cpuMsOf({ pid }: ServerProcess): number {
  const [user, system] = Deno.readTextFileSync(`/proc/${pid}/stat`).split(") ")[1]!.split(" ").slice(11, 13);
  return 10 * (Number(user) + Number(system));
}

function ownConfig(port: number, remote: number, more = ""): string {
  const tls = `tls { ca_file: "${certificatePath("authority.pem")}" }`;
  return `listen: "127.0.0.1:-1", jetstream { store_dir: edge }, mqtt { listen: "127.0.0.1:${port}"
    bridges { hub { url: "mqtts://localhost:${remote}", ${tls}, client_id: gw, prefix: "gw/", out: "sensors/#" ${more} } } }`;
}

/** With MQTT 5, the bridge of Mosquitto 2.0.11 exceeds the hub's Receive Maximum, and is disconnected. */
function mosquittoConfig(port: number, remote: number): string {
  return `listener ${port} 127.0.0.1\nallow_anonymous true\nuser root\npersistence true\nmax_queued_messages 0
max_inflight_messages 1024\nset_tcp_nodelay true\nconnection hub\naddress localhost:${remote}\nremote_clientid gw
bridge_cafile ${certificatePath("authority.pem")}\nbridge_protocol_version mqttv311\ncleansession false
notifications false\nrestart_timeout 1\ntopic sensors/# out 2 "" gw/\n`;
}

async function drain(fixture: Scenario, isOurs: boolean): Promise<string> {
  const [local = 0, near = 0, secure = 0, plain = 0] = freePorts(4);
  const tls = `tls { cert_file: "${certificatePath("server.pem")}", key_file: "${certificatePath("server.key")}" }`;
  Deno.writeTextFileSync(
    `${fixture.folder}/hub.conf`,
    `listen: "127.0.0.1:-1", jetstream { store_dir: hub, streams { ALL { subjects: ["gw.>"] } } }
    mqtt { listen: "127.0.0.1:${plain}", tls_listen: "127.0.0.1:${secure}", ${tls} }`,
  );
  Deno.writeTextFileSync(`${fixture.folder}/edge.conf`, (isOurs ? ownConfig : mosquittoConfig)(local, near));
  const line = new SlowLine(near, secure);
  fixture.finally(() => line.close());
  await fixture.launch(["-c", "hub.conf"]).ready();
  const edge = fixture.launch(["-c", "edge.conf"], isOurs ? {} : { command: [mosquitto!] });
  const [reader, device] = [await connect(fixture, plain), await connect(fixture, local)];
  await reader.client.subscribeAsync("gw/#");
  const writtenBefore = writtenBy(edge);
  const count = await fill(device, drained);
  const [writtenFull, cpuBefore] = [writtenBy(edge), cpuMsOf(edge)];
  line.isUp = true;
  while (reader.inbox.length === 0) await pause(5);
  const began = performance.now();
  let slowest = 0;
  for (; reader.inbox.length < count; await pause(200)) {
    const asked = performance.now();
    await device.client.publishAsync("local", "x", { qos: 1, retain: true });
    slowest = Math.max(slowest, performance.now() - asked);
  }
  const rate = count / (performance.now() - began) * 1_000;
  const cpu = (cpuMsOf(edge) - cpuBefore) / count * 1_000;
  await pause(3_000);
  const [onLine, toQueue, toDrain] = [line.bytes, writtenFull - writtenBefore, writtenBy(edge) - writtenFull].map((
    bytes,
  ) => (bytes / count).toFixed(0));
  line.bytes = line.segments = 0;
  await pause(1_000 * idleSeconds);
  const idle = (line.bytes + line.segments * SEGMENT_BYTES) / idleSeconds;
  return `${rate.toFixed(0)} messages/s, the slowest local ack ${slowest.toFixed(0)} ms; per message ` +
    `${cpu.toFixed(0)} µs of CPU, ${onLine} B on the line without TCP, ${toQueue} B on flash to queue it and ` +
    `${toDrain} B to drain it; idle ${idle.toFixed(1)} B/s; ${reader.inbox.length - count} duplicates`;
}

async function hold(fixture: Scenario, qos: number): Promise<string> {
  const [local = 0, nobody = 0] = freePorts(2);
  Deno.writeTextFileSync(`${fixture.folder}/edge.conf`, ownConfig(local, nobody, `, qos: ${qos}`));
  const start = () => {
    const command = limited(serverCommand(), 128 * 1024 * 1024);
    const edge = fixture.launch(["-c", "edge.conf"], { command, env: { DENO_USE_CGROUPS: "1" } });
    fixture.finally(() => removeGroupOf(edge.pid));
    return edge;
  };
  const first = start();
  const count = await fill(await connect(fixture, local), queued);
  await first.kill();
  const began = performance.now();
  const second = start();
  while (second.running && !second.lines.some((line) => line.includes("cannot connect"))) await pause(100);
  const outcome = second.running
    ? `a restart takes ${((performance.now() - began) / 1_000).toFixed(1)} s`
    : "no restart";
  return `${count} of ${queued} readings are queued; ${outcome}`;
}

async function report(name: string, measure: (fixture: Scenario) => Promise<string>): Promise<void> {
  const fixture = new Scenario();
  console.log(`${name}: ${await measure(fixture).finally(() => fixture.end(false))}`);
}

await report("This server", (fixture) => drain(fixture, true));
if (mosquitto !== undefined) await report("Mosquitto", (fixture) => drain(fixture, false));
for (const qos of canLimitMemory && queued > 0 ? [2, 1] : []) {
  await report(`128 MB, qos ${qos}`, (fixture) => hold(fixture, qos));
}
