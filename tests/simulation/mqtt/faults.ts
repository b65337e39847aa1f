/** The faults of the MQTT simulation. Each heals by itself. */
import type { SiteNode } from "../../support/mqtt/mqtt_site.ts";
import type { MqttSimulation } from "./mqtt_simulation.ts";
import type { SiteSimulation } from "./site_simulation.ts";

type Site = SiteSimulation & Pick<MqttSimulation, "publishers" | "subscribers">;
type Fault = (sim: Site, node: SiteNode, duration: number) => Promise<void> | void;

async function crash(sim: Site, nodes: readonly SiteNode[], isPowerLoss: boolean, duration: number) {
  sim.resets++;
  for (const node of nodes) node.kill(isPowerLoss);
  await sim.sleep(duration);
  for (const node of nodes) if (!node.isUp) node.start();
}

export const FAULTS: Readonly<Record<string, Fault>> = {
  "kill": (sim, node, duration) => crash(sim, [node], false, duration),
  "power loss": (sim, node, duration) => crash(sim, [node], true, duration),
  "power loss everywhere": (sim, _, duration) => crash(sim, sim.nodes, true, duration),
  async "shutdown"(sim, node, duration) {
    sim.resets++;
    await Promise.race([node.shutDown(), sim.sleep(10_000)]);
    await crash(sim, [node], false, duration);
  },
  async "partition"(sim, node, duration) {
    sim.isolate(node);
    await sim.sleep(duration);
    sim.cut.clear();
  },
  async "one-way loss"(sim, node, duration) {
    const link = `${node.name}>${sim.random.pick(sim.nodes).name}`;
    sim.cut.add(link);
    await sim.sleep(duration);
    sim.cut.delete(link);
  },
  async "pause"(sim, { clock }, duration) {
    clock.freeze();
    await sim.sleep(duration);
    clock.thaw();
  },
  "reset routes"(sim) {
    sim.net.break((from, to) => from.length === 1 && to.length === 1);
  },
  "reset clients"(sim) {
    sim.resets++;
    sim.net.break((from) => from.length > 1 && sim.random.chance(0.5));
  },
  async "vanished client"(sim, _, duration) {
    const { id } = sim.random.pick([...sim.publishers, ...sim.subscribers]);
    const links = sim.nodes.flatMap(({ name }) => [`${id}>${name}`, `${name}>${id}`]);
    for (const link of links) sim.cut.add(link);
    await sim.sleep(duration);
    for (const link of links) sim.cut.delete(link);
  },
  async "full disk"(sim, node, duration) {
    const nodes = sim.random.chance(0.5) ? [node] : sim.nodes;
    for (const { files } of nodes) files.capacity = files.used + sim.random.pick([0, 1_000, 400_000]);
    await sim.sleep(duration);
    for (const { files } of nodes) files.capacity = Infinity;
  },
};
