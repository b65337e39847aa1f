/**
 * Measures the cost of copying a channel to JetStream: elapsed time, the CPU time of each process involved, which is
 * more reliable on a busy machine, and the latency of concurrent publishes. Needs a `nats-server`.
 *
 *     deno run -A tests/bench/migration_bench.ts [messages]
 */
import { JetStreamServer, jetStreamServers } from "../support/processes/jetstream_server.ts";
import { Scenario } from "../support/scenario.ts";
import type { StanClient } from "../support/stan/stan_client.ts";
import { client } from "./load_client.ts";

const messages = Number(Deno.args[0] ?? 600_000);
const TICKS_A_SECOND = 100;

/** Returns the CPU seconds of a process and of its exited children. */
function cpuTime(pid: number): number {
  const fields = Deno.readTextFileSync(`/proc/${pid}/stat`).replace(/^.*\) /, "").split(" ");
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS_A_SECOND;
}

/** Publishes sequentially until `over` settles, and returns the latencies in milliseconds. */
async function publishUntil(over: Promise<unknown>, publisher: StanClient): Promise<string> {
  let isOver = false;
  void over.finally(() => isOver = true);
  const times: number[] = [];
  while (!isOver) {
    const begun = performance.now();
    await publisher.publish("bench", "x".repeat(256));
    times.push(performance.now() - begun);
  }
  times.sort((a, b) => a - b);
  return `${times[times.length >> 1]!.toFixed(1)} ms, at most ${times.at(-1)!.toFixed(0)} ms`;
}

for (const [name, path] of Object.entries(jetStreamServers)) {
  const fixture = new Scenario();
  try {
    const { server, url } = await fixture.server(["-store", "file", "-dir", "data", "-mm", "0", "-mb", "0"]);
    const target = await JetStreamServer.start(fixture, path);
    await client(url, "pub", String(messages), "256", "16384").seconds;
    const others = { "streaming server": server.pid, "nats-server": target.pid };
    const before = Object.values(others).map(cpuTime);
    const own = cpuTime(Deno.pid);
    const begun = performance.now();
    const copying = fixture.launch(["jetstream", "copy", "--once", "-nats_server", url, "--to", target.url]);
    if (await copying.exit() !== 0) throw new Error(copying.tail());
    const seconds = (performance.now() - begun) / 1_000;
    const costs = Object.entries({ command: cpuTime(Deno.pid) - own }).concat(
      Object.entries(others).map(([who, pid], i) => [who, cpuTime(pid) - before[i]!]),
    );
    const micros = costs.map(([who, cost]) => `${who} ${(cost * 1e6 / messages).toFixed(1)} µs`).join(", ");
    console.log(`${name} nats-server: ${Math.round(messages / seconds)} messages a second; a message costs ${micros}`);
    const publisher = await fixture.client(url, "publisher");
    const alone = await publishUntil(new Promise((done) => setTimeout(done, 10_000)), publisher);
    const second = await JetStreamServer.start(fixture, path);
    const again = fixture.launch(["jetstream", "copy", "--once", "-nats_server", url, "--to", second.url]);
    const meanwhile = await publishUntil(again.exit(), publisher);
    console.log(`${name} nats-server: a publish takes ${meanwhile}; without a copy ${alone}`);
  } finally {
    await fixture.end(false);
  }
}
Deno.exit(0);
