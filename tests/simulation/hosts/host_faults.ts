/** The faults of the hosts simulation. Each lasts for seconds, and they may overlap. */
import type { Millis } from "../../../src/protocol/units.ts";
import type { HostSimulation } from "./host_simulation.ts";
import type { SimulatedHost } from "./simulated_host.ts";

type Fault = (sim: HostSimulation) => void;

const SECOND = 1_000_000_000n;
/** Wall clock offsets, in seconds. */
const WRONG = [-600, -90, 90, 600, 86_400] as const;

function others(sim: HostSimulation, host: SimulatedHost): SimulatedHost[] {
  return sim.hosts.filter((other) => other !== host);
}

/** Picks a host, with a bias towards the leader. */
function victim({ random, hosts, leader }: HostSimulation): SimulatedHost {
  return leader !== undefined && random.chance(0.5) ? leader : random.pick(hosts);
}

/** Temporarily cuts the links from some hosts to others. */
function cut(
  sim: HostSimulation,
  from: readonly SimulatedHost[],
  to: readonly SimulatedHost[],
  duration: Millis,
): void {
  const links = from.flatMap((one) => to.map((other) => `${one.name}>${other.name}`));
  for (const link of links) sim.cut.add(link);
  sim.later(duration, () => links.forEach((link) => sim.cut.delete(link)));
}

function cutOff(sim: HostSimulation, host: SimulatedHost, duration: Millis): void {
  cut(sim, [host], others(sim, host), duration);
  cut(sim, others(sim, host), [host], duration);
}

/** Offsets one clock for some seconds. When it is corrected, the leader's clock or another one may jump. */
const clocks: Fault = (sim) => {
  const { random } = sim;
  const by = BigInt(random.pick(WRONG)) * SECOND;
  const first = random.pick(sim.hosts);
  const next = random.chance(0.6) ? others(sim, first).find(({ serving }) => serving) : undefined;
  first.clock.shiftWall(by);
  sim.later(random.between(1_000, 9_000), () => {
    first.clock.shiftWall(-by);
    next?.clock.shiftWall(by);
    if (next !== undefined) sim.later(random.between(1_000, 9_000), () => next.clock.shiftWall(-by));
  });
};

/** Cuts the link from the leader to one host. The leader may then be partitioned as well. */
const oneWay: Fault = (sim) => {
  const { random, leader } = sim;
  if (leader === undefined) return;
  const host = random.pick(others(sim, leader));
  const duration = random.between(500, 2_500);
  cut(sim, [leader], [host], duration);
  if (random.chance(0.7)) sim.later(duration, () => cutOff(sim, leader, random.between(1_000, 5_000)));
};

const isolate: Fault = (sim) => {
  cutOff(sim, victim(sim), sim.random.between(500, 8_000));
};

/** A host's links flap. */
const flap: Fault = (sim) => {
  const { random } = sim;
  const host = victim(sim);
  const pause = random.pick([100, 400, 1_500]);
  for (let i = random.between(2, 8); i > 0; i--) sim.later(2 * i * pause, () => cutOff(sim, host, pause));
};

/** A disk stalls. */
const disks: Fault = (sim) => {
  victim(sim).hangDisk(sim.random.pick([400, 1_500, 5_000, 9_000, 11_500, 16_000]));
};

const pauses: Fault = (sim) => {
  victim(sim).pause(sim.random.pick([400, 1_500, 5_000, 12_000]));
};

const FAULTS = { clocks, oneWay, isolate, flap, disks, pauses };

export type FaultName = keyof typeof FAULTS;

const NAMES = Object.keys(FAULTS) as FaultName[];

export class Faults {
  readonly #sim: HostSimulation;
  readonly #names: readonly FaultName[];

  constructor(sim: HostSimulation, names: readonly FaultName[] = NAMES) {
    this.#sim = sim;
    this.#names = names;
  }

  /** Schedules one fault after another until the fault phase ends. */
  plan(): void {
    const sim = this.#sim;
    const next = () => {
      if (!sim.injectsFaults) return;
      const name = sim.random.pick(this.#names);
      sim.note(`TROUBLE ${name}; ${sim.leader?.name ?? "nobody"} leads`);
      FAULTS[name](sim);
      sim.later(sim.random.between(500, 12_000), next);
    };
    sim.later(sim.random.between(500, 2_000), next);
  }

  /** Heals all partitions, including those that would end by themselves. */
  heal(): void {
    this.#sim.cut.clear();
  }
}
