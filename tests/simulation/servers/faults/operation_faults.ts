/** Faults that operators and clients cause. */
import { Violation } from "../../simulation.ts";
import { CLUSTER } from "../simulated_node.ts";
import { type ServerFault, victim } from "./victim.ts";

const BROKEN_DISK = /injected failure|no space left/;

/** A node stops cleanly, transfers its leadership, and restarts, possibly with other options. */
const stopInOrder: ServerFault = (sim) => {
  const host = victim(sim);
  if (host?.node?.server === undefined) return false;
  const { node, boot } = host;
  // On a broken disk the stop fails, but the process still ends.
  node!.server!.stop().catch((error: Error) => {
    if (!BROKEN_DISK.test(error.message)) throw error;
    sim.note(`${host.name} does not stop in order: ${error.message}`);
  });
  sim.later(sim.random.between(100, 500), () => {
    if (host.boot !== boot) return;
    host.kill();
    sim.operator.startLater(host, sim.random.pick([1, 100]));
  });
};

/** A node is removed, and later added again. */
const removeNode: ServerFault = (sim) => {
  const { operator, random } = sim;
  if (operator.weak !== undefined || !operator.isSettled) return false;
  operator.remove(random.pick([...sim.hosts.values()]), false);
};

const readSomewhere: ServerFault = (sim) => {
  const host = victim(sim);
  if (host?.node?.journal === undefined) return false;
  sim.read(host);
};

/** Requests several leadership transfers in a row. The old leader may be unable to hear the target. */
const handOver: ServerFault = (sim) => {
  const { random } = sim;
  if (sim.leader() === undefined) return false;
  const times = random.between(1, 4);
  const pause = random.pick([2, 20, 120]);
  const unheard = random.chance(0.2);
  for (let i = 0; i < times; i++) {
    const target = unheard || random.chance(0.5) ? random.pick([...sim.hosts.keys()]) : undefined;
    sim.later(i * pause, () => {
      const leader = sim.leader();
      if (unheard && leader !== undefined && sim.injectsFaults) sim.network.split([target!], [leader.name], true);
      void leader?.node?.journal?.handOver(target);
    });
  }
};

/** Starts a node with another cluster's ID. It must refuse, and then start unchanged with its own. */
const otherCluster: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined || host === sim.operator.weak || host.excuse !== undefined) return false;
  if (host.incarnation === "" || !host.files.exists("/raft/sim/member")) return false;
  host.kill();
  host.clusterId = "other";
  host.excuse = /cluster ID "other" does not match recovered value of "sim"/;
  host.start();
  sim.later(1, () => {
    if (host.excuse !== undefined) throw new Violation("one identity", `${host.name} starts for another cluster`);
    host.clusterId = CLUSTER;
    sim.operator.startLater(host, 5);
  });
};

/** Gives a node other limits and another peer list. The cluster's must remain in effect. */
const otherConfiguration: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined || host.incarnation === "") return false;
  const channels = sim.limitRows(sim.random.pick([0, 20, 40]), sim.random.pick([0, 80, 300]));
  host.settings = { limits: { maxChannels: 7, channels }, batchMessages: 8 };
  host.peers = sim.random.pick([undefined, ["x", "y"], [host.name]]);
  host.kill();
  sim.operator.startLater(host, 5);
};

/** A client ignores heartbeats for a while but keeps publishing and acknowledging, so the server evicts it. */
const deafen: ServerFault = (sim) => {
  if (!sim.evicts) return false;
  const client = sim.random.pick(sim.population.clients);
  client.deaf = true;
  sim.later(sim.random.pick([150, 500, 1_000]), () => client.deaf = false);
};

export const OPERATION_FAULTS = {
  stopInOrder,
  removeNode,
  readSomewhere,
  readAgain: readSomewhere,
  handOver,
  deafen,
  otherCluster,
  otherConfiguration,
};
