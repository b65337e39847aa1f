/**
 * Measures how CPU time, stalls, memory and disk use grow. Each workload runs on new servers at one size and at ten times
 * that size. The benchmark fails if this server misses a goal: at most twelve times the CPU time, no stall above 1 s
 * of CPU time, and the limits on disk and memory that the workloads state. nats-server is measured too if it is
 * installed; `NATS_SERVERS` names another release. Needs Linux, and root to enforce memory limits.
 *
 *     deno run -A tests/bench/growth_bench.ts [--own] [workload ...]
 */
import { jetStreamServers } from "../support/processes/jetstream_server.ts";
import { Scenario } from "../support/scenario.ts";
import { ASSET_WORKLOADS } from "./growth/asset_workloads.ts";
import { Deployment, type Product, THIS_SERVER } from "./growth/deployment.ts";
import { MESSAGE_WORKLOADS } from "./growth/message_workloads.ts";
import { REMOVAL_WORKLOADS } from "./growth/removal_workloads.ts";
import { Figures, type Pair, tableRow, tableRows } from "./growth/table.ts";
import type { Workload } from "./growth/workload.ts";

const WORKLOADS = [...MESSAGE_WORKLOADS, ...REMOVAL_WORKLOADS, ...ASSET_WORKLOADS];

const names = Deno.args.filter((each) => each !== "--own");
const unknown = names.find((name) => !WORKLOADS.some((workload) => workload.name === name));
if (unknown !== undefined) {
  console.error(`there is no workload "${unknown}"; choose from: ${WORKLOADS.map(({ name }) => name).join(", ")}`);
  Deno.exit(2);
}
const other = Deno.args.includes("--own") ? undefined : Object.values(jetStreamServers).at(-1);
const products: Product[] = [THIS_SERVER];
if (other !== undefined) products.push({ name: "nats-server", command: [other], isOwn: false });
let isMissed = false;

/** A run that fails keeps the figures that it has so far. */
async function measure(workload: Workload, product: Product, size: number): Promise<Figures> {
  const fixture = new Scenario();
  const figures = new Figures();
  let hasFailed = false;
  try {
    const servers = await Deployment.start(fixture, product, workload.nodes ?? 1);
    await workload.run({ servers, client: await servers.connect(), figures, size });
  } catch (error) {
    console.error(`${workload.name} of size ${size} failed on ${product.name}: ${error}`);
    hasFailed = product.isOwn;
    isMissed ||= hasFailed;
  } finally {
    await fixture.end(hasFailed);
  }
  return figures;
}

console.log(tableRow("Workload", [...products.map(({ name }) => name), "Growth"]));
console.log(tableRow("---", [...products.map(() => "---"), "---"]));
for (const workload of WORKLOADS.filter(({ name }) => names.length === 0 || names.includes(name))) {
  const { name, size, unit } = workload;
  const pairs: Pair[] = [];
  for (const product of products) {
    pairs.push([await measure(workload, product, size), await measure(workload, product, 10 * size)]);
  }
  const sizes = [size, 10 * size].map((each) => each.toLocaleString("en-US")).join(" / ");
  console.log(tableRow(`${name}: ${sizes} ${unit}`, [...products.map(() => ""), ""]));
  for (const row of tableRows(pairs)) {
    console.log(row.text);
    isMissed ||= row.isMissed;
  }
}
Deno.exit(isMissed ? 1 : 0);
