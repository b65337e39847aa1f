/**
 * Measures whole servers under load, standalone and clustered, against the Go server if it is installed: throughput of
 * 256 B messages, its ratio, and the CPU microseconds per message of all server processes together. Rows in which a
 * publisher waits for each ack also have p50 and p99 in milliseconds. Servers are restarted for each round, in turn, and
 * medians are shown with their ranges. In a row marked "synced", this server fsyncs its Raft log and the Go server does
 * not, as are their defaults.
 *
 *     deno run -A tests/bench/streaming_bench.ts [part of a row's name] [rounds] [messages before]
 *
 * `messages before` warms a server up before it is measured, because a new process is still compiling its hot code.
 * The default is 100,000. Rows that publish one at a time add a fiftieth of that number in the same way.
 */
import { Scenario } from "../support/scenario.ts";
import { arrange, type Arrangement, cpuOf } from "./arrangements.ts";
import { type Candidate, candidates, medianWithRange } from "./comparison.ts";
import { client } from "./load_client.ts";

const [only = "", rounds = "3", before = "100000"] = Deno.args;

interface Row {
  readonly name: string;
  readonly arrangement: Arrangement;
  /** Arguments for this server only, and for both. */
  readonly own?: readonly string[];
  readonly args?: readonly string[];
  readonly messages: number;
  readonly publishers?: number;
  readonly subscribers?: number;
  /** Each publisher waits for its acknowledgement before it sends the next message. */
  readonly single?: boolean;
}

interface Figures {
  readonly perSecond: number;
  readonly cpu: number;
  /** NaN if the row has no latencies. */
  readonly p50: number;
  readonly p99: number;
}

/** The limit of unacknowledged messages for an asynchronous publisher. */
const WINDOW = 16_384;
const file = ["-store", "file", "-dir", "data"];
const unsynced = ["-cluster_sync=false"];

const rows: readonly Row[] = [
  { name: "alone, MEMORY", arrangement: "alone", messages: 400_000 },
  { name: "alone, MEMORY, one at a time", arrangement: "alone", messages: 10_000, single: true },
  { name: "alone, FILE", arrangement: "alone", args: file, messages: 300_000 },
  { name: "alone, FILE, with a subscriber", arrangement: "alone", args: file, messages: 150_000, subscribers: 1 },
  { name: "alone, FILE, one at a time", arrangement: "alone", args: file, messages: 3_000, single: true },
  { name: "alone, MEMORY, external NATS", arrangement: "beside", messages: 200_000 },
  { name: "cluster, synced", arrangement: "cluster", messages: 100_000 },
  { name: "cluster, synced, with a subscriber", arrangement: "cluster", messages: 60_000, subscribers: 1 },
  { name: "cluster, synced, one at a time", arrangement: "cluster", messages: 2_000, single: true },
  {
    name: "cluster, synced, ten one at a time",
    arrangement: "cluster",
    messages: 10_000,
    single: true,
    publishers: 10,
  },
  { name: "cluster", arrangement: "cluster", own: unsynced, messages: 100_000 },
  { name: "cluster, one at a time", arrangement: "cluster", own: unsynced, messages: 2_000, single: true },
  { name: "three hosts, synced", arrangement: "hosts", messages: 100_000 },
  { name: "three hosts, synced, one at a time", arrangement: "hosts", messages: 2_000, single: true },
];

async function measure(candidate: Candidate, row: Row): Promise<Figures> {
  const fixture = new Scenario();
  try {
    const args = [...row.args ?? [], ...candidate.isOwn ? row.own ?? [] : []];
    const { url, pids } = await arrange(fixture, row.arrangement, args, { command: candidate.command });
    if (before !== "0") {
      await publish({ ...row, messages: Number(before), publishers: 1, single: false }, url, pids);
      if (row.single) await publish({ ...row, messages: Math.ceil(Number(before) / 50), publishers: 1 }, url, pids);
    }
    return await publish(row, url, pids);
  } finally {
    await fixture.end(false);
  }
}

async function publish(row: Row, url: string, pids: readonly number[]): Promise<Figures> {
  const { messages, publishers = 1, subscribers = 0, single = false } = row;
  const heard = Array.from({ length: subscribers }, () => client(url, "sub", String(messages)));
  for (const { ready } of heard) await ready;
  const used = cpuOf(pids);
  const args = [String(messages / publishers), "256", single ? "1" : String(WINDOW)];
  const sent = Array.from({ length: publishers }, () => client(url, "pub", ...args));
  const seconds = Math.max(...await Promise.all([...sent, ...heard].map((each) => each.seconds)));
  const latencies = sent.flatMap((each) => each.latencies).sort((a, b) => a - b);
  const [p50 = NaN, p99 = NaN] = [0.5, 0.99].map((share) => latencies[Math.floor(share * latencies.length)]);
  return { perSecond: messages / seconds, cpu: (cpuOf(pids) - used) / messages * 1e6, p50, p99 };
}

const measured = candidates();
console.log(`256 B; ${measured.map(({ name }) => name).join(" | ")}`);
for (const row of rows.filter(({ name }) => name.includes(only))) {
  const figures = measured.map((): Figures[] => []);
  for (let round = 0; round < Number(rounds); round++) {
    for (const [i, candidate] of measured.entries()) figures[i]!.push(await measure(candidate, row));
  }
  const cells = (key: keyof Figures) =>
    figures.map((each) => medianWithRange(each.map((round) => round[key]))).join(" | ");
  const [ours = [], theirs = []] = figures;
  const ratios = theirs.map(({ perSecond }, round) => ours[round]!.perSecond / perSecond);
  console.log(
    `${row.name}: ${cells("perSecond")} per second${ratios.length > 0 ? `, ratio ${medianWithRange(ratios)}` : ""}; ` +
      `CPU ${cells("cpu")} µs${row.single ? `; p50 ${cells("p50")} ms; p99 ${cells("p99")} ms` : ""}`,
  );
}
Deno.exit(0);
