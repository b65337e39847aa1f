/** The faults of the bridge simulation. Each heals by itself. */
import type { NodeGroup, SiteNode } from "../../support/mqtt/mqtt_site.ts";
import type { BridgeSimulation, Side } from "./bridge_simulation.ts";

interface Target {
  readonly sim: BridgeSimulation;
  readonly side: Side;
  readonly node: SiteNode;
  readonly duration: number;
}

export const STREAMS = {
  edge: { name: "S", subjects: ["p.captured1"], discard: "new" },
  hub: { name: "S", subjects: ["p.captured0", "orders"], discard: "new" },
  outbox: { name: "OUTBOX", subjects: ["orders"], retention: "workqueue" },
};

/** Sends a NATS request to a side's leader. Returns `undefined` without a reply. */
// deno-lint-ignore no-explicit-any
export async function ask(sim: BridgeSimulation, { nodes }: NodeGroup, subject: string, body: string): Promise<any> {
  const wire = await nodes.find(({ leads }) => leads)?.nats().catch(() => undefined);
  if (wire === undefined) return undefined;
  const exchange = async () => {
    await wire.subscribe("_INBOX.reply." + wire.connection.local.port);
    await wire.publish(subject, body, { reply: "_INBOX.reply." + wire.connection.local.port });
    return JSON.parse((await wire.next()).payload);
  };
  const reply = await Promise.race([exchange().catch(() => undefined), sim.sleep(3_000)]);
  void wire.connection.close();
  return reply;
}

async function crash({ sim, duration }: Target, nodes: readonly SiteNode[], isPowerLoss: boolean): Promise<void> {
  for (const node of nodes) node.kill(isPowerLoss);
  await sim.sleep(duration);
  for (const node of nodes) if (!node.isUp) node.start();
}

async function cut({ sim, duration }: Target, links: readonly string[]): Promise<void> {
  for (const link of links) sim.cut.add(link);
  await sim.sleep(duration);
  for (const link of links) sim.cut.delete(link);
}

function linksBetween(from: readonly SiteNode[], to: readonly SiteNode[]): string[] {
  return from.flatMap((one) => to.map((other) => `${one.name}>${other.name}`));
}

export const FAULTS: Readonly<Record<string, (target: Target) => Promise<void> | void>> = {
  "kill": (target) => crash(target, [target.node], false),
  "power loss": (target) => crash(target, [target.node], true),
  "power loss of a side": (target) => crash(target, target.side.nodes, true),
  async "shutdown"(target) {
    await Promise.race([target.node.shutDown(), target.sim.sleep(10_000)]);
    await crash(target, [target.node], false);
  },
  "cut"({ sim }) {
    sim.net.break((from, to) => sim.isLine(from, to));
  },
  "silent line"(target) {
    const { edge, hub } = target.sim;
    return cut(target, [...linksBetween(edge.nodes, hub.nodes), ...linksBetween(hub.nodes, edge.nodes)]);
  },
  async "lost replies"(target) {
    const { sim, side } = target;
    const links = linksBetween(side.nodes, (side === sim.hub ? sim.edge : sim.hub).nodes);
    const silence = cut(target, links);
    await sim.sleep(target.duration - 1);
    sim.net.break((from, to) => sim.isLine(from, to));
    await silence;
  },
  "partition"(target) {
    const { side: { nodes }, node } = target;
    const others = nodes.filter((each) => each !== node);
    return cut(target, [...linksBetween([node], others), ...linksBetween(others, [node])]);
  },
  async "pause"({ sim, node: { clock }, duration }) {
    clock.freeze();
    await sim.sleep(duration);
    clock.thaw();
  },
  /** The stream refuses the long messages, and would take the short ones behind them. */
  async "refusals"({ sim, side, duration }) {
    const update = async (limits: object) =>
      (await ask(sim, side, "$JS.API.STREAM.UPDATE.S", JSON.stringify({ ...side.stream, ...limits })))?.config;
    await update({ max_msg_size: sim.random.pick([1, 1_000]) });
    await sim.sleep(2 * duration);
    while (await update({}) === undefined) await sim.sleep(1_000);
  },
  async "full disk"({ sim, side: { nodes }, duration }) {
    for (const { files } of nodes) files.capacity = files.used + sim.random.pick([0, 1_000, 400_000]);
    await sim.sleep(duration);
    for (const { files } of nodes) files.capacity = Infinity;
  },
};
