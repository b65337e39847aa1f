/**
 * Measures the cost of a backup to publishers, and verifies its contents. A backup is taken under load, restored to a
 * second server and compared. Another backup is then paused and resumed every second, so that the same publishers are
 * measured with and without it under the same background load.
 *
 *     deno run -A tests/bench/backup_bench.ts [messages] [seconds] [nodes: 1 or 3] [publishes in flight, e.g. 16384,1]
 */
import assert from "node:assert/strict";
import { crc32 } from "node:zlib";
import { type BackupRecord, readBackup } from "../../src/commands/operator/backup/backup_file.ts";
import { Cluster } from "../support/processes/cluster.ts";
import { freePort } from "../support/ports.ts";
import { Scenario } from "../support/scenario.ts";
import { serverCommand } from "../support/processes/server_process.ts";
import { client } from "./load_client.ts";

const [messages = 1_000_000, seconds = 40, nodes = 1] = Deno.args.slice(0, 3).map(Number);
const SIZE = "256";
/** The load goes to a channel that is not backed up, and whose old messages are evicted. */
const CHANNEL = "busy";
const WINDOWS = (Deno.args[3] ?? "16384,1").split(",");

const fixture = new Scenario();
try {
  const limits = ["-mm", String(2 * messages), "-mb", "0"];
  const monitorPort = freePort();
  const start = async () => {
    if (nodes === 1) {
      const { url } = await fixture.server(["-store", "file", "-dir", "source", "-m", `${monitorPort}`, ...limits]);
      return { url, monitor: `http://127.0.0.1:${monitorPort}` };
    }
    const cluster = await Cluster.ofThree(fixture, "embedded", {}, ...limits);
    return { url: cluster.url, monitor: (await cluster.leader()).monitorUrl };
  };
  const { url, monitor } = await start();
  const filling = await client(url, "pub", String(messages), SIZE, "16384").seconds;
  console.log(`${messages} messages of ${SIZE} B, ${nodes} node(s), published in ${filling.toFixed(1)} s`);
  await compareContents(url);
  for (const window of WINDOWS) await compareRates(url, monitor, window);
} finally {
  await fixture.end(false);
}
Deno.exit(0);

/** Starts a command of the program. */
function command(...args: string[]): { readonly process: Deno.ChildProcess; readonly done: Promise<number> } {
  const [program, ...first] = serverCommand();
  const begun = performance.now();
  const process = new Deno.Command(program!, {
    args: [...first, ...args],
    cwd: fixture.folder,
    stdout: "null",
    stderr: "null",
  }).spawn();
  const done = process.status.then(({ success }) => {
    return success ? (performance.now() - begun) / 1_000 : Promise.reject(new Error(`${args.join(" ")} failed`));
  });
  done.catch(() => {});
  return { process, done };
}

/** The backup's output is discarded, so that disk speed does not matter. */
function startCopying(url: string) {
  const { process, done } = command("backup", "-", "--channels", "bench", "-nats_server", url);
  let isOver = false;
  void done.catch(() => {}).then(() => isOver = true);
  const signal = (name: Deno.Signal) => () => {
    if (!isOver) process.kill(name);
  };
  return { isOver: () => isOver, hold: signal("SIGSTOP"), goOn: signal("SIGCONT"), stop: signal("SIGKILL") };
}

async function compareRates(url: string, monitor: string, window: string): Promise<void> {
  const publisher = client(url, "pub", "1000000000", SIZE, window, CHANNEL);
  publisher.seconds.catch(() => {});
  let copying = startCopying(url);
  const wait = (millis: number) => new Promise((resolve) => setTimeout(resolve, millis));
  const last = async () => {
    const page = await (await fetch(`${monitor}/streaming/channelsz?channel=${CHANNEL}`)).json();
    return { sequence: page.last_seq as number, at: performance.now() };
  };
  /** Measures the throughput over one second. */
  const rate = async () => {
    const before = await last();
    await wait(1_000);
    const after = await last();
    return (after.sequence - before.sequence) / (after.at - before.at) * 1_000;
  };
  // Both have started by then.
  await wait(3_000);
  const ratios: number[] = [];
  const rates: number[] = [];
  for (let i = 0; i < seconds / 2; i++) {
    if (copying.isOver()) {
      copying = startCopying(url);
      await wait(2_000);
    }
    copying.hold();
    const without = await rate();
    copying.goOn();
    rates.push(without);
    ratios.push(await rate() / without);
  }
  publisher.stop();
  copying.stop();
  console.log(
    `${window} at a time: ${median(rates).toFixed(0)} msgs/s without a backup, with one ` +
      `${(100 * (median(ratios) - 1)).toFixed(1)} % (middle half: ${
        quartiles(ratios).map((each) => (100 * (each - 1)).toFixed(0))
      })`,
  );
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1]!;
}

function quartiles(values: readonly number[]): number[] {
  const sorted = values.toSorted((a, b) => a - b);
  return [sorted[sorted.length >> 2]!, sorted[(3 * sorted.length) >> 2]!];
}

/** The backup is made while somebody publishes. */
async function compareContents(url: string): Promise<void> {
  const copying = command("backup", "original", "-nats_server", url);
  const publishing = client(url, "pub", String(messages / 10), SIZE, "100");
  const [copied] = await Promise.all([copying.done, publishing.seconds]);
  const target = await fixture.server(["-store", "file", "-dir", "target", "-mm", "0", "-mb", "0"]);
  const restored = await command("restore", "original", "-nats_server", target.url).done;
  await command("backup", "again", "--fast", "-nats_server", target.url).done;
  const [original, again] = [contentOf("original"), contentOf("again")];
  assert.deepEqual(again, original);
  assert.ok(original.messages >= messages);
  console.log(`backup ${copied.toFixed(1)} s, restore ${restored.toFixed(1)} s, the same ${JSON.stringify(original)}`);
  await target.server.kill();
}

/** Hashes all messages in order, with their sequences and times. */
function contentOf(name: string): { readonly messages: number; readonly bytes: number; readonly checksum: number } {
  using file = Deno.openSync(`${fixture.folder}/${name}`);
  let checksum = 0;
  let bytes = 0;
  let messages = 0;
  for (const record of readBackup((into) => file.readSync(into) ?? 0) as Iterable<BackupRecord>) {
    if (record.kind === "end") ({ messages } = record.value);
    if (record.kind !== "messages") continue;
    checksum = crc32(record.value.bytes, checksum);
    bytes += record.value.bytes.length;
  }
  return { messages, bytes, checksum };
}
