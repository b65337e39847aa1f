/** Faults of NATS and of the connections to it. */
import type { MemoryBus } from "../../../support/virtual/memory_bus.ts";
import type { ServerSimulation } from "../server_simulation.ts";
import { type ServerFault, victim } from "./victim.ts";

/** The smallest maximum payload that is simulated. */
const SMALL_PAYLOAD = 9_000;
const USUAL_PAYLOAD = 1_048_576;

function names(sim: ServerSimulation): string[] {
  const clients = sim.population.clients.filter(() => sim.random.chance(0.2)).map(({ id }) => id);
  return [...sim.hosts.keys(), ...clients];
}

/** Partitions everything into two sides. */
const split: ServerFault = (sim) => {
  const all = names(sim);
  const left = all.filter(() => sim.random.chance(0.5));
  sim.network.split(left, all.filter((name) => !left.includes(name)), sim.random.chance(0.3));
};

/** Cuts the link between two nodes, which both still reach all others. */
const cutOneLink: ServerFault = (sim) => {
  const all = [...sim.hosts.keys()];
  sim.network.split([sim.random.pick(all)], [sim.random.pick(all)], sim.random.chance(0.5));
};

const isolateLeader: ServerFault = (sim) => {
  const leader = sim.leader();
  if (leader === undefined) return false;
  const others = [...sim.hosts.keys()].filter((name) => name !== leader.name);
  sim.network.split([leader.name], others, sim.random.chance(0.3));
};

/** A link flaps. */
const flap: ServerFault = (sim) => {
  const all = [...sim.hosts.keys()];
  const one = sim.random.pick(all);
  const flips = sim.random.between(2, 8);
  const pause = sim.random.pick([5, 30, 120]);
  for (let i = 0; i < flips; i++) {
    sim.later(i * pause, () => {
      if (!sim.injectsFaults) return;
      if (i % 2 === 0) sim.network.split([one], all.filter((name) => name !== one), false);
      else sim.network.cut.clear();
    });
  }
};

const healNetwork: ServerFault = (sim) => {
  sim.network.heal();
};

/** A mix of loss, duplication and reordering. */
const badNetwork: ServerFault = (sim) => {
  const { random } = sim;
  Object.assign(sim.network.odds, {
    drop: random.pick([0, 0.01, 0.1]),
    duplicate: random.pick([0, 0.05, 0.3]),
    reorder: random.pick([0, 0.05, 0.3]),
    late: random.pick([0, 0.01, 0.05]),
  });
};

const spoil: ServerFault = (sim) => {
  const { random } = sim;
  Object.assign(sim.network.odds, { corrupt: random.pick([0, 0.01, 0.05]), truncate: random.pick([0, 0.01, 0.05]) });
};

const repeatOld: ServerFault = (sim) => {
  sim.network.repeatOld();
};

const lieAboutResponders: ServerFault = (sim) => {
  const { random } = sim;
  sim.network.falseNoResponders = random.pick([0, 0.1, 0.5]);
  sim.network.missingNoResponders = random.pick([0, 0.3, 1]);
};

function reconnectLater(sim: ServerSimulation, buses: readonly MemoryBus[], after: number): void {
  for (const bus of buses) bus.disconnect();
  sim.later(after, () => {
    for (const bus of buses) bus.reconnect();
  });
}

/** All connections break, and NATS may come back with a smaller maximum payload. */
const restartBroker: ServerFault = (sim) => {
  const { random } = sim;
  reconnectLater(sim, sim.buses(), random.pick([1, 20, 200, 600]));
  sim.net.maxPayload = random.pick([SMALL_PAYLOAD, USUAL_PAYLOAD]);
};

/** NATS disconnects a slow consumer, which reconnects at once. */
const cutSlowConsumer: ServerFault = (sim) => {
  const buses = sim.buses();
  if (buses.length === 0) return false;
  reconnectLater(sim, [sim.random.pick(buses)], sim.random.pick([1, 5, 30]));
};

const disconnectNode: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined) return false;
  reconnectLater(sim, host.node!.buses, sim.random.pick([5, 100, 500]));
};

export const NETWORK_FAULTS = {
  split,
  cutOneLink,
  isolateLeader,
  flap,
  healNetwork,
  badNetwork,
  spoil,
  repeatOld,
  lieAboutResponders,
  restartBroker,
  cutSlowConsumer,
  disconnectNode,
};
