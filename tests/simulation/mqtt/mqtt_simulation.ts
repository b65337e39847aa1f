/** MQTT clients on a standalone server or a cluster, both built from configuration files. */
import { withDistance } from "../distance.ts";
import { type Simulation, Violation } from "../simulation.ts";
import { Commander, createFeed } from "./commanders.ts";
import { Publisher, Subscriber } from "./devices.ts";
import { FAULTS } from "./faults.ts";
import { checkOutcome } from "./outcome.ts";
import { SiteSimulation } from "./site_simulation.ts";
import { Visitors } from "./visitors.ts";

const FAULT_COUNT = 5;
const HEALING_MS = 120_000;
/** After this time every lost connection has timed out. */
const QUIET_MS = 15_000;
/** The clients are in the first account. Each account has a stream that captures their topics. */
const ACCOUNTS = `no_auth_user: a
accounts {
  A { jetstream: enabled, users: [{ user: a, password: a }], exports: [{ stream: "*.captured" }] }
  B {
    jetstream: enabled, users: [{ user: b, password: b }]
    imports: [{ stream: { account: A, subject: "*.captured" } }]
  }
}`;

export class MqttSimulation extends SiteSimulation {
  readonly publishers: readonly Publisher[];
  readonly subscribers: readonly Subscriber[];
  readonly commanders = [new Commander(this, "asked", "$MQTT.publish.p.asked"), new Commander(this, "fed", "in.fed")];
  readonly visitors = new Visitors(this);

  constructor(seed: number, traces: boolean) {
    super({ seed, nodes: seed % 3 === 0 ? 1 : 3, config: ACCOUNTS }, traces);
    const { random } = this;
    const version = () => random.pick([4, 5] as const);
    this.publishers = [
      new Publisher(this, "exäct", version(), 2, true),
      new Publisher(this, "plain", version(), 1, random.chance(0.5)),
      new Publisher(this, "captured", version(), random.pick([1, 2, 2] as const), false),
    ];
    this.subscribers = [
      new Subscriber(this, "watcher", version(), ["#"], 2),
      new Subscriber(this, "reader1", version(), ["p/+"], 1),
      ...["member1", "member2"].map((id) => new Subscriber(this, id, version(), ["$share/g/p/#"], 2)),
    ];
    const [latency, syncTime] = [random.pick([1, 10, 100]), random.pick([1, 10, 50])];
    this.net.delay = withDistance(seed, random, this.nodes, () => 0.1 + random.below(latency) / 10);
    for (const node of this.nodes) {
      node.onDisk = (files) => {
        const { clock } = node;
        files.reportsSpace = true;
        files.onSync = (done) =>
          node.isImporting ? done() : void clock.wakeAt(clock.now() + random.below(syncTime), done);
      };
    }
  }

  get retaining(): Publisher[] {
    return this.publishers.filter(({ retain, acknowledged }) => retain && acknowledged.length > 0);
  }

  async script(): Promise<void> {
    const { random } = this;
    await this.sleep(1_000);
    for (const user of "ab") {
      const config = { name: "S", subjects: ["p.captured", "will.captured"], no_ack: random.chance(0.3) };
      await (await this.leader!.nats({ user, pass: user })).api("STREAM.CREATE.S", config);
    }
    await createFeed(await this.leader!.nats());
    for (const device of [...this.subscribers, ...this.publishers]) this.spawn(() => device.run());
    await this.until(() => this.subscribers.every(({ isSubscribed }) => isSubscribed));
    for (const id of ["alone", "twin", "twin"]) this.spawn(() => this.visitors.run(id));
    for (const commander of this.commanders) this.spawn(() => commander.run());
    this.spawn(() => this.#restartFailedNodes());
    this.spawn(async () => {
      for (; this.injectsFaults; await this.sleep(random.pick([5, 50, 400]))) this.#publishSome();
    });
    const faults: Promise<void>[] = [];
    for (let i = 0; i < FAULT_COUNT; i++) {
      await this.sleep(random.between(200, 6_000));
      // A fault is most likely to hurt while messages are in flight.
      this.#publishSome();
      for (const commander of this.commanders) commander.wake();
      await this.sleep(random.below(400) / 10);
      faults.push(this.#injectFault());
      if (random.chance(0.7)) await Promise.all(faults);
    }
    await Promise.all(faults);
    this.injectsFaults = false;
    this.note("everything has healed");
    await this.#settle();
    await checkOutcome(this);
  }

  #publishSome(): void {
    for (let i = this.random.between(1, 6); i > 0; i--) this.random.pick(this.publishers).publishNext();
  }

  async #injectFault(): Promise<void> {
    const { random } = this;
    const [name, fault] = random.pick(Object.entries(FAULTS));
    const node = (random.chance(0.6) ? this.leader : undefined) ?? random.pick(this.nodes);
    const duration = random.pick([10, 1_000, 5_000, 13_000]);
    this.note(`FAULT ${name} at ${node.name} for ${duration} ms; ${this.leader?.name} leads`);
    await fault(this, node, duration);
  }

  /** A node stops itself when a full disk leaves it no other way. */
  async #restartFailedNodes(): Promise<void> {
    for (;; await this.sleep(1_000)) {
      for (const node of this.nodes.filter(({ fatal }) => fatal !== undefined)) {
        this.note(`${node.name} has stopped: ${node.fatal}`);
        if (!/space|full/i.test(node.fatal!)) throw new Violation("no false alarm", `${node.name}: ${node.fatal}`);
        this.resets++;
        node.start();
      }
    }
  }

  async #settle(): Promise<void> {
    const end = this.clock.now() + HEALING_MS;
    for (let events = -1; events !== this.events || !this.#isIdle; await this.sleep(QUIET_MS)) {
      if (this.clock.now() > end) throw new Violation("recovery", "the clients do not come to rest");
      events = this.events;
    }
  }

  get #isIdle(): boolean {
    return this.leader !== undefined && this.visitors.active === 0 && !this.commanders.some(({ isBusy }) => isBusy) &&
      this.publishers.every(({ inFlight }) => inFlight.size === 0) && this.subscribers.every(({ wire }) => wire);
  }
}

export const mqttSimulation: Simulation = {
  name: "mqtt",
  run: (seed, { trace }) => new MqttSimulation(seed, trace).result(),
};
