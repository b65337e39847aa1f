/**
 * Measures the import of a large store that a real nats-server wrote, and compares both servers through a client:
 *
 *     deno run -A tests/interop/nats_import_bench.ts NATS_SERVER [--size BYTES] [--total MB] [--subjects COUNT]
 *       [--compress] [--cipher aes|chacha] [--kill]
 *
 * The store has one stream and an object of 100 MB. Where the process may create cgroups, the server runs within 128 MB.
 * `--kill` sends it SIGKILL during the first attempt. `STREAMING_SERVER` names a binary to run in place of the sources.
 */
import assert from "node:assert/strict";
import { createHash, randomFillSync } from "node:crypto";
import { parseArgs } from "node:util";
import { Objm } from "@nats-io/obj";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { canLimitMemory, limited, removeGroupOf } from "../support/processes/control_group.ts";
import { eventually } from "../support/deadline.ts";
import { api } from "../support/jetstream/jetstream_dump.ts";
import { freePort } from "../support/ports.ts";
import { serverCommand, ServerProcess } from "../support/processes/server_process.ts";

const MB = 1024 * 1024;
const OBJECT_BYTES = 100 * MB;
const SAMPLES = 300;
const { values: options, positionals: [natsServer] } = parseArgs({
  args: Deno.args,
  allowPositionals: true,
  options: {
    size: { type: "string", default: "1000" },
    total: { type: "string", default: "1024" },
    subjects: { type: "string", default: "100" },
    compress: { type: "boolean" },
    cipher: { type: "string" },
    kill: { type: "boolean" },
  },
});

async function fill(nc: NatsConnection): Promise<void> {
  const [size, subjects] = [Number(options.size), Number(options.subjects)];
  const config = { name: "BIG", subjects: [subjects === 1 ? "big.0" : "big.*"] };
  await api(nc, "STREAM.CREATE.BIG", { ...config, ...(options.compress ? { compression: "s2" } : {}) });
  // nats-server counts 30 bytes and the subject for each message.
  const count = Math.ceil((Number(options.total) * MB - OBJECT_BYTES) / (size + 36));
  const window = Math.ceil(2 * MB / (size + 1_000));
  const payload = new Uint8Array(size);
  for (let i = 1; i <= count; i++) {
    new DataView(payload.buffer).setUint32(0, i);
    if (i % window === 0 || i === count) await nc.request(`big.${i % subjects}`, payload.slice(), { timeout: 60_000 });
    else nc.publish(`big.${i % subjects}`, payload.slice());
  }
  await (await new Objm(nc).create("files")).putBlob({ name: "large" }, randomFillSync(new Uint8Array(OBJECT_BYTES)));
}

/** Returns each stream's state, and a digest of evenly spaced messages and of the object. */
async function summaryOf(nc: NatsConnection): Promise<unknown[]> {
  const hash = createHash("sha256");
  const states = [];
  for (const name of ["BIG", "OBJ_files"]) {
    const { messages, first_seq: first, last_seq: last } = (await api(nc, `STREAM.INFO.${name}`)).state;
    states.push({ name, messages, first, last });
    for (let i = 0; i <= SAMPLES; i++) {
      const seq = first + Math.floor((last - first) * i / SAMPLES);
      const { time, subject, hdrs, data } = (await api(nc, `STREAM.MSG.GET.${name}`, { seq })).message;
      hash.update([time, subject, hdrs, data].join());
    }
  }
  for await (const chunk of (await (await new Objm(nc).open("files")).get("large"))!.data) hash.update(chunk);
  return [...states, hash.digest("hex")];
}

async function withClient<T>(port: number, use: (nc: NatsConnection) => Promise<T>): Promise<T> {
  await using nc = await eventually(() => connect({ port }).catch(() => undefined), "a connection");
  return await use(nc);
}

const directory = Deno.makeTempDirSync({ prefix: "import-bench-" });
const port = freePort();
const args = ["-c", `${directory}/nats.conf`, "-a", "127.0.0.1", "-p", String(port)];
const key = options.cipher === undefined ? "" : `, key: secret, cipher: ${options.cipher}`;
Deno.writeTextFileSync(`${directory}/nats.conf`, `jetstream { store_dir: "${directory}"${key} }`);
const servers = [new ServerProcess(args, { command: [natsServer!] })];
try {
  const expected = await withClient(port, (nc) => fill(nc).then(() => summaryOf(nc)));
  await servers[0]!.terminate("SIGINT");
  const command = canLimitMemory ? limited(serverCommand(), 128 * MB) : serverCommand();
  const start = () => servers[servers.push(new ServerProcess(args, { command })) - 1]!;
  if (options.kill) {
    const first = start();
    await first.line(/import: loaded/);
    await first.kill();
  }
  const began = performance.now();
  const server = start();
  let peak = 0;
  const procFile = (name: string) => Deno.readTextFileSync(`/proc/${server.pid}/${name}`);
  while (!server.lines.some((line) => line.includes("import: finished"))) {
    assert.ok(server.running, server.tail());
    peak = Math.max(peak, Number(/RssAnon:\s*(\d+)/.exec(procFile("status"))?.[1] ?? 0) * 1024);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  const [user = 0, system = 0] = procFile("stat").split(") ")[1]!.split(" ").slice(11, 13).map(Number);
  console.log(
    `imported in ${((performance.now() - began) / 1_000).toFixed(1)} s with ${(user + system) / 100} s of CPU and ` +
      `${Math.round(peak / MB)} MB of anonymous memory, ${canLimitMemory ? "within 128 MB" : "without a limit"}`,
  );
  assert.deepEqual(await withClient(port, summaryOf), expected);
  console.log("both servers have", JSON.stringify(expected));
} finally {
  for (const server of servers) await server.kill().then(() => removeGroupOf(server.pid));
  Deno.removeSync(directory, { recursive: true });
}
