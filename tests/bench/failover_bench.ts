/**
 * Measures how long publishers wait when the leader of three nodes gets SIGKILL, and how many publishes fail. Four
 * publishers are synchronous, and one is asynchronous at ten messages per second. A publish times out after four
 * seconds.
 *
 *     deno run -A tests/bench/failover_bench.ts [rounds]
 */
import { Cluster } from "../support/processes/cluster.ts";
import { PublishingLoad } from "../support/processes/publishing_load.ts";
import { Scenario } from "../support/scenario.ts";
import { type Candidate, candidates, carrier, spread } from "./comparison.ts";

const [rounds = 5] = Deno.args.map(Number);
const PUBLISHERS = 4;
const RATE = 10;
const ACK_TIMEOUT = 4_000;

async function measure(fixture: Scenario, { name, command }: Candidate): Promise<string> {
  const cluster = await Cluster.ofThree(fixture, carrier, { command });
  // Leaders die so often here that several of a client's pings in a row can be lost.
  const options = { ackTimeout: ACK_TIMEOUT, stanMaxPingOut: 60 };
  const connect = (id: string) => fixture.client(cluster.url, id, options);
  const publishers = await Promise.all(Array.from({ length: PUBLISHERS }, (_, i) => connect(`publisher-${i}`)));
  const load = new PublishingLoad(publishers, await connect("steady"), { rate: RATE });
  const gaps: number[] = [];
  for (let round = 0; round < rounds; round++) {
    await load.goesOn();
    const leader = await cluster.leader();
    const killed = performance.now();
    await leader.process.kill();
    await load.goesOn();
    gaps.push(load.gapSince(killed));
    await cluster.leader();
    cluster.start(leader.id);
    await catchUp(cluster);
  }
  await load.stop();
  return `${name}: no acknowledgement for ${spread(gaps)}; ${load.failed.length} failed publishes in ${rounds} rounds`;
}

/** Waits until all nodes have caught up with the leader, because any of them may be killed next. */
async function catchUp(cluster: Cluster): Promise<void> {
  const wanted = (await (await cluster.leader()).page())?.total_msgs ?? 0;
  for (const node of cluster.nodes.values()) {
    while (((await node.page())?.total_msgs ?? -1) < wanted) await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

console.log(`The leader of three nodes is killed, ${rounds} rounds: median, least and most`);
for (const candidate of candidates()) {
  const fixture = new Scenario();
  try {
    console.log(await measure(fixture, candidate));
  } finally {
    await fixture.end(false);
  }
}
Deno.exit(0);
