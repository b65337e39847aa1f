/** Streams and channels on disks that fill up and fail, checked against what the clients were told. */
import { type Simulation, type SimulationResult, Violation } from "../simulation.ts";
import { Client } from "./client.ts";
import type { Site } from "./site.ts";
import { StorageFaults } from "./storage_faults.ts";
import { StorageWorkload } from "./storage_workload.ts";
import { simulate, StreamSimulation } from "./stream_simulation.ts";
import { CLUSTER } from "../servers/simulated_node.ts";

const FAULTS = 5;
/** Small files are replaced and compacted within a few simulated seconds. */
const FLAGS = [
  "-cid",
  CLUSTER,
  "-file_slice_max_msgs",
  "40",
  "-file_compact_interval",
  "1",
  "-file_compact_min_size",
  "1KB",
];

/** Three of four seeds are standalone. One cluster in two is formed by nodes that discover each other. */
class StorageSimulation extends StreamSimulation {
  override async run(): Promise<void> {
    const { environment, environment: { random, sleep, note }, seed } = this;
    const isClustered = seed % 4 === 0;
    const discoversPeers = seed % 8 === 0;
    const faults = new StorageFaults(environment);
    const raft = { segmentBytes: random.pick([20_000, 200_000]), reserveBytes: random.pick([0, 64 * 1024]) };
    const site = this.addSite("edge", isClustered, { flags: FLAGS, raft, discoversPeers, prepareDisk: faults.prepare });
    note(isClustered ? "clustered" : "standalone");
    if (discoversPeers) await this.#loseFirstLeader(site);
    await this.#leader(site);
    const workload = new StorageWorkload(environment);
    await workload.start();
    for (let i = 0; i < FAULTS; i++) {
      await sleep(random.between(100, 1_500));
      await faults.inject(site);
      await this.#leader(site);
    }
    await sleep(random.between(100, 1_000));
    this.endFaults();
    await workload.drain();
    // What holds only in memory shows after this.
    for (const process of site.processes.values()) process.crash(random.chance(0.5));
    await this.#leader(site);
    await workload.verify();
  }

  /** The first ack of a new cluster must survive the loss of its leader. */
  async #loseFirstLeader(site: Site): Promise<void> {
    const { clock, sleep } = this.environment;
    while (site.leader === undefined) await sleep(1);
    const { leader } = site;
    const client = new Client(this.environment, "first");
    await client.createStream("first", {});
    const { seq } = await client.publish("first", "one");
    leader.crash(false);
    for (const end = clock.now() + 10_000; site.leader === undefined; await sleep(10)) {
      if (clock.now() > end) throw new Violation("acknowledged is durable", "only the first leader has the message");
    }
    if (await client.get("first", { seq }) === undefined) throw new Violation("acknowledged is durable", "it is lost");
  }

  /** Starts the processes that have ended, until one leads. */
  async #leader(site: Site): Promise<void> {
    for (site.restart(); site.leader === undefined; site.restart()) await this.environment.sleep(10);
  }
}

export function simulateStorage(seed: number, trace = false): Promise<SimulationResult> {
  return simulate(new StorageSimulation(seed, trace), trace);
}

export const storageSimulation: Simulation = {
  name: "storage",
  run: (seed, { trace }) => simulateStorage(seed, trace),
};
