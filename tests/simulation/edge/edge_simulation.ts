/**
 * A site that nobody attends: disks that never grow, wrong clocks, data that expires, MQTT, backups and leader changes,
 * all at once. A seed leaves some of them out, so that one kind of trouble cannot hide another.
 */
import { nanosFromMillis } from "../../../src/protocol/units.ts";
import { Publisher, Subscriber } from "../mqtt/devices.ts";
import { checkNumbers, checkWills } from "../mqtt/outcome.ts";
import { SiteSimulation } from "../mqtt/site_simulation.ts";
import { Visitors } from "../mqtt/visitors.ts";
import { type Simulation, Violation } from "../simulation.ts";
import { Backups } from "./backups.ts";
import { Client } from "./client.ts";
import { Disks } from "./disks.ts";
import { Faults } from "./faults.ts";
import { Filling } from "./filling.ts";
import { Lifetimes } from "./lifetimes.ts";
import { withDistance } from "../distance.ts";

const KB = 1024;
/** What the server promises for its recovery from a full disk. Every other wait has the same limit. */
const DEADLINE = 30_000;

export class EdgeSimulation extends SiteSimulation {
  readonly maxPayload: number;
  readonly disks: Disks;
  readonly client = new Client(this);
  readonly faults: Faults;
  readonly visitors = new Visitors(this);
  readonly publishers: readonly Publisher[];
  readonly subscribers: readonly Subscriber[];
  readonly #fillsDisks: boolean;

  constructor(seed: number, traces: boolean) {
    // Only the ratio of the sizes matters, and small ones are cheap.
    const maxPayload = seed % 50 === 49 ? 1024 * KB : seed % 7 === 0 ? 128 * KB : 64 * KB;
    super({ seed, nodes: seed % 5 === 0 ? 1 : 3, config: `max_payload: ${maxPayload}` }, traces);
    const { random } = this;
    this.maxPayload = maxPayload;
    this.#fillsDisks = random.chance(0.7);
    const smallest = this.#fillsDisks ? maxPayload * random.pick([48, 64, 96]) : 16 * KB * KB + 32 * maxPayload;
    this.disks = new Disks(this, smallest, this.#fillsDisks && maxPayload < 1024 * KB);
    this.publishers = ([1, 2] as const).map((qos) => new Publisher(this, `qos${qos}`, 5, qos, false, maxPayload - KB));
    this.subscribers = [new Subscriber(this, "watcher", 5, ["p/#", "will/#"], 2)];
    this.faults = new Faults(this);
    const [latency, syncTime] = [random.pick([1, 10, 50]), random.pick([1, 10, 30])];
    this.net.delay = withDistance(
      seed,
      random,
      this.nodes,
      (from, to) => from === "operator" || to === "operator" ? 15 : 0.1 + random.below(latency) / 10,
    );
    for (const node of this.nodes) {
      node.setClockError(nanosFromMillis(this.faults.firstClockError(node)));
      node.onDisk = (files) => {
        const { clock } = node;
        this.disks.mount(node, files);
        files.onSync = (done) =>
          node.isImporting ? done() : void clock.wakeAt(clock.now() + random.below(syncTime), done);
      };
    }
  }

  async script(): Promise<void> {
    const { random } = this;
    const [filling, lifetimes, backups] = [new Filling(this), new Lifetimes(this), new Backups(this)];
    this.note(`${this.disks}, max_payload ${this.maxPayload}`);
    for (const device of [...this.subscribers, ...this.publishers]) this.spawn(() => device.run());
    await this.eventually("the subscription", () => this.subscribers.every(({ isSubscribed }) => isSubscribed));
    await lifetimes.prepare();
    await backups.prepare();
    const background = [
      this.spawn(() => lifetimes.run()),
      this.spawn(() => this.#publish()),
      ...["left", "right"].map((id) => this.spawn(() => this.visitors.run(id))),
    ];
    await Promise.all([
      this.spawn(() => this.faults.run()),
      this.#fillsDisks && this.spawn(() => filling.run()),
      random.chance(0.75) && this.spawn(() => backups.run()),
    ]);
    this.injectsFaults = false;
    await this.faults.heal();
    this.note("everything has healed");
    if (this.nodes.length > 1) await this.eventually("catching up", () => this.#isWhole());
    if (random.chance(0.3)) await backups.runDuringPurge();
    await Promise.all([...background, this.spawn(() => lifetimes.checkEnds())]);
    await this.#checkDeliveries();
    if (!this.faults.hasWrongClocks) await lifetimes.checkOutage();
  }

  /** Repeats `attempt` until it succeeds. The deadline runs only while no fault is in effect, and no excuse. */
  async eventually<T>(what: string, attempt: () => T | Promise<T>, isExcused = () => false): Promise<NonNullable<T>> {
    for (let start = this.clock.now();; await this.sleep(250)) {
      const result = await attempt();
      if (result) return result;
      if (isExcused()) start = this.clock.now();
      if (this.clock.now() - Math.max(start, this.faults.endedAt) <= DEADLINE) continue;
      throw new Violation(
        "recovery",
        `${what} takes over 30 s. Disk use: ${this.disks.use}. Last error: ${this.client.lastError}`,
      );
    }
  }

  async #isWhole(): Promise<boolean> {
    const view = this.leader?.server && await this.leader.page("/streaming/clusterz");
    return view?.members.every(({ disk }: { disk?: string }) => disk !== "full");
  }

  async #publish(): Promise<void> {
    for (const { random } = this; this.injectsFaults; await this.sleep(random.pick([20, 200, 1_000]))) {
      for (let i = random.between(1, 4); i > 0; i--) random.pick(this.publishers).publishNext();
    }
  }

  async #checkDeliveries(): Promise<void> {
    const watcher = this.subscribers[0]!;
    const check = () => {
      for (const each of this.publishers) checkNumbers(watcher.id, watcher.numbersOf(each), each, each.qos);
      checkWills(this, []);
    };
    await this.eventually("the last publish", () => this.publishers.every(({ inFlight }) => inFlight.size === 0));
    // With a window of one message, a distant subscriber needs minutes for its queue.
    for (let known = -1; known < (known = watcher.distinctCount);) await this.sleep(2_000);
    // A message may still be on its way, and the will of a connection to a dead node takes 10 s.
    for (const end = this.clock.now() + DEADLINE; this.clock.now() < end; await this.sleep(1_000)) {
      try {
        return check();
      } catch (error) {
        if (!(error instanceof Violation)) throw error;
      }
    }
    check();
  }
}

export const edgeSimulation: Simulation = {
  name: "edge",
  run: (seed, { trace }) => new EdgeSimulation(seed, trace).result(),
};
