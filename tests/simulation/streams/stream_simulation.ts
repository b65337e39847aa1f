/** JetStream as its clients see it, on standalone servers and clusters that are stopped, killed and partitioned. */
import { distantDelay, isDistant } from "../distance.ts";
import type { Millis } from "../../../src/protocol/units.ts";
import { inMacrotask } from "../../support/virtual/microtasks.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { VirtualClock } from "../../support/virtual/virtual_clock.ts";
import { type Simulation, type SimulationResult, Violation } from "../simulation.ts";
import { BatchWorkload } from "./batch_workload.ts";
import { DispatchWorkload } from "./dispatch_workload.ts";
import { cutLink, injectFault } from "./faults.ts";
import { FinalityWorkload } from "./finality_workload.ts";
import { KeyOrderWorkload } from "./key_order_workload.ts";
import { MirrorWorkload } from "./mirror_workload.ts";
import { RemovalWorkload } from "./removal_workload.ts";
import { ResetWorkload } from "./reset_workload.ts";
import { RestartWorkload } from "./restart_workload.ts";
import { ScheduleWorkload } from "./schedule_workload.ts";
import { Site, type SiteOptions } from "./site.ts";
import { processOf, SiteNet, siteOf } from "./site_net.ts";
import type { Environment, Workload } from "./workload.ts";

/** The last digit of a seed selects the workload and the topology: 0 to 4 are standalone, 5 to 9 clustered. */
const WORKLOADS = [DispatchWorkload, RemovalWorkload, MirrorWorkload, RestartWorkload, FinalityWorkload];
/** The digit before the last one can select another workload. The last digit still selects the topology. */
const BY_TENS_DIGIT: Readonly<Record<number, new (environment: Environment) => Workload>> = {
  6: ResetWorkload,
  7: BatchWorkload,
  8: KeyOrderWorkload,
  9: ScheduleWorkload,
};
const FAULTS = 5;
const TIME_LIMIT: Millis = 600_000;

export class StreamSimulation {
  readonly trace: string[] = [];
  events = 0;
  digest = 0;
  failure: unknown;
  readonly environment: Environment;
  readonly #sites = new Map<string, Site>();
  #isFaulty = true;

  constructor(readonly seed: number, isTraced: boolean) {
    const clock = new VirtualClock();
    const net = new SiteNet(clock);
    const random = new SeededRandom(seed);
    const delays = random.fork();
    const isFar = (from: string, to: string) =>
      !`${from}${to}`.includes("/client/") && processOf(from) !== processOf(to);
    net.delay = (from, to) => isDistant(seed) && isFar(from, to) ? distantDelay(delays) : delays.between(1, 30) / 10;
    const fail = (error: unknown) => void (this.failure ??= error);
    this.environment = {
      ...{ clock, net, random, fail },
      isFaulty: () => this.#isFaulty,
      termOf: (bus) => this.#sites.get(siteOf(bus))!.termOf(processOf(bus)),
      spawn: (task) => task().catch(fail),
      sleep: (time) => new Promise((resolve) => void clock.wakeAt(clock.now() + time, resolve)),
      note: (text) => {
        const line = `${clock.now().toFixed(1).padStart(8)}  ${text}`;
        for (let i = 0; i < line.length; i++) {
          this.digest = Math.imul(this.digest ^ line.charCodeAt(i), 0x01000193) >>> 0;
        }
        this.events++;
        if (isTraced) this.trace.push(line);
      },
    };
  }

  async run(): Promise<void> {
    const { environment, seed } = this;
    const { random, sleep, note } = environment;
    const Selected = BY_TENS_DIGIT[Math.floor(seed / 10) % 10] ?? WORKLOADS[seed % WORKLOADS.length]!;
    const workload: Workload = new Selected(environment);
    const isClustered = seed % (2 * WORKLOADS.length) >= WORKLOADS.length;
    const hasHub = workload instanceof MirrorWorkload;
    const isHubClustered = hasHub && isClustered && random.chance(0.5);
    const edge = this.addSite("edge", isClustered && !isHubClustered);
    const hub = hasHub ? this.addSite("hub", isHubClustered) : undefined;
    note(`${workload.constructor.name}, ${isClustered ? "clustered" : "standalone"}`);
    await this.#leaders();
    await workload.start();
    for (let i = 0; i < FAULTS; i++) {
      await sleep(random.between(100, 2_000));
      const afterFault = random.chance(0.7) ? await workload.beforeFault?.() : undefined;
      await this.#leaders();
      if (hub !== undefined && random.chance(0.25)) await cutLink(edge);
      else await injectFault(hub !== undefined && random.chance(0.5) ? hub : edge);
      await this.#leaders();
      await afterFault?.();
    }
    await sleep(random.between(100, 1_000));
    this.endFaults();
    await workload.verify();
  }

  endFaults(): void {
    this.#isFaulty = false;
  }

  stop(): void {
    for (const site of this.#sites.values()) for (const process of site.processes.values()) process.crash(false);
  }

  /** The warnings and errors that the last process of each node has logged. */
  warnings(): string[] {
    return [...this.#sites.values()].flatMap(({ processes }) => [...processes.values()]).flatMap(({ name, log }) =>
      log.lines.filter((line) => /^(WRN|ERR|FTL)/.test(line)).map((line) => `${name}: ${line}`)
    );
  }

  addSite(name: string, isClustered: boolean, options?: SiteOptions): Site {
    const site = new Site(this.environment, name, isClustered, options);
    this.#sites.set(name, site);
    return site;
  }

  async #leaders(): Promise<void> {
    while ([...this.#sites.values()].some(({ leader }) => leader === undefined)) await this.environment.sleep(10);
  }
}

/** Runs one seed. */
export function simulateStreams(seed: number, trace = false): Promise<SimulationResult> {
  return simulate(new StreamSimulation(seed, trace), trace);
}

export async function simulate(simulation: StreamSimulation, trace: boolean): Promise<SimulationResult> {
  const { clock, spawn, fail } = simulation.environment;
  await inMacrotask(() => {
    let isOver = false;
    void spawn(() => simulation.run()).then(() => isOver = true);
    clock.settleNow();
    while (!isOver && simulation.failure === undefined) {
      if (clock.now() >= TIME_LIMIT) throw new Violation("recovery", `clients still wait after ${TIME_LIMIT} ms`);
      clock.step(TIME_LIMIT);
    }
  }).catch(fail);
  simulation.stop();
  if (trace) simulation.trace.push(...simulation.warnings());
  const { seed, events, digest, failure } = simulation;
  const error = failure === undefined || failure instanceof Error ? failure : new Error(String(failure));
  return { seed, events, digest, failure: error, trace: simulation.trace };
}

export const streamSimulation: Simulation = { name: "streams", run: (seed, { trace }) => simulateStreams(seed, trace) };
