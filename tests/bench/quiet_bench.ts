/**
 * What a quiet server costs, beside nats-server with `sync_interval: always` and beside Mosquitto: idle CPU time, bytes
 * written per message, and CPU time for single MQTT packets and mirrored messages. Each figure is the median of the rounds,
 * with its range. Needs Linux, Mosquitto, a nats-server in `NATS_SERVER` or on PATH, and an otherwise idle disk.
 *
 *     deno task bench quiet [part of a workload's name] [rounds]
 */
import { findProgram } from "../support/processes/programs.ts";
import { Scenario } from "../support/scenario.ts";
import { medianWithRange } from "./comparison.ts";
import { type Product, THIS_SERVER } from "./growth/deployment.ts";
import { fleet } from "./quiet/fleet.ts";
import { type Figures, idleCluster, idleStreams, mirrored, singleMessages } from "./quiet/streams.ts";

type Workload = (fixture: Scenario, product: Product) => Promise<Figures>;

const [part = "", rounds = "3"] = Deno.args;
const natsServer = findProgram("nats-server", { variable: "NATS_SERVER" });
const mosquitto = findProgram("mosquitto");

/** Measures the two in turns, each time on new servers. */
async function compare(name: string, workload: Workload, peer: Product): Promise<void> {
  const [ours, theirs]: [Figures[], Figures[]] = [[], []];
  for (let round = 0; round < Number(rounds); round++) {
    for (const [product, results] of [[THIS_SERVER, ours], [peer, theirs]] as const) {
      const fixture = new Scenario();
      results.push(await workload(fixture, product).finally(() => fixture.end(false)));
    }
  }
  for (const unit of Object.keys(ours[0] ?? {})) {
    const [own, other] = [ours, theirs].map((results) => medianWithRange(results.map((each) => each[unit] ?? NaN)));
    console.log(`${name}, ${unit}: ${own}; ${peer.name} ${other}`);
  }
}

if (natsServer !== undefined && mosquitto !== undefined) {
  const nats = { name: "nats-server", command: [natsServer], isOwn: false, jetStream: "sync_interval: always" };
  const workloads: [name: string, workload: Workload, peer: Product][] = [
    ["idle, 1,500 streams", idleStreams, nats],
    ["idle, three nodes", idleCluster, nats],
    ["single messages", singleMessages, nats],
    ["mirror", mirrored, nats],
    ["MQTT fleet", fleet, { name: "Mosquitto", command: [mosquitto], isOwn: false }],
  ];
  for (const [name, workload, peer] of workloads) if (name.includes(part)) await compare(name, workload, peer);
}
