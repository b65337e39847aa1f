/**
 * One fault after another, none of which takes disk space. In a cluster one host at a time has a wrong clock. A
 * standalone server's clock is wrong at its first start or steps ahead, and is corrected while the server runs.
 */
import { cluster } from "../../../src/commands/operator/cluster.ts";
import { millisFromNanos, nanosFromMillis } from "../../../src/protocol/units.ts";
import type { SiteNode } from "../../support/mqtt/mqtt_site.ts";
import { FAULTS } from "../mqtt/faults.ts";
import { Violation } from "../simulation.ts";
import type { EdgeSimulation } from "./edge_simulation.ts";

const [HOUR, DAY] = [3_600_000, 86_400_000];
const SHARED = ["kill", "power loss", "power loss everywhere", "shutdown"];
const CLUSTERED = ["partition", "pause", "transfer", "transfer", "membership change", "membership change"];
/** A server records a step of its clock within a second. */
const STEP_RECORDED = 1_500;

export class Faults {
  /** When the last fault ended; `Infinity` during one. A wrong clock excuses no delay, so it does not count. */
  endedAt = 0;
  readonly hasWrongClocks: boolean;
  #wrong: SiteNode | undefined;
  /** The end of the faults that have been requested. */
  #queue: Promise<void> = Promise.resolve();
  #removed: SiteNode | undefined;

  constructor(readonly sim: EdgeSimulation) {
    this.hasWrongClocks = sim.random.chance(0.75);
    if (this.hasWrongClocks && sim.random.chance(0.7)) this.#wrong = sim.random.pick(sim.nodes);
  }

  /** In milliseconds. */
  firstClockError(node: SiteNode): number {
    if (node !== this.#wrong) return 0;
    return this.sim.nodes.length > 1 ? this.#anyError() : this.sim.random.pick([-DAY, this.#to1970]);
  }

  async run(): Promise<void> {
    const { sim, sim: { random } } = this;
    sim.spawn(() => this.#watchNodes());
    const names = [...SHARED, ...sim.nodes.length > 1 ? CLUSTERED : []];
    for (let i = 0; i < 4; i++) {
      await sim.sleep(random.between(200, 2_500));
      if (this.hasWrongClocks && random.chance(0.4)) await this.inject("clock step");
      await this.inject(random.pick(names));
    }
  }

  /** Resolves when the fault has ended. */
  inject(name: string): Promise<void> {
    return this.#queue = this.#queue.then(async () => {
      const { sim, sim: { random } } = this;
      const node = (random.chance(0.6) ? sim.leader : undefined) ?? random.pick(sim.nodes);
      const duration = random.pick([10, 500, 2_500]);
      sim.note(`FAULT ${name} at ${node.name} for ${duration} ms; ${sim.leader?.name} leads`);
      if (name === "clock step") return await this.#stepClock(node);
      this.endedAt = Infinity;
      if (name === "transfer") await this.#transfer();
      else if (name === "membership change") await this.#removeAndAdd(node);
      else if (name === "slow followers") await Promise.all(sim.followers.map((each) => FAULTS.pause!(sim, each, 400)));
      else await FAULTS[name]!(sim, node, duration);
      this.endedAt = sim.clock.now();
    });
  }

  async heal(): Promise<void> {
    await this.#queue;
    await this.sim.eventually("an election", () => this.sim.leader);
    await this.#correctClock();
  }

  get #to1970(): number {
    return 10_000 - millisFromNanos(this.sim.clock.wall());
  }

  /** A stream keeps a timestamp that is less than a minute ahead for its next messages, which then expire late. */
  #anyError(): number {
    return this.sim.random.pick([-DAY, -HOUR, -30_000, 90_000, HOUR, 3_650 * DAY, this.#to1970]);
  }

  async #stepClock(node: SiteNode): Promise<void> {
    const { sim } = this;
    const isStandalone = sim.nodes.length === 1;
    if (isStandalone) await sim.eventually("a start", () => sim.leader);
    const wasWrong = await this.#correctClock();
    if (isStandalone && wasWrong) return;
    const error = isStandalone ? sim.random.pick([90_000, DAY]) : this.#anyError();
    sim.note(`the clock of ${node.name} is off by ${error} ms`);
    (this.#wrong = node).setClockError(nanosFromMillis(error));
    if (isStandalone) await sim.sleep(STEP_RECORDED);
  }

  async #correctClock(): Promise<boolean> {
    if (this.#wrong === undefined) return false;
    this.sim.note(`the clock of ${this.#wrong.name} is corrected`);
    this.#wrong.setClockError(0n);
    this.#wrong = undefined;
    await this.sim.sleep(STEP_RECORDED);
    return true;
  }

  /** Prefers the node with the wrong clock. */
  async #transfer(): Promise<void> {
    const { sim } = this;
    const { name } = sim.followers.find((each) => each === this.#wrong) ?? sim.random.pick(sim.followers);
    await sim.client.api("STREAM.LEADER.STEPDOWN.KEYS", { placement: { preferred: name } });
  }

  async #removeAndAdd(node: SiteNode): Promise<void> {
    const { sim } = this;
    const other = sim.random.pick(sim.nodes.filter((each) => each !== node));
    const order = async (...args: string[]) => (await sim.client.command(cluster, args, other)).code === 0;
    const members = async () => {
      const view = sim.leader?.server && await sim.leader.page("/streaming/clusterz");
      return view?.members.filter(({ voter }: { voter: boolean }) => voter).length;
    };
    this.endedAt = sim.clock.now();
    await sim.eventually(
      "a whole cluster",
      async () => sim.nodes.every(({ server }) => server) && await members() === 3,
      () => sim.disks.isFilling,
    );
    this.#removed = node;
    sim.spawn(async () => {
      for (let i = 0; i < 40; i++, await sim.sleep(sim.random.below(150))) sim.spawn(() => sim.visitors.passBy());
    });
    // A removal without a reply may still take effect.
    if (!await order("remove", node.name, "--yes")) await sim.sleep(3_000);
    await sim.sleep(1_500);
    await sim.eventually("the return of a removed node", async () => {
      if (!node.isUp) this.#join(node);
      return await members() === 3 || void await order("add", node.name);
    }, () => sim.disks.isFilling);
  }

  /** A removed node returns with its data, or joins with an empty disk. */
  #join(node: SiteNode): void {
    if (this.sim.random.chance(0.5)) {
      this.sim.note(`${node.name} gets an empty disk`);
      this.sim.disks.replace(node);
    }
    node.start();
  }

  /** Nobody restarts a node that stops itself, unless it was removed. */
  async #watchNodes(): Promise<void> {
    for (const { sim } = this;; await sim.sleep(500)) {
      for (const node of sim.nodes.filter(({ fatal }) => fatal !== undefined)) {
        if (node === this.#removed && /was removed/.test(node.fatal!)) this.#join(node);
        else throw new Violation("no false alarm", `${node.name} has stopped: ${node.fatal}`);
      }
    }
  }
}
