/**
 * Measures the throughput from a leaf node to its hub and back, and each server's CPU time per message, for a pair of
 * our servers and a pair of nats-servers.
 *
 *     deno run -A tests/bench/leaf_bench.ts [rounds] [messages] [size]
 */
import { fileURLToPath } from "node:url";
import { natsServerPath, startNatsServer } from "../support/processes/nats_server.ts";
import { freePort } from "../support/ports.ts";

const [rounds = 3, count = 1_000_000, size = 128] = Deno.args.map(Number);

interface Server {
  readonly port: number;
  readonly pid: number;
}

interface Pair {
  readonly name: string;
  readonly hub: Server;
  readonly leaf: Server;
  stop(): Promise<void>;
}

interface Result {
  readonly perSecond: number;
  /** Microseconds per message. */
  readonly hub: number;
  readonly leaf: number;
}

class Running {
  readonly process: Deno.ChildProcess;
  readonly #reader: ReadableStreamDefaultReader<string>;
  #rest = "";

  constructor(file: string, args: readonly (string | number)[]) {
    const path = fileURLToPath(new URL(file, import.meta.url));
    this.process = new Deno.Command(Deno.execPath(), {
      ...{ args: ["run", "-A", "--no-check", path, ...args.map(String)], stdin: "piped", stdout: "piped" },
    }).spawn();
    this.#reader = this.process.stdout.pipeThrough(new TextDecoderStream()).getReader();
  }

  /** The next line that it prints. */
  async line(): Promise<string> {
    while (!this.#rest.includes("\n")) {
      const { value, done } = await this.#reader.read();
      if (done) throw new Error("the process ended early");
      this.#rest += value;
    }
    const [line = "", ...rest] = this.#rest.split("\n");
    this.#rest = rest.join("\n");
    return line;
  }

  async stop(): Promise<void> {
    try {
      this.process.kill("SIGKILL");
    } catch {
      // The process has already exited.
    }
    await this.process.status;
  }
}

async function startOurs(): Promise<Pair> {
  const hub = new Running("embedded_nats_process.ts", ["hub"]);
  const [port = 0, leafPort = 0] = (await hub.line()).split(" ").map(Number);
  const leaf = new Running("embedded_nats_process.ts", [leafPort]);
  const ownPort = Number(await leaf.line());
  return {
    name: "ours",
    hub: { port, pid: hub.process.pid },
    leaf: { port: ownPort, pid: leaf.process.pid },
    stop: async () => void await Promise.all([hub.stop(), leaf.stop()]),
  };
}

async function startReal(): Promise<Pair> {
  const port = freePort();
  const hub = await startNatsServer({ config: `leafnodes { host: 127.0.0.1, port: ${port} }` });
  const leaf = await startNatsServer({ config: `leafnodes { remotes: [{ url: "nats://127.0.0.1:${port}" }] }` });
  return { name: "nats-server", hub, leaf, stop: async () => void await Promise.all([hub.stop(), leaf.stop()]) };
}

/** CPU time of a process in microseconds. */
function cpuOf({ pid }: Server): number {
  const fields = Deno.readTextFileSync(`/proc/${pid}/stat`).split(") ")[1]!.split(" ");
  return (Number(fields[11]) + Number(fields[12])) * 10_000;
}

async function measure({ hub, leaf }: Pair, from: Server, to: Server): Promise<Result> {
  const receiver = new Running("nats_load.ts", [to.port, "plain", "sub", count, size]);
  await receiver.line();
  // Wait for the subscription to propagate.
  await new Promise((resolve) => setTimeout(resolve, 300));
  const before = [cpuOf(hub), cpuOf(leaf)] as const;
  const publisher = new Running("nats_load.ts", [from.port, "plain", "pub", count, size]);
  const seconds = Number(await receiver.line());
  const result = {
    perSecond: count / seconds,
    hub: (cpuOf(hub) - before[0]) / count,
    leaf: (cpuOf(leaf) - before[1]) / count,
  };
  await Promise.all([receiver.stop(), publisher.stop()]);
  return result;
}

const median = (values: number[]) => values.sort((a, b) => a - b)[values.length >> 1]!;

const pairs = [await startOurs(), ...(natsServerPath === undefined ? [] : [await startReal()])];
await new Promise((resolve) => setTimeout(resolve, 1_500));
for (const way of ["up", "down"] as const) {
  const results = pairs.map((): Result[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [i, pair] of pairs.entries()) {
      const [from, to] = way === "up" ? [pair.leaf, pair.hub] : [pair.hub, pair.leaf];
      results[i]!.push(await measure(pair, from, to));
    }
  }
  for (const [i, { name }] of pairs.entries()) {
    const of = (key: keyof Result) => median(results[i]!.map((result) => result[key]));
    const cpu = `hub ${of("hub").toFixed(2)} us, leaf ${of("leaf").toFixed(2)} us`;
    console.log(`${way.padEnd(5)} ${name.padEnd(12)} ${(of("perSecond") / 1_000).toFixed(0).padStart(6)}k/s  ${cpu}`);
  }
}
await Promise.all(pairs.map((pair) => pair.stop()));
Deno.exit();
