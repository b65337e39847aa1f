/**
 * One machine as deployed in production: a process with the embedded NATS server and a cluster node, and its client
 * connections.
 */
import { type NatsServer, startNatsServer } from "../../../src/nats/embedded/mod.ts";
import type { Millis } from "../../../src/protocol/units.ts";
import type { ServerSettings } from "../../../src/server/mod.ts";
import { MemoryFiles } from "../../support/memory_files.ts";
import type { SocketProcess } from "../../support/socket_net.ts";
import { ProcessClock } from "../../support/virtual_clock.ts";
import { SimulatedNode } from "../servers/simulated_node.ts";
import { PausablePart } from "../../../src/standstill/mod.ts";
import type { HostWorld } from "./host_world.ts";
import { NatsConnection } from "./nats_connection.ts";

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
  readonly #world: HostWorld;

  constructor(world: HostWorld, readonly name: string) {
    this.#world = world;
    this.clock = new ProcessClock(world.clock);
    this.sockets = world.sockets.process(name, this.clock);
  }

  /** The URL that other servers use for routes to this one. */
  get routeUrl(): string {
    return `nats-route://${this.sockets.host}:${ROUTE_PORT}`;
  }

  /** Starts the NATS server with routes to `others`, and then the node. */
  async start(others: readonly SimulatedHost[], settings: Partial<ServerSettings>): Promise<void> {
    const { clock, sockets: network, files, name } = this;
    const world = this.#world;
    const nats = await startNatsServer({
      host: network.host,
      port: 4222,
      serverName: name,
      cluster: { name: "mesh", host: network.host, port: ROUTE_PORT, routes: others.map(({ routeUrl }) => routeUrl) },
    }, { network, clock, random: world.random.fork(), log: world.logOf(name) });
    this.nats = nats;
    const peers = others.map((other) => other.name);
    const failed = (reason: string) => world.failed(new Error(`${name}: ${reason}`));
    const part = new PausablePart({ clock, network, files, log: world.logOf(`${name}'s disk`) }, failed);
    const openBus = (role: string) => part.connected(nats.openBus(role));
    const machine = { clock: part.clock, files: part.files, network: part.network, openBus };
    const node = this.node = new SimulatedNode(world, name, files, peers, settings, clock, { machine });
    part.onStandstill = (since) => node.journal?.standsStill(since);
  }

  /** Stalls the disk for `duration`. A process that waits for it synchronously is blocked. */
  hangDisk(duration: Millis): void {
    const { files } = this;
    const world = this.#world;
    if (files.hangs) return;
    const end = world.clock.now() + duration;
    const syncs: (() => void)[] = [];
    files.hangs = true;
    files.onSync = (done) => syncs.push(done);
    files.onWait = (limit) => this.#freeze(Math.min(limit, end - world.clock.now()));
    world.later(duration, () => {
      files.hangs = false;
      files.onSync = (done) => done();
      for (const done of syncs) this.clock.enter(done);
    });
  }

  /** Pauses the whole process for `duration`, as a VM migration does. */
  pause(duration: Millis): void {
    this.pausedUntil = this.#world.clock.now() + duration;
    this.#freeze(duration);
  }

  #freeze(duration: Millis): void {
    const { clock } = this.#world;
    this.#frozenUntil = Math.max(this.#frozenUntil, clock.now() + duration);
    this.node!.freeze();
    this.#world.later(duration, () => {
      if (clock.now() >= this.#frozenUntil) this.node!.thaw();
    });
  }

  /** A client's connection to this host's NATS server. */
  connect(): NatsConnection {
    const network = this.#world.sockets.process(this.name, new ProcessClock(this.#world.clock));
    return new NatsConnection(`${this.name}-${++this.#connections}`, network, this.nats!.address, this.#world.clock);
  }

  get serving(): boolean {
    return this.node?.serving === true;
  }
}
