/** The faults of the hosts simulation. Each lasts for seconds, and they may overlap. */
import type { Millis } from "../../../src/protocol/units.ts";
import type { HostWorld } from "./host_world.ts";
import type { SimulatedHost } from "./simulated_host.ts";

type Trouble = (world: HostWorld) => void;

const SECOND = 1_000_000_000n;
/** Wall clock offsets, in seconds. */
const WRONG = [-600, -90, 90, 600, 86_400] as const;

function others(world: HostWorld, host: SimulatedHost): SimulatedHost[] {
  return world.hosts.filter((other) => other !== host);
}

/** Picks a host, with a bias towards the leader. */
function victim({ random, hosts, leader }: HostWorld): SimulatedHost {
  return leader !== undefined && random.chance(0.5) ? leader : random.pick(hosts);
}

/** Temporarily cuts the links from some hosts to others. */
function cut(world: HostWorld, from: readonly SimulatedHost[], to: readonly SimulatedHost[], duration: Millis): void {
  const links = from.flatMap((one) => to.map((other) => `${one.name}>${other.name}`));
  for (const link of links) world.cut.add(link);
  world.later(duration, () => links.forEach((link) => world.cut.delete(link)));
}

function cutOff(world: HostWorld, host: SimulatedHost, duration: Millis): void {
  cut(world, [host], others(world, host), duration);
  cut(world, others(world, host), [host], duration);
}

/** Offsets one clock for some seconds. When it is corrected, the leader's clock or another one may jump. */
const clocks: Trouble = (world) => {
  const { random } = world;
  const by = BigInt(random.pick(WRONG)) * SECOND;
  const first = random.pick(world.hosts);
  const next = random.chance(0.6) ? others(world, first).find(({ serving }) => serving) : undefined;
  first.clock.shiftWall(by);
  world.later(random.between(1_000, 9_000), () => {
    first.clock.shiftWall(-by);
    next?.clock.shiftWall(by);
    if (next !== undefined) world.later(random.between(1_000, 9_000), () => next.clock.shiftWall(-by));
  });
};

/** Cuts the link from the leader to one host. The leader may then be partitioned as well. */
const oneWay: Trouble = (world) => {
  const { random, leader } = world;
  if (leader === undefined) return;
  const host = random.pick(others(world, leader));
  const duration = random.between(500, 2_500);
  cut(world, [leader], [host], duration);
  if (random.chance(0.7)) world.later(duration, () => cutOff(world, leader, random.between(1_000, 5_000)));
};

const isolate: Trouble = (world) => {
  cutOff(world, victim(world), world.random.between(500, 8_000));
};

/** A host's links flap. */
const flap: Trouble = (world) => {
  const { random } = world;
  const host = victim(world);
  const pause = random.pick([100, 400, 1_500]);
  for (let i = random.between(2, 8); i > 0; i--) world.later(2 * i * pause, () => cutOff(world, host, pause));
};

/** A disk stalls. */
const disks: Trouble = (world) => {
  victim(world).hangDisk(world.random.pick([400, 1_500, 5_000, 9_000, 11_500, 16_000]));
};

const pauses: Trouble = (world) => {
  victim(world).pause(world.random.pick([400, 1_500, 5_000, 12_000]));
};

const TROUBLES = { clocks, oneWay, isolate, flap, disks, pauses };

export type TroubleName = keyof typeof TROUBLES;

const NAMES = Object.keys(TROUBLES) as TroubleName[];

export class Troubles {
  readonly #world: HostWorld;
  readonly #names: readonly TroubleName[];

  constructor(world: HostWorld, names: readonly TroubleName[] = NAMES) {
    this.#world = world;
    this.#names = names;
  }

  /** Schedules one fault after another until the fault phase ends. */
  plan(): void {
    const world = this.#world;
    const next = () => {
      if (!world.troubled) return;
      const name = world.random.pick(this.#names);
      world.note(`TROUBLE ${name}; ${world.leader?.name ?? "nobody"} leads`);
      TROUBLES[name](world);
      world.later(world.random.between(500, 12_000), next);
    };
    world.later(world.random.between(500, 2_000), next);
  }

  /** Heals all partitions, including those that would end by themselves. */
  heal(): void {
    this.#world.cut.clear();
  }
}
