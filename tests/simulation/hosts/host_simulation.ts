/**
 * Three whole machines with clients, deployed as in production: the embedded NATS server with its routes, default
 * timeouts, and faults that last for seconds. As with TCP, data on a partitioned link is delayed rather than lost.
 */
import { isDistant, withDistance } from "../distance.ts";
import { DEFAULT_LIMITS } from "../../../src/protocol/limits.ts";
import type { Millis } from "../../../src/protocol/units.ts";
import { MemoryNet } from "../../support/virtual/memory_bus.ts";
import { inMacrotask } from "../../support/virtual/microtasks.ts";
import { RecordingLog } from "../../support/recording_log.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { SocketNet } from "../../support/virtual/socket_net.ts";
import { VirtualClock } from "../../support/virtual/virtual_clock.ts";
import { type ClientBus, SimulatedClient } from "../servers/simulated_client.ts";
import { type Simulation, type SimulationResult, Violation } from "../simulation.ts";
import { AGED, AgedMessages } from "./aged_messages.ts";
import { NatsUser } from "./nats_user.ts";
import { Publisher } from "./publisher.ts";
import { SimulatedHost } from "./simulated_host.ts";
import { Subscriber } from "./subscriber.ts";
import { type FaultName, Faults } from "./host_faults.ts";

/** The deadline for the cluster to form. */
const START_MS = 30_000;
/** The deadline for recovery after the last fault. */
const HEALING_MS = 60_000;
const FAULT_PHASE_MS = [15_000, 30_000, 45_000] as const;
const MAX_AGE: Millis = 240_000;

export interface HostSimulationOptions {
  readonly seed: number;
  readonly trace?: boolean;
  /** The faults to inject; derived from the seed by default. */
  readonly faults?: readonly FaultName[];
}

export class HostSimulation {
  readonly clock = new VirtualClock();
  readonly sockets = new SocketNet(this.clock);
  /** Unused, because the hosts embed their NATS servers. */
  readonly net = new MemoryNet(this.clock);
  readonly random: SeededRandom;
  readonly hosts: readonly SimulatedHost[];
  readonly trace: string[] = [];
  readonly logs = new Map<string, RecordingLog>();
  /** Partitioned links, as `from>to`. */
  readonly cut = new Set<string>();
  readonly aged = new AgedMessages(this, MAX_AGE);
  readonly publishers: Publisher[] = [];
  readonly subscribers: Subscriber[] = [];
  injectsFaults = true;
  events = 0;
  #served = "";
  #digest = 0;
  #failure: unknown;
  readonly #options: HostSimulationOptions;

  constructor(options: HostSimulationOptions) {
    this.#options = options;
    this.random = new SeededRandom(options.seed);
    this.sockets.reaches = (from, to) => !this.cut.has(`${from}>${to}`);
    this.hosts = ["a", "b", "c"].map((name) => new SimulatedHost(this, name));
    this.sockets.delay = () => 0.1 + this.random.below(4) / 10;
  }

  run(): void {
    const { random, hosts } = this;
    this.sockets.delay = withDistance(this.#options.seed, random, hosts, this.sockets.delay);
    const [usual] = DEFAULT_LIMITS.channels;
    const aged = { ...usual!, pattern: AGED, maxAge: BigInt(MAX_AGE) * 1_000_000n };
    const settings = { limits: { ...DEFAULT_LIMITS, channels: [usual!, aged] } };
    for (const host of hosts) void host.start(hosts.filter((other) => other !== host), settings);
    this.#until(() => this.leader !== undefined, START_MS, "a leader");
    // The leader receives its own clients' messages before any other node does.
    const place = random.chance(0.5) ? this.leader! : random.pick(hosts);
    this.publishers.push(new Publisher(this, place, "foo"), new Publisher(this, random.pick(hosts), AGED));
    this.subscribers.push(new Subscriber(this, random.pick(hosts), "foo"));
    this.#until(() => this.subscribers.every(({ isSubscribed }) => isSubscribed), START_MS, "the subscribers");
    for (const host of hosts) new NatsUser(this, host);
    const faults = new Faults(this, this.#options.faults);
    faults.plan();
    const end = this.clock.now() + random.pick(FAULT_PHASE_MS);
    while (this.clock.now() < end) this.#step(end);
    this.note("everything heals");
    this.injectsFaults = false;
    faults.heal();
    this.#until(() => this.#isSettled, HEALING_MS, "the end");
  }

  /** The host that serves streaming clients. */
  get leader(): SimulatedHost | undefined {
    return this.hosts.find(({ serving }) => serving);
  }

  get digest(): number {
    return this.#digest;
  }

  logOf(host: string): RecordingLog {
    const log = new RecordingLog();
    this.logs.set(host, log);
    return log;
  }

  note(text: string): void {
    this.events++;
    const line = `${this.clock.now().toFixed(1).padStart(9)}  ${text}`;
    for (let i = 0; i < line.length; i++) this.#digest = Math.imul(this.#digest ^ line.charCodeAt(i), 0x01000193) >>> 0;
    if (this.#options.trace) this.trace.push(line);
  }

  later(after: Millis, run: () => void): void {
    this.clock.wakeAt(this.clock.now() + after, run);
  }

  client(id: string, host: SimulatedHost): SimulatedClient<ClientBus> {
    const client = new SimulatedClient(id, host, this.clock, (text) => this.note(text));
    // A request through a follower takes two round trips, so the client waits as long as the libraries do.
    if (isDistant(this.#options.seed)) client.requestTimeout = 2_000;
    return client;
  }

  /** Reports a failure that a client or an invariant has found. */
  failed(error: unknown): void {
    this.#failure ??= error;
  }

  mustBeSound(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  end(): void {
    for (const { node } of this.hosts) if (node?.alive) node.kill();
  }

  get #isSettled(): boolean {
    const { leader } = this;
    if (leader === undefined || this.publishers.some(({ waiting }) => waiting > 0)) return false;
    return this.subscribers.every((each) => each.hasAll(leader));
  }

  #until(condition: () => boolean, limit: Millis, what: string): void {
    const end = this.clock.now() + limit;
    while (!condition()) {
      if (this.clock.now() >= end) throw new Violation("recovery", `${what}: ${this.#lack}`);
      this.#step(Math.min(end, this.clock.now() + 20));
    }
  }

  get #lack(): string {
    const people = [...this.publishers, ...this.subscribers].map(({ lack }) => lack);
    return [`${this.leader?.name ?? "nobody"} leads`, ...people].join("; ");
  }

  #step(limit: Millis): void {
    this.clock.step(limit);
    this.events++;
    const serving = this.leader?.name ?? "nobody";
    if (serving !== this.#served) this.note(`${this.#served = serving} serves`);
    this.aged.look();
    this.mustBeSound();
  }
}

/** Runs one simulation. */
export async function runHostSimulation(options: HostSimulationOptions): Promise<SimulationResult> {
  const sim = new HostSimulation(options);
  let failure: Error | undefined;
  try {
    await inMacrotask(() => sim.run());
  } catch (error) {
    failure = error instanceof Error ? error : new Error(String(error));
  }
  sim.end();
  for (const { name, node } of options.trace ? sim.hosts : []) {
    for (const line of sim.logs.get(name)?.lines ?? []) sim.trace.push(`${name} nats: ${line}`);
    for (const line of node?.log.lines ?? []) sim.trace.push(`${name}: ${line}`);
  }
  const { events, digest, trace } = sim;
  return { seed: options.seed, events, digest, failure, trace };
}

export const hostSimulation: Simulation = {
  name: "hosts",
  run: (seed, { trace }) => runHostSimulation({ seed, trace }),
};
