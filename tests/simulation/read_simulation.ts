/**
 * Clients write to whichever node leads and read from every node, every few milliseconds. Meanwhile leaders are deposed
 * without knowing it, members leave and return, and NATS and the direct links fail separately.
 */
import { NotCommitted } from "../../src/ports/journal.ts";
import { TestCluster, type TestNode } from "../support/raft/raft_cluster.ts";
import { type Simulation, type SimulationResult, Violation } from "./simulation.ts";

const FAULTS = 8;
const TIMEOUTS = { heartbeatTimeout: 200, electionTimeout: 200, leaseTimeout: 200 };

class ReadSimulation extends TestCluster {
  readonly trace: string[] = [];
  confirmed = 0;
  #failure: unknown;
  /** The highest log index that a client knows of, from an ack or from a read. */
  #known = 0;
  readonly #names = ["a", "b", "c", "d", "e"].slice(0, this.random.pick([3, 3, 4, 5]));
  readonly #removed = new Set<string>();
  #cutOff: readonly string[] = [];

  async run(): Promise<void> {
    const { random, clock } = this;
    for (const name of this.#names) this.add(name, this.#options());
    await this.untilLeader();
    await clock.advance(600);
    this.#useCluster();
    for (let i = 0; i < FAULTS && this.#failure === undefined; i++) {
      const slowness = random.pick([1, 1, 5, 30]);
      this.net.delay = this.sockets!.delay = () => 0.1 + random.below(10 * slowness) / 10;
      const fault = this.#inject(this.leader ?? random.pick([...this.nodes.values()]));
      this.trace.push(`${clock.now().toFixed(1)} FAULT ${fault}`);
      await clock.advance(random.pick([100, 600, 900]));
      this.#heal();
      await clock.advance(random.pick([20, 400, 400]));
    }
    if (this.#failure !== undefined) throw this.#failure;
    if (this.confirmed === 0) throw new Violation("recovery", "no read was confirmed");
  }

  /** Some nodes have no links, so their reads take the same path as those of release 1.4.0. */
  #options() {
    return { ...TIMEOUTS, peers: this.#names, links: this.random.chance(0.9) };
  }

  #useCluster(): void {
    const { random, clock } = this;
    const newest = this.#newestLeader;
    for (const node of this.alive) {
      if (random.chance(0.5)) node.clock.enter(() => this.#read(node));
      // A deposed leader that writes learns of its successor from the replies.
      if (node === newest && random.chance(0.3)) node.clock.enter(() => this.#write(node));
    }
    clock.wakeAt(clock.now() + random.between(1, 20), () => this.#useCluster());
  }

  get #newestLeader(): TestNode | undefined {
    const leaders = this.alive.filter(({ replica, name }) => replica.leading && !this.#cutOff.includes(name));
    return leaders.sort((a, b) => b.journal.status().term - a.journal.status().term)[0];
  }

  #write(node: TestNode): void {
    node.propose("write").then(() => this.#learn(node), (error) => {
      if (!(error instanceof NotCommitted)) this.#failure ??= error;
    });
  }

  #read(node: TestNode): void {
    const { journal, replica, name } = node;
    const known = this.#known;
    void (replica.leading ? journal.confirm() : journal.followerReads.catchUp()).then((isCurrent) => {
      if (!isCurrent || !node.alive) return;
      const index = this.#learn(node);
      this.confirmed++;
      this.trace.push(`${this.clock.now().toFixed(1)} ${name} reads at ${index}`);
      if (index < known) this.#failure ??= new Violation("fresh reads", `${name} reads at ${index} after ${known}`);
    });
  }

  /** Returns the index of the last write that the node has applied. */
  #learn({ replica }: TestNode): number {
    const index = parseInt(replica.applied.at(-1) ?? "0");
    this.#known = Math.max(this.#known, index);
    return index;
  }

  #inject(leader: TestNode): string {
    const { random } = this;
    const other = random.pick(this.#names.filter((name) => name !== leader.name));
    switch (random.pick(["depose", "depose", "depose", "pause", "kill", "transfer", "members", "members", "links"])) {
      case "depose":
        return this.#depose(this.#names.length > 4 && random.chance(0.5) ? [leader.name, other] : [leader.name]);
      case "pause":
        leader.clock.freeze();
        return `pause ${leader.name}`;
      case "kill":
        if (leader.alive) leader.kill();
        return `kill ${leader.name}`;
      case "transfer":
        leader.journal.handOver(other).catch(() => {});
        return `transfer from ${leader.name} to ${other}`;
      case "members":
        return this.#changeMembers(leader, [...this.#removed][0] ?? random.pick(this.#names));
      default:
        this.sockets!.break((from, to) => from === other || to === other);
        return `break the links of ${other}`;
    }
  }

  /**
   * Cuts `side` off from NATS, so that the others elect a leader. Its direct links may keep working, and its clocks may
   * be so slow that no timeout tells it.
   */
  #depose(side: readonly string[]): string {
    const isOnSameSide = (from: string, to: string) => side.includes(from.charAt(0)) === side.includes(to.charAt(0));
    const keepsLinks = this.random.chance(0.6);
    this.#cutOff = side;
    this.net.reaches = isOnSameSide;
    if (this.random.chance(0.7)) { for (const name of side) this.nodes.get(name)!.clock.pace(0.05); }
    if (!keepsLinks) this.sockets!.reaches = isOnSameSide;
    return `cut off ${side.join(" and ")}${keepsLinks ? " from NATS" : ""}`;
  }

  /** Removes a member, or adds the removed one again. The leader may be deposed before the change is committed. */
  #changeMembers(leader: TestNode, name: string): string {
    const change = this.#removed.delete(name) ? "adding" : "removing";
    if (change === "removing") this.#removed.add(name);
    void leader.journal.changeMembers(change, name, false);
    if (this.random.chance(0.4)) {
      this.clock.wakeAt(this.clock.now() + this.random.below(20), () => this.#depose([leader.name, name]));
    }
    return `${change} ${name}`;
  }

  #heal(): void {
    this.#cutOff = [];
    this.net.reaches = this.sockets!.reaches = () => true;
    for (const node of [...this.nodes.values()]) {
      node.clock.pace(1);
      if (node.alive) node.clock.thaw();
      else this.restart(node, this.#options());
    }
  }
}

export const readSimulation: Simulation = {
  name: "reads",
  async run(seed, options): Promise<SimulationResult> {
    const simulation = new ReadSimulation(seed, true);
    const failure = await simulation.run().then(() => undefined, (error: Error) => error);
    const { trace, confirmed } = simulation;
    return { seed, events: trace.length, digest: confirmed, failure, trace: options.trace ? trace : [] };
  },
};
