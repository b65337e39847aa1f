/**
 * Measures JetStream publishes on this server and on `nats-server`: standalone and on three hosts, with default
 * settings and with an fsync before each ack. This server always fsyncs in a cluster; `NATS_SERVERS` names releases
 * that can. Prints the median throughput of 128-byte messages, and the CPU time per message of all servers together.
 *
 *     deno run -A tests/bench/publish_to_stream_bench.ts [part of a row's name] [rounds] [publishes in flight]
 */
import { fileURLToPath } from "node:url";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { JetStreamServer, jetStreamServers } from "../support/processes/jetstream_server.ts";
import { newerNatsServers } from "../support/processes/nats_server.ts";
import { Scenario } from "../support/scenario.ts";
import { arrange, type Arranged, cpuOf } from "./arrangements.ts";
import { median } from "./comparison.ts";

/** `inFlight` is the publisher's limit of unacknowledged messages. */
const [only = "", rounds = "3", inFlight = "500"] = Deno.args;

interface Row {
  readonly name: string;
  readonly messages: number;
  start(fixture: Scenario): Promise<Arranged>;
}

interface Figures {
  readonly perSecond: number;
  /** Microseconds. */
  readonly cpu: number;
}

function rowsOf(servers: "alone" | "hosts", title: string, messages: number): Row[] {
  const args = ["-js", ...servers === "alone" ? ["-store", "file", "-dir", "data"] : []];
  const ours = {
    name: `${title}: this server`,
    messages,
    start: (fixture: Scenario) => arrange(fixture, servers, args, {}),
  };
  return [
    ours,
    ...Object.entries(jetStreamServers).map(([name, path]): Row => (
      { name: `${title}: nats-server, ${name}`, messages, start: (fixture) => startReal(fixture, servers, path, false) }
    )),
    ...Object.entries(newerNatsServers).map(([name, path]): Row => ({
      name: `${title}: nats-server, ${name}, synced`,
      messages: messages / 20,
      start: (fixture) => startReal(fixture, servers, path, true),
    })),
  ];
}

async function startReal(
  fixture: Scenario,
  servers: "alone" | "hosts",
  path: string,
  synced: boolean,
): Promise<Arranged> {
  const started = servers === "alone"
    ? [await JetStreamServer.start(fixture, path, "", { synced })]
    : [...(await JetStreamServer.startThree(fixture, path, synced)).values()];
  return { url: started[0]!.url, pids: started.map(({ pid }) => pid) };
}

async function createStream(url: string, replicas: number): Promise<void> {
  const connection = await connect({ servers: url });
  const manager = await jetstreamManager(connection, { checkAPI: false });
  // Three new servers need a moment to elect a leader.
  for (let tries = 50;; tries--) {
    try {
      await manager.streams.add({ name: "bench", subjects: ["bench.subject"], num_replicas: replicas });
      break;
    } catch (error) {
      if (tries === 0) throw error;
      await new Promise((done) => setTimeout(done, 200));
    }
  }
  await connection.close();
}

async function measure({ messages, start }: Row): Promise<Figures> {
  const fixture = new Scenario();
  try {
    const { url, pids } = await start(fixture);
    await createStream(url, pids.length);
    await publish(url, messages / 2);
    const before = cpuOf(pids);
    const seconds = await publish(url, messages);
    return { perSecond: messages / seconds, cpu: (cpuOf(pids) - before) * 1e6 / messages };
  } finally {
    await fixture.end(false);
  }
}

/** Returns the duration in seconds. */
async function publish(url: string, messages: number): Promise<number> {
  const load = fileURLToPath(new URL("nats_load.ts", import.meta.url));
  const args = [new URL(url).port, "plain", "store", messages, 128, inFlight].map(String);
  const { stdout, success } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--no-check", load, ...args],
    stderr: "inherit",
  }).output();
  if (!success) throw new Error("the publisher failed");
  return Number(new TextDecoder().decode(stdout));
}

const rows = [...rowsOf("alone", "one", 200_000), ...rowsOf("hosts", "three", 100_000)]
  .filter(({ name }) => name.includes(only));
const results = new Map(rows.map((row) => [row, [] as Figures[]]));
for (let round = 0; round < Number(rounds); round++) {
  for (const [row, figures] of results) figures.push(await measure(row));
}
for (const [{ name }, figures] of results) {
  const perSecond = Math.round(median(figures.map((each) => each.perSecond)));
  const cpu = median(figures.map((each) => each.cpu));
  console.log(`${name.padEnd(42)} ${String(perSecond).padStart(8)} messages/s  ${cpu.toFixed(1).padStart(7)} µs each`);
}
Deno.exit(0);
