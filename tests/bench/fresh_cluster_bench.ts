/**
 * Measures the throughput of fresh clusters under their first load: 100,000 messages, then 60,000 more with a
 * subscriber. A NATS server that has buffered too much for a slow node stops reading from publishers and logs for how
 * long; such a cluster counts as stalled. Needs nats-server on PATH.
 *
 *     deno run -A tests/bench/fresh_cluster_bench.ts [clusters]
 */
import { serverCommand } from "../support/processes/server_process.ts";
import { Scenario } from "../support/scenario.ts";
import { arrange, NATS_LOG } from "./arrangements.ts";
import { median } from "./comparison.ts";
import { client } from "./load_client.ts";

const clusters = Number(Deno.args[0] ?? 5);
const WINDOW = "16384";
const FIRST = 100_000;
const SECOND = 60_000;

interface Figures {
  readonly alone: number;
  readonly subscribed: number;
  readonly stalls: readonly string[];
}

async function measure(): Promise<Figures> {
  const fixture = new Scenario();
  try {
    const { url } = await arrange(fixture, "cluster", [], { command: serverCommand() });
    const first = await client(url, "pub", String(FIRST), "256", WINDOW).seconds;
    const subscriber = client(url, "sub", String(SECOND));
    await subscriber.ready;
    const publisher = client(url, "pub", String(SECOND), "256", WINDOW);
    const second = Math.max(...await Promise.all([publisher.seconds, subscriber.seconds]));
    const log = Deno.readTextFileSync(`${fixture.folder}/${NATS_LOG}`);
    return {
      alone: FIRST / first,
      subscribed: SECOND / second,
      stalls: log.match(/Readloop processing time.*/g) ?? [],
    };
  } finally {
    await fixture.end(false);
  }
}

const all: Figures[] = [];
for (let i = 0; i < clusters; i++) {
  const figures = await measure();
  all.push(figures);
  console.log(`${figures.alone.toFixed(0)}/s, ${figures.subscribed.toFixed(0)}/s ${figures.stalls.join(", ")}`);
}
const stalled = all.filter(({ stalls }) => stalls.length > 0).length;
const [alone, subscribed] = [all.map((each) => each.alone), all.map((each) => each.subscribed)].map(median);
console.log(`medians ${alone!.toFixed(0)}/s, ${subscribed!.toFixed(0)}/s; ${stalled} of ${clusters} clusters stalled`);
Deno.exit(0);
