/**
 * Measures the time from a server's start until it reports the state of an indexed stream, after a stop and after a
 * kill, and its memory at that point. Each server starts on its own store. Messages have 128 bytes. `NATS_SERVERS`
 * names releases of nats-server.
 *
 *     deno run -A tests/bench/stream_restart_bench.ts [messages] [subjects] [rounds] [part of a server's name]
 */
import { fileURLToPath } from "node:url";
import { jetStreamServers } from "../support/processes/jetstream_server.ts";
import { deadline } from "../support/deadline.ts";
import { startNatsServer } from "../support/processes/nats_server.ts";
import { freePort } from "../support/ports.ts";
import { Scenario } from "../support/scenario.ts";
import { spread } from "./comparison.ts";

const [messages = "10000000", subjects = "1000000", rounds = "3", only = ""] = Deno.args;
const SIZE = 128;
/** The publisher's limit of unacknowledged messages. */
const BATCH = 1_000;
const INTERVAL = 5;
/** A request that arrives while a server recovers its streams may get no reply. */
const REPLY_TIMEOUT = 250;
const SUBJECT = "bench.subject.*";

interface Running {
  readonly pid: number;
  end(signal: Deno.Signal): Promise<unknown>;
}

interface Candidate {
  readonly name: string;
  start(port: number): Promise<Running>;
}

function candidatesIn(fixture: Scenario): Candidate[] {
  const ours = {
    name: "this server",
    start: (port: number) => {
      const server = fixture.launch(["-a", "127.0.0.1", "-p", String(port), "-js", "-sd", "store"]);
      return Promise.resolve({ pid: server.pid, end: (signal: Deno.Signal) => server.terminate(signal) });
    },
  };
  const others = Object.entries(jetStreamServers).map(([name, path]) => ({
    name: `nats-server, ${name}`,
    start: async (port: number) => {
      const config = `jetstream { store_dir: "${fixture.folder}/${name}" }`;
      const server = await startNatsServer({ path, port, config });
      return { pid: server.pid, end: (signal: Deno.Signal) => server.stop(signal) };
    },
  }));
  return [ours, ...others].filter(({ name }) => name.includes(only));
}

/** Sends one JetStream API request. Returns `undefined` if the port is closed or the request times out. */
async function ask(port: number, what: string, request = ""): Promise<string | undefined> {
  let connection: Deno.Conn | undefined;
  let giveUp: ReturnType<typeof setTimeout> | undefined;
  let isOver = false;
  try {
    const opened = connection = await Deno.connect({ hostname: "127.0.0.1", port });
    giveUp = setTimeout(() => {
      isOver = true;
      opened.close();
    }, REPLY_TIMEOUT);
    const lines = `CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\nSUB answer 1\r\n`;
    await connection.write(
      new TextEncoder().encode(`${lines}PUB $JS.API.${what} answer ${request.length}\r\n${request}\r\n`),
    );
    const buffer = new Uint8Array(65_536);
    let text = "";
    while (!/\r\nH?MSG answer [^\r]*\r\n[^]*\r\n/.test(text)) {
      const n = await connection.read(buffer);
      if (n === null) return undefined;
      text += new TextDecoder().decode(buffer.subarray(0, n));
    }
    return text;
  } catch (error) {
    if (isOver || error instanceof Deno.errors.ConnectionRefused || error instanceof Deno.errors.ConnectionReset) {
      return undefined;
    }
    throw error;
  } finally {
    clearTimeout(giveUp);
    if (!isOver) connection?.close();
  }
}

/** Waits until the stream has all messages. */
async function untilWhole(port: number, count: string): Promise<void> {
  while (!(await ask(port, "STREAM.INFO.bench"))?.includes(`"messages":${count},`)) {
    await new Promise((done) => setTimeout(done, INTERVAL));
  }
}

async function fill(candidate: Candidate, port: number): Promise<void> {
  const server = await candidate.start(port);
  const config = JSON.stringify({
    name: "bench",
    subjects: [SUBJECT],
    storage: "file",
    retention: "limits",
    num_replicas: 1,
  });
  while (!(await ask(port, "STREAM.CREATE.bench", config))?.includes('"created"')) {
    await new Promise((done) => setTimeout(done, 100));
  }
  const load = fileURLToPath(new URL("nats_load.ts", import.meta.url));
  const args = ["plain", "store", messages, String(SIZE), String(BATCH), subjects];
  const { success } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "--quiet", "-A", "--no-check", load, String(port), ...args!],
    stdout: "null",
  }).output();
  if (!success) throw new Error("the stream could not be filled");
  await server.end("SIGTERM");
}

function memoryOf(pid: number): number {
  return Number(/VmRSS:\s+(\d+)/.exec(Deno.readTextFileSync(`/proc/${pid}/status`))![1]) / 1_024;
}

const fixture = new Scenario();
try {
  console.log(`${messages} messages on ${subjects} subjects, ${rounds} rounds: median, least and most`);
  for (const candidate of candidatesIn(fixture)) {
    const port = freePort();
    await fill(candidate, port);
    const after: Record<string, number[]> = { stopped: [], killed: [] };
    const memory: number[] = [];
    for (let round = 0; round < Number(rounds); round++) {
      for (const [how, times] of Object.entries(after)) {
        const begun = performance.now();
        const starting = candidate.start(port);
        await deadline(untilWhole(port, messages), () => new Error(`${candidate.name} does not serve`));
        times.push(performance.now() - begun);
        const server = await starting;
        memory.push(memoryOf(server.pid));
        // The next start recovers from this kind of exit.
        await server.end(how === "stopped" ? "SIGKILL" : "SIGTERM");
      }
    }
    const times = Object.entries(after).map(([how, own]) => `${how}: ${spread(own)}`).join(", ");
    console.log(`${candidate.name}: ${times}; ${Math.round(Math.max(...memory))} MB`);
  }
} finally {
  await fixture.end(false);
}
Deno.exit(0);
