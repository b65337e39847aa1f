/**
 * One machine as deployed in production: a process with the embedded NATS server and a cluster node, and its client
 * connections.
 */
import { type NatsServer, startNatsServer } from "../../../src/nats/embedded/mod.ts";
import type { Millis } from "../../../src/protocol/units.ts";
import type { ServerSettings } from "../../../src/server/mod.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import type { SocketProcess } from "../../support/virtual/socket_net.ts";
import { ProcessClock } from "../../support/virtual/virtual_clock.ts";
import { SimulatedNode } from "../servers/simulated_node.ts";
import { PausablePart } from "../../../src/disk_stall/mod.ts";
import type { HostSimulation } from "./host_simulation.ts";
import { NatsConnection } from "./nats_connection.ts";
import { DEFAULT_NATS_LIMITS } from "../../support/nats/default_limits.ts";
import "../../support/virtual/preloaded.ts";

const ROUTE_PORT = 6222;

export class SimulatedHost {
  readonly clock: ProcessClock;
  readonly files = new MemoryFiles();
  readonly sockets: SocketProcess;
  /** Set once the NATS server runs. */
  nats: NatsServer | undefined;
  node: SimulatedNode | undefined;
  #connections = 0;
  /** See {@link pause}. */
  pausedUntil: Millis = 0;
  #frozenUntil: Millis = 0;
  readonly #sim: HostSimulation;

  constructor(sim: HostSimulation, readonly name: string) {
    this.#sim = sim;
    this.clock = new ProcessClock(sim.clock);
    this.sockets = sim.sockets.process(name, this.clock);
  }

  /** The URL that other servers use for routes to this one. */
  get routeUrl(): string {
    return `nats-route://${this.sockets.host}:${ROUTE_PORT}`;
  }

  /** Starts the NATS server with routes to `others`, and then the node. */
  async start(others: readonly SimulatedHost[], settings: Partial<ServerSettings>): Promise<void> {
    const { clock, sockets: network, files, name } = this;
    const sim = this.#sim;
    const nats = await startNatsServer({
      ...DEFAULT_NATS_LIMITS,
      host: network.host,
      port: 4222,
      serverName: name,
      cluster: { name: "mesh", host: network.host, port: ROUTE_PORT, routes: others.map(({ routeUrl }) => routeUrl) },
    }, { network, clock, random: sim.random.fork(), log: sim.logOf(name) });
    this.nats = nats;
    const peers = others.map((other) => other.name);
    const failed = (reason: string) => sim.failed(new Error(`${name}: ${reason}`));
    const part = new PausablePart({ clock, network, files, log: sim.logOf(`${name}'s disk`) }, failed);
    const openBus = (role: string) => part.connected(nats.openBus(role), Infinity);
    const machine = { clock: part.clock, files: part.files, network: part.network, openBus };
    const node = this.node = new SimulatedNode(sim, name, files, peers, settings, clock, { machine });
    part.onStall = (since) => node.journal?.standsStill(since);
  }

  /** Stalls the disk for `duration`. A process that waits for it synchronously is blocked. */
  hangDisk(duration: Millis): void {
    const { files } = this;
    const sim = this.#sim;
    if (files.hangs) return;
    const end = sim.clock.now() + duration;
    const syncs: (() => void)[] = [];
    files.hangs = true;
    files.onSync = (done) => syncs.push(done);
    files.onWait = (limit) => this.#freeze(Math.min(limit, end - sim.clock.now()));
    sim.later(duration, () => {
      files.hangs = false;
      files.onSync = (done) => done();
      for (const done of syncs) this.clock.enter(done);
    });
  }

  /** Pauses the whole process for `duration`, as a VM migration does. */
  pause(duration: Millis): void {
    this.pausedUntil = this.#sim.clock.now() + duration;
    this.#freeze(duration);
  }

  #freeze(duration: Millis): void {
    const { clock } = this.#sim;
    this.#frozenUntil = Math.max(this.#frozenUntil, clock.now() + duration);
    this.node!.freeze();
    this.#sim.later(duration, () => {
      if (clock.now() >= this.#frozenUntil) this.node!.thaw();
    });
  }

  /** A client's connection to this host's NATS server. */
  connect(): NatsConnection {
    const network = this.#sim.sockets.process(this.name, new ProcessClock(this.#sim.clock));
    return new NatsConnection(`${this.name}-${++this.#connections}`, network, this.nats!.address, this.#sim.clock);
  }

  get serving(): boolean {
    return this.node?.serving === true;
  }
}
