/**
 * An edge host with a bridge to a hub. Each is a standalone server or a cluster. One filter goes in both directions, and
 * a work queue goes out. A persistent subscriber on each side must get every acknowledged message once, and in order.
 */
import type { NodeGroup, SiteNode } from "../../support/mqtt/mqtt_site.ts";
import { Publisher, Subscriber } from "../mqtt/devices.ts";
import { SiteSimulation } from "../mqtt/site_simulation.ts";
import { type Simulation, Violation } from "../simulation.ts";
import { ask, FAULTS, STREAMS } from "./faults.ts";

const FAULT_COUNT = 6;
const HEALING_MS = 300_000;
const QUIET_MS = 3_000;

export interface Side extends NodeGroup {
  /** The stream that captures the other side's first publisher, and that a fault makes refuse it. */
  readonly stream: object;
}

export class BridgeSimulation extends SiteSimulation {
  readonly edge: Side;
  readonly hub: Side;
  readonly #qos: 1 | 2;
  readonly #publishers: readonly Publisher[];
  readonly #subscribers: readonly Subscriber[];
  /** The orders that the work queue has acknowledged. */
  readonly #orders: number[] = [];

  constructor(seed: number, traces: boolean) {
    const [edgeNodes, hubNodes] = [seed % 2 === 0 ? 3 : 1, seed % 3 === 0 ? 3 : 1] as const;
    const qos = seed % 5 === 0 ? 1 : 2;
    const urls = Array.from({ length: hubNodes }, (_, i) => `"mqtt://10.1.0.${edgeNodes + i + 1}"`);
    const terms = `qos: ${qos}, keep_alive: 5, max_inflight: ${seed % 7 === 0 ? 3 : 1024}`;
    const bridge = `url: [${urls}], client_id: gw, out: "p/#", in: "p/#", streams: OUTBOX, ${terms}`;
    super({ seed, nodes: edgeNodes, mqtt: `bridges { hub { ${bridge} } }` }, traces);
    const { random } = this;
    this.#qos = qos;
    this.edge = { nodes: this.nodes, options: this.options, stream: STREAMS.edge };
    this.hub = { ...this.addGroup(["x", "y", "z"].slice(0, hubNodes), {}), stream: STREAMS.hub };
    const atHub = this.#seenFrom(this.hub);
    this.#publishers = [this, atHub].flatMap((sim, i) =>
      ["captured", "plain"].map((kind) => new Publisher(sim, `${kind}${i}`, 5, 2, false, 30_000))
    );
    this.#subscribers = [this, atHub].map((sim, i) => new Subscriber(sim, `reader${i}`, 5, ["#"], 2));
    const [line, syncTime] = [random.pick([1, 20, 150]), random.pick([1, 10, 50])];
    this.net.delay = (from, to) => 0.1 + random.below(10) / 10 + (this.isLine(from, to) ? line : 0);
    for (const node of [...this.nodes, ...this.hub.nodes]) {
      if (traces) node.onLine = (text) => this.trace.push(`${this.clock.now().toFixed(1)} ${node.name}: ${text}`);
      node.onDisk = (files) => {
        const { clock } = node;
        files.reportsSpace = true;
        files.onSync = (done) =>
          node.isImporting ? done() : void clock.wakeAt(clock.now() + random.below(syncTime), done);
      };
    }
  }

  /** Whether the two hosts are on different sides. */
  isLine(from: string, to: string): boolean {
    return /^([abc][xyz]|[xyz][abc])$/.test(from + to);
  }

  async script(): Promise<void> {
    const { random } = this;
    for (const node of this.hub.nodes) node.start();
    await this.until(() => leaderOf(this.hub) !== undefined);
    await this.sleep(1_000);
    for (
      const [side, config] of [[this.edge, STREAMS.edge], [this.hub, STREAMS.hub], [this.edge, STREAMS.outbox]] as const
    ) {
      await ask(this, side, `$JS.API.STREAM.CREATE.${config.name}`, JSON.stringify(config));
    }
    for (const device of [...this.#subscribers, ...this.#publishers]) this.spawn(() => device.run());
    await this.until(() => this.#subscribers.every(({ isSubscribed }) => isSubscribed));
    // The hub queues nothing for a bridge that has never subscribed.
    await this.until(async () => await leaderOf(this.hub)!.metric("nss_mqtt_subscriptions") === 2);
    this.spawn(() => this.#restartFailedNodes());
    const orders = this.spawn(() => this.#placeOrders());
    this.spawn(async () => {
      for (; this.injectsFaults; await this.sleep(random.pick([5, 50, 400]))) this.#publishSome();
    });
    const faults: Promise<void>[] = [];
    for (let i = 0; i < FAULT_COUNT; i++) {
      await this.sleep(random.between(200, 8_000));
      // A fault is most likely to hurt while messages are in flight.
      this.#publishSome();
      await this.sleep(random.below(random.pick([400, 4_000])) / 10);
      faults.push(this.#injectFault());
      if (random.chance(0.7)) await Promise.all(faults);
    }
    await Promise.all(faults);
    this.injectsFaults = false;
    await orders;
    this.note("everything has healed");
    await this.#settle();
    await this.#check();
  }

  /** Devices connect to the nodes of the simulation that they are given. */
  #seenFrom({ nodes }: NodeGroup): SiteSimulation {
    const bound = (value: unknown) => typeof value === "function" ? value.bind(this) : value;
    return new Proxy(this, { get: (sim, key) => key === "nodes" ? nodes : bound(Reflect.get(sim, key)) });
  }

  #publishSome(): void {
    for (let i = this.random.between(1, 8); i > 0; i--) this.random.pick(this.#publishers).publishNext();
  }

  /** An order without a reply is not repeated, so that the work queue has no duplicates of its own. */
  async #placeOrders(): Promise<void> {
    for (let number = 1; this.injectsFaults; number++) {
      const reply = await ask(this, this.edge, "orders", String(number));
      if (reply?.seq !== undefined) this.#orders.push(number);
      await this.sleep(reply === undefined ? 15_000 : this.random.pick([1, 30, 500]));
    }
  }

  async #injectFault(): Promise<void> {
    const { random } = this;
    const [name, fault] = random.pick(Object.entries(FAULTS));
    const side = random.pick([this.edge, this.hub]);
    const node = (random.chance(0.7) ? leaderOf(side) : undefined) ?? random.pick(side.nodes);
    const duration = random.pick([10, 1_000, 5_000, 13_000]);
    this.note(`FAULT ${name} at ${node.name} for ${duration} ms`);
    await fault({ sim: this, side, node, duration });
  }

  /** A node stops itself when a full disk leaves it no other way. */
  async #restartFailedNodes(): Promise<void> {
    for (;; await this.sleep(1_000)) {
      for (const node of [...this.nodes, ...this.hub.nodes].filter(({ fatal }) => fatal !== undefined)) {
        if (!/space|full/i.test(node.fatal!)) throw new Violation("no false alarm", `${node.name}: ${node.fatal}`);
        node.start();
      }
    }
  }

  async #settle(): Promise<void> {
    const end = this.clock.now() + HEALING_MS;
    for (let events = -1; events !== this.events || !await this.#isIdle(); await this.sleep(QUIET_MS)) {
      if (this.clock.now() > end) throw new Violation("recovery", "the messages do not come to rest");
      events = this.events;
    }
  }

  async #isIdle(): Promise<boolean> {
    const [edge, hub] = [leaderOf(this.edge), leaderOf(this.hub)];
    if (!edge?.server || !hub?.server || this.#publishers.some(({ inFlight }) => inFlight.size > 0)) return false;
    const isDrained = async (node: SiteNode) =>
      await node.metric("nss_mqtt_queued_messages") === 0 && await node.metric("nss_mqtt_connected_sessions") === 4;
    return await isDrained(edge) && await isDrained(hub) && await edge.metric("nss_bridge_backlog_messages") === 0;
  }

  async #check(): Promise<void> {
    for (const reader of this.#subscribers) {
      for (const { id, acknowledged, refused } of this.#publishers) {
        const got = reader.numbersOf({ id });
        this.#compare(`${reader.id} from ${id}`, got, acknowledged);
        const wrong = got.find((number) => refused.has(number));
        if (wrong !== undefined) throw new Violation("a reply is true", `${reader.id} got the refused ${id} ${wrong}`);
      }
    }
    this.#compare("the hub from OUTBOX", (this.#subscribers[1]!.got.get("orders") ?? []).map(Number), this.#orders);
    const leader = leaderOf(this.edge)!;
    const left = (await ask(this, this.edge, "$JS.API.STREAM.INFO.OUTBOX", "")).state.messages;
    const [bridge] = (await leader.page("/streaming/statusz", "list=bridges")).rows;
    if (left > 0 || bridge.backlog > 0 || bridge.dropped > 0 || bridge.state !== "connected") {
      throw new Violation("recovery", `OUTBOX has ${left} messages, and the bridge is ${JSON.stringify(bridge)}`);
    }
    if (bridge.obstacles.length > 0) throw new Violation("no false warning", JSON.stringify(bridge.obstacles));
    const request = JSON.stringify({ subjects_filter: ">" });
    const { subjects } = (await ask(this, this.edge, "$JS.API.STREAM.INFO.$MQTT_broker", request)).state;
    const leftover = Object.entries<number>(subjects).find(([name, count]) => /^[mqpin]/.test(name) || count > 1);
    if (leftover !== undefined) throw new Violation("bounds", `the broker's stream keeps ${leftover}`);
  }

  #compare(what: string, got: readonly number[], acknowledged: readonly number[]): void {
    const once = this.#qos === 2 ? got : [...new Set(got)];
    const missing = acknowledged.find((number) => !got.includes(number));
    if (missing !== undefined) throw new Violation("delivered as promised", `${what}: ${missing} is missing`);
    const place = once.findIndex((number, i) => i > 0 && number <= once[i - 1]!);
    if (place >= 0) throw new Violation("delivered as promised", `${what}: ${once[place]} follows ${once[place - 1]}`);
  }
}

export function leaderOf({ nodes }: NodeGroup): SiteNode | undefined {
  return nodes.find(({ leads }) => leads);
}

export const bridgeSimulation: Simulation = {
  name: "bridges",
  run: (seed, { trace }) => new BridgeSimulation(seed, trace).result(),
};
