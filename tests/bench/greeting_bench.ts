/**
 * Measures start-up: the time from process launch to the first client's `INFO`, and the CPU time until then, which is
 * more reliable on a busy machine. Covers the sources, and the binary and the Go server if present, each with both
 * stores. Usage: `deno task bench greeting`.
 */
import { fileURLToPath } from "node:url";
import { findGoStreamingServer } from "../support/processes/programs.ts";
import { freePort } from "../support/ports.ts";
import { serverCommand } from "../support/processes/server_process.ts";

const RUNS = 9;
/** How long a start may take. */
const START_TIMEOUT = 30_000;

const binary = fileURLToPath(new URL("../../dist/nats-streaming-server", import.meta.url));
const reference = findGoStreamingServer();

const programs: Readonly<Record<string, readonly string[] | undefined>> = {
  "sources": serverCommand(),
  "binary": exists(binary) ? [binary] : undefined,
  "Go server": reference === undefined ? undefined : [reference],
};

interface Start {
  readonly wall: number;
  readonly cpu: number;
}

async function start([program, ...first]: readonly string[], store: readonly string[]): Promise<Start> {
  const folder = Deno.makeTempDirSync({ prefix: "start-" });
  const port = freePort();
  const begun = performance.now();
  const server = new Deno.Command(program!, {
    args: [...first, "-a", "127.0.0.1", "-p", String(port), ...store],
    cwd: folder,
    stdin: "null",
    stdout: "null",
    stderr: "null",
  }).spawn();
  try {
    await greeting(port, begun + START_TIMEOUT);
    return { wall: performance.now() - begun, cpu: cpuTime(server.pid) };
  } finally {
    server.kill("SIGKILL");
    await server.status;
    Deno.removeSync(folder, { recursive: true });
  }
}

/** Retries until the port accepts a connection, and reads the first bytes. */
async function greeting(port: number, deadline: number): Promise<void> {
  while (performance.now() < deadline) {
    try {
      using connection = await Deno.connect({ hostname: "127.0.0.1", port });
      const bytes = new Uint8Array(4);
      await connection.read(bytes);
      if (new TextDecoder().decode(bytes) === "INFO") return;
    } catch (error) {
      if (!(error instanceof Deno.errors.ConnectionRefused)) throw error;
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }
  throw new Error("the server does not greet clients");
}

/** Returns the CPU milliseconds of all threads of a process; NaN if the system does not report them. */
function cpuTime(pid: number): number {
  try {
    const threads = [...Deno.readDirSync(`/proc/${pid}/task`)].map(({ name }) => name);
    const nanos = threads.map((thread) => Deno.readTextFileSync(`/proc/${pid}/task/${thread}/schedstat`).split(" ")[0]);
    return nanos.reduce((sum, one) => sum + Number(one), 0) / 1e6;
  } catch {
    return NaN;
  }
}

function exists(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}

/** Formats the minimum and the median, in whole milliseconds. */
function shown(values: readonly number[]): string {
  const sorted = values.toSorted((a, b) => a - b);
  return [sorted[0]!, sorted[sorted.length >> 1]!].map((value) => value.toFixed(0).padStart(5)).join(" ");
}

if (import.meta.main) {
  console.log(`${"".padEnd(20)}  INFO after    CPU time         ms, least and median of ${RUNS}`);
  for (const [name, command] of Object.entries(programs)) {
    for (const store of ["memory", "file"]) {
      if (command === undefined) continue;
      const args = store === "file" ? ["-store", "file", "-dir", "data"] : [];
      // The first start warms the caches.
      await start(command, args);
      const starts: Start[] = [];
      for (let i = 0; i < RUNS; i++) starts.push(await start(command, args));
      const [wall, cpu] = [starts.map((one) => one.wall), starts.map((one) => one.cpu)];
      console.log(`${`${name}, ${store}`.padEnd(20)} ${shown(wall)}       ${shown(cpu)}`);
    }
  }
}
