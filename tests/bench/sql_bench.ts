/**
 * Measures servers on databases: the throughput of acknowledged publishes, each of which is in the database, and of
 * reads with acks after a restart. It compares them with the Go server, if installed, and with the database's own
 * insert rate. Rounds are interleaved; the median, minimum and maximum are shown.
 *
 * A new process needs 30,000 messages to warm up, so shorter runs say little about a long-running server.
 *
 *     deno run -A tests/bench/sql_bench.ts [messages] [rounds] [postgres|mysql]
 */
import {
  createDatabase,
  type DatabaseServer,
  hasDatabase,
  startDatabase,
} from "../support/processes/database_servers.ts";
import { findGoStreamingServer } from "../support/processes/programs.ts";
import { Scenario } from "../support/scenario.ts";
import { serverCommand } from "../support/processes/server_process.ts";
import { connect, dialects, makeTables } from "../support/store/sql_place.ts";
import { client } from "./load_client.ts";

const [messages = 100_000, rounds = 3] = Deno.args.slice(0, 2).map(Number);
const kinds = (["postgres", "mysql"] as const).filter((kind) => hasDatabase(kind) && (Deno.args[2] ?? kind) === kind);

const ROW_SIZE = 290;
const ROWS_AT_ONCE = 1000;

interface Candidate {
  readonly name: string;
  readonly command: readonly string[];
  readonly args: readonly string[];
}

const reference = findGoStreamingServer();
const candidates: readonly Candidate[] = [
  { name: "ours", command: serverCommand(), args: [] },
  ...(reference === undefined ? [] : [
    { name: "reference", command: [reference], args: [] },
    { name: "reference, bulk", command: [reference], args: ["-sql_bulk_insert_limit", "1000"] },
  ]),
];

let databases = 0;

/** Published and read, per second. */
async function measure({ command, args }: Candidate, at: DatabaseServer): Promise<[number, number]> {
  const name = `bench${++databases}`;
  const source = await createDatabase(at, name);
  await makeTables(at.kind, source);
  const options = ["-store", "sql", "-sql_driver", at.kind, "-sql_source", source, ...args];
  const fixture = new Scenario();
  let failed = true;
  try {
    const first = await fixture.server(options, { command });
    const published = await client(first.url, "pub", String(messages), "256", "16384").seconds;
    const stored = Number(await at.run(name, "select count(*) from Messages;"));
    if (stored !== messages) throw new Error(`${stored} of ${messages} messages are in the database`);
    await first.server.terminate("SIGINT");
    const second = await fixture.server(options, { command });
    const read = await client(second.url, "sub", String(messages), "first").seconds;
    failed = false;
    return [messages / published, messages / read];
  } finally {
    await fixture.end(failed);
    await at.run(at.kind === "postgres" ? "postgres" : "mysql", `drop database ${name};`).catch(() => {});
  }
}

/** Measures the database's own insert rate, with sequential multi-row statements. */
async function ownInserts(at: DatabaseServer): Promise<number> {
  const name = `bench${++databases}`;
  const source = await createDatabase(at, name);
  await makeTables(at.kind, source);
  const database = await connect(at.kind, source);
  const data = new Uint8Array(ROW_SIZE).fill(1);
  const begun = performance.now();
  for (let first = 1; first <= messages; first += ROWS_AT_ONCE) {
    const rows = Array.from({ length: ROWS_AT_ONCE }, (_, i) => `(1,${first + i},1,${ROW_SIZE},?)`);
    const text = `INSERT INTO Messages (id, seq, timestamp, size, data) VALUES ${rows.join()}`;
    await database.query(dialects[at.kind].statement(text, ...rows.map(() => data)));
  }
  const seconds = (performance.now() - begun) / 1000;
  await database.close();
  return messages / seconds;
}

function spread(values: readonly number[]): string {
  const sorted = values.toSorted((a, b) => a - b).map((value) => value.toFixed(0));
  return `${sorted[values.length >> 1]} (${sorted[0]}-${sorted.at(-1)})`.padStart(26);
}

console.log(`${messages} messages of 256 B, medians of ${rounds} rounds, per second\n`);
for (const kind of kinds) {
  const at = await startDatabase(kind);
  try {
    const own: number[] = [];
    const figures = candidates.map((): [number, number][] => []);
    for (let round = 0; round < rounds; round++) {
      own.push(await ownInserts(at));
      for (const [i, candidate] of candidates.entries()) figures[i]!.push(await measure(candidate, at));
    }
    console.log(`${kind.padEnd(20)}${"published".padStart(26)}${"read after a restart".padStart(26)}`);
    for (const [i, { name }] of candidates.entries()) {
      console.log(name.padEnd(20) + [0, 1].map((which) => spread(figures[i]!.map((one) => one[which]!))).join(""));
    }
    console.log(`${"its own inserts".padEnd(20)}${spread(own)}\n`);
  } finally {
    await at.close();
  }
}
Deno.exit(0);
